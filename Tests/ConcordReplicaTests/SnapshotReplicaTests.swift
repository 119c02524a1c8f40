import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Taking, loading and installing snapshots in a cluster of replicas.
@Suite struct SnapshotReplicaTests {
    @Test func `a member restarted from its snapshot still deduplicates retries`() {
        var harness = MemberHarness(members: 1, snapshots: .tiny)
        _ = harness.elect()
        harness.request(1, at: 0, harness.put("/once", "a", retry: .key([65])))
        harness.write(150, at: 0)
        let (hash, applied) = (harness.replicas[0].state.stateHash, harness.replicas[0].appliedIndex)
        harness.restart(0)
        #expect(harness.replicas[0].appliedIndex > .zero && harness.replicas[0].appliedIndex <= applied)
        _ = harness.elect()
        #expect(harness.replicas[0].state.stateHash != 0 && harness.replicas[0].appliedIndex > applied)
        harness.request(2, at: 0, harness.put("/once", "a", retry: .key([65])))
        harness.settle()
        guard case .outcome(let outcome)? = harness.reply(to: 2)?.result else {
            Issue.record("the repeated write got no outcome")
            return
        }
        #expect(outcome.replayed, "the state before the restart had hash \(hash)")
    }

    @Test func `a snapshot transfer resumes after chunks are lost`() {
        var (harness, _, behind) = MemberHarness.withOneBehind()
        var sent = 0
        var whole = 0
        var lost = 0
        harness.intercept = { _, to, message in
            guard to == behind, case .snapshotChunk(let chunk) = message else { return message }
            sent += chunk.bytes.count
            whole = Int(chunk.identity.bytes)
            guard sent > whole / 2, lost < 4 else { return message }
            lost += 1
            return nil
        }
        harness.unreachable = []
        harness.pass(milliseconds: 5000)
        harness.expectAgreement()
        #expect(lost == 4 && sent < 2 * whole, "\(sent) of \(whole) bytes were sent")
    }

    /// The follower never applies the write's entry itself, but must still answer its client.
    @Test func `a forwarded write covered by an installed snapshot gets its original outcome`() {
        var harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.pass(milliseconds: 100)
        harness.intercept = { from, to, message in
            if case .forward = message { return message }
            return from == behind || to == behind ? nil : message
        }
        harness.request(5, at: behind, timeout: 60_000, harness.put("/forwarded", "x"))
        harness.settle()
        harness.write(200, at: leader)
        #expect(harness.reply(to: 5) == nil)
        harness.intercept = { $2 }
        harness.pass(milliseconds: 3000)
        #expect(harness.reply(to: 5)?.isApplied == true)
        harness.expectAgreement()
        #expect(harness.installedCount > 0)
    }

    /// Here the follower stays in contact with the leader, so nothing triggers a resend of the write.
    @Test func `a forwarded write covered by an installed snapshot is answered without a resend`() {
        var harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.pass(milliseconds: 100)
        var (handedOver, isCutOff) = (0, true)
        harness.intercept = { from, to, message in
            if case .forward = message, from == behind { handedOver += 1 }
            if isCutOff, case .raft(let raft) = message, case .append = raft.body, to == behind { return nil }
            return message
        }
        harness.request(5, at: behind, timeout: 60_000, harness.put("/forwarded", "x"))
        harness.settle()
        harness.write(200, at: leader)
        #expect(harness.reply(to: 5) == nil)
        isCutOff = false
        harness.pass(milliseconds: 1000)
        #expect(harness.installedCount > 0)
        #expect(harness.reply(to: 5)?.isApplied == true)
        #expect(handedOver == 1)
    }

    /// The snapshot arrives while committed entries are still waiting to be applied.
    @Test func `installing a snapshot discards the apply backlog`() throws {
        var harness = MemberHarness(members: 3, snapshots: .tiny, appliedCommandsPerTurn: 1)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.pass(milliseconds: 100)
        var appends: [PeerMessage] = []
        harness.intercept = { from, to, message in
            guard from == behind || to == behind else { return message }
            if to == behind, case .raft(let raft) = message, case .append = raft.body { appends.append(message) }
            return nil
        }
        harness.write(200, at: leader)
        let (snapshot, state) = try #require(harness.newestSnapshot(of: leader))
        var member = harness.replicas[behind]
        for append in appends.prefix(8) {
            member.step(.peerMessage(from: MemberID(UInt128(leader + 1)), append))
        }
        for write in member.takeEffects().logWrites { member.step(.logDurable(write.sequence)) }
        _ = member.takeEffects()
        #expect(member.appliedIndex.rawValue + 1 < member.status.commitIndex.rawValue)
        #expect(member.status.commitIndex < snapshot.identity.index)
        member.step(.snapshot(.installed(snapshot, state)))
        for _ in 0..<8 { _ = member.takeEffects() }
        #expect(member.appliedIndex == snapshot.identity.index && member.state.stateHash == state.stateHash)
    }
}
