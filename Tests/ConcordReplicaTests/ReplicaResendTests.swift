import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

/// Regression tests for requests whose first attempt to reach the leader fails.
@Suite struct ReplicaResendTests {
    /// Ends a turn of `member` and returns its messages without delivering them.
    private func turn(_ cluster: MemberHarness, _ member: Int) -> [PeerMessage] {
        cluster.replicas[member].takeEffects().messages.map(\.message)
    }

    private func forwards(_ messages: [PeerMessage]) -> [UInt64] {
        messages.compactMap { message in
            guard case .forward(let command) = message else { return nil }
            return command.origin?.sequence
        }
    }

    private func tick(_ cluster: MemberHarness, _ member: Int, at time: UInt64) {
        cluster.replicas[member].step(.tick(now: time, wallMilliseconds: 1))
    }

    private func barriers(_ messages: [PeerMessage]) -> [UInt64] {
        messages.compactMap { message in
            guard case .raft(let raft) = message, case .barrierRequest(let request) = raft.body else { return nil }
            return request.id
        }
    }

    /// A late response from before a restart must not match a new barrier.
    @Test func `read barrier ids differ across boots`() {
        var ids: [UInt64] = []
        for boot: UInt64 in 1...2 {
            let cluster = MemberHarness(members: 3, boot: boot)
            let leader = cluster.elect()
            let follower = (leader + 1) % 3
            cluster.request(1, at: follower, cluster.get("/a"))
            ids += barriers(turn(cluster, follower))
        }
        #expect(ids.count == 2 && Set(ids).count == 2)
    }

    /// A follower may apply committed entries before they are on its own disk. After a restart it receives them again
    /// one at a time, and must not serve the intermediate states, even though they are from the current term.
    @Test func `local reads do not go back in time when a restart loses applied entries`() {
        let cluster = MemberHarness(members: 3, raft: RaftSettings(appendEntriesMax: 1))
        let leader = cluster.elect()
        let follower = (leader + 1) % 3
        cluster.request(1, at: leader, cluster.put("/k", "old"))
        cluster.pass(100)
        // Drop the follower's log writes and outgoing messages.
        for (id, value) in [(UInt64(2), "new"), (3, "newest")] {
            cluster.request(id, at: leader, cluster.put("/k", value))
            for _ in 0..<5 {
                cluster.settle(sparing: follower)
                _ = cluster.replicas[follower].takeEffects()
            }
        }
        cluster.request(4, at: follower, cluster.get("/k", .local))
        cluster.replies.append(contentsOf: cluster.replicas[follower].takeEffects().replies)
        #expect(cluster.reply(to: 4)?.value == "newest")
        cluster.restart(follower)
        cluster.request(5, at: follower, timeout: 5000, cluster.get("/k", .local))
        cluster.pass(2000)
        #expect(cluster.reply(to: 5)?.value == "newest")
    }

    /// A deposed leader refuses barriers. A follower that still sees it as leader must not retry in a tight loop.
    @Test func `a refused read barrier is retried only after a delay`() {
        let cluster = MemberHarness(members: 3)
        let leader = cluster.elect()
        let follower = (leader + 1) % 3
        cluster.request(1, at: follower, timeout: 5000, cluster.get("/a"))
        let start = cluster.now
        var asked = 0
        // Simulate ten round trips per millisecond.
        for time in start..<start + 100 {
            tick(cluster, follower, at: time)
            for _ in 0..<10 {
                for barrier in barriers(turn(cluster, follower)) {
                    asked += 1
                    let refusal = Message(
                        from: cluster.replicas[leader].record.id, to: cluster.replicas[follower].record.id,
                        term: cluster.replicas[follower].status.raftStatus.term,
                        body: .barrierResponse(.init(id: barrier, index: nil)))
                    cluster.replicas[follower].step(.peerMessage(from: refusal.from, .raft(refusal)))
                }
            }
        }
        #expect(asked == 100 / Int(ReplicaLimits.refusedRetryMilliseconds))
        // A leader change cancels the delay.
        let successor = cluster.replicas[(leader + 2) % 3].record.id
        let heartbeat = Message(
            from: successor, to: cluster.replicas[follower].record.id,
            term: cluster.replicas[follower].status.raftStatus.term.next,
            body: .heartbeat(.init(round: 1, clusterClock: 0)))
        cluster.replicas[follower].step(.peerMessage(from: successor, .raft(heartbeat)))
        let effects = cluster.replicas[follower].takeEffects()
        for write in effects.logWrites { cluster.replicas[follower].step(.logDurable(write.sequence)) }
        #expect(barriers(effects.messages.map(\.message) + turn(cluster, follower)).count == 1)
    }

    @Test func `the span of unanswered writes is at most half the state machine's limit`() {
        #expect(ReplicaLimits.writesSpanMax * 2 <= Int(StateLimits.originOpenMax))
    }

    @Test func `all writes that were lost together are resent together`() {
        let cluster = MemberHarness(members: 3)
        let follower = (cluster.elect() + 1) % 3
        for id: UInt64 in 1...40 { cluster.request(id, at: follower, timeout: 5000, cluster.put("/a", "1")) }
        #expect(forwards(turn(cluster, follower)).count == 40)
        cluster.pass(ReplicaLimits.resendMilliseconds + 200)
        #expect(cluster.reply(to: 40) != nil)
    }
}
