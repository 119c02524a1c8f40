import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Reads that jobs answer.
@Suite struct ReadJobTests {
    /// A single member whose jobs are held.
    private func heldCluster() -> LeaseHarness {
        let cluster = LeaseHarness.withJobs(members: 1)
        cluster.members[0].jobs = []
        cluster.members[0].held = [.jobs]
        return cluster
    }

    @Test func `a long read shows the state and revision at which its job began, and delays nothing else`() {
        let cluster = heldCluster()
        let revision = cluster.state.revision
        let long = cluster.read(.listing("/big"))
        let short = cluster.read(.listing("/big", limit: 5))
        let write = cluster.write(.putting("/big/more"))
        #expect(cluster.reply(to: long) == nil)
        #expect(cluster.page(short)?.nodes.count == 5)
        #expect(cluster.reply(to: write)?.isApplied == true)
        cluster.finishJobs()
        #expect(cluster.page(long)?.nodes.count == 30)
        #expect(cluster.reply(to: long)?.revision == revision)
    }

    @Test func `equal reads share a job only if nothing was applied between them`() {
        let cluster = heldCluster()
        let before = (0..<5).map { _ in cluster.read(.listing("/big")) }
        cluster.write(.putting("/big/more"))
        let after = cluster.read(.listing("/big"))
        cluster.finishJobs()
        #expect(cluster.finished(\.jobs) == 2)
        #expect(before.allSatisfy { cluster.page($0)?.nodes.count == 30 })
        #expect(cluster.page(after)?.nodes.count == 31)
    }

    @Test func `reads that wait for jobs time out or are abandoned like any other`() {
        let cluster = heldCluster()
        let reads = (21...24).map { cluster.read(.listing("/big", limit: $0)) }
        for gone in [reads[0], reads[3]] { cluster.replicas[0].step(.abandon(RequestID(gone))) }
        cluster.now += 10_000
        cluster.pass(1)
        cluster.finishJobs()
        let replies = cluster.replies.filter { reads.contains($0.id.rawValue) }
        #expect(replies.map(\.id.rawValue).sorted() == [reads[1], reads[2]])
        #expect(replies.allSatisfy { $0.failure == .timeout })
        #expect(cluster.replicas[0].status.waitingRequests == 0)
    }

    @Test func `a poll that wakes to a long list of instances is answered by a job`() {
        let cluster = heldCluster()
        let lease = cluster.grant()
        func register(_ number: UInt8) -> Operation {
            .service(.register(ServiceInstanceKey(service: [97], id: [97 + number]), lease, document: []))
        }
        for number: UInt8 in 0..<10 { cluster.write(register(number)) }
        let subject = WatchSubject.children(Key(Array(ServiceInstanceKey.prefix(of: [97]).dropLast())))
        let poll = cluster.request(
            .poll(
                .coordination(.instances(service: [97])), subject, after: nil, minimum: .zero, waitMilliseconds: 5000),
            at: 0)
        cluster.pass(1)
        cluster.write(register(10))
        #expect(cluster.reply(to: poll) == nil)
        cluster.finishJobs()
        guard case .answer(.coordination(.instances(let instances)))? = cluster.reply(to: poll)?.result else {
            Issue.record("the poll was not answered")
            return
        }
        #expect(instances.count == 11)
    }

    @Test func `a turn answers a bounded number of reads of large messages`() {
        let cluster = LeaseHarness.withJobs(members: 1)
        let topic = Key(text: "/t")
        cluster.write(.topic(.publish(topic, [UInt8](repeating: 1, count: 500_000))))
        let query = Query.topic(.messages(TopicRead(topic: topic, from: .oldest, limit: 1)))
        for _ in 0..<40 { _ = cluster.request(.read(query, .local, minimum: .zero), at: 0) }
        #expect(cluster.replicas[0].takeEffects().replies.count == 11)
    }
}
