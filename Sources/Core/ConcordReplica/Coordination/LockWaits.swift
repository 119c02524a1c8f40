import ConcordBytes
import ConcordModel

/// A request that waits until its lock claim is granted or removed.
struct LockWaitingRequest: Sendable {
    var request: RequestID
    var deadline: UInt64
    var principal: Principal
}

/// The requests on this member that wait for a lock.
struct LockWaits: Sendable {
    private var waiters: [LockClaim: [LockWaitingRequest]] = [:]
    private var claims: [RequestID: LockClaim] = [:]
    /// The claims that have been settled in this turn, and those that must wait for a later one.
    private var settledCount = 0
    private var postponed: ArraySlice<LockClaim> = []

    var isSettling: Bool { settledCount > 0 || hasPostponed }
    var hasPostponed: Bool { !postponed.isEmpty }

    /// The number of waiting requests.
    var count: Int { claims.count }

    /// The awaited claims, in an order that does not depend on hashing.
    var sortedClaims: [LockClaim] { waiters.keys.sorted(by: LockWaits.precedes) }

    /// The requests that either index refers to, with repetitions.
    var heldRequests: [RequestID] { waiters.values.joined().map(\.request) + claims.keys }

    var invariants: Invariants {
        [
            "each waiter has its claim": waiters.allSatisfy { claim, list in
                !list.isEmpty && list.allSatisfy { claims[$0.request] == claim }
            },
            "no other request has a claim": waiters.values.joined().count == claims.count,
        ]
    }

    func contains(_ claim: LockClaim) -> Bool { waiters[claim] != nil }

    /// Returns whether this turn has time to settle another claim. If not, `beginTurn` returns it later.
    mutating func takeTurn(for claim: LockClaim) -> Bool {
        settledCount += 1
        guard settledCount > ReplicaLimits.settledClaimsPerTurn else { return true }
        postponed.append(claim)
        return false
    }

    /// - Returns: the oldest postponed claims.
    mutating func beginTurn() -> ArraySlice<LockClaim> {
        settledCount = 0
        let due = postponed.prefix(ReplicaLimits.settledClaimsPerTurn)
        postponed = due.count < postponed.count && count > 0 ? postponed.dropFirst(due.count) : []
        return due
    }

    mutating func append(_ waiting: LockWaitingRequest, for claim: LockClaim) {
        waiters[claim, default: []].append(waiting)
        claims[waiting.request] = claim
    }

    /// Removes and returns the requests that wait for a claim, in arrival order.
    mutating func remove(_ claim: LockClaim) -> [LockWaitingRequest] {
        let removed = waiters.removeValue(forKey: claim) ?? []
        for waiting in removed { claims[waiting.request] = nil }
        return removed
    }

    /// - Returns: false if the request is not waiting for a lock.
    mutating func remove(_ request: RequestID) -> Bool {
        guard let claim = claims.removeValue(forKey: request) else { return false }
        waiters[claim]?.removeAll { $0.request == request }
        if waiters[claim]?.isEmpty == true { waiters[claim] = nil }
        return true
    }

    /// Removes and returns the requests whose deadline is at or before `time`, ordered by claim and then by arrival.
    mutating func remove(dueBy time: UInt64) -> [RequestID] {
        var removed: [RequestID] = []
        let due = waiters.filter { $0.value.contains { $0.deadline <= time } }
        for (claim, waiting) in due.sorted(by: { LockWaits.precedes($0.key, $1.key) }) {
            let staying = waiting.filter { $0.deadline > time }
            waiters[claim] = staying.isEmpty ? nil : staying
            for leaving in waiting where leaving.deadline <= time {
                claims[leaving.request] = nil
                removed.append(leaving.request)
            }
        }
        return removed
    }

    private static func precedes(_ left: LockClaim, _ right: LockClaim) -> Bool {
        (left.lock, left.lease.rawValue) < (right.lock, right.lease.rawValue)
    }
}
