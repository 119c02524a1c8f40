import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Lease expiry and keep-alives in a cluster of replicas, in virtual time.
@Suite struct LeaseTimeTests {
    /// The leader's deadline for a 1000 ms TTL, adding 1% each for its own clock, the client's clock and a reserve.
    private let patience: UInt64 = 1030
    /// How late an expiry may be, to allow for the heartbeat rounds of an idle cluster.
    private let slack: UInt64 = 150

    @Test func `a keep-alive at any member restores the full TTL without a log entry`() {
        let cluster = LeaseHarness()
        let lease = cluster.grantAndRenew()
        let lastIndex = cluster.members[cluster.leader].log.lastIndex
        for round in 0..<12 {
            cluster.pass(900)
            let request = cluster.keepAlive(lease, at: round % 3)
            cluster.pass(2)
            #expect(cluster.renewal(request)?.status.isRenewed == true, "round \(round)")
        }
        let renewedAt = cluster.now - 2
        #expect(cluster.members[cluster.leader].log.lastIndex == lastIndex)
        cluster.pass(until: renewedAt + patience - 1)
        #expect(cluster.isAlive(lease))
        cluster.pass(slack)
        #expect(!cluster.isAlive(lease))
        let late = cluster.keepAlive(lease, at: 0)
        cluster.pass(2)
        #expect(cluster.renewal(late)?.status == .expired)
    }

    @Test func `a lease does not expire until the requests that arrived before its deadline are handled`() {
        let cluster = LeaseHarness(members: 1)
        let lease = cluster.grant()
        cluster.pass(until: cluster.grantedAt + patience - 20)
        // The event loop is busy with other requests and has not read the keep-alive yet.
        for _ in 0..<100 { cluster.turn(completesPoll: false) }
        #expect(cluster.isAlive(lease))
        let request = cluster.keepAlive(lease, at: 0)
        cluster.pass(2)
        #expect(cluster.renewal(request)?.status.isRenewed == true)
    }

    @Test func `pending keep-alives do not postpone the expiry of a restored lease`() {
        let cluster = LeaseHarness(members: 1)
        let lease = cluster.grant()
        _ = cluster.replicas[0].damageState { state in
            state.resetForNewCluster(revision: state.revision, epoch: state.epoch, members: state.members.members)
            return true
        }
        cluster.pass(until: cluster.grantedAt + patience - 20)
        let refused = cluster.keepAlive(lease, at: 0)
        cluster.pass(2)
        #expect(cluster.renewal(refused)?.status == .expired && cluster.isAlive(lease))
        for _ in 0..<slack {
            _ = cluster.keepAlive(lease, at: 0)
            cluster.turn()
        }
        #expect(!cluster.isAlive(lease))
    }

    @Test func `a waiting keep-alive succeeds if the proposed expiry is never committed`() {
        let cluster = LeaseHarness()
        let lease = cluster.grantAndRenew()
        let former = cluster.leader
        cluster.pass(until: cluster.grantedAt + patience - 20)
        cluster.unreachable = [former]
        cluster.pass(60)
        let request = cluster.keepAlive(lease, at: former)
        cluster.pass(20)
        #expect(cluster.renewal(request) == nil)
        _ = cluster.electAnother()
        cluster.unreachable = []
        cluster.pass(500)
        #expect(cluster.renewal(request)?.status.isRenewed == true)
        #expect(cluster.isAlive(lease))
    }

    @Test func `a new leader answers waiting keep-alives as soon as it has applied its log`() {
        let cluster = LeaseHarness(appliedCommandsPerTurn: 1)
        let lease = cluster.grant(ttl: 60_000)
        let former = cluster.leader
        // Give the followers uncommitted entries, so that the next leader needs many turns to apply its log.
        cluster.intercept = { _, receiver, message in receiver == former ? nil : message }
        for number in 0..<30 {
            _ = cluster.request(cluster.put("/\(number)", ""), at: former)
            cluster.turn()
        }
        cluster.intercept = { $2 }
        cluster.unreachable = [former]
        let requests = cluster.followers.sorted().map { cluster.keepAlive(lease, at: $0) }
        _ = cluster.electAnother()
        cluster.pass(300)
        for request in requests { #expect(cluster.renewal(request)?.status.isRenewed == true) }
    }
}

/// Lock waits, which time out on the cluster clock.
@Suite struct LockWaitTimeTests {
    @Test func `a lagging follower reports an ended lease at the leader's revision`() {
        let cluster = LeaseHarness()
        let (lease, leader, follower) = (cluster.grant(), cluster.leader, (cluster.leader + 1) % 3)
        cluster.unreachable = [follower]
        _ = cluster.request(.write(.lease(.revoke(lease)), .none), at: leader)
        cluster.pass(2)
        let request = cluster.keepAlive(lease, at: follower)
        let (leaderID, state) = (cluster.replicas[leader].status.id, cluster.state)
        var lagging = cluster.replicas[follower]
        for case .keepAliveRequest(let id, _) in lagging.takeEffects().messages.map(\.message) {
            let ended = LeaseRenewal(lease: lease, status: .expired)
            lagging.step(.peerMessage(from: leaderID, .keepAliveResponse(id: id, [ended], state.revision, state.epoch)))
        }
        let reply = lagging.takeEffects().replies.first { $0.id == RequestID(request) }
        #expect(lagging.state.revision < state.revision)
        #expect(reply?.revision == state.revision)
    }
}
