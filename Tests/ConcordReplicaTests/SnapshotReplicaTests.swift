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
        let harness = MemberHarness(members: 1, snapshots: .tiny)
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

    /// The follower never applies the write's entry itself, but must still answer its client.
    @Test func `a forwarded write covered by an installed snapshot gets its original outcome`() {
        let harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.pass(100)
        harness.intercept = { from, to, message in
            if case .forward = message { return message }
            return from == behind || to == behind ? nil : message
        }
        harness.request(5, at: behind, timeout: 60_000, harness.put("/forwarded", "x"))
        harness.settle()
        harness.write(200, at: leader)
        #expect(harness.reply(to: 5) == nil)
        harness.intercept = { $2 }
        harness.pass(3000)
        #expect(harness.reply(to: 5)?.isApplied == true)
        harness.expectAgreement()
        #expect(harness.installedCount > 0)
    }

    /// Here the follower stays in contact with the leader, so nothing triggers a resend of the write.
    @Test func `a forwarded write covered by an installed snapshot is answered without a resend`() {
        let harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (0..<3).first { $0 != leader } ?? 0
        harness.pass(100)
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
        harness.pass(1000)
        #expect(harness.installedCount > 0)
        #expect(harness.reply(to: 5)?.isApplied == true)
        #expect(handedOver == 1)
    }
}
