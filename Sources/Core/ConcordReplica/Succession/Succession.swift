import ConcordRaft

/// What a member knows in order to choose the next leader (docs/internals/decisions/0072).
///
/// Every member keeps the record of failures, because one that has crashed remembers none of its own.
struct Succession: Sendable {
    /// A member that has lost the lead, or has failed to take it, is passed over for a while.
    private struct Hold: Sendable {
        var failuresCount: Int
        var stopsCount: Int
        var since: UInt64
        var isLogged = false

        var until: UInt64 { since + ReplicaLimits.leadHoldsMilliseconds[max(failuresCount, 1) - 1] }
    }

    var candidates = CandidateBoard()
    /// What this member has last said of itself; `nil` unless its owner measures the machine.
    var own: Candidacy?
    /// The latest leader, and when this member learned of it.
    private(set) var leader: (id: MemberID, term: Term, since: UInt64)?
    private var holds: [MemberID: Hold] = [:]
    private var lastFailure: (leader: MemberID, at: UInt64)?
    /// The target of this leader's transfer by priority.
    private var invited: MemberID?
    /// The term in which this leader has tried to hand over before it loses its vote.
    private var leavingTerm: Term?
    /// The priorities under which the holds were earned.
    private var priorities: [MemberID: UInt8] = [:]
    /// The members that this leader has last seen lagging, and when it first saw each other one caught up again.
    private var lagging: Set<MemberID> = []
    private var caughtUpAt: [MemberID: UInt64] = [:]

    /// A member cannot tell that it lags, so its candidacy does not show that.
    mutating func follow(lagging current: Set<MemberID>, now: UInt64) {
        for member in exchange(&lagging, with: current).subtracting(current) { caughtUpAt[member] = now }
    }

    /// Since when a member has both said that it is fit, and kept up with this leader.
    func steadySince(_ member: MemberID, now: UInt64) -> UInt64? {
        candidates.fitSince(member, now: now).map { max($0, caughtUpAt[member] ?? 0) }
    }

    /// An operator who changes the priorities expects them to act.
    mutating func follow(_ current: [MemberID: UInt8]) {
        guard exchange(&priorities, with: current) != current else { return }
        holds = [:]
        candidates.keep { current[$0] != nil }
    }

    mutating func follow(leader new: MemberID, in term: Term, now: UInt64) {
        guard term != leader?.term else { return }
        if invited != new { transferFailed(now: now) }
        invited = nil
        lagging = []
        caughtUpAt = [:]
        if let old = leader?.id, old != new, priorities[old] ?? 0 >= priorities[new] ?? 0 {
            hold(old, isPlanned: candidates[old]?.candidacy.isStopping == true, now: now)
            lastFailure = (old, now)
        }
        leader = (new, term, now)
    }

    mutating func invite(_ member: MemberID) { invited = member }

    mutating func transferFailed(now: UInt64) {
        if let member = invited.take() { hold(member, now: now) }
    }

    private mutating func hold(_ member: MemberID, isPlanned: Bool = false, now: UInt64) {
        guard priorities[member] != nil else { return }
        let earlier = holds[member].flatMap { now < $0.until + ReplicaLimits.leadFailureMemoryMilliseconds ? $0 : nil }
        let stopsCount = (earlier?.stopsCount ?? 0) + (isPlanned ? 1 : 0)
        let isFree = isPlanned && stopsCount <= ReplicaLimits.freeStopsMax
        let count = min((earlier?.failuresCount ?? 0) + (isFree ? 0 : 1), ReplicaLimits.leadHoldsMilliseconds.count)
        holds[member] = Hold(failuresCount: count, stopsCount: stopsCount, since: now)
    }

    /// For how many more milliseconds a member is passed over.
    func wait(for member: MemberID, now: UInt64) -> UInt64 {
        guard let hold = holds[member], now < hold.until else { return 0 }
        // A member that stayed well while a later leader went down does not share that one's trouble.
        if let failure = lastFailure, hold.since < failure.at,
            candidates.fitSince(member, now: now) ?? .max < failure.at,
            candidates.fitSince(failure.leader, now: now) ?? .max >= failure.at
        {
            return 0
        }
        return hold.until - now
    }

    /// Returns true once for each hold.
    mutating func takeLogLine(of member: MemberID) -> Bool {
        defer { holds[member]?.isLogged = true }
        return holds[member]?.isLogged == false
    }

    /// Returns true once in each term.
    mutating func takeLeavingAttempt(in term: Term) -> Bool { exchange(&leavingTerm, with: term) != term }
}
