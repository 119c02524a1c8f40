import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// At the end of a run, the lease holders stop, their leases expire, and one last client must acquire every lock.

extension ClusterSimulation {
    /// The longest TTL plus the leader's margin, on the slowest clock, plus a few turns.
    private static let leasesEndWithinMicroseconds: UInt64 = 4_500_000
    /// Long enough for the last holder's lease to need no keep-alive.
    private static let lastTTLMilliseconds: UInt64 = 30_000

    func isLastHolder(_ number: Int) -> Bool { number == coordination.lastHolder }

    /// Starts the last holder. From now on the leader is stable and serves every request.
    func beginLastClaims() {
        guard !coordination.holders.isEmpty else { return }
        continueLastClaims()
        events.schedule(.leasesMustHaveEnded, at: now + ClusterSimulation.leasesEndWithinMicroseconds)
    }

    /// Runs the last holder's next step: it takes a lease, acquires each lock in turn, and revokes the lease.
    func continueLastClaims() {
        let number = coordination.lastHolder
        let lease = coordination.holders[number].lease
        switch (coordination.lastClaims, lease) {
        case (.over, _): break
        case (.ending, nil): coordination.lastClaims = .over
        case (.ending, let lease?):
            let operation = Operation.lease(.revoke(lease))
            ask(number, .write(operation, .none), .change(operation), timeout: 10_000)
        case (.claiming, nil):
            let ttl = ClusterSimulation.lastTTLMilliseconds
            ask(
                number, .write(.lease(.grant(ttlMilliseconds: ttl)), .none), .grant(ttlMilliseconds: ttl),
                timeout: 2000)
        case (.claiming, let lease?):
            let held = coordination.holders[number].tokens.map(\.lock)
            guard let lock = CoordinationWorkload.locks.first(where: { !held.contains($0) }) else {
                coordination.lastClaims = .ending
                return continueLastClaims()
            }
            let claim = LockClaimRequest(lock: lock, lease: lease, waitMilliseconds: 10_000)
            ask(number, .write(.lock(.acquire(claim)), .none), .acquire(claim), timeout: 11_000)
        }
    }

    /// Schedules the last holder's next step after a response.
    func resumeLastHolder(after request: HolderRequest, isSettled: Bool) {
        if case .change = request.purpose, isSettled { coordination.lastClaims = .over }
        pause(request.holder, longest: 50_000)
    }

    /// Checks that all abandoned leases have expired. Membership changes (which replace leaders) and extreme clock
    /// drift can extend leases, so those runs are exempt.
    func checkLeasesHaveEnded() {
        guard !plan.classes.contains(.membership), !plan.classes.contains(.wildDrift), let healing else { return }
        let lastLease = coordination.holders[coordination.lastHolder].lease
        for position in healing.quorum.sorted() {
            let leases = members[position].running?.withReplica { $0.state.leaseTTLs } ?? []
            for (lease, ttlMilliseconds) in leases where lease != lastLease {
                problem("\(members[position].name) still has lease \(lease.rawValue) of \(ttlMilliseconds) ms")
            }
        }
    }

    /// Whether the last holder has finished and no member of the quorum has a lease left.
    func leasesHaveEnded(at quorum: [Int]) -> Bool {
        guard !coordination.holders.isEmpty else { return true }
        return coordination.lastClaims == .over
            && quorum.allSatisfy { members[$0].running?.withReplica { $0.state.leasesCount } == 0 }
    }
}
