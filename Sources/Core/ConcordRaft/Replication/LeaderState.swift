/// The volatile state of a leader for one term.
struct LeaderState: Sendable {
    /// The other members, sorted by id, followed by removed members that may not know of their removal yet.
    var peers: [Progress] = []
    /// The index of this term's first entry. Until it commits, the leader's commit index may be stale (dissertation
    /// §6.4).
    private(set) var firstIndex = LogIndex.zero
    /// The current heartbeat round, numbered within the term. Every append and heartbeat carries it.
    private(set) var round: UInt64 = 0
    private(set) var heartbeatDueAt: UInt64 = 0
    var hasObservers = false
    /// Whether the current round goes to the observers too, which one in each heartbeat interval does.
    private(set) var roundHasObservers = false
    private(set) var uncommittedBytes = 0
    var barriers = LeaderBarriers()
    var transfer: LeadershipTransfer?
    /// When this leader last resumed from a stall; 0 if it has not stalled.
    var resumedAt: UInt64 = 0
    /// Whether this turn began after `quorumContactEnd`.
    var isQuorumOverdue = false
    /// When a pre-vote request last arrived, which shows that some voter is alive and does not hear this leader.
    var lastCampaignAt: UInt64?
    /// The margin with which a follower starts.
    private(set) var firstMargin = TimeoutMargin()
    private var roundClock = RoundClock()
    private var clockAtStart: UInt64 = 0
    private var startedAt: UInt64 = 0

    /// Creates the placeholder used while the member is not the leader.
    init() {}

    init(firstIndex: LogIndex, clusterClock: UInt64, uncommittedBytes: Int, firstMargin: TimeoutMargin, now: UInt64) {
        self.firstMargin = firstMargin
        self.firstIndex = firstIndex
        self.uncommittedBytes = uncommittedBytes
        clockAtStart = clusterClock
        startedAt = now
        heartbeatDueAt = now
    }

    /// Returns the cluster clock: the total milliseconds for which this and all earlier leaders have led.
    func clusterClock(now: UInt64) -> UInt64 {
        clockAtStart + (now - startedAt)
    }

    func position(of id: MemberID) -> Int? {
        peers.firstIndex { $0.id == id }
    }

    mutating func beginRound(now: UInt64, _ settings: RaftSettings) {
        round += 1
        roundClock.began(round, now: now, window: settings.timeouts.silenceMax)
        roundHasObservers = now >= heartbeatDueAt
        guard roundHasObservers || !hasObservers else { return }
        heartbeatDueAt = now + settings.heartbeatMilliseconds
    }

    /// - Returns: the peer's position in `peers`, or `nil` if the sender is unknown or the round has not begun.
    mutating func recordResponse(from id: MemberID, round answered: UInt64, now: UInt64, _ settings: RaftSettings)
        -> Int?
    {
        guard let position = position(of: id), answered <= round else { return nil }
        if answered > peers[position].confirmedRound {
            peers[position].confirmedRound = answered
            if let began = roundClock.start(of: answered) {
                peers[position].contact.confirmed(roundBeganAt: began, now: now, settings)
            }
        }
        peers[position].contact.heard(now: now)
        return position
    }

    mutating func accepted(bytes: Int) {
        uncommittedBytes += bytes
    }

    mutating func committed(bytes: Int) {
        uncommittedBytes -= bytes
        precondition(uncommittedBytes >= 0, "more bytes were committed than were uncommitted")
    }
}

/// The read barriers pending on a leader, both its own and its followers' (dissertation §6.4).
struct LeaderBarriers: Sendable {
    struct Waiting: Sendable {
        var id: UInt64
        var requester: MemberID
    }

    struct Active: Sendable {
        var waiting: Waiting
        var round: UInt64
        var index: LogIndex
    }

    /// Barriers waiting for the next heartbeat round. A round that has already begun cannot confirm them.
    private(set) var waiting: [Waiting] = []
    /// Barriers whose round is in progress, sorted by round.
    private(set) var active: [Active] = []

    var isFull: Bool { waiting.count + active.count >= RaftLimits.barriersMax }

    mutating func add(id: UInt64, requester: MemberID) {
        waiting.append(Waiting(id: id, requester: requester))
    }

    /// Assigns all waiting barriers to `round`, which begins now. `index` is the current commit index.
    mutating func begin(round: UInt64, index: LogIndex) {
        active.append(contentsOf: waiting.map { Active(waiting: $0, round: round, index: index) })
        waiting.removeAll(keepingCapacity: true)
    }

    mutating func takeConfirmed(by round: UInt64) -> [Active] {
        let count = active.prefix { $0.round <= round }.count
        guard count > 0 else { return [] }
        let confirmed = Array(active.prefix(count))
        active.removeFirst(count)
        return confirmed
    }

    mutating func takeAll() -> [Waiting] {
        let all = active.map(\.waiting) + waiting
        active = []
        waiting = []
        return all
    }
}
