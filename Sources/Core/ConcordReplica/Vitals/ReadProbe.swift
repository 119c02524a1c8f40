import ConcordRaft

/// Finds out whether linearizable reads work at a follower, by making one every second
/// (docs/internals/decisions/0063). It has a barrier of its own, so it never waits behind clients.
///
/// Invariant: there is one read at a time. A change of leader starts it again, but does not reset `failsAt`.
struct ReadProbe: Sendable {
    private enum Stage: Equatable {
        case idle(until: UInt64)
        case awaitsBarrier(UInt64)
        case awaitsIndex(LogIndex)
    }

    private var stage = Stage.idle(until: 0)
    private var askedAt: UInt64 = 0
    /// From this time on, no read has worked recently enough. A member that has just started has yet to make one.
    private(set) var failsAt: UInt64 = 0
    private let patience: UInt64

    init(_ settings: RaftSettings) {
        patience = max(ReplicaLimits.readProbePatienceMilliseconds, 16 * settings.electionTimeoutMilliseconds)
    }

    @inline(__always) func isDue(now: UInt64) -> Bool {
        if case .idle(let until) = stage { now >= until } else { false }
    }

    @inline(__always) var awaitsIndex: Bool { if case .awaitsIndex = stage { true } else { false } }

    mutating func began(_ barrier: UInt64, now: UInt64) {
        stage = .awaitsBarrier(barrier)
        askedAt = now
    }

    @inline(__always) mutating func ready(_ barrier: ReadyBarrier) {
        if case .awaitsBarrier(barrier.id) = stage { stage = .awaitsIndex(barrier.index) }
    }

    /// - Returns: whether the barrier was this read's.
    mutating func lost(_ barrier: UInt64, now: UInt64) -> Bool {
        guard stage == .awaitsBarrier(barrier) else { return false }
        stage = .idle(until: now + ReplicaLimits.refusedRetryMilliseconds)
        return true
    }

    /// A read that took too long proves nothing: behind a narrow link, every entry arrives in the end.
    mutating func follow(reached: LogIndex, now: UInt64) {
        guard case .awaitsIndex(let index) = stage, index <= reached else { return }
        if now < askedAt + patience { worked(now: now) } else { stage = .idle(until: now) }
    }

    mutating func worked(now: UInt64) {
        stage = .idle(until: now + ReplicaLimits.readProbeIntervalMilliseconds)
        failsAt = now + ReplicaLimits.readProbeIntervalMilliseconds + patience
    }
}

extension Replica {
    /// A leader needs no read of its own, since it steps down unless a quorum keeps answering it.
    @inline(__always) var readsFail: Bool { isLeader ? false : now >= readProbe.failsAt }

    @inline(never) mutating func beginReadProbe() {
        guard raftStatus.leader != nil else { return }
        guard !isLeader else { return readProbe.worked(now: now) }
        let barrier = reads.takeBarrierID()
        readProbe.began(barrier, now: now)
        raft?.readBarrier(id: barrier)
    }

    /// An entry that needs a job holds up every member alike, so it is enough to have what comes after it.
    @inline(__always) mutating func followReadProbe() {
        guard readProbe.awaitsIndex else { return }
        readProbe.follow(reached: entryJob == nil ? appliedIndex : raftPosition.commitIndex, now: now)
        if !readProbe.awaitsIndex { renewCandidacy() }
    }
}
