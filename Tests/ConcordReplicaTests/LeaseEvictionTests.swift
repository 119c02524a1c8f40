import ConcordModel
import ConcordReplica
import ConcordState
import Testing

/// The eviction of a lease, and requests that need a higher feature level, in virtual time.
@Suite struct LeaseEvictionTests {
    @Test func `an evicted lease is not renewed, but keeps its lock for the time that it was promised`() {
        let cluster = LeaseHarness()
        let (holder, waiter) = (cluster.grant(), cluster.grant(ttl: 60_000))
        let end = cluster.grantedAt - 2 + 1030
        _ = cluster.acquire("/x", holder, wait: 0, at: 0)
        cluster.pass(2)
        let wait = cluster.acquire("/x", waiter, wait: 5000, at: 1)
        _ = cluster.request(.write(.lease(.evict(holder)), .none), at: 2)
        while cluster.now < end - 10 {
            cluster.pass(3)
            let renewal = cluster.keepAlive(holder, at: 0)
            cluster.pass(2)
            #expect(cluster.renewal(renewal)?.status == .expired && cluster.result(wait) == nil)
        }
        cluster.pass(160)
        #expect(cluster.result(wait)?.status == .lockGranted)
    }

    @Test func `a replayed grant does not prolong an evicted lease`() {
        let cluster = LeaseHarness()
        let grant = ReplicaRequest.Body.write(.lease(.grant(ttlMilliseconds: 1000)), .key([1]))
        let first = cluster.request(grant, at: cluster.leader)
        cluster.pass(2)
        let lease = LeaseID(cluster.outcome(first)?.revision.rawValue ?? 0)
        _ = cluster.request(.write(.lease(.evict(lease)), .none), at: cluster.leader)
        cluster.pass(900)
        let second = cluster.request(grant, at: cluster.leader)
        cluster.pass(2)
        #expect(cluster.outcome(second)?.replayed == true && cluster.isAlive(lease))
        cluster.pass(400)
        #expect(!cluster.isAlive(lease))
    }

    @Test func `an eviction can shorten a lease, but never prolongs it`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 60_000)
        let end = cluster.now + 1030
        for _ in 0..<10 {
            _ = cluster.request(.write(.lease(.evict(lease, ttlMilliseconds: 1000)), .none), at: cluster.leader)
            cluster.pass(100)
        }
        cluster.pass(until: end - 1)
        #expect(cluster.isAlive(lease))
        cluster.pass(150)
        #expect(!cluster.isAlive(lease))
    }

    @Test func `a new leader does not renew an evicted lease, and counts its shortened TTL`() {
        let cluster = LeaseHarness()
        let lease = cluster.grant(ttl: 60_000)
        _ = cluster.request(.write(.lease(.evict(lease, ttlMilliseconds: 5000)), .none), at: cluster.leader)
        let evicted = cluster.now
        cluster.pass(100)
        cluster.unreachable = [cluster.leader]
        let elected = cluster.electAnother()
        let renewal = cluster.keepAlive(lease, at: cluster.leader)
        cluster.pass(until: evicted + 5150)
        #expect(cluster.isAlive(lease) && cluster.renewal(renewal)?.status == .expired)
        // The cluster's clock, on which the deadline lies, stands still without a leader.
        cluster.pass(until: elected + 5350)
        #expect(!cluster.isAlive(lease))
    }
}
