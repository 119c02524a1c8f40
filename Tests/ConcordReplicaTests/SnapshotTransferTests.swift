import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Snapshot transfers over a slow network and to slow or full disks.
@Suite struct SnapshotTransferTests {
    /// Writes until `member` has taken `count` more snapshots.
    private func write(snapshots count: Int, to harness: inout MemberHarness, at member: Int) {
        var newest = harness.snapshotIndices(of: member).first
        var made = 0
        while made < count {
            harness.write(1, at: member)
            guard harness.snapshotIndices(of: member).first != newest else { continue }
            newest = harness.snapshotIndices(of: member).first
            made += 1
        }
    }

    // MARK: New snapshots during a transfer

    /// Otherwise the receiver would need another snapshot as soon as it had installed this one.
    @Test func `the log after a snapshot is retained until the receiver has caught up`() {
        var (harness, leader, behind) = MemberHarness.withOneBehind()
        var identities: Set<SnapshotIdentity> = []
        var losesEntries = true
        var losesParts = true
        harness.intercept = { _, to, message in
            guard to == behind else { return message }
            if case .snapshotChunk(let chunk) = message {
                identities.insert(chunk.identity)
                if losesParts, !chunk.bytes.isEmpty { return nil }
            }
            guard losesEntries, case .raft(let raft) = message, case .append(let append) = raft.body else {
                return message
            }
            return append.entries.isEmpty ? message : nil
        }
        harness.unreachable = []
        // Wait for a majority to confirm the state hash, so that the snapshot may be sent.
        harness.pass(milliseconds: 1500)
        write(snapshots: 2, to: &harness, at: leader)
        losesParts = false
        harness.pass(milliseconds: 2000)
        #expect(harness.installedCount == 1)
        write(snapshots: 1, to: &harness, at: leader)
        harness.pass(milliseconds: 300)
        #expect(harness[leader].log.released.index <= harness.replicas[behind].appliedIndex)
        losesEntries = false
        harness.pass(milliseconds: 500)
        harness.expectAgreement()
        #expect(identities.count == 1)
        write(snapshots: 1, to: &harness, at: leader)
        #expect(harness[leader].log.released.index.rawValue == harness.snapshotIndices(of: leader).last)
    }

    // MARK: An unreachable receiver

    /// Disconnects the receiver for three seconds, halfway through its snapshot.
    private func interrupted(
        _ meanwhile: (inout MemberHarness, _ leader: Int) -> Void
    ) -> (harness: MemberHarness, leader: Int, identities: Set<SnapshotIdentity>, sent: Int) {
        var (harness, leader, behind) = MemberHarness.withOneBehind()
        var identities: Set<SnapshotIdentity> = []
        var sent = 0
        var isCut = false
        harness.intercept = { from, to, message in
            guard !isCut || from != behind && to != behind else { return nil }
            guard to == behind, case .snapshotChunk(let chunk) = message else { return message }
            identities.insert(chunk.identity)
            sent += chunk.bytes.count
            if sent > Int(chunk.identity.bytes) / 2 { isCut = true }
            return message
        }
        harness.unreachable = []
        for _ in 0..<200 where !isCut { harness.pass(milliseconds: 1) }
        harness.pass(milliseconds: 3000)
        meanwhile(&harness, leader)
        harness.pass(milliseconds: 50)
        harness.intercept = { _, to, message in
            guard to == behind, case .snapshotChunk(let chunk) = message else { return message }
            identities.insert(chunk.identity)
            sent += chunk.bytes.count
            return message
        }
        harness.pass(milliseconds: 3000)
        return (harness, leader, identities, sent)
    }

    @Test func `a transfer to an unreachable member pins neither snapshot nor log`() {
        var held = 0
        let (harness, _, _, _) = interrupted { harness, leader in
            write(snapshots: 3, to: &harness, at: leader)
            held = harness.snapshotIndices(of: leader).count
            #expect(harness[leader].log.released.index.rawValue == harness.snapshotIndices(of: leader).last)
        }
        #expect(held == 2)
        harness.expectAgreement()
    }

