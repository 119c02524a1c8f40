import ConcordBytes

/// Decides when a member starts an election, and for how long it considers its leader active.
///
/// T is the election timeout, to which a follower adds a margin if its leader's messages have been late. When the leader
/// is known to be gone, a *fast election* skips both.
struct ElectionTimer: Sendable {
    /// The interval between attempts in a fast election.
    static let fastRetryMilliseconds: UInt64 = 10

    /// When the next pre-vote starts, unless a leader is heard from first.
    private(set) var deadline: UInt64 = 0
    /// Until this time a follower rejects votes and pre-votes (leader stickiness, dissertation §4.2.3).
    private(set) var leaderActiveUntil: UInt64 = 0
    private var fastUntil: UInt64 = 0
    private var fastCandidacies: UInt64 = 0
    private var hasYielded = false
    private var mayAllowForStall = false
    private var quietUntil: UInt64 = 0
    /// How much longer than usual a candidate may wait, because its elections keep failing.
    private var backoff: UInt64 = 0
    var margin = TimeoutMargin()
    private var heardAt: UInt64 = 0
    /// When the leader was last told that its data is arriving.
    private var reportedDataAt: UInt64?
    private var refusedAt: UInt64?
    /// When this member's latest vote became durable.
    private(set) var voteStoredAt: UInt64 = 0
    private var random: SeededRandom
    private let settings: RaftSettings

    init(_ settings: RaftSettings, seed: UInt64) {
        self.settings = settings
        random = SeededRandom(seed: seed)
    }

    @inline(__always) private var timeout: UInt64 { settings.electionTimeoutMilliseconds }

    private mutating func randomDelay(from low: UInt64, to high: UInt64) -> UInt64 {
        low + random.below(high - low + 1)
    }

    private mutating func set(_ time: UInt64) {
        deadline = max(time, quietUntil)
    }

    /// Restarts the timer with a random timeout between T and 2T.
    mutating func restart(now: UInt64) {
        set(now + randomDelay(from: timeout, to: 2 * timeout))
    }

    /// Fires immediately. A sole voter has no reason to wait.
    mutating func startAtOnce(now: UInt64) {
        set(now)
    }

    /// Records a message from the leader.
    /// - Parameter isSameLeader: whether the previous one came from this leader in this term.
    mutating func heardLeader(now: UInt64, isSameLeader: Bool) {
        margin.record(gap: isSameLeader ? now - heardAt : 0, now: now, settings)
        trustLeader(now: now, for: settings.timeouts.silence(margin))
    }

    /// Records a part of a message from the leader.
    mutating func heardLeaderInPart(now: UInt64) {
        margin.record(gap: now - heardAt, now: now, settings)
        trustLeader(now: now, for: settings.timeouts.silence(margin, carriesData: true))
    }

    @inline(__always) private mutating func trustLeader(now: UInt64, for silence: UInt64) {
        heardAt = now
        fastUntil = 0
        backoff = 0
        mayAllowForStall = true
        leaderActiveUntil = now + silence
        set(leaderActiveUntil + randomDelay(from: 0, to: timeout))
    }

    /// Returns whether to tell the leader that its data is arriving, which is due once in a heartbeat interval.
    mutating func takeDataReport(now: UInt64) -> Bool {
        if let reportedDataAt, now < reportedDataAt + settings.heartbeatMilliseconds { return false }
        reportedDataAt = now
        return true
    }

    /// Postpones a deadline that passed during a stall, because the leader's messages may be waiting to be read. That
    /// happens only once until the leader is heard, so repeated stalls cannot hide a partition.
    mutating func allowForStall(now: UInt64) {
        guard now >= deadline, mayAllowForStall else { return }
        mayAllowForStall = false
        set(now + randomDelay(from: timeout / 2, to: timeout))
    }

    /// Restarts the timer after granting a vote, so that the candidate has time to win.
    mutating func votedForOther(now: UInt64) {
        fastUntil = 0
        restart(now: now)
    }

    mutating func forgetLeader() {
        leaderActiveUntil = 0
    }

    /// Starts a fast election: the first pre-vote follows within 10 ms. It is retried every 10 ms for one election
    /// timeout, because the other members may notice the loss of the leader later.
    mutating func leaderIsGone(now: UInt64) {
        leaderActiveUntil = 0
        fastUntil = now + timeout
        fastCandidacies = 0
        hasYielded = false
        set(now + randomDelay(from: 0, to: ElectionTimer.fastRetryMilliseconds))
    }

    /// Starts a fast election as the target of a leadership transfer. The target yields to no other candidate.
    mutating func receivedTimeoutNow(now: UInt64) {
        leaderActiveUntil = 0
        fastUntil = now + timeout
        fastCandidacies = 0
        hasYielded = true
        quietUntil = 0
    }

    /// Returns whether to let another member campaign first in a fast election. A member yields only once, because the
    /// other member may be unable to win.
    mutating func yieldsOnce(for headStart: UInt64, now: UInt64) -> Bool {
        guard now < fastUntil, !hasYielded else { return false }
        hasYielded = true
        set(now + headStart)
        return true
    }

    /// Schedules the next pre-vote. Pre-votes change no state, so they can be retried early. Outside a fast election,
    /// jitter keeps members out of lockstep.
    mutating func preVoteBegan(now: UInt64) {
        if now < fastUntil {
            set(now + ElectionTimer.fastRetryMilliseconds)
        } else {
            set(now + randomDelay(from: timeout / 2, to: timeout))
        }
    }

    mutating func preVoteRefused(now: UInt64) { refusedAt = now }

    /// Whether a voter has refused this member's latest pre-vote, or the one before.
    func wasRefused(now: UInt64) -> Bool { refusedAt.map { now < $0 + 2 * timeout } ?? false }

    mutating func voteStored(now: UInt64) { voteStoredAt = now }

    /// Schedules the timeout of an election, once the candidate's own vote is durable and its requests leave.
    ///
    /// Fast elections may split the vote, so their timeout starts short. Each attempt doubles the range of the next
    /// timeout, until it is wider than the round trip in which two candidates collide.
    mutating func awaitVotes(now: UInt64) {
        guard now < fastUntil else {
            set(now + randomDelay(from: timeout, to: 2 * timeout + backoff))
            backoff = min(2 * backoff + timeout, settings.timeouts.retryMax)
            return
        }
        let retry = ElectionTimer.fastRetryMilliseconds
        let wait = randomDelay(from: retry, to: 3 * retry) << min(fastCandidacies, 16)
        fastCandidacies += 1
        set(now + min(wait, randomDelay(from: timeout, to: 2 * timeout)))
    }

    mutating func won() { backoff = 0 }

    /// Delays the next campaign after a voluntary step-down, so that another member wins.
    mutating func resigned(now: UInt64) {
        leaderActiveUntil = 0
        fastUntil = 0
        quietUntil = now + 2 * timeout
        restart(now: now + timeout)
    }
}
