import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Edge cases of recovery from divergence: before the divergence mark is durable, and after a crash during recovery.
@Suite struct DivergedMemberTests {
    private func cluster() -> (harness: MemberHarness, leader: Int) {
        let harness = MemberHarness(members: 3, snapshots: .tiny, stateChecks: .quick)
        harness.settle()
        harness.connect()
        let leader = harness.elect()
        harness.write(100, at: leader)
        harness.pass(300)
        return (harness, leader)
    }

    /// Writes until the leader's newest snapshot covers the member's applied index.
    private func snapshot(
        in harness: MemberHarness, at leader: Int, for member: Int
    ) throws -> (StoredSnapshot, StateMachine) {
        for _ in 0..<200 {
            harness.write(1, at: leader)
            if let index = harness.snapshotIndices(of: leader).first,
                LogIndex(index) >= harness.replicas[member].appliedIndex
            {
                break
            }
        }
        let (stored, state) = try #require(harness.newestSnapshot(of: leader))
        try #require(stored.identity.index >= harness.replicas[member].appliedIndex)
        return (stored, state)
    }

    private func isMarking(_ job: SnapshotJob) -> Bool {
        if case .markStateDiverged = job { return true }
        return false
    }

    /// The replacement is installed while the corrupt state is still being written, so that write's result arrives
    /// late.
    @Test func `a late snapshot result about the diverged state does not affect its replacement`() throws {
        let (harness, leader) = cluster()
        let wrong = (leader + 1) % 3
        let (stored, state) = try snapshot(in: harness, at: leader, for: wrong)
        var replica = harness.replicas[wrong]
        let early = LogPosition(index: LogIndex(3), term: Term(1), clock: 0)
        replica.step(.snapshot(.unsound(early)))
        let index = replica.appliedIndex
        let jobs = replica.takeEffects().snapshotJobs
        #expect(replica.isStateDiverged && jobs.contains { isMarking($0) })
        replica.step(.snapshot(.installed(stored, state)))
        #expect(!replica.isStateDiverged)
        replica.step(.snapshot(.unsound(early)))
        #expect(!replica.isStateDiverged, "the result concerned the old state")
        #expect(!replica.takeEffects().snapshotJobs.contains { isMarking($0) })
        replica.step(.snapshot(.stateDivergence(upTo: index)))
        replica.step(.snapshot(.unsound(early)))
        #expect(replica.isStateDiverged, "this result concerns the current state")
    }

    /// A damaged mark has no index, so any snapshot will do (seed 12260925550).
    @Test func `a leader without a snapshot takes one for a member that asks for any`() {
        let harness = MemberHarness(members: 3, stateChecks: .quick)
        harness.settle()
        harness.connect()
        let leader = harness.elect()
        harness.write(3, at: leader)
        #expect(harness.snapshotIndices(of: leader).isEmpty)
        let wrong = (leader + 1) % 3
        harness.markStateDiverged(wrong, upTo: .zero)
        harness.restart(wrong)
        #expect(harness.replicas[wrong].isStateDiverged)
        harness.pass(3000)
        #expect(!harness.replicas[wrong].isStateDiverged)
        harness.expectAgreement()
    }

    /// The member crashed after installing a newer snapshot but before clearing its divergence mark.
    @Test func `a diverged member requests a snapshot that reaches the start of its log`() {
        let (harness, leader) = cluster()
        let wrong = (leader + 1) % 3
        let released = harness[wrong].log.released.index
        #expect(released > LogIndex(1))
        harness.markStateDiverged(wrong, upTo: LogIndex(1))
        harness.restart(wrong)
        var asked: [LogIndex] = []
        harness.intercept = { from, _, message in
            if case .snapshotRequest(let index) = message, from == wrong { asked.append(index) }
            return message
        }
        harness.pass(200)
        #expect(!asked.isEmpty && asked.allSatisfy { $0 == released }, "\(asked), released up to \(released)")
        harness.intercept = { $2 }
        harness.pass(1500)
        #expect(!harness.replicas[wrong].isStateDiverged)
        #expect(harness.replicas[wrong].state.stateHash == harness.replicas[leader].state.stateHash)
    }

    /// Peer addresses are part of the state, which a diverged member does not load at startup.
    @Test func `installing a replacement state updates the peer addresses`() throws {
        let (harness, leader) = cluster()
        let (wrong, moved) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.addresses[moved] = "moved:1"
        harness.restart(moved)
        harness.settle()
        harness.connect()
        harness.pass(500)
        let (stored, state) = try snapshot(in: harness, at: leader, for: wrong)
        try #require(state.members.members[moved].address == "moved:1")
        harness.markStateDiverged(wrong, upTo: LogIndex(1))
        harness.restart(wrong)
        var replica = harness.replicas[wrong]
        #expect(replica.takeEffects().targets?.contains("moved:1") == false)
        replica.step(.snapshot(.installed(stored, state)))
        #expect(!replica.isStateDiverged)
        #expect(replica.takeEffects().targets?.contains("moved:1") == true)
    }

    /// One of the two reachable members needs the snapshot, so nothing can commit until it is sent.
    @Test func `a snapshot is sent unconfirmed if there is no quorum without its receiver`() {
        let harness = MemberHarness(members: 3, snapshots: SnapshotSettings(logBytes: 2000))
        let leader = harness.elect()
        let (behind, away) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.unreachable = [behind]
        harness.write(200, at: leader)
        #expect(harness[leader].log.released.index > harness.replicas[behind].status.lastIndex)
        harness.unreachable = [away]
        harness.restart(leader)
        #expect(harness.elect() == leader)
        harness.request(5, at: leader, timeout: 60_000, harness.put("/k1", "in time"))
        harness.pass(2500)
        #expect(harness.reply(to: 5)?.isApplied == true)
        #expect(harness.replicas[behind].appliedIndex == harness.replicas[leader].appliedIndex)
    }
}
