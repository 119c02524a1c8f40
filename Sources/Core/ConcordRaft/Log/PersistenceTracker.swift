import ConcordBytes

/// Tracks which log writes have been issued and which are durable.
///
/// Writes complete in order but asynchronously, so an entry may be overwritten in memory while its write is in flight.
/// That write must not make the replacement count as durable. A truncation therefore lowers both the durable index and
/// the `reach` of every pending write.
struct PersistenceTracker: Sendable {
    struct Pending: Sendable {
        var sequence: WriteSequence
        /// The last index of the current log that is durable once this write completes.
        var reach: LogIndex
        /// When the write was issued, in monotonic milliseconds.
        var issuedAt: UInt64
    }

    private(set) var lastIssued = WriteSequence.zero
    private(set) var finished = WriteSequence.zero
    /// The log on disk matches the log in memory up to this index.
    private(set) var durableIndex: LogIndex
    /// The write that makes the current term and vote durable.
    private(set) var hardStateSequence = WriteSequence.zero
    private var hardStateIsUnwritten = false
    private var unwrittenBase: LogPosition?
    private var firstUnwritten: LogIndex
    private(set) var pending: [Pending] = []
    /// The moving average of the time from issuing a write to its completion.
    private(set) var writeMilliseconds: UInt64 = 0
    /// The writes up to this one were pending while the process stalled, so their times say nothing about the disk.
    private var lastUntimed = WriteSequence.zero
    /// Set while the disk may just have hung once: the average before that, and the last write that had to wait for it.
    private var outlier: (usualMilliseconds: UInt64, through: WriteSequence)?
    /// Stands in for the average when the first write is judged.
    private let startupWriteMilliseconds: UInt64?

    /// The average without a delay that no later write has confirmed yet.
    var usualWriteMilliseconds: UInt64 { outlier?.usualMilliseconds ?? writeMilliseconds }

    init(durableIndex: LogIndex, startupWriteMilliseconds: UInt64?) {
        self.startupWriteMilliseconds = startupWriteMilliseconds
        self.durableIndex = durableIndex
        firstUnwritten = durableIndex.next
    }

    /// The write that will be issued at the end of this turn.
    private var upcoming: WriteSequence { WriteSequence(lastIssued.rawValue + 1) }

    mutating func hardStateChanged() {
        hardStateIsUnwritten = true
        hardStateSequence = upcoming
    }

    mutating func truncated(from index: LogIndex) {
        durableIndex = min(durableIndex, index.previous)
        firstUnwritten = min(firstUnwritten, index)
        for position in pending.indices {
            pending[position].reach = min(pending[position].reach, index.previous)
        }
    }

    /// Records that the log was emptied and now continues after a durable snapshot.
    mutating func reset(to base: LogPosition) {
        truncated(from: base.index.next)
        durableIndex = base.index
        firstUnwritten = base.index.next
        unwrittenBase = base
    }

    /// The write after which everything up to `index` is durable.
    func sequence(covering index: LogIndex) -> WriteSequence {
        if index <= durableIndex { return .zero }
        return pending.first { $0.reach >= index }?.sequence ?? upcoming
    }

    func hasUnwritten(lastIndex: LogIndex) -> Bool {
        hardStateIsUnwritten || firstUnwritten <= lastIndex || unwrittenBase != nil
    }

    /// Returns all changes since the last call as a single write.
    mutating func issue(hardState: HardState, log: RaftLog, now: UInt64) -> LogWrite {
        let hasEntries = firstUnwritten <= log.lastIndex
        lastIssued = upcoming
        let write = LogWrite(
            sequence: lastIssued, hardState: hardStateIsUnwritten ? hardState : nil, base: unwrittenBase,
            entries: hasEntries ? Array(log.entries(in: firstUnwritten...log.lastIndex)) : [])
        hardStateIsUnwritten = false
        unwrittenBase = nil
        firstUnwritten = log.lastIndex.next
        pending.append(Pending(sequence: lastIssued, reach: log.lastIndex, issuedAt: now))
        return write
    }

    mutating func processStalled() { lastUntimed = lastIssued }

    mutating func finish(_ sequence: WriteSequence, now: UInt64) {
        precondition(sequence <= lastIssued, "a write that was never issued was reported durable")
        guard sequence > finished else { return }
        let isFirst = finished == .zero
        finished = sequence
        let count = pending.firstIndex { $0.sequence > sequence } ?? pending.count
        guard count > 0 else { return }
        durableIndex = max(durableIndex, pending[count - 1].reach)
        if pending[0].sequence > lastUntimed {
            let taken = now - pending[0].issuedAt
            if isFirst { writeMilliseconds = startupWriteMilliseconds ?? taken }
            if outlier != nil || taken > RaftLimits.diskOutlierMillisecondsMin { followOutlier(taken) }
            writeMilliseconds = isFirst ? taken : (3 * writeMilliseconds + taken) / 4
        }
        pending.discardFirst(count)
    }

    /// The first write after an outlier tells a hang, which is forgotten, from a disk that has become slow.
    @inline(never) private mutating func followOutlier(_ taken: UInt64) {
        let isUnusual = taken > RaftLimits.diskOutlierMillisecondsMin + 4 * usualWriteMilliseconds
        guard let outlier else {
            if isUnusual { outlier = (writeMilliseconds, lastIssued) }
            return
        }
        guard pending[0].sequence > outlier.through else { return }
        if !isUnusual, 8 * taken < writeMilliseconds { writeMilliseconds = outlier.usualMilliseconds }
        self.outlier = nil
    }
}
