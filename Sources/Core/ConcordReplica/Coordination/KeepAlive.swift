package import ConcordModel
import ConcordRaft

/// The result of a keep-alive for one lease.
package struct LeaseRenewal: Equatable, Sendable {
    package enum Status: Equatable, Sendable {
        /// The lease is valid for at least its full TTL, measured from when the request was sent.
        case renewed(ttlMilliseconds: UInt64, changeRevision: Revision)
        case expired
        case notFound
        case unauthenticated
        /// The caller lacks this level of the right on leases.
        case forbidden(Right.Level)
    }

    package var lease: LeaseID
    package var status: Status
    /// The time the lease had left when the leader handled the request, before any renewal.
    package var remainingMilliseconds: UInt64

    package init(lease: LeaseID, status: Status, remainingMilliseconds: UInt64 = 0) {
        self.lease = lease
        self.status = status
        self.remainingMilliseconds = remainingMilliseconds
    }
}

/// A request to renew or inspect leases. Only the leader answers it, after a read barrier.
package struct KeepAlive: Equatable, Sendable {
    package var leases: [LeaseID]
    /// False if the request only inspects the leases.
    package var renews: Bool
    /// Copied from the request by the member that receives it, and checked by the leader.
    package var principal = Principal.anonymous
    /// Whether this stands for a repeated report, whose member has checked the caller. It renews only hidden leases,
    /// and no other keep-alive does.
    package var isReport = false
    /// Whether an etcd client asks. It finds only etcd's leases, and no other client does.
    package var isEtcd = false

    package init(leases: [LeaseID], renews: Bool) {
        self.leases = leases
        self.renews = renews
    }

    /// Roughly what its answer takes on a link.
    fileprivate var answerBytes: Int { 100 + leases.count * LeaseRenewal.encodedBytesMax }

    /// The number of waiting requests at which this one is refused.
    var waitingMax: Int { ReplicaLimits.waitingRequestsMax + (renews ? ReplicaLimits.renewalsRoom : 0) }
}

/// Keep-alives from this member's clients that the leader has not answered yet.
struct KeepAliveTable: Sendable {
    struct Pending: Sendable {
        var request: RequestID
        var deadline: UInt64
        var keepAlive: KeepAlive
        /// The report that this stands for, which is written if its hidden lease has ended.
        var report: ReplicaRequest?
        /// When the keep-alive was sent to the leader; `nil` while it waits to be sent.
        var askedAt: UInt64?
        /// Whether it waits for others, so that they share a round.
        var isPatient = false
    }

    private(set) var pending: [UInt64: Pending] = [:]
    private var lastID: UInt64
    /// Until this time, a patient keep-alive leaves only together with another kind.
    private var gathersUntil: UInt64 = 0

    /// - Parameter boot: prefixes the ids, so that a response from before a restart matches no new request.
    init(boot: UInt64) {
        lastID = boot << 32
    }

    var count: Int { pending.count }

    mutating func append(
        _ request: RequestID, _ keepAlive: KeepAlive, deadline: UInt64, report: ReplicaRequest? = nil,
        isPatient: Bool = false
    ) {
        lastID += 1
        pending[lastID] = Pending(
            request: request, deadline: deadline, keepAlive: keepAlive, report: report, isPatient: isPatient)
    }

    /// When the patient keep-alives must be sent.
    func nextDeadline(after now: UInt64) -> UInt64 {
        now < gathersUntil && pending.values.contains { $0.askedAt == nil } ? gathersUntil : .max
    }

    /// Returns the unsent keep-alives in arrival order and marks them as sent.
    /// - Parameter crossesLink: whether the leader is another member. A caller then has only so many on the way at once.
    mutating func takeUnsent(now: UInt64, crossesLink: Bool) -> [(id: UInt64, keepAlive: KeepAlive)] {
        let gathers = now < gathersUntil
        guard pending.values.contains(where: { $0.askedAt == nil && !(gathers && $0.isPatient) }) else { return [] }
        gathersUntil = now + ReplicaLimits.gatheringMilliseconds
        var unasked = pending.compactMap { $1.askedAt == nil ? (id: $0, keepAlive: $1.keepAlive) : nil }
        unasked.sort { $0.id < $1.id }
        if crossesLink { unasked = withinShares(unasked) }
        for (id, _) in unasked { pending[id]?.askedAt = now }
        return unasked
    }

    private func withinShares(_ unasked: [(id: UInt64, keepAlive: KeepAlive)]) -> [(id: UInt64, keepAlive: KeepAlive)] {
        let limit = ReplicaLimits.keepAliveBytesPerCaller
        guard pending.values.reduce(0, { $0 + $1.keepAlive.answerBytes }) > limit else { return unasked }
        var underWay: [Principal: Int] = [:]
        for entry in pending.values where entry.askedAt != nil {
            underWay[entry.keepAlive.principal, default: 0] += entry.keepAlive.answerBytes
        }
        return unasked.filter { _, keepAlive in
            guard underWay[keepAlive.principal, default: 0] < limit else { return false }
            underWay[keepAlive.principal, default: 0] += keepAlive.answerBytes
            return true
        }
    }

    /// Schedules a resend of the keep-alives sent at or before `time`.
    mutating func askAgain(askedUntil time: UInt64) {
        for (id, entry) in pending {
            if let askedAt = entry.askedAt, askedAt <= time { pending[id]?.askedAt = nil }
        }
    }

    mutating func remove(_ id: UInt64) -> Pending? { pending.removeValue(forKey: id) }

    /// Removes the matching keep-alives and returns their requests in arrival order.
    mutating func remove(where leaves: (Pending) -> Bool) -> [RequestID] {
        let leaving = pending.filter { leaves($0.value) }.sorted { $0.key < $1.key }
        for (id, _) in leaving { pending[id] = nil }
        return leaving.map(\.value.request)
    }
}
