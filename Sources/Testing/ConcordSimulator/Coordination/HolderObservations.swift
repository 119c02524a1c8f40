import ConcordModel
import ConcordRaft
import ConcordReplica

/// The responses that lease holders and watchers received, to be checked against the committed log.
struct HolderObservations {
    /// A grant or renewal, which guarantees the lease for its TTL from the time the request was sent.
    struct Promise {
        var lease: LeaseID
        var ttlMilliseconds: UInt64
        /// The revision at which the lease's nodes or lock claims last changed, if the response included it.
        var changeRevision: Revision?
        var sentAt: UInt64
    }

    /// A keep-alive that was sent directly to the leader.
    struct HeardKeepAlive {
        var lease: LeaseID
        var term: Term
        var sentAt: UInt64
        var answeredAt: UInt64
    }

    /// The events that a watch delivered for a range of revisions, across reconnections.
    struct WatchDeliveries {
        var subject: WatchSubject
        /// The exclusive start of the range.
        var after: Revision
        var through: Revision
        var events: [Event] = []

        /// Describes how the delivered events differ from `changes`, or returns `nil` if they match.
        func difference(from changes: [Event]) -> String? {
            for (event, next) in zip(events, events.dropFirst()) where event.revision > next.revision {
                return "sent revision \(next.revision.rawValue) after \(event.revision.rawValue)"
            }
            func ordered(_ events: [Event]) -> [Event] {
                events.sorted { ($0.revision, $0.key) < ($1.revision, $1.key) }
            }
            for (event, change) in zip(ordered(events), ordered(changes)) {
                var event = event
                event.wallMilliseconds = 0
                if event != change { return "sent \(event) instead of \(change)" }
            }
            return events.count == changes.count ? nil : "sent \(events.count) of \(changes.count) events"
        }
    }

    struct Answer {
        var question: PolledQuestion
        var result: QueryResult
        var revision: Revision
    }

    var promises: [Promise] = []
    /// Leases that were reported as ended, with the time of the report.
    var ends: [(lease: LeaseID, reportedAt: UInt64)] = []
    var grants: [(claim: LockClaim, token: Revision)] = []
    /// Lock claims that were reported as timed out, with the revision of the responding member.
    var timeouts: [(claim: LockClaim, revision: Revision)] = []
    var heard: [HeardKeepAlive] = []
    var deliveries: [WatchDeliveries] = []
    /// The initial listings of watches.
    var listings: [(subject: WatchSubject, revision: Revision, nodes: [Node])] = []
    var answers: [Answer] = []
    /// For each log index, when a member first reported the entry committed. Element 0 is unused.
    private(set) var committedAt: [UInt64] = [0]
    /// For each log index, the entry's term and the time at which it was proposed.
    private(set) var proposals: [(term: Term, at: UInt64)] = []

    mutating func recordCommitted(_ count: Int, at time: UInt64) {
        while committedAt.count <= count { committedAt.append(time) }
    }

    mutating func recordWritten(_ entries: [Entry], at time: UInt64) {
        for entry in entries {
            let index = Int(entry.index.rawValue)
            while proposals.count <= index { proposals.append((.zero, 0)) }
            if proposals[index].term != entry.term { proposals[index] = (entry.term, time) }
        }
    }
}
