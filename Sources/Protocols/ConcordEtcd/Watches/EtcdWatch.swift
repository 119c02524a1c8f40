import ConcordGateway
internal import ConcordModel

/// A cursor into the history of a range of keys.
final class EtcdWatch: RangeWatch {
    struct Options {
        let range: EtcdRange
        var skipsPuts = false
        var skipsDeletions = false
        var wantsPrevious = false
        var notifiesProgress = false
        var allowsFragments = false

        init(_ range: EtcdRange) { self.range = range }

        mutating func filter(_ kind: UInt64) {
            skipsPuts = skipsPuts || kind == 0
            skipsDeletions = skipsDeletions || kind == 1
        }

        /// What the watch is charged with, so that long keys count as several watches.
        var weight: Int { 1 + (range.key.count + range.end.count) / 256 }
    }

    enum Stage {
        /// The hub's scan collects its events.
        case current
        /// It must read the history by itself, from `next`.
        case behind
        case ended
    }

    let id: Int64
    let options: Options
    let lower: Key
    let upper: Key
    /// The stream owns its watches until it closes, and the hub's queues may keep them a turn longer.
    let stream: CallWatches
    var stage = Stage.ended
    /// Every event before this revision has been sent, or was not asked for.
    var next: UInt64
    /// The events that have been collected for the next response.
    var pending: [EtcdEvent] = []
    var pendingBytes = 0
    /// Whether nothing was sent since the stream's last progress notification.
    var isQuiet = true
    /// The version of the tokens and the second at which the caller's right was last checked.
    var checkedAccess: (version: UInt128, second: UInt64) = (0, 0)
    /// Tells watches of the same range apart in a `RangeIndex`.
    var serial: UInt64 = 0
    /// Runs once instead of a response. It gets the revision of the first event, or `nil` if that is compacted.
    var trigger: ((UInt64?) -> Void)?

    init(id: Int64, _ options: Options, from start: UInt64, on stream: CallWatches) {
        self.id = id
        self.options = options
        lower = Key(options.range.lower)
        upper = Key(options.range.upper)
        self.stream = stream
        next = start
    }

    /// Whether two current watches have collected the same events.
    func hasPending(of other: EtcdWatch) -> Bool {
        pendingBytes == other.pendingBytes && pending.first?.current.modified == other.pending.first?.current.modified
            && options.range == other.options.range && options.wantsPrevious == other.options.wantsPrevious
            && options.skipsPuts == other.options.skipsPuts && options.skipsDeletions == other.options.skipsDeletions
    }

    /// Collects an event of the watch's range, unless it is filtered out.
    func collect(_ event: EtcdEvent) {
        guard event.current.modified >= next, !(event.isDeletion ? options.skipsDeletions : options.skipsPuts) else {
            return
        }
        let shown = options.wantsPrevious ? event : EtcdEvent(event.current, previous: nil)
        pending.append(shown)
        pendingBytes += shown.wireSize
    }
}

/// The watches of one call.
final class CallWatches {
    /// `nil` once the call has ended.
    var call: EtcdCall?
    let channel: Channel
    /// By id, including those that were compacted and are not canceled yet.
    var watches: [Int64: EtcdWatch] = [:]
    var behindCount = 0
    /// The watches that wait until the client has read more.
    var blocked: [EtcdWatch] = []
    /// The revision that a deferred progress request must reach.
    var wantedProgress: UInt64?
    /// The watches that start in the future, which hold a progress request back.
    var early: [EtcdWatch] = []
    var notifiedAt: UInt64
    private var nextID: Int64 = 0

    init(_ call: EtcdCall, now: UInt64) {
        self.call = call
        channel = call.channel
        notifiedAt = now
    }

    func takeFreeID() -> Int64 {
        while watches[nextID] != nil { nextID += 1 }
        defer { nextID += 1 }
        return nextID
    }

}
