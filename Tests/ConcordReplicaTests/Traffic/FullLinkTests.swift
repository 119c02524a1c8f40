import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import Testing

@Suite struct FullLinkTests {
    private let cluster = LeaseHarness()
    private let large = String(repeating: "x", count: 100_000)

    private var followers: [Int] { cluster.followers.sorted() }

    private func report(_ lane: PeerLane = .log, to peers: [Int], at member: Int? = nil) {
        let backlogs = peers.map { PeerBacklog(peer: cluster[$0].id, lane: lane) }
        cluster[member ?? cluster.leader].inputs.append(.peerBacklogs(backlogs))
        cluster.pass(1)
    }

    private func put(_ value: String, at member: Int? = nil) -> UInt64 {
        defer { cluster.pass(1) }
        return cluster.request(cluster.put("/key", value), at: member ?? cluster.leader)
    }

    private func revision(_ request: UInt64) -> UInt64? { cluster.outcome(request)?.revision.rawValue }

    @Test func `writes wait before the log while a quorum's links are full, and small ones go first`() {
        report(to: followers)
        let requests = [put(large), put(large, at: followers[0]), put("small", at: followers[1])]
        #expect(requests.compactMap(revision) == [])
        report(to: [])
        #expect(requests.map(revision) == [2, 3, 1])
    }

    @Test func `one full link holds nothing back, unless the other follower is gone`() {
        report(to: [followers[0]])
        cluster.pass(1000)
        #expect(revision(put(large)) == 1)
        cluster.unreachable = [followers[1]]
        cluster.pass(2000)
        #expect(revision(put(large)) == nil)
    }

    @Test func `a slower follower gets half as long again as the quorum took`() {
        report(to: followers)
        let request = put(large)
        cluster.pass(400)
        report(to: [followers[0]])
        cluster.pass(190)
        #expect(revision(request) == nil)
        cluster.pass(20)
        #expect(revision(request) == 1)
    }

    /// The quorum has taken 400 ms for its last round.
    @Test(arguments: [(shared: 0, small: 200, large: 200), (100, 300, 300), (400, 500, 600), (5000, 500, 1200)])
    func `that wait stands still while keep-alives share the follower's link, within limits`(
        milliseconds: (shared: Int, small: Int, large: Int)
    ) {
        report(to: followers)
        let requests = [put("small"), put(large)]
        cluster.pass(400)
        let shared = [PeerLane.question, .log].map { PeerBacklog(peer: cluster[followers[0]].id, lane: $0) }
        var waits = [0, 0]
        for elapsed in stride(from: 0, to: 1500, by: 10) {
            cluster[cluster.leader].inputs.append(.peerBacklogs(elapsed < milliseconds.shared ? shared : [shared[1]]))
            cluster.pass(10)
            for position in 0..<2 where revision(requests[position]) == nil { waits[position] += 10 }
        }
        #expect(abs(waits[0] - milliseconds.small) <= 20 && abs(waits[1] - milliseconds.large) <= 20, "\(waits)")
    }

    @Test func `a follower forwards small writes while a large one fills its link`() {
        report(.largeWrite, to: [cluster.leader], at: followers[0])
        let requests = [put(large, at: followers[0]), put("small", at: followers[0])]
        #expect(requests.map(revision) == [nil, 1])
        report(to: [], at: followers[0])
        #expect(requests.map(revision) == [2, 1])
    }

    @Test func `a held write that times out or loses its client has no effect`() {
        report(to: followers)
        let (overdue, forwarded) = (put(large), put(large, at: followers[0]))
        cluster.pass(10_100)
        #expect(cluster.reply(to: overdue)?.failure == .timeout)
        #expect(cluster.reply(to: forwarded)?.failure == .outcomeUnknown)
        let abandoned = put(large)
        cluster[cluster.leader].inputs.append(.abandon(RequestID(abandoned)))
        let last = put(large, at: followers[0])
        cluster.pass(100)
        report(to: [])
        #expect(revision(last) == 1)
        #expect(cluster.replicas.flatMap { $0.brokenInvariants() } == [])
    }

