import ConcordModel

/// A long poll, lock wait or watch that the replica has not answered yet.
final class HTTPWait {
    let since: UInt64
    /// The claim, while this is the request that waits longest for it.
    fileprivate var claim: LockWaiters.Claim?

    init(since: UInt64) {
        self.since = since
    }
}

/// Notices when a client asks again for a lock that it is waiting for, which makes the earlier request redundant.
struct LockWaiters {
    /// The principal keeps others from ending a client's wait by naming its lease.
    struct Claim: Hashable {
        let claim: LockClaim
        let principal: [UInt8]
    }

    private struct Waiter {
        let wait: HTTPWait
        let connection: ServedConnection
        let end: UInt64
    }

    private var longest: [Claim: Waiter] = [:]
    /// In the order of their times. A connection has one request in flight, and an entry stays for the grace period.
    private var superseded: ArraySlice<(waiter: Waiter, due: UInt64)> = []

    /// When `takeSuperseded` has something to return.
    private(set) var nextDeadline = UInt64.max

    /// A request that ends sooner than an earlier one does not replace it.
    mutating func add(_ wait: HTTPWait, for claim: Claim, on connection: ServedConnection, until end: UInt64) {
        if let earlier = longest[claim] {
            guard end >= earlier.end else { return }
            earlier.wait.claim = nil
            superseded.append((earlier, wait.since + ConnectionLimits.waitGraceMilliseconds))
            nextDeadline = superseded.first?.due ?? .max
        }
        wait.claim = claim
        longest[claim] = Waiter(wait: wait, connection: connection, end: end)
    }

    mutating func remove(_ wait: HTTPWait) {
        if let claim = wait.claim.take() { longest[claim] = nil }
    }

    /// Returns the connections that still wait with a request that was superseded a grace period ago.
    mutating func takeSuperseded(at now: UInt64) -> [ServedConnection] {
        let due = superseded.prefix { $0.due <= now }.map(\.waiter)
        superseded.removeFirst(due.count)
        if superseded.isEmpty { superseded = [] }
        nextDeadline = superseded.first?.due ?? .max
        return due.filter { $0.connection.wait === $0.wait }.map(\.connection)
    }
}
