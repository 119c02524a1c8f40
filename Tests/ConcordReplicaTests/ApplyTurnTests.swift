import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordStorage
import Testing

/// The limit on how much work one turn does.
@Suite struct ApplyTurnTests {
    @Test func `each lease that a command ends counts towards the turn's budget`() {
        let cluster = LeaseHarness(members: 1)
        // Each group expires in one command, which makes ten revisions and no event.
        for _ in 0..<3 {
            for _ in 0..<10 { _ = cluster.request(.write(.lease(.grant(ttlMilliseconds: 1000)), .none), at: 0) }
            cluster.pass(200)
        }
        cluster.pass(1100)
        var record = cluster.replicas[0].record
        record.boot += 1
        let disk = cluster.members[0].log
        var restarted = Replica(
            ReplicaStart(
                record: record, hardState: disk.hardState, entries: disk.entries, listed: [], clientURL: "http://m1",
                build: "test", raft: RaftSettings(), appliedCommandsPerTurn: 10, seed: 1, now: 0))
        var revisions: Set<UInt64> = [0]
        for turn: UInt64 in 1...300 {
            restarted.step(.tick(now: turn * 10, wallMilliseconds: 1))
            if let write = restarted.takeEffects().logWrites.last { restarted.step(.logDurable(write.sequence)) }
            revisions.insert(restarted.revision.rawValue)
        }
        #expect(revisions.sorted() == [0, 10, 20, 30, 40, 50, 60])
    }

    @Test func `an entry is closed when its transactions reach the limit of work`() {
        let cluster = LeaseHarness(members: 1)
        let comparison = Transaction.Comparison(.root, .equal, .exists(true))
        var entries: [UInt64] = []
        for work in [ModelLimits.extraWorkPerEntry - 1, ModelLimits.extraWorkPerEntry] {
            let before = cluster.replicas[0].appliedIndex.rawValue
            for count in [1, work - 1, 1] {
                let transaction = Transaction(comparisons: Array(repeating: comparison, count: count))
                _ = cluster.request(.write(.transaction(transaction), .none), at: 0)
            }
            cluster.pass(5)
            entries.append(cluster.replicas[0].appliedIndex.rawValue - before)
        }
        #expect(entries == [1, 2])
    }

    @Test func `polls that wake together are answered over several turns`() {
        let harness = MemberHarness(members: 1)
        _ = harness.elect()
        for number: UInt64 in 0..<500 { harness.request(number, at: 0, harness.put("/n\(number)", "")) }
        harness.settle()
        let listing = ListQuery(
            key: .root, scope: .children, detail: .values, after: nil, nodesMax: 1000, bytesMax: .max)
        for number: UInt64 in 1000..<1040 {
            harness.request(
                number, at: 0,
                .poll(.list(listing), .children(.root), after: nil, minimum: .zero, waitMilliseconds: 900))
        }
        harness.settle()
        harness.request(2000, at: 0, harness.put("/new", ""))
        var replies: [Int] = []
        for _ in 0..<50 {
            let effects = harness.replicas[0].takeEffects()
            if let write = effects.logWrites.last { harness.replicas[0].step(.logDurable(write.sequence)) }
            replies.append(effects.replies.count)
        }
        #expect(replies.reduce(0, +) == 41)
        #expect(replies.allSatisfy { $0 <= 5 }, "\(replies)")
    }

    @Test(arguments: [0, 1]) func `an entry holds at most 16 transactions that read a value`(excess: Int) {
        let cluster = LeaseHarness(members: 1)
        let before = cluster.replicas[0].appliedIndex.rawValue
        for _ in 0..<16 + excess {
            _ = cluster.request(.write(.transaction(Transaction(success: [.get(.root)])), .none), at: 0)
        }
        cluster.pass(5)
        #expect(cluster.replicas[0].appliedIndex.rawValue - before == UInt64(1 + excess))
    }

    @Test func `a crowd that gets its locks at once is answered over several turns`() {
        let cluster = LeaseHarness(members: 1)
        let (holder, waiter) = (cluster.grant(ttl: 9000), cluster.grant(ttl: 9000))
        let requests = [holder, waiter].flatMap { lease in
            (0..<300).map { cluster.acquire("/\($0)", lease, wait: 5000, at: 0) }
        }
        cluster.pass(5)
        var counts: [Int] = []
        cluster.scripted.afterTurn = { if !$1.replies.isEmpty { counts.append($1.replies.count) } }
        _ = cluster.request(.write(.lease(.revoke(holder)), .none), at: 0)
        cluster.settle()
        #expect(counts == [1 + 128, 128, 44])
        #expect(requests.allSatisfy { cluster.result($0)?.status == .lockGranted })
    }
}
