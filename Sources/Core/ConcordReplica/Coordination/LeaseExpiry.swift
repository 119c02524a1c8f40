import ConcordModel
import ConcordRaft

/// The leader's decisions about when leases end. None of this is replicated.
///
/// Invariants:
/// - The deadlines and `expiring` are valid only in `term`. A leader starts afresh in each term.
/// - At most one expiry entry per term is proposed but not applied, and `expiring` holds its leases.
/// - A lease in `expiring` is neither renewed nor proposed again.
/// - A lease is in `prolonging` from the renewal that needs its deadline moved until that is applied.
/// - No lease is renewed between the proposal of its eviction, which logs a deadline, and its application.
struct LeaseExpiry: Sendable {
    /// `nil` unless this member is the leader and has applied the first entry of its term.
    private var term: Term?
    private var deadlines = LeaseDeadlines(stepMax: 0)
    /// Leases from this id on may have no deadline yet; `nil` once all have one.
    private(set) var firstUntracked: LeaseID?
    private var expiring: Set<LeaseID> = []
    /// The entry that prolongs each lease and its cluster clock, or `nil` until it is proposed.
    private var prolonging: [LeaseID: (index: LogIndex, clock: UInt64)?] = [:]
    /// Those of `prolonging` that are not in the log yet.
    private(set) var toProlong: [LeaseID] = []
    /// The latest entry that evicts each lease, until it is applied.
    private var evicting: [LeaseID: (term: Term, index: LogIndex)] = [:]
    private var toEvict: [LeaseID] = []
    private var lastProposal = (term: Term.zero, index: LogIndex.zero)

    // MARK: Terms and time

    func isTracking(in term: Term) -> Bool { self.term == term }

    /// Forgets all deadlines of earlier terms.
    /// - Parameter stepMax: the longest time between two turns that is no stall.
    mutating func begin(_ term: Term, stepMax: UInt64, now: UInt64) {
        self.term = term
        deadlines = LeaseDeadlines(stepMax: stepMax)
        deadlines.advance(to: now)
        firstUntracked = LeaseID(0)
        expiring = []
        prolonging = [:]
        toProlong = []
        evicting = evicting.filter { $0.value.term == term }
    }

    /// Gives the next leases of earlier terms their full TTL, or the time until their logged deadlines if that is less,
    /// unless a keep-alive has come first.
    /// - Parameter clock: the cluster clock.
    mutating func track(
        _ leases: [(lease: LeaseID, ttlMilliseconds: UInt64, deadline: UInt64)], areLast: Bool, clock: UInt64
    ) {
        for (lease, ttlMilliseconds, deadline) in leases where deadlines.remaining(lease) == nil {
            let left = deadline == 0 ? .max : deadline - min(deadline, clock)
            deadlines.renew(lease, ttlMilliseconds: ttlMilliseconds, atMost: left)
        }
        firstUntracked = areLast ? nil : leases.last.map { LeaseID($0.lease.rawValue + 1) }
    }

    mutating func trackAgain(from lease: LeaseID) {
        firstUntracked = LeaseID(min(firstUntracked?.rawValue ?? .max, lease.rawValue))
    }

    mutating func end() { term = nil }

    mutating func advance(to now: UInt64) { deadlines.advance(to: now) }

    mutating func pollCompleted() { deadlines.pollCompleted() }

    /// The time that has counted against leases in this term.
    var time: UInt64 { deadlines.time }

    /// The time until the earliest possible expiry.
    var untilNext: UInt64? { deadlines.untilNext }

    // MARK: Deadlines

    func remaining(_ lease: LeaseID) -> UInt64? { deadlines.remaining(lease) }

    /// Starts tracking a lease, or resets it to its full TTL.
    mutating func renew(_ lease: LeaseID, ttlMilliseconds: UInt64) {
        deadlines.renew(lease, ttlMilliseconds: ttlMilliseconds)
    }

    mutating func shorten(_ lease: LeaseID, toMilliseconds: UInt64) {
        deadlines.shorten(lease, toMilliseconds: toMilliseconds)
    }

    mutating func remove(_ lease: LeaseID) { deadlines.remove(lease) }

