import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// The deadlines of leases on the cluster clock, which outlast changes of leader.
@Suite struct LeaseDeadlineTests {
    private func changeLeader(of cluster: LeaseHarness) {
        cluster.members[cluster.leader].inputs.append(.stepDown)
        _ = cluster.electAnother()
    }

    /// Changes the leader at this interval until the lease has ended.
    /// - Returns: how long that took, or `nil` if it outlives 20 leaders.
    private func outlive(_ lease: LeaseID, in cluster: LeaseHarness, changingEvery interval: UInt64) -> UInt64? {
        let start = cluster.now
        for step in 1...200 {
            cluster.pass(interval / 10)
            guard cluster.isAlive(lease) else { return cluster.now - start }
            if step.isMultiple(of: 10) { changeLeader(of: cluster) }
        }
        return nil
    }

    /// - Returns: the number of entries that the renewal took.
    private func renew(_ lease: LeaseID, in cluster: LeaseHarness) -> UInt64 {
        let before = cluster.members[cluster.leader].status.lastNumber
        let request = cluster.keepAlive(lease, at: (cluster.leader + 1) % 3)
        cluster.pass(1)
        #expect(cluster.renewal(request)?.status.isRenewed == true)
        return cluster.members[cluster.leader].status.lastNumber - before
    }

    @Test func `a lease that is never renewed ends on time under changing leaders`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        let lifetime = outlive(lease, in: cluster, changingEvery: 500)
        #expect((3089...3200).contains(lifetime ?? 0))
    }

    @Test func `only the first renewal of a short lease is logged, and each leader then allows the full TTL`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        let revision = cluster.state.revision
        #expect([renew(lease, in: cluster), renew(lease, in: cluster)] == [1, 0])
        #expect(cluster.state.revision == revision)
        #expect(outlive(lease, in: cluster, changingEvery: 500) == nil)
    }

    @Test func `a first renewal is not answered before it is committed`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        for follower in cluster.followers { cluster.members[follower].held = [.logWrites] }
        let request = cluster.keepAlive(lease, at: cluster.leader)
        cluster.pass(500)
        #expect(cluster.reply(to: request) == nil)
        for follower in cluster.followers { cluster.members[follower].held = [] }
        cluster.pass(1)
        #expect(cluster.renewal(request)?.status.isRenewed == true)
    }

    @Test func `a first renewal is logged although all disks are full`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        for member in cluster.members { member.inputs.append(.diskSpace(isFull: true)) }
        cluster.pass(400)
        #expect(cluster.reply(to: cluster.write(.putting("/a")))?.failure == .noSpace)
        #expect(renew(lease, in: cluster) == 1)
    }

    @Test(.optimized) func `a long lease ends at most a minute late, and never early`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 400_000)
        for (wait, entries) in [(1000, 1), (50_000, 0), (10_000, 1), (50_000, 0)] as [(UInt64, UInt64)] {
            cluster.pass(wait)
            #expect(renew(lease, in: cluster) == entries)
        }
        #expect((412_000...460_000).contains(outlive(lease, in: cluster, changingEvery: 30_000) ?? 0))
    }

    @Test func `an evicted lease ends on time under changing leaders`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 60_000)
        _ = renew(lease, in: cluster)
        _ = cluster.request(.write(.lease(.evict(lease, ttlMilliseconds: 3000)), .none), at: cluster.leader)
        let lifetime = outlive(lease, in: cluster, changingEvery: 500)
        #expect((3089...3200).contains(lifetime ?? 0))
    }

    /// The deadline of the eviction would not cover it.
    @Test func `no renewal is answered while an eviction waits for its commit`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        _ = renew(lease, in: cluster)
        for follower in cluster.followers { cluster.members[follower].held = [.logWrites] }
        let eviction = cluster.request(.write(.lease(.evict(lease)), .none), at: cluster.leader)
        cluster.pass(150)
        let renewal = cluster.keepAlive(lease, at: cluster.leader)
        cluster.pass(20)
        #expect(cluster.outcome(eviction) == nil && cluster.renewal(renewal) == nil)
        for follower in cluster.followers { cluster.members[follower].held = [] }
        cluster.pass(60)
        #expect(cluster.outcome(eviction) != nil && cluster.renewal(renewal)?.status == .expired)
    }

    @Test func `a renewal that is logged behind an eviction leaves its deadline`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        var state = cluster.state
        for operation in [LeaseOperation.evict(lease), .prolong([lease])] {
            _ = state.apply(Command(operation: .lease(operation)))
        }
        #expect(state.leaseTerms(lease)?.deadline == cluster.state.leaseTerms(lease)?.deadline)
    }

    /// Runs a turn that stalls between its tick and the reading of the requests that are queued.
    private func stallBeforeReading(_ milliseconds: UInt64, in cluster: LeaseHarness) {
        cluster.members[cluster.leader].inputs.append(.inputEnded(now: cluster.now + 1 + milliseconds))
        cluster.pass(1)
        cluster.now += milliseconds
    }

    @Test func `a renewal that a sole voter reads after a stall counts from the end of the stall`() {
        let cluster = LeaseHarness(members: 1)
        let lease = cluster.grant(ttl: 1000)
        _ = cluster.keepAlive(lease, at: 0)
        cluster.pass(10)
        let request = cluster.keepAlive(lease, at: 0)
        stallBeforeReading(60, in: cluster)
        #expect(cluster.renewal(request)?.status.isRenewed == true)
        cluster.pass(1000)
        #expect(cluster.isAlive(lease))
    }

    @Test func `a grant that is read after a stall has its full TTL under later leaders`() {
        let cluster = LeaseHarness()
        let request = cluster.request(.write(.lease(.grant(ttlMilliseconds: 3000)), .none), at: cluster.leader)
        stallBeforeReading(200, in: cluster)
        cluster.pass(2)
        let lease = LeaseID(cluster.outcome(request)?.revision.rawValue ?? 0)
        #expect((3000...3200).contains(outlive(lease, in: cluster, changingEvery: 500) ?? 0))
    }

    @Test func `a restored lease gets one more full TTL`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 3000)
        var state = cluster.state
        #expect(state.leaseTerms(lease)?.deadline != 0)
        state.resetForNewCluster(revision: state.revision, epoch: state.epoch, members: state.members.members)
        #expect(state.leaseTerms(lease)?.deadline == 0)
    }
}
