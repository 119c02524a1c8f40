import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import Testing

extension LeaseHarness {
    /// Stops the members for a while, and then lets them run for 50 ms.
    fileprivate func stall(_ stalled: [Int], for milliseconds: UInt64) {
        scripted.paused = stalled.map { self[$0] }
        pass(milliseconds)
        scripted.paused = []
        pass(50)
    }

    /// The stalls grow slowly enough for the margins to follow, so no follower's timer fires.
    fileprivate func limp(upTo longest: UInt64, for milliseconds: UInt64, _ stalled: () -> [Int]) {
        let end = now + milliseconds
        var length: UInt64 = 100
        while now < end {
            stall(stalled(), for: length)
            length = min(length * 6 / 5, longest)
        }
    }

    fileprivate var leaders: [Int] { members.indices.filter { self[$0].status.raftStatus.role == .leader } }
    fileprivate var highestTerm: UInt64 { members.map(\.status.raftStatus.term.rawValue).max() ?? 0 }
    fileprivate var unready: [Int] { members.indices.filter { self[$0].gateway.member.unreadyReason != nil } }
}

@Suite struct LimpingLeaderTests {
    @Test(arguments: [3, 5], [300, 1400] as [UInt64])
    func `a limping leader hands over within seconds, and only once`(members: Int, stall: UInt64) {
        let cluster = LeaseHarness(members: members)
        let (limping, term) = (cluster.leader, cluster.highestTerm)
        cluster.limp(upTo: stall, for: 6000) { [limping] }
        #expect(cluster.leaders.count == 1 && cluster.leaders != [limping])
        cluster.limp(upTo: stall, for: 10_000) { [limping] }
        #expect(cluster.highestTerm == term + 1)
    }

    @Test func `the office goes to the follower that does not limp`() {
        let cluster = LeaseHarness()
        let followers = cluster.followers.sorted()
        cluster.limp(upTo: 600, for: 6000) { [cluster.leader, followers[0]] }
        #expect(cluster.leaders == [followers[1]])
    }

    @Test(arguments: [true, false]) func `members that are equally starved keep their leader`(together: Bool) {
        let cluster = LeaseHarness()
        let term = cluster.highestTerm
        var turn = 0
        cluster.limp(upTo: 600, for: 40_000) {
            turn += 1
            return together ? [0, 1, 2] : [turn % 3]
        }
        #expect(cluster.highestTerm == term && cluster.leaders == [cluster.leader])
    }

    @Test func `if the stalls move with the office, each member tries it only once`() {
        let cluster = LeaseHarness()
        let term = cluster.highestTerm
        cluster.limp(upTo: 200, for: 70_000) { cluster.leaders }
        #expect((term + 2...term + 3).contains(cluster.highestTerm))
    }

    @Test func `lost heartbeats are not taken for the leader's stalls`() {
        let cluster = LeaseHarness()
        let term = cluster.highestTerm
        for _ in 0..<20 {
            cluster.unreachable = [(cluster.leader + 1) % 3]
            cluster.pass(600)
            cluster.unreachable = []
            cluster.pass(60)
        }
        #expect(cluster.highestTerm == term)
    }

    @Test func `a transfer outlasts a stall of the leader`() {
        let cluster = LeaseHarness()
        let target = (cluster.leader + 1) % 3
        cluster[target].held = [.logWrites]
        _ = cluster.request(cluster.put("/a", ""), at: cluster.leader)
        cluster.pass(2)
        _ = cluster.request(.transferLeadership(to: cluster[target].name), at: cluster.leader)
        cluster.pass(2)
        cluster.stall([0, 1, 2], for: 600)
        cluster[target].held = []
        cluster.pass(10)
        #expect(cluster.leaders == [target])
    }

    @Test func `a follower's own stall does not slow the next failover`() {
        let cluster = LeaseHarness()
        for follower in cluster.followers.sorted() { cluster.stall([follower], for: 400) }
        cluster.pass(10_000)
        cluster.unreachable = [cluster.leader]
        let frozenAt = cluster.now
        #expect(cluster.electAnother() <= frozenAt + 500)
    }

