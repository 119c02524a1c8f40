import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// Keep-alives while a job applies an entry on the leader, and at the limits of the replica's tables.
@Suite struct RenewalDuringJobTests {
    @Test func `a lease that the pending entries do not touch is renewed during a job`() {
        let cluster = LeaseHarness.withJobs()
        let (lease, other) = (cluster.grant(), cluster.grant())
        cluster.write(.putting("/bigger/own", lease: lease))
        _ = cluster.acquire("/lock", lease, wait: 0, at: cluster.leader)
        cluster.pass(1)
        cluster.beginLongDelete()
        cluster.write(.lease(.revoke(other)))
        cluster.write(.putting("/elsewhere"))
        for _ in 0..<4 {
            cluster.pass(500)
            let request = cluster.keepAlive(lease, at: (cluster.leader + 1) % 3)
            cluster.pass(3)
            #expect(cluster.renewal(request)?.status.isRenewed == true)
        }
        cluster.finishJobs()
        #expect(cluster.isAlive(lease))
    }

    enum Change: CaseIterable {
        case revocation, eviction, newNode, deletedNode, smallSubtree, transaction, newClaim, grantByRelease
        case grantByRevocation, tokens

        func operation(on lease: LeaseID, holder: LeaseID) -> Operation {
            switch self {
            case .revocation: .lease(.revoke(lease))
            case .eviction: .lease(.evict(lease))
            case .newNode: .putting("/new", lease: lease)
            case .deletedNode: .delete(DeleteOperation(key: Key(text: "/own/node")))
            case .smallSubtree: .deleting("/own")
            case .transaction: .transaction(Transaction(success: [.write(.deleting("/own/node"))]))
            case .newClaim: .lock(.acquire(LockClaimRequest(lock: Key(text: "/free"), lease: lease)))
            case .grantByRelease: .lock(.release(Key(text: "/lock"), holder, token: nil))
            case .grantByRevocation: .lease(.revoke(holder))
            case .tokens: .access(.deleteRole([97]))
            }
        }
    }

    @Test(arguments: Change.allCases) func `a renewal waits for a committed entry that may affect it`(change: Change) {
        let cluster = LeaseHarness.withJobs()
        let (lease, holder) = (cluster.grant(), cluster.grant())
        cluster.write(.putting("/own/node", lease: lease))
        for claimant in [holder, lease] { _ = cluster.acquire("/lock", claimant, wait: 5000, at: cluster.leader) }
        cluster.pass(1)
        cluster.beginLongDelete()
        let wasAnswered = cluster.isAnsweredAtOnce(lease)
        #expect(wasAnswered)
        cluster.write(change.operation(on: lease, holder: holder), at: (cluster.leader + 1) % 3)
        let request = cluster.keepAlive(lease, at: cluster.leader)
        cluster.pass(100)
        #expect(cluster.renewal(request) == nil)
        cluster.finishJobs()
        let view = cluster.state.leaseView(lease).flatMap { $0.isRenewable ? $0 : nil }
        let expected: LeaseRenewal.Status? = view.map {
            .renewed(ttlMilliseconds: 1000, changeRevision: $0.changeRevision)
        }
        #expect(cluster.renewal(request)?.status == expected ?? .expired)
    }

    @Test func `a lease that only the followers have applied is not reported as unknown`() {
        let cluster = LeaseHarness.withJobs()
        cluster.beginLongDelete()
        let grant = cluster.write(.lease(.grant(ttlMilliseconds: 1000)), at: (cluster.leader + 1) % 3)
        let request = cluster.keepAlive(LeaseID(cluster.outcome(grant)?.revision.rawValue ?? 0), at: cluster.leader)
        cluster.pass(100)
        cluster.finishJobs()
        #expect(cluster.renewal(request)?.status.isRenewed == true)
    }

    @Test func `a lease with a node in the deleted subtree does not expire while its renewal waits`() {
        let cluster = LeaseHarness.withJobs()
        let (lease, silent) = (cluster.grant(), cluster.grant())
        cluster.write(.putting("/big/own", lease: lease))
        cluster.beginLongDelete()
        let request = cluster.keepAlive(lease, at: (cluster.leader + 1) % 3)
        cluster.pass(4000)
        #expect(cluster.renewal(request) == nil)
        cluster.finishJobs()
        #expect(cluster.renewal(request)?.status.isRenewed == true)
        #expect(cluster.isAlive(lease) && !cluster.isAlive(silent))
    }

    @Test func `thousands of leases whose renewals wait do not hide an overdue one`() {
        let cluster = LeaseHarness.withJobs(members: 1)
        let first = cluster.state.revision.rawValue + 1
        for _ in 0..<2500 { _ = cluster.request(.write(.lease(.grant(ttlMilliseconds: 1000)), .none), at: 0) }
        cluster.pass(1)
        let leases = (first..<first + 2500).map { LeaseID($0) }
        let silent = cluster.grant()
        cluster.write(.putting("/big/own", lease: leases[0]))
        cluster.beginLongDelete()
        let lastIndex = cluster.replicas[0].lastIndex
        _ = cluster.request(.keepAlive(KeepAlive(leases: leases, renews: true)), at: 0)
        cluster.pass(1040)
        #expect(cluster.replicas[0].lastIndex == lastIndex.next)
        cluster.finishJobs()
        #expect(cluster.state.leasesCount == 2500 && !cluster.isAlive(silent))
    }

    @Test func `a new leader that takes several turns to find its leases expires them all, and none early`() {
        let cluster = LeaseHarness.withJobs()
        for _ in 0..<70 { _ = cluster.grantAndRenew() }
        cluster.unreachable = [cluster.leader]
        let electedAfter = cluster.electAnother()
        cluster.pass(until: electedAfter + 1029)
        #expect(cluster.state.leasesCount == 70)
        cluster.pass(150)
        #expect(cluster.state.leasesCount == 0)
    }

    @Test func `renewals are served when other requests have filled the leader and the follower`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant()
        let follower = (cluster.leader + 1) % 3
        for member in [cluster.leader, follower] {
            for _ in 0..<ReplicaLimits.waitingRequestsMax {
                _ = cluster.request(cluster.get("/k", minimum: 1000), at: member)
            }
            let inspection = cluster.keepAlive(lease, renews: false, at: member)
            let renewal = cluster.keepAlive(lease, at: member)
            cluster.pass(1)
            #expect(cluster.reply(to: inspection)?.failure == .overloaded)
            #expect(cluster.renewal(renewal)?.status.isRenewed == true)
        }
    }
}
