package import ConcordModel

/// The subject and options of one watch, and its protocol's wire format. Equal encoders share their output.
///
/// Every result is complete on its own, so that the output of several watches can be mixed on one channel.
package protocol WatchEncoder: Hashable, Sendable {
    /// The state of a lock or a service, parsed once for all encoders that watch it.
    associatedtype State

    var subject: WatchSubject { get }
    var content: WatchContent { get }
    /// How long the stream may be idle before a progress notification is sent.
    var progressMilliseconds: UInt64 { get }

    static func parse(_ answer: QueryResult) -> State
    func encode(_ state: State, at revision: Revision) -> [UInt8]
    /// Encodes the events of whole revisions, in parts of up to about 1 MiB.
    func encode(_ events: [Event]) -> [WatchPart]
    func encode(_ notice: WatchNotice) -> [UInt8]
    /// Returns the bytes of a part without the values of some of its secrets.
    func hide(_ secrets: [WatchPart.Secret], in bytes: [UInt8]) -> [UInt8]
}

/// Output that a stream sends in one step.
package struct WatchPart: Sendable {
    /// A value that an ACL keeps from some watchers. They all share the part, so it is cut out when the part is sent.
    package struct Secret: Sendable {
        package let key: Key
        package let acls: [ACL]
        /// Where the value is, in the encoder's own terms.
        package let range: Range<Int>

        package init(of event: Event, at range: Range<Int>) {
            key = event.key
            acls = event.acls
            self.range = range
        }
    }

    /// The revision of its first event. The parts before it hold all earlier ones.
    package let revision: Revision
    package let bytes: [UInt8]
    package let secrets: [Secret]

    package init(from revision: Revision, _ bytes: [UInt8], secrets: [Secret] = []) {
        self.revision = revision
        self.bytes = bytes
        self.secrets = secrets
    }

    var heldBytes: Int { secrets.reduce(bytes.count) { $1.acls.reduce($0 + $1.key.count) { $0 + $1.bytes.count } } }
}

package enum WatchContent: Equatable, Sendable {
    /// Sends every change, in order.
    case events(withValues: Bool)
    /// Sends the current state after a change. Intermediate states may be skipped.
    case state(Query)
}

/// What a stream carries besides events and states. For a topic, `next` is the offset at which to continue.
package enum WatchNotice: Sendable {
    case initial([Node])
    case synced(Revision)
    case messages([PublishedMessage])
    case progress(Revision, next: UInt64?)
    case noLeader
    case end(WatchEnd, Revision, next: UInt64?)
}

package enum WatchEnd: String, Sendable {
    case compacted, diverged, forbidden, stopping, deleted
}

package enum WatchLimits {
    /// An event is read with its value, also for a watch that does not send it.
    static let passedBytesPerStep = 2 << 20
    /// One turn wakes this many groups, takes their batches from a job, or frees them.
    static let groupsPerTurnMax = 4096
    /// The maximum number of events, messages or nodes of the initial listing that one step sends to a watcher.
    static let eventsPerStep = 500
    /// The retry delay when a read barrier has not yet confirmed watch progress.
    static let progressRetryMilliseconds: UInt64 = 50
    /// The interval between scans of all watches while the worker lacks memory: one millisecond for so many watches.
    static let watchesPerScanMillisecond = 1000
    static let holderScanMilliseconds: ClosedRange<UInt64> = 5...250
    /// How long a client may leave its output unread before its batch is released for another.
    static let stallMilliseconds: UInt64 = 20
    /// How often one batch is encoded again for a stream. The largest transaction has fewer parts.
    static let releasesMax: UInt8 = 8
}
