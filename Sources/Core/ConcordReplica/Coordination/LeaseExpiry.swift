import ConcordModel
import ConcordRaft

/// The leader's decisions about when leases end. None of this is replicated.
///
/// Invariants:
/// - The deadlines and `expiring` are valid only in `term`. A leader starts afresh in each term.
/// - At most one expiry entry per term is proposed but not applied, and `expiring` holds its leases.
/// - A lease in `expiring` is neither renewed nor proposed again.
struct LeaseExpiry: Sendable {
    /// `nil` unless this member is the leader and has applied the first entry of its term.
    private var term: Term?
    private var deadlines = LeaseDeadlines(stepMax: 0)
    private var expiring: Set<LeaseID> = []
    private var lastProposal = (term: Term.zero, index: LogIndex.zero)

    // MARK: Terms and time

    func isTracking(in term: Term) -> Bool { self.term == term }

    /// Forgets all deadlines of earlier terms.
    /// - Parameter stepMax: how far lease time may advance in one turn of the loop.
    mutating func begin(_ term: Term, stepMax: UInt64, now: UInt64) {
        self.term = term
        deadlines = LeaseDeadlines(stepMax: stepMax)
        deadlines.advance(to: now)
        expiring = []
    }

    mutating func end() { term = nil }

    mutating func advance(to now: UInt64) { deadlines.advance(to: now) }

    mutating func pollCompleted() { deadlines.pollCompleted() }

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

    // MARK: Expiry

    func mayPropose(in term: Term, applied: LogIndex) -> Bool {
        lastProposal.term != term || applied >= lastProposal.index
    }

    /// Returns the overdue leases, earliest first.
    /// - Parameter isHeld: returns true for a lease that must not expire yet.
    mutating func due(limit: Int, unless isHeld: (LeaseID) -> Bool) -> [LeaseID] {
        deadlines.due(limit: limit) { [expiring] in isHeld($0) || expiring.contains($0) }
    }

    mutating func proposed(_ leases: [LeaseID], term: Term, index: LogIndex) {
        lastProposal = (term, index)
        expiring.formUnion(leases)
    }

    /// Whether the expiry of one of the leases is proposed but not yet applied.
    func isExpiring(anyOf leases: [LeaseID]) -> Bool { !expiring.isEmpty && leases.contains(where: expiring.contains) }

    /// Records that a lease's expiry has been applied.
    mutating func expired(_ lease: LeaseID) {
        deadlines.remove(lease)
        expiring.remove(lease)
    }

    /// See `Replica.leftovers`; valid only when all leases have ended.
    var leftovers: [(name: String, size: Int)] {
        [("expired leases", expiring.count), ("deadlines of ended leases", deadlines.count)]
    }
}
