import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// Detecting diverged states by comparing hashes, and recovering from them.
@Suite struct StateComparisonTests {
    private func cluster(_ members: Int = 3) -> (harness: MemberHarness, leader: Int) {
        let harness = MemberHarness(
            members: members, snapshots: .tiny,
            stateChecks: .quick)
        let leader = harness.elect()
        harness.write(20, at: leader)
        harness.pass(300)
        return (harness, leader)
    }

    /// Makes the member's state diverge as if `apply` were non-deterministic, then commits one more write.
    private func diverge(_ member: Int, in harness: MemberHarness, led leader: Int, at position: UInt64 = 3) {
        let isDamaged = harness.replicas[member].damageState { $0.damageHistory(at: position, isConsistent: true) }
        #expect(isDamaged)
        harness.write(1, at: leader)
    }

    private func divergences(_ harness: MemberHarness) -> [DivergenceCause] {
        harness.notices.compactMap { if case .stateDiverged(_, let cause) = $0 { cause } else { nil } }
    }

    private func agreements(_ harness: MemberHarness) -> [StatusView.Agreement] {
        harness.replicas.map(\.status.agreement)
    }

    private static func isChunk(_ message: PeerMessage) -> Bool {
        if case .snapshotChunk = message { return true }
        return false
    }

    @Test func `a diverged leader tries another member when a transfer fails`() {
        let (harness, leader) = cluster(5)
        let others = [0, 1, 2, 3, 4].filter { $0 != leader }
        var asked: [Int] = []
        harness.intercept = { _, to, message in
            guard case .raft(let raft) = message, case .timeoutNow = raft.body else { return message }
            if asked.last != to { asked.append(to) }
            return others.prefix(2).contains(to) ? nil : message
        }
        diverge(leader, in: harness, led: leader)
        harness.pass(3000)
        #expect(asked == Array(others.prefix(3)))
        #expect(harness.elect() == others[2])
    }

    /// The diverged member would transfer leadership straight back, in an endless loop.
    @Test func `a leader with a full disk does not transfer leadership to a diverged member`() {
        let (harness, leader) = cluster()
        let (wrong, away) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.intercept = { StateComparisonTests.isChunk($2) ? nil : $2 }
        diverge(wrong, in: harness, led: leader)
        harness.pass(300)
        #expect(harness.replicas[wrong].isStateDiverged)
        harness.unreachable = [away]
        let term = harness.replicas[leader].status.raftStatus.term
        harness.replicas[leader].step(.diskSpace(isFull: true))
        harness.pass(3000)
        #expect(harness.replicas[leader].isLeader)
        #expect(harness.replicas[leader].status.raftStatus.term == term)
    }

    /// No other reachable member has the last entry, so it must win, replicate the entry and then transfer leadership.
    @Test func `a diverged member can win an election when its log is needed`() {
        let (harness, leader) = cluster()
        let (wrong, behind) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.intercept = { StateComparisonTests.isChunk($2) ? nil : $2 }
        diverge(wrong, in: harness, led: leader)
        harness.pass(300)
        harness.unreachable = [behind]
        harness.request(100, at: leader, harness.put("/last", "entry"))
        harness.pass(50)
        #expect(harness.reply(to: 100)?.isApplied == true)
        harness.unreachable = [leader]
        harness.pass(3000)
        #expect(harness.replicas[behind].isLeader)
        harness.request(101, at: behind, harness.get("/last"))
        harness.pass(100)
        #expect(harness.reply(to: 101)?.value == "entry")
        #expect(harness.replicas[wrong].isStateDiverged)
        harness.intercept = { $2 }
        harness.unreachable = []
        harness.pass(3000)
        harness.expectAgreement()
    }

    @Test func `a diverged member stays diverged across restarts and ignores its own snapshots`() {
        let (harness, leader) = cluster()
        let wrong = (leader + 1) % 3
        harness.intercept = { StateComparisonTests.isChunk($2) ? nil : $2 }
        diverge(wrong, in: harness, led: leader)
        // The member snapshots its diverged state before the divergence is detected.
        harness.write(150, at: leader)
        let own = harness.snapshotIndices(of: wrong)
        #expect(own.count == 2)
        harness.pass(300)
        #expect(harness.replicas[wrong].isStateDiverged)
        for _ in 0..<2 {
            harness.restart(wrong)
            harness.pass(500)
            #expect(harness.replicas[wrong].isStateDiverged)
            #expect(harness.replicas[wrong].state.nodesCount == 0, "its snapshot was not loaded")
            let id = UInt64(harness.replies.count + 2_000_000)
            harness.request(id, at: wrong, harness.get("/key-1", .local))
            harness.settle()
            #expect(harness.reply(to: id)?.failure == .diverged)
        }
        harness.intercept = { $2 }
        harness.pass(2000)
        harness.expectAgreement()
        let kept = harness.snapshotIndices(of: wrong)
        #expect(kept.count == 1 && kept[0] >= own[0], "the diverged snapshots were deleted")
        harness.restart(wrong)
        harness.pass(500)
        harness.expectAgreement("the divergence mark was cleared")
    }

    @Test func `a snapshot of a diverged state is not sent to other members`() {
        let (harness, leader) = cluster(5)
        let behind = (leader + 2) % 5
        harness.unreachable = [behind]
        diverge(leader, in: harness, led: leader)
        // Compact the entries that the cut-off member needs. All the leader's snapshots are now diverged.
        harness.write(200, at: leader)
        harness.unreachable = []
        harness.pass(6000)
        #expect(divergences(harness).count == 1, "\(divergences(harness))")
        harness.expectAgreement()
    }

    /// Simulator seed 621341: all members had agreed at the last index. The idle leader's state was then corrupted, and
    /// another member requested a snapshot at that same index.
    @Test func `an agreement reached before a snapshot was taken does not confirm that snapshot`() {
        let (harness, leader) = cluster(5)
        if harness.snapshotIndices(of: leader).first == harness.replicas[leader].appliedIndex.rawValue {
            harness.write(1, at: leader)
        }
        harness.pass(300)
        #expect(agreements(harness) == Array(repeating: .agreed, count: 5))
        let isDamaged = harness.replicas[leader].damageState { $0.damageHistory(at: 3, isConsistent: true) }
        #expect(isDamaged)
        var chunks = 0
        harness.intercept = { from, _, message in
            if from == leader, StateComparisonTests.isChunk(message) { chunks += 1 }
            return message
        }
        let asking = MemberID(UInt128((leader + 1) % 5 + 1))
        let applied = harness.replicas[leader].appliedIndex
        harness.replicas[leader].step(.peerMessage(from: asking, .snapshotRequest(from: applied)))
        harness.settle()
        #expect(harness.snapshotIndices(of: leader).first == applied.rawValue)
        harness.pass(6000)
        #expect(chunks == 0)
        #expect(divergences(harness).count == 1, "\(divergences(harness))")
        harness.expectAgreement()
    }

    @Test func `three members with three different states become read-only`() {
        let (harness, leader) = cluster()
        let isDamaged = harness.replicas[(leader + 1) % 3].damageState { $0.damageHistory(at: 3, isConsistent: true) }
        #expect(isDamaged)
        diverge((leader + 2) % 3, in: harness, led: leader, at: 4)
        harness.pass(300)
        #expect(agreements(harness) == [.divided, .divided, .divided])
        harness.request(100, at: leader, harness.put("/a", "x"))
        harness.pass(50)
        #expect(harness.reply(to: 100)?.failure == .readOnly)
    }
}
