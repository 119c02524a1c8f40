import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Writes that take long to apply wait before the log, where others pass them.
@Suite struct CostlyWriteTests {
    private let cluster = LeaseHarness(jobThreshold: 20)
    private static let keys = EtcdRange(prefix: [1])

    /// Each of these passes 1,000 keys 100 times, in 300,000 steps or more.
    private static let searches: [Operation] = [
        etcd(if: Array(repeating: EtcdComparison(keys, .version, .notEqual), count: 100), [.put(EtcdPut([2], []))]),
        etcd([.put(EtcdPut([2], []))] + Array(repeating: .read(EtcdRead(keys)), count: 100)),
    ]

    private static func etcd(if comparisons: [EtcdComparison] = [], _ steps: [EtcdTransaction.Step]) -> Operation {
        .etcd(.transaction(EtcdTransaction(if: comparisons, then: steps)))
    }

    init() {
        for high: UInt8 in 0..<10 { cluster.write(Self.etcd((0..<100).map { .put(EtcdPut([1, high, $0], [])) })) }
        cluster.pass(5)
    }

    /// Only the member whose client waits runs the reads of a transaction, so the leader learns nothing of a follower's.
    @Test(.optimized, arguments: 0..<2, [true, false])
    func `a write passes a flood of searches, which all end too`(kind: Int, isAtLeader: Bool) {
        let target = isAtLeader ? cluster.leader : cluster.followers.min() ?? 0
        for member in cluster.members { member.held = [.jobs] }
        let start = cluster.state.revision.rawValue
        let flood = (0..<12).map { _ in cluster.request(.write(Self.searches[kind], .none), at: target) }
        cluster.pass(5)
        let write = cluster.write(Self.etcd([.put(EtcdPut([3], []))]), at: target)
        cluster.finishJobs()
        #expect(cluster.outcome(write)?.revision.rawValue == start + 5, "four searches go unmeasured")
        cluster.pass(2000)
        #expect(flood.allSatisfy { cluster.outcome($0) != nil })
    }

    @Test(.optimized) func `what a search has taken limits the next, and another habit takes its turn at once`() {
        let flood = (0..<20).map { _ in cluster.request(.write(Self.searches[0], .none), at: cluster.leader) }
        cluster.pass(3)
        #expect(flood.count { cluster.outcome($0) != nil } == 4, "the rest waits for as long as these took")
        let other = cluster.request(.write(Self.searches[0], .none), at: cluster.leader, as: .local)
        while cluster.outcome(other) == nil, cluster.now < 10_000 { cluster.pass(1) }
        #expect(flood.count { cluster.outcome($0) != nil } <= 6)
    }
}
