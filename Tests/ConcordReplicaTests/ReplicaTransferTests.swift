import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

/// Leadership transfers, requested by a client or triggered by shutdown.
@Suite struct ReplicaTransferTests {
    private func leader(_ cluster: MemberHarness, _ id: UInt64) -> LeaderView? {
        guard case .leader(let view)? = cluster.reply(to: id)?.result else { return nil }
        return view
    }

    private func leads(_ cluster: MemberHarness, _ member: Int) -> Bool { cluster.replicas[member].isLeader }

    /// Returns an idle three-member cluster and its leader.
    private func settled() -> (MemberHarness, leader: Int) {
        let cluster = MemberHarness(members: 3)
        let leader = cluster.elect()
        cluster.pass(60)
        return (cluster, leader)
    }

    /// Requests that arrive during a transfer go to the next leader.
    @Test func `no request on any member fails during a transfer`() {
        let (cluster, _) = settled()
        var asked: UInt64 = 0
        for round in 0..<10 {
            let old = cluster.replicas.indices.first { cluster.replicas[$0].isLeader } ?? 0
            cluster.request(1000 + UInt64(round), at: round % 3, .transferLeadership(to: "m\((old + 1) % 3 + 1)"))
            for step in 0..<12 {
                for member in 0..<3 {
                    asked += 1
                    let body = step % 3 == 0 ? cluster.get("/k") : cluster.put("/k", "\(asked)")
                    cluster.request(asked, at: member, body)
                }
                // Send some requests without advancing the clock.
                if step % 2 == 0 { cluster.settle() } else { cluster.pass(1) }
            }
            cluster.pass(30)
            #expect(leader(cluster, 1000 + UInt64(round)) != nil, "round \(round)")
        }
        let failures = cluster.replies.compactMap(\.failure)
        #expect(failures.isEmpty)
        #expect(cluster.replies.count == Int(asked) + 10)
    }

    // MARK: Failed transfers

    /// A former leader's response must not complete a request that was resent to its successor.
    @Test func `a transfer response with the wrong sender or id is ignored`() throws {
        let (cluster, old) = settled()
        let asker = (old + 2) % 3
        cluster.request(1, at: asker, timeout: 5000, .transferLeadership(to: nil), as: .local)
        var question: UInt64?
        for (_, message) in cluster.replicas[asker].takeEffects().messages {
            if case .transferRequest(let id, _) = message { question = id }
        }
        let id = try #require(question)
        for number in [asker, (old + 1) % 3] {
            cluster.replicas[asker].step(
                .peerMessage(
                    from: cluster.replicas[number].record.id, .transferResponse(id: id, .refused(.unknownMember))))
        }
        cluster.replicas[asker].step(
            .peerMessage(
                from: cluster.replicas[old].record.id, .transferResponse(id: id &+ 1, .refused(.unknownMember))))
        #expect(cluster.replicas[asker].takeEffects().replies.isEmpty)
        cluster.replicas[asker].step(
            .peerMessage(from: cluster.replicas[old].record.id, .transferResponse(id: id, .refused(.unresponsive))))
        #expect(cluster.replicas[asker].takeEffects().replies.first?.failure == .transferRefused(.unresponsive))
    }

    @Test func `a member with an ambiguous name must be targeted by id`() {
        let cluster = MemberHarness(members: 3, names: ["twin", "twin", MemberID(2).description])
        for target in [0, 1, 2, 1] {
            let old = cluster.elect()
            cluster.request(1, at: old, .transferLeadership(to: "twin"))
            cluster.pass(5)
            #expect(cluster.reply(to: 1)?.failure == .transferRefused(.ambiguousName))
            cluster.replies = []
            // The third member's name equals the second member's id, and the id takes precedence.
            cluster.request(2, at: old, .transferLeadership(to: MemberID(UInt128(target + 1)).description))
            cluster.pass(5)
            #expect(leads(cluster, target))
        }
    }

    @Test func `a member that has not heard of the first token refuses a transfer without one`() {
        let cluster = LeaseHarness()
        let (leader, asker) = (cluster.leader, cluster.follower)
        cluster.unreachable = [asker]
        let digest = [UInt8](repeating: 1, count: 32)
        let first = Operation.access(.initialize(id: Array("first".utf8), digest: digest, .closed))
        cluster.request(1, at: leader, .write(first, .none), as: .local)
        cluster.pass(5)
        #expect([leader, asker].map { cluster.replicas[$0].state.isAccessEnabled } == [true, false])
        cluster.unreachable = []
        cluster.request(2, at: asker, .transferLeadership(to: nil))
        cluster.pass(500)
        #expect(cluster.reply(to: 2)?.failure == .denied(.unauthenticated) && leads(cluster, leader))
    }
}