    // MARK: Logged deadlines

    mutating func prolong(_ leases: [LeaseID]) {
        for lease in leases {
            if case .some(nil) = prolonging.updateValue(nil, forKey: lease) { continue }
            toProlong.append(lease)
        }
    }

    /// Records that the last `count` leases of `toProlong` are in an entry.
    mutating func proposedProlonging(count: Int, index: LogIndex, clock: UInt64) {
        for lease in toProlong.suffix(count) { prolonging[lease] = (index, clock) }
        toProlong.removeLast(count)
    }

    /// Whether an entry that is not yet applied covers a renewal of the lease. Once that is committed, the renewal need
    /// not wait for a job that applies an earlier one.
    func isProlonged(_ lease: LeaseID, at clock: UInt64) -> Bool {
        guard case let entry?? = prolonging[lease] else { return false }
        return clock <= entry.clock + ModelLimits.leaseDeadlineSlackMilliseconds
    }

    mutating func prolonged(_ leases: [LeaseID], by index: LogIndex) {
        for lease in leases where prolonging[lease]??.index == index { prolonging.removeValue(forKey: lease) }
    }

    // MARK: Evictions

    var hasUnproposedEvictions: Bool { !toEvict.isEmpty }

    /// Records that the entry which is being built evicts a lease.
    mutating func willEvict(_ lease: LeaseID) { toEvict.append(lease) }

    mutating func proposedEvictions(_ result: ProposeResult) {
        if case .accepted(let index, let term) = result {
            for lease in toEvict { evicting[lease] = (term, index) }
        }
        toEvict = []
    }

    /// Records that an eviction in this entry has been applied or refused.
    mutating func evicted(_ lease: LeaseID, by index: LogIndex) {
        if let proposed = evicting[lease], proposed.index <= index { evicting[lease] = nil }
    }

    // MARK: Expiry

    func mayPropose(in term: Term, applied: LogIndex) -> Bool {
        lastProposal.term != term || applied >= lastProposal.index
    }

    /// Returns a turn's worth of overdue leases, earliest first. The caller must pass them to `putBack`.
    mutating func takeOverdue() -> [LeaseID] { deadlines.takeOverdue() }

    /// - Parameter isHeld: returns true for a lease that must not expire yet.
    /// - Returns: the leases that may expire. They stay overdue until they are removed or renewed.
    mutating func putBack(_ overdue: [LeaseID], isHeld: (LeaseID) -> Bool) -> [LeaseID] {
        overdue.filter { lease in
            let mayExpire = !isHeld(lease) && !expiring.contains(lease)
            deadlines.putBack(lease, behindOthers: !mayExpire && overdue.count > ReplicaLimits.deadlinesPerTurn / 2)
            return mayExpire
        }
    }

    mutating func proposed(_ leases: [LeaseID], term: Term, index: LogIndex) {
        lastProposal = (term, index)
        expiring.formUnion(leases)
    }

    /// Whether the expiry or eviction of one of the leases has yet to be applied, or its prolonging to be committed.
    func awaitsEntry(forAnyOf leases: [LeaseID], committed: LogIndex) -> Bool {
        if !evicting.isEmpty, leases.contains(where: { evicting[$0] != nil }) { return true }
        guard !expiring.isEmpty || !prolonging.isEmpty else { return false }
        return leases.contains { lease in
            guard let entry = prolonging[lease], !expiring.contains(lease) else { return expiring.contains(lease) }
            return entry.map { $0.index > committed } ?? true
        }
    }

    /// Records that a lease's expiry has been applied.
    mutating func expired(_ lease: LeaseID) {
        deadlines.remove(lease)
        expiring.remove(lease)
    }

    /// See `Replica.leftovers`; valid only when all leases have ended. One may end while the entry that prolongs it
    /// is held back, as during a transfer. That entry is proposed later all the same.
    var leftovers: [(name: String, size: Int)] {
        [
            ("expired leases", expiring.count), ("prolonged leases", prolonging.count - toProlong.count),
            ("evicted leases", evicting.count), ("deadlines of ended leases", deadlines.count),
        ]
    }
}
