import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Entries that search are tried within a budget, and start again as a job if they outgrow it.
@Suite struct SearchingEntryTests {
    private static let all = EtcdRange(prefix: [1])

    private static func etcd(if comparisons: [EtcdComparison] = [], _ steps: [EtcdTransaction.Step]) -> Operation {
        .etcd(.transaction(EtcdTransaction(if: comparisons, then: steps)))
    }

    /// Each of these writes, and reads `count` times what the state holds or what it has just written.
    private static func searches(count: Int) -> [Operation] {
        var sorted = EtcdRead(EtcdRange(prefix: [2]))
        sorted.target = .value
        let puts = (0..<3).map { EtcdTransaction.Step.put(EtcdPut([2, $0], .init(repeating: 7, count: 2000))) }
        let comparison = EtcdComparison(all, .version, .notEqual)
        let listing = Transaction.Step.list(Transaction.Listing(key: Key(text: "/big"), limit: 5))
        return [
            etcd(puts + Array(repeating: .read(sorted), count: count)),
            etcd(if: Array(repeating: comparison, count: count), [.put(EtcdPut([3], []))]),
            .consul(.transaction([ConsulStep(.set, [2])] + Array(repeating: ConsulStep(.getTree, [1]), count: count))),
            .transaction(Transaction(success: [.write(.putting("/x"))] + Array(repeating: listing, count: count))),
        ]
    }

    @Test(arguments: 0..<4, [1, 15])
    func `a search takes a job only if it outgrows the turn, and its outcome is the same`(kind: Int, count: Int) throws
    {
        let cluster = LeaseHarness.withJobs()
        for number: UInt8 in 0..<8 {
            cluster.write(Self.etcd([.put(EtcdPut([1, number], []))]))
            cluster.write(.consul(.transaction([ConsulStep(.set, [1, number])])))
        }
        let operation = Self.searches(count: count)[kind]
        var plain = cluster.state
        let (revision, expected) = (plain.revision, plain.apply(Command(operation: operation)))
        cluster.members[cluster.leader].held = [.jobs]
        let request = cluster.write(operation)
        cluster.pass(5)
        #expect((cluster.outcome(request) == nil) == (count > 1))
        #expect((cluster.state.revision == revision) == (count > 1))
        cluster.finishJobs()
        let outcome = try #require(cluster.outcome(request))
        #expect(outcome.revision == revision.next && outcome.details == expected.details)
        guard case .applied(let results) = outcome.verdict, case .applied(let due) = expected.verdict else {
            return _ = Issue.record("the entry was refused")
        }
        #expect(results.map(\.nodes?.count) == due.map(\.nodes?.count))
        #expect(cluster.replicas.allSatisfy { $0.state.stateHash == cluster.state.recomputedHash() })
        #expect(cluster.replicas.allSatisfy { $0.state.turnStepsLeft == StepBudget.unlimited })
    }
}