    @Test func `held writes take effect once under the next leader`() {
        report(to: followers)
        let requests = [put(large), put(large, at: followers[0]), put("small", at: followers[1])]
        cluster[cluster.leader].inputs.append(.stepDown)
        cluster.pass(500)
        #expect(requests.compactMap(revision).sorted() == [1, 2, 3])
        #expect(cluster.replicas.allSatisfy { $0.status.revision == Revision(3) })
    }

    @Test(arguments: [(5000, true), (7000, false)])
    func `a transfer waits a bounded time for entries that are arriving`(milliseconds: Int, succeeds: Bool) {
        let leader = cluster[cluster.leader]
        cluster.intercept = { $2.lane == .log ? nil : $2 }
        _ = put(large)
        leader.inputs.append(.leaveOffice)
        for _ in 0..<milliseconds / 50 {
            for follower in followers { cluster[follower].inputs.append(.peerSending(leader.id)) }
            cluster.pass(50)
        }
        #expect(leader.replica.isLeader == succeeds)
        cluster.intercept = { $2 }
        cluster.pass(succeeds ? 100 : 3000)
        #expect(followers.contains { cluster.replicas[$0].isLeader })
        #expect(leader.status.raftStatus.term == Term(2))
    }

    @Test func `a follower learns of a commit although the log's lane stands still`() {
        report(to: [followers[0]])
        cluster.intercept = { _, _, message in
            guard message.lane == .log, case .raft(let raft) = message, case .append(let append) = raft.body else {
                return message
            }
            return append.entries.isEmpty ? nil : message
        }
        #expect(revision(put("small", at: followers[0])) == 1)
    }

    /// Lets time pass on links whose messages take so long, while their bytes keep arriving.
    private func pass(_ milliseconds: Int, withDelayOf delay: UInt64, before step: (_ elapsed: Int) -> Void = { _ in })
    {
        var underWay: [(due: UInt64, from: Int, to: Int, message: PeerMessage)] = []
        cluster.intercept = { [unowned cluster] from, to, message in
            underWay.append((cluster.now + delay, from, to, message))
            return nil
        }
        for elapsed in stride(from: 0, to: milliseconds, by: 50) {
            step(elapsed)
            for sent in underWay where sent.due <= cluster.now {
                cluster[sent.to].receive(sent.message, from: cluster[sent.from])
            }
            underWay.removeAll { $0.due <= cluster.now }
            for follower in followers {
                cluster[follower].inputs.append(.peerSending(cluster[cluster.leader].id))
                cluster[cluster.leader].inputs.append(.peerSending(cluster[follower].id))
            }
            cluster.pass(50)
        }
    }

    /// The barrier takes longer than the leader keeps one copy of a renewal.
    @Test(arguments: [false, true]) func `a renewal waits as long as its caller does`(isAtFollower: Bool) {
        let request = cluster.keepAlive(cluster.grant(ttl: 60_000), at: isAtFollower ? followers[0] : cluster.leader)
        pass(9900, withDelayOf: 1500)
        #expect(cluster.renewal(request)?.status.isRenewed == true)
    }

    /// A barrier takes 2 s, and the first two renewals take both places for one.
    @Test func `a renewal does not wait for earlier barriers to end`() {
        let lease = cluster.grant(ttl: 60_000)
        _ = cluster.keepAlive(lease, at: cluster.leader)
        cluster.pass(100)
        var requests: [UInt64] = []
        pass(2700, withDelayOf: 1000) { if $0 <= 100 { requests.append(cluster.keepAlive(lease, at: cluster.leader)) } }
        #expect(requests.map { cluster.renewal($0)?.status.isRenewed } == [true, true, true])
    }

    @Test func `one caller's keep-alives leave room on the link for another's`() {
        var sent: [Int] = []
        cluster.intercept = { _, _, message in
            guard case .keepAliveRequest(_, let keepAlive) = message else { return message }
            sent.append(keepAlive.leases.count)
            return nil
        }
        let many = KeepAlive(leases: Array(repeating: LeaseID(1), count: 2500), renews: true)
        for _ in 0..<10 { _ = cluster.request(.keepAlive(many), at: followers[0], as: Principal(certificate: [65])) }
        _ = cluster.keepAlive(LeaseID(1), at: followers[0])
        cluster.pass(10)
        #expect(sent == [2500, 2500, 1])
    }
}
