// A stall is a gap between two turns that is longer than the driver has asked for. A member blames its own stalls on
// neither its peers, its links nor its disk (docs/internals/decisions/0031), and notices a leader that stalls much more
// than it does (docs/internals/decisions/0063).

/// The time that a process has recently lost in stalls.
struct StallRecord: Sendable {
    /// When the latest stall ended.
    private(set) var endedAt: UInt64?
    private var lostThen: UInt64 = 0

    /// All records of a member halve at the same moments, so that they can be compared.
    func lost(now: UInt64, _ timeouts: Timeouts) -> UInt64 {
        lostThen >> (now / timeouts.stallHalfLife - (endedAt ?? now) / timeouts.stallHalfLife)
    }

    mutating func add(_ stall: UInt64, now: UInt64, _ timeouts: Timeouts) {
        lostThen = lost(now: now, timeouts) + min(stall, timeouts.countedStallMax)
        endedAt = now
    }
}

/// The leader's stalls as a follower sees them. Each message tells by the leader's clock when it was made, so a slow link
/// does not look like a stall, and it tells its round, so lost messages do not either.
struct LeaderPace: Sendable {
    private(set) var stalls = StallRecord()
    private var round: UInt64
    private var clock: UInt64

    init(round: UInt64 = 0, clock: UInt64 = 0) {
        self.round = round
        self.clock = clock
    }

    /// - Returns: whether the leader has stalled just before this message.
    @inline(__always) mutating func heard(round: UInt64, clock: UInt64, now: UInt64, _ settings: RaftSettings) -> Bool {
        guard round >= self.round, clock >= self.clock else { return false }
        let gap = round - self.round > 1 ? 0 : clock - self.clock
        self.round = round
        self.clock = clock
        // The leader may have had turns until its next heartbeat was due.
        let stall = settings.timeouts.delay(ofGap: gap - min(gap, settings.heartbeatMilliseconds))
        if stall > 0 { stalls.add(stall, now: now, settings.timeouts) }
        return stall > 0
    }
}

extension Raft {
    /// Notices a stall since the last turn. Call it before `tick`, and at least once in `turnIntervalMilliseconds`.
    @inline(__always) package mutating func allowForStall(now time: UInt64) {
        let stall = settings.timeouts.delay(ofGap: time - min(time, now))
        if stall > 0 { resume(after: stall, now: time) }
    }

    @inline(never) private mutating func resume(after stall: UInt64, now time: UInt64) {
        let timeouts = settings.timeouts
        if !timeouts.isStarved(lost: stalls.lost(now: time, timeouts)) {
            timer.margin.ignoreDelays(before: time)
            for peer in leaderState.peers.indices { leaderState.peers[peer].contact.margin.ignoreDelays(before: time) }
        }
        stalls.add(stall, now: time, timeouts)
        // On a busy machine, every slow write overlaps some short stall, and the disk must be measured all the same.
        if stall >= settings.electionTimeoutMilliseconds { persistence.processStalled() }
        if role == .leader {
            restartCheckQuorum(now: time)
            leaderState.transfer?.deadline += stall
        } else if leader != nil {
            timer.allowForStall(now: time)
        }
    }

    /// The followers could not answer rounds that never began. There is only one restart until a quorum has answered, so
    /// repeated stalls cannot hide a partition.
    private mutating func restartCheckQuorum(now time: UInt64) {
        if !awaitsQuorumAfterStall { leaderState.resumedAt = time }
    }

    /// Decides CheckQuorum once the turn has read its input, where the answers from before a stall are waiting.
    /// - Returns: whether this leader may stay.
    mutating func recheckQuorum() -> Bool {
        leaderState.isQuorumOverdue = false
        if stalls.endedAt == now { restartCheckQuorum(now: now) }
        return now < quorumContactEnd
    }

    /// Whether this leader has stalled, and no quorum has answered a round that began afterwards.
    package var awaitsQuorumAfterStall: Bool { (quorumContact ?? 0) < leaderState.resumedAt }

    /// The milliseconds that this process has recently lost in stalls, or 0 if they are too few to matter.
    package var starvedMilliseconds: UInt64 {
        let lost = stalls.lost(now: now, settings.timeouts)
        return settings.timeouts.isStarved(lost: lost) ? lost : 0
    }

    /// Reports the leader if this follower would do much better. The leader has just resumed, so it can react at once.
    @inline(never) mutating func leaderStalled() {
        let timeouts = settings.timeouts
        let lost = leaderPace.stalls.lost(now: now, timeouts)
        guard timeouts.isLimping(leaderLost: lost, ownLost: stalls.lost(now: now, timeouts)), canCampaign else {
            return
        }
        output.isLeaderLimping = true
    }
}