    @Test(arguments: [1, 3], [600, 1400] as [UInt64])
    func `while all members keep stalling, a lease ends on time unless it is renewed`(members: Int, stall: UInt64) {
        let cluster = LeaseHarness(members: members)
        let (held, abandoned) = (cluster.grant(ttl: 5000), cluster.grant(ttl: 5000))
        while cluster.isAlive(abandoned), cluster.now < cluster.grantedAt + 60_000 {
            _ = cluster.keepAlive(held, at: 0)
            cluster.stall(Array(0..<members), for: stall)
        }
        #expect((5150...5150 + 1000 + 2 * stall).contains(cluster.now - cluster.grantedAt))
        #expect(cluster.isAlive(held))
    }

    @Test func `after ten quiet seconds a stall is left out of lease time again`() {
        let cluster = LeaseHarness(members: 1)
        cluster.limp(upTo: 600, for: 5000) { [0] }
        cluster.pass(10_000)
        let lease = cluster.grant()
        cluster.stall([0], for: 60_000)
        cluster.pass(700)
        #expect(cluster.isAlive(lease))
    }

    @Test func `while all disks stall, only a lease that was renewed before can be renewed`() {
        let cluster = LeaseHarness()
        let (renewed, fresh) = (cluster.grant(ttl: 5000), cluster.grant(ttl: 5000))
        cluster.pass(1000)
        _ = cluster.keepAlive(renewed, at: 0)
        cluster.pass(10)
        for member in cluster.members { member.held = [.logWrites] }
        for round in 0..<12 {
            let requests = [renewed, fresh].map { cluster.keepAlive($0, at: round % 3) }
            cluster.pass(1000)
            #expect(requests.map { cluster.renewal($0)?.status.isRenewed } == [true, nil])
        }
        #expect(cluster.unready.isEmpty)
        for member in cluster.members { member.held = [] }
        cluster.pass(100)
        #expect(cluster.isAlive(renewed))
    }
}

@Suite struct ReadinessTests {
    private let cluster = LeaseHarness()
    private var follower: Int { (cluster.leader + 1) % 3 }

    /// Keeps the appends from the follower, and lets everything else pass.
    private func divertAppends(to take: @escaping (PeerMessage) -> Void) {
        cluster.intercept = { [follower] _, receiver, message in
            guard receiver == follower, case .raft(let inner) = message, case .append = inner.body else {
                return message
            }
            take(message)
            return nil
        }
        _ = cluster.request(cluster.put("/a", ""), at: cluster.leader)
    }

    @Test func `a follower that gets heartbeats but no entries is not ready until they arrive`() {
        divertAppends { _ in }
        cluster.pass(3900)
        #expect(cluster.unready.isEmpty)
        cluster.pass(1200)
        #expect(cluster.unready == [follower] && cluster[follower].gateway.member.hasLeader)
        // A black hole also breaks the connection now and then.
        cluster.unreachable = [follower]
        cluster.pass(3000)
        cluster.unreachable = []
        cluster.pass(200)
        #expect(cluster.unready == [follower] && cluster[follower].gateway.member.hasLeader)
        cluster.intercept = { $2 }
        cluster.pass(300)
        #expect(cluster.unready.isEmpty)
    }

    @Test(arguments: [(2000, true), (6000, false)] as [(UInt64, Bool)])
    func `a follower whose entries all arrive is ready only if they do so in time`(delay: UInt64, isReady: Bool) {
        var link: [(due: UInt64, message: PeerMessage)] = []
        divertAppends { [unowned cluster] in link.append((cluster.now + delay, $0)) }
        for round in 0..<80 {
            _ = cluster.request(cluster.put("/a", ""), at: cluster.leader)
            cluster.pass(250)
            while let first = link.first, first.due <= cluster.now {
                cluster[follower].receive(link.removeFirst().message, from: cluster[cluster.leader])
            }
            if round > 20 { #expect(cluster.unready == (isReady ? [] : [follower])) }
        }
    }

    @Test func `members that refuse requests for overload stay ready`() {
        var last: UInt64 = 0
        for _ in 0...ReplicaLimits.waitingRequestsMax {
            last = cluster.request(cluster.get("/a", minimum: 1000), at: follower)
        }
        cluster.limp(upTo: 1000, for: 7000) { [0, 1, 2] }
        #expect(cluster.reply(to: last)?.failure == .overloaded && cluster.unready.isEmpty)
    }
}
