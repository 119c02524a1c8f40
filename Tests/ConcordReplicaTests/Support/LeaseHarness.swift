import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

/// A connected cluster that has a leader.
final class LeaseHarness: MemberHarness {
    /// When the latest lease was requested, or its first renewal if that came with it.
    private(set) var grantedAt: UInt64 = 0
    private var requestsCount: UInt64 = 0

    init(
        members count: Int = 3, snapshots: SnapshotSettings = SnapshotSettings(),
        appliedCommandsPerTurn: Int = ReplicaLimits.appliedCommandsPerTurn, jobThreshold: Int? = nil
    ) {
        super.init(
            members: count, snapshots: snapshots, appliedCommandsPerTurn: appliedCommandsPerTurn,
            jobThreshold: jobThreshold)
        // Members know their dial targets only after their first turn.
        settle()
        connect()
        leader = elect()
        pass(500)
    }

    var followers: Set<Int> { Set(replicas.indices).subtracting([leader]) }

    // MARK: Time

    /// Advances time by one millisecond and runs a turn on every member.
    /// - Parameter completesPoll: whether the turn counts as having handled all pending input.
    func turn(completesPoll: Bool = true) {
        for member in members { member.completesPolls = completesPoll }
        pass(1)
        for member in members { member.completesPolls = true }
    }

    func pass(until time: UInt64) { pass(time - min(time, now)) }

    /// Waits until a reachable member becomes leader, and returns the time just before it did.
    func electAnother() -> UInt64 {
        for _ in 0..<10_000 {
            turn()
            let found = replicas.indices.first {
                replicas[$0].status.raftStatus.role == .leader && !unreachable.contains($0)
            }
            if let found {
                leader = found
                return now - 1
            }
        }
        return 0
    }

    // MARK: Requests

    /// Sends a request and returns its id.
    func request(_ body: ReplicaRequest.Body, at member: Int, as principal: Principal = .anonymous) -> UInt64 {
        requestsCount += 1
        request(requestsCount, at: member, timeout: 10_000, body, as: principal)
        return requestsCount
    }

    func grant(ttl: UInt64 = 1000) -> LeaseID {
        grantedAt = now
        let request = request(.write(.lease(.grant(ttlMilliseconds: ttl)), .none), at: leader)
        pass(2)
        return LeaseID(outcome(request)?.revision.rawValue ?? 0)
    }

    /// Grants a lease and renews it once, so that it has no deadline in the log any more.
    func grantAndRenew() -> LeaseID {
        let lease = grant()
        grantedAt = now
        _ = keepAlive(lease, at: leader)
        pass(2)
        return lease
    }

    func keepAlive(_ lease: LeaseID, renews: Bool = true, at member: Int) -> UInt64 {
        request(.keepAlive(KeepAlive(leases: [lease], renews: renews)), at: member)
    }

    func acquire(_ lock: String, _ lease: LeaseID, wait: UInt64, at member: Int) -> UInt64 {
        let claim = LockClaimRequest(lock: Key(text: lock), lease: lease, waitMilliseconds: wait)
        return request(.write(.lock(.acquire(claim)), .none), at: member)
    }

    // MARK: Replies

    func isAlive(_ lease: LeaseID) -> Bool { state.leaseView(lease) != nil }

    func outcome(_ request: UInt64) -> Outcome? {
        guard case .outcome(let outcome)? = reply(to: request)?.result else { return nil }
        return outcome
    }

    func result(_ request: UInt64) -> OperationResult? {
        guard case .applied(let results)? = outcome(request)?.verdict else { return nil }
        return results.first
    }

    func refusal(_ request: UInt64) -> RefusalCode? {
        guard case .refused(let refusal)? = outcome(request)?.verdict else { return nil }
        return refusal.code
    }

    func renewal(_ request: UInt64) -> LeaseRenewal? {
        guard case .leases(let renewals)? = reply(to: request)?.result else { return nil }
        return renewals.first
    }
}

extension LeaseRenewal.Status {
    var isRenewed: Bool {
        if case .renewed = self { true } else { false }
    }
}
