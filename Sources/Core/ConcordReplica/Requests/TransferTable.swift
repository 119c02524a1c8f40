import ConcordModel
package import ConcordRaft

/// Why a leadership transfer failed. In every case the leader is unchanged.
package enum TransferRefusal: UInt8, Error, CaseIterable {
    /// The receiver is not the leader, so the request should be retried.
    case notLeader = 1
    /// A transfer to a different member is in progress.
    case busy = 2
    /// No member has this id or name.
    case unknownMember = 3
    /// Several members have this name.
    case ambiguousName = 4
    case notVoter = 5
    /// No target was given and there is no other voter.
    case noCandidate = 6
    /// The leader has not heard recently from the target or, if none was given, from any voter.
    case unresponsive = 7
    /// The transfer started, but the target did not take over in time.
    case abandoned = 8
}

/// The leader's response to a transfer request.
package enum TransferAnswer: Equatable, Sendable {
    /// A transfer to the given member is in progress.
    case underWay(MemberID)
    /// The target is already the leader, in the given term.
    case leads(Term)
    case refused(TransferRefusal)
}

/// A client's leadership transfer request that has not been answered yet.
struct PendingTransfer {
    var id: UInt64
    var request: RequestID
    var deadline: UInt64
    /// A member id (32 hex digits) or name; `nil` lets the leader choose.
    var target: String?
    /// The leader the request was sent to, with its term and the send time; `nil` while unsent.
    var asked: (leader: MemberID, term: Term, at: UInt64)?
    /// The target the leader chose.
    var chosen: MemberID?
    /// The earliest time to resend the request.
    var notBefore: UInt64 = 0
}

/// Transfer requests from local clients and, on the leader, the requesters to notify if a transfer fails.
struct TransferTable {
    struct Waiter {
        var member: MemberID
        var id: UInt64
    }

    /// Requests from local clients, in arrival order.
    private(set) var pending: [PendingTransfer] = []
    /// On the leader, the requesters of the transfer in progress.
    private(set) var waiters: [Waiter] = []
    /// Whether the transfer in progress is part of a shutdown.
    private(set) var isSteppingDown = false
    private var lastID: UInt64

    /// - Parameter boot: prefixes the ids, so that a response from before a restart matches no new request.
    init(boot: UInt64) {
        lastID = boot << 32
    }

    var count: Int { pending.count }

    /// Returns the earliest retry time after `now`, if any request is waiting to be retried.
    func nextAsk(after now: UInt64) -> UInt64? {
        pending.filter { $0.asked == nil && $0.notBefore > now }.map(\.notBefore).min()
    }

    mutating func append(request: RequestID, deadline: UInt64, target: String?) {
        lastID += 1
        pending.append(PendingTransfer(id: lastID, request: request, deadline: deadline, target: target))
    }

    subscript(id: UInt64) -> PendingTransfer? {
        get { pending.first { $0.id == id } }
        set {
            guard let position = pending.firstIndex(where: { $0.id == id }) else { return }
            if let newValue { pending[position] = newValue } else { pending.remove(at: position) }
        }
    }

    mutating func abandon(_ requests: Set<RequestID>) {
        pending.removeAll { requests.contains($0.request) }
    }

    mutating func addWaiter(_ waiter: Waiter) {
        guard waiters.count < ReplicaLimits.waitingRequestsMax else { return }
        waiters.append(waiter)
    }

    mutating func takeWaiters() -> [Waiter] {
        defer { waiters = [] }
        return waiters
    }

    mutating func beginSteppingDown() { isSteppingDown = true }
    mutating func endSteppingDown() { isSteppingDown = false }
}
