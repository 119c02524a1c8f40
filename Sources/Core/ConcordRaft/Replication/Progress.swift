import ConcordBytes

/// The leader's replication state for one follower.
///
/// While *probing*, the leader does not know where the logs diverge, so it sends one append and waits. While
/// *replicating*, it pipelines appends up to a limit. After a heartbeat interval without progress, it sends an empty
/// append to detect lost messages. The follower then either acknowledges everything or reports a conflict that shows
/// where to resume.
struct Progress: Sendable {
    enum Mode: Sendable {
        case probing
        case replicating
    }

    struct Inflight: Sendable {
        var lastIndex: LogIndex
        var bytes: Int
    }

    let id: MemberID
    private(set) var mode = Mode.probing
    /// The follower's log is durable and matches the leader's up to this index. It never decreases within a term.
    private(set) var match = LogIndex.zero
    /// The index of the next entry to send.
    private(set) var next: LogIndex
    /// The commit index that the follower will reach from the messages sent so far.
    private(set) var sentCommit = LogIndex.zero
    /// The commit index in the latest notice that has overtaken those messages.
    var noticedCommit = LogIndex.zero
    private(set) var isProbeInFlight = false
    /// Whether the follower lacks entries that were compacted. The leader keeps sending an empty probe every heartbeat
    /// to detect when a snapshot has been installed.
    private(set) var needsSnapshot = false
    /// The latest heartbeat round that the follower has answered.
    var confirmedRound: UInt64 = 0
    var contact: FollowerContact
    /// When the last append was sent or `match` last advanced.
    private var lastProgressAt: UInt64
    private(set) var inflight: [Inflight] = []
    private var inflightBytes = 0
    /// The catch-up progress, if the peer is a learner.
    var catchUp: CatchUp?
    /// No quorum needs an observer, so it gets entries only once they are committed, and no rounds of read barriers.
    var isObserver = false
    /// Set once the peer has been removed from the configuration.
    var pendingRemoval: PendingRemoval?

    init(id: MemberID, next: LogIndex, margin: TimeoutMargin, now: UInt64) {
        self.id = id
        self.next = next
        contact = FollowerContact(margin: margin, now: now)
        lastProgressAt = now
    }

    func hasInflightCapacity(messagesMax: Int) -> Bool {
        inflight.count < messagesMax && inflightBytes < RaftLimits.inflightBytesMax
    }

    /// Whether everything that was sent is acknowledged.
    var isFullyAcknowledged: Bool { match == next.previous }

    /// Where the next append may begin. Entries in flight are sent again if they turn out to be lost.
    var resumesWithin: ClosedRange<LogIndex> { (mode == .replicating ? match.next : next)...next }

    func isStalled(now: UInt64, patience: UInt64) -> Bool { now >= lastProgressAt + patience }

    mutating func sent(entries: ArraySlice<Entry>, now: UInt64) {
        lastProgressAt = now
        switch mode {
        case .probing:
            isProbeInFlight = true
        case .replicating:
            guard let last = entries.last else { return }
            let bytes = entries.reduce(0) { $0 + $1.bytes }
            inflight.append(Inflight(lastIndex: last.index, bytes: bytes))
            inflightBytes += bytes
            next = last.index.next
        }
    }

    mutating func recordSentCommit(_ index: LogIndex) {
        sentCommit = max(sentCommit, index)
    }

    mutating func matched(_ index: LogIndex, now: UInt64) {
        if index > match {
            match = index
            lastProgressAt = now
        }
        let acknowledged = inflight.firstIndex { $0.lastIndex > index } ?? inflight.count
        for position in 0..<acknowledged { inflightBytes -= inflight[position].bytes }
        inflight.discardFirst(acknowledged)
        switch mode {
        case .probing:
            // Stale acknowledgement: the follower still needs a snapshot.
            if needsSnapshot, index < next.previous { return }
            mode = .replicating
            needsSnapshot = false
            next = match.next
            sentCommit = .zero
        case .replicating:
            next = max(next, match.next)
        }
    }

    /// Returns to probing from `next` and treats in-flight appends as lost.
    /// - Parameter needsSnapshot: whether the follower lacks a compacted entry. `next` is then the log's first index.
    mutating func probe(from next: LogIndex, needsSnapshot: Bool = false) {
        precondition(next > match, "the next index must be above the match index")
        mode = .probing
        self.next = next
        self.needsSnapshot = needsSnapshot
        isProbeInFlight = needsSnapshot
        sentCommit = .zero
        inflight.removeAll(keepingCapacity: true)
        inflightBytes = 0
    }
}
