import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

@Suite struct ReplicaRequestTests {
    /// The server keeps some of its connections free of long-waiting requests.
    @Test func `a lock request counts as long-waiting only if it has a wait time`() {
        func acquire(wait: UInt64) -> ReplicaRequest.Body {
            let claim = LockClaimRequest(lock: Key(text: "/l"), lease: LeaseID(1), waitMilliseconds: wait)
            return .write(.lock(.acquire(claim)), .none)
        }
        #expect(acquire(wait: 1).waitsForChange)
        #expect(!acquire(wait: 0).waitsForChange)
    }

    @Test func `an isolated leader answers no linearizable read`() {
        let cluster = MemberHarness(members: 3)
        let leader = cluster.elect()
        cluster.request(1, at: leader, cluster.put("/k", "old"))
        cluster.pass(5)
        cluster.unreachable = [leader]
        cluster.request(2, at: leader, timeout: 2000, cluster.get("/k"))
        cluster.settle()
        #expect(cluster.reply(to: 2) == nil)
        let next = cluster.elect()
        cluster.request(3, at: next, cluster.put("/k", "new"))
        cluster.pass(5)
        #expect(cluster.reply(to: 3)?.isApplied == true)
        cluster.unreachable = []
        cluster.pass(500)
        #expect(cluster.reply(to: 2)?.value == "new")
    }

    /// Answering thirty such reads in one turn would block a leader for longer than an election timeout.
    @Test func `expensive reads are answered one per turn`() {
        let cluster = MemberHarness(members: 1)
        let leader = cluster.elect()
        for batch in 0..<6 as Range<UInt64> {
            for number in 0..<5000 as Range<UInt64> {
                cluster.request(batch * 5000 + number, at: leader, cluster.put("/k", "x"))
            }
            cluster.pass(10)
        }
        cluster.replies = []
        let old = NodeQuery(key: Key(text: "/k"), at: Revision(1))
        for number in 0..<30 as Range<UInt64> {
            cluster.request(100_000 + number, at: leader, .read(.node(old), .linearizable, minimum: .zero))
        }
        cluster.request(200_000, at: leader, cluster.put("/other", "x"))
        var turns = 0
        while cluster.replies.count < 31, turns < 100 {
            let before = cluster.replies.count
            cluster.step()
            turns += 1
            #expect(cluster.replies.count - before <= 2, "a turn answers one read, and perhaps the write")
            if turns == 3 { #expect(cluster.reply(to: 200_000)?.isApplied == true, "a write waited for all reads") }
            if cluster.replies.count < 31 { #expect(cluster.replicas[leader].nextDeadline <= cluster.now) }
        }
        #expect(cluster.replies.count { $0.value == "x" } == 30)
    }

    /// A forwarded command is dropped if its origin is missing or is not the sender, or if it is leader-only.
    @Test func `the leader ignores forwarded commands that the sender may not issue`() {
        let cluster = MemberHarness(members: 3)
        cluster.settle()
        cluster.connect()
        let leader = cluster.elect()
        let before = cluster.replicas[leader].status.lastIndex
        let operation = Operation.put(PutOperation(key: Key(text: "/k"), value: [1]))
        let sender = MemberID(UInt128((leader + 1) % 3 + 1))
        let foreign = Command(
            operation: operation, origin: Origin(member: 77, boot: 1, sequence: 1, done: 0))
        let decided = Command(
            operation: operation, origin: Origin(member: sender.rawValue, boot: 1, sequence: 1, done: 0),
            requiredEpoch: Epoch(1))
        let bare = Command(operation: operation)
        let info = MemberInfo(boot: 9, peerAddress: "x:1", clientURL: "", featureLevel: 1, build: "")
        let leaders: [Operation] = [
            .raiseFeatureLevel(1), .raiseFeatureLevel(2), .memberInfo(.init(member: sender.rawValue, info: info)),
        ]
        for command in [foreign, decided, bare] + leaders.map({ Command(operation: $0, origin: decided.origin) }) {
            cluster.replicas[leader].step(.peerMessage(from: sender, .forward(EncodedCommand(command))))
        }
        cluster.settle()
        #expect(cluster.replicas[leader].status.lastIndex == before)
    }
}