    // MARK: The receiver

    private func chunk(_ identity: SnapshotIdentity, at offset: UInt64, _ count: Int) -> PeerMessage {
        .snapshotChunk(SnapshotChunk(identity: identity, offset: offset, bytes: Array(repeating: 7, count: count)))
    }

    /// A new leader may offer a different snapshot, but the complete one may be enough to catch up.
    @Test func `a fully received snapshot is not discarded in favour of another`() {
        var harness = MemberHarness(members: 3, snapshots: .tiny)
        let leader = harness.elect()
        let behind = (leader + 1) % 3
        harness.settle()
        let sender = harness.replicas[leader].record.id
        func jobs(_ message: PeerMessage) -> [SnapshotJob] {
            harness.replicas[behind].step(.peerMessage(from: sender, message))
            return harness.replicas[behind].takeEffects().snapshotJobs
        }
        func isDiscarded(_ jobs: [SnapshotJob]) -> Bool {
            jobs.contains { if case .discardReceived = $0 { true } else { false } }
        }
        let first = SnapshotIdentity(index: LogIndex(1000), term: Term(1), bytes: 200, checksum: 1)
        let second = SnapshotIdentity(index: LogIndex(2000), term: Term(1), bytes: 200, checksum: 2)
        _ = jobs(chunk(first, at: 0, 100))
        _ = jobs(chunk(first, at: 100, 100))
        #expect(jobs(chunk(second, at: 0, 100)).isEmpty)
        harness.replicas[behind].step(.snapshot(.refused(first)))
        _ = harness.replicas[behind].takeEffects()
        #expect(isDiscarded(jobs(chunk(second, at: 0, 100))), "the first snapshot was rejected")
        #expect(isDiscarded(jobs(chunk(first, at: 0, 100))), "a partial snapshot yields to a new one")
    }

    @Test func `a receiver with a hung disk queues at most one window of chunks`() {
        var (harness, _, behind) = MemberHarness.withOneBehind()
        harness[behind].held = [.snapshots]
        harness[behind].snapshotJobs = []
        harness.unreachable = []
        var most = 0
        for _ in 0..<10 {
            harness.pass(milliseconds: 1000)
            var queued = 0
            for case .receive(_, _, let bytes) in harness[behind].snapshotJobs { queued += bytes.count }
            most = max(most, queued)
        }
        #expect(most == SnapshotSettings.tiny.windowBytes)
        harness[behind].held = []
        harness.pass(milliseconds: 3000)
        harness.expectAgreement()
    }

    /// The failure must not cause a second local snapshot to start alongside the first.
    @Test func `running out of space while receiving does not affect a snapshot being written`() {
        var (harness, leader, behind) = MemberHarness.withOneBehind()
        harness.unreachable = []
        harness.pass(milliseconds: 2000)
        harness[behind].held = [.snapshots]
        harness[behind].snapshotJobs = []
        func made() -> Int {
            harness[behind].snapshotJobs.count { if case .write = $0 { true } else { false } }
        }
        for _ in 0..<40 where made() == 0 { harness.write(20, at: leader) }
        #expect(made() == 1)
        let identity = SnapshotIdentity(index: LogIndex(100_000), term: Term(1), bytes: 1000, checksum: 1)
        harness.replicas[behind].step(
            .peerMessage(from: harness.replicas[leader].record.id, chunk(identity, at: 0, 100)))
        harness.settle()
        harness.replicas[behind].step(.snapshot(.noSpaceToReceive(identity)))
        harness.pass(milliseconds: 1500)
        harness.write(400, at: leader)
        harness.pass(milliseconds: 100)
        #expect(made() == 1)
        let before = harness.snapshotIndices(of: behind)
        harness[behind].held = []
        harness.pass(milliseconds: 100)
        #expect(harness.snapshotIndices(of: behind) != before)
        harness.expectAgreement()
    }
}
