import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// Snapshot transfers over a slow network and to slow or full disks.
@Suite struct SnapshotTransferTests {
    // MARK: The receiver

    private func chunk(_ identity: SnapshotIdentity, at offset: UInt64, _ count: Int) -> PeerMessage {
        .snapshotChunk(SnapshotChunk(identity: identity, offset: offset, bytes: Array(repeating: 7, count: count)))
    }

    /// A new leader may offer a different snapshot, but the complete one may be enough to catch up.
    @Test func `a fully received snapshot is not discarded in favour of another`() {
        let harness = MemberHarness(members: 3, snapshots: .tiny)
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
        let (harness, _, behind) = MemberHarness.withOneBehind()
        harness[behind].held = [.snapshots]
        harness[behind].snapshotJobs = []
        harness.unreachable = []
        var most = 0
        for _ in 0..<10 {
            harness.pass(1000)
            var queued = 0
            for case .receive(_, _, let bytes) in harness[behind].snapshotJobs { queued += bytes.count }
            most = max(most, queued)
        }
        #expect(most == SnapshotSettings.tiny.windowBytes)
        harness[behind].held = []
        harness.pass(3000)
        harness.expectAgreement()
    }

    /// A narrow link that loses packets can delay the answer beyond the next probe (seed 12258635457).
    @Test func `the late answer to an earlier probe does not repeat the chunks that followed it`() throws {
        let (harness, leader, behind) = MemberHarness.withOneBehind()
        var chunks: [SnapshotChunk] = []
        harness.scripted.filter = { sent in
            guard case .snapshotChunk(let chunk) = sent.message else { return true }
            if !chunk.bytes.isEmpty { chunks.append(chunk) }
            return chunks.isEmpty
        }
        harness.unreachable = []
        harness.step(atMost: 3000) { !chunks.isEmpty }
        let window = UInt64(SnapshotSettings.tiny.windowBytes)
        let status = SnapshotStatus(identity: try #require(chunks.first).identity, received: window)
        var timesSent: [Int] = []
        for _ in 0..<3 {
            harness.pass(1100)
            harness[leader].receive(.snapshotStatus(status), from: harness[behind])
            harness.pass(10)
            timesSent.append(chunks.count { $0.offset == window })
        }
        #expect(timesSent == [1, 1, 2], "after the acknowledgement, the late answer, and one that shows a loss")
    }

    @Test func `after a new connection, a transfer goes on without waiting for its timeout`() {
        let (harness, leader, behind) = MemberHarness.withOneBehind()
        var lostCount = 0
        harness.scripted.filter = { sent in
            guard case .snapshotChunk(let chunk) = sent.message, !chunk.bytes.isEmpty else { return true }
            lostCount += 1
            return false
        }
        harness.unreachable = []
        harness.step(atMost: 3000) { lostCount > 0 }
        harness.scripted.filter = { _ in true }
        harness.scripted.connect(harness[leader], harness[behind])
        harness.pass(300)
        #expect(lostCount > 0)
        harness.expectAgreement()
    }

    @Test func `a chunk that is read twice is sent once`() {
        let (harness, leader, _) = MemberHarness.withOneBehind()
        harness[leader].held = [.snapshots]
        harness.unreachable = []
        harness.pass(3000)
        let reads = harness[leader].snapshotJobs.count { if case .read(_, 0, _, _) = $0 { true } else { false } }
        var offsets: [UInt64] = []
        harness.scripted.filter = { sent in
            if case .snapshotChunk(let chunk) = sent.message, !chunk.bytes.isEmpty { offsets.append(chunk.offset) }
            return true
        }
        harness[leader].held = []
        harness.pass(3000)
        #expect(reads > 1 && offsets.count { $0 == 0 } == 1)
        harness.expectAgreement()
    }

    @Test func `a member whose disk was full for long takes a snapshot as soon as it has space`() {
        let (harness, _, behind) = MemberHarness.withOneBehind()
        harness[behind].held = [.snapshots]
        harness[behind].inputs.append(.diskSpace(isFull: true))
        harness.unreachable = []
        var failures = 0
        for _ in 0..<100 where failures < 5 {
            harness[behind].snapshotJobs = []
            harness.pass(1000)
            guard case .receive(let identity, _, _) = harness[behind].snapshotJobs.last else { continue }
            harness[behind].inputs.append(.snapshot(.noSpaceToReceive(identity)))
            failures += 1
        }
        #expect(failures == 5)
        harness[behind].inputs.append(.diskSpace(isFull: false))
        harness[behind].held = []
        harness.pass(4000)
        harness.expectAgreement()
    }

    /// The failure must not cause a second local snapshot to start alongside the first.
    @Test func `running out of space while receiving does not affect a snapshot being written`() {
        let (harness, leader, behind) = MemberHarness.withOneBehind()
        harness.unreachable = []
        harness.pass(2000)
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
        harness.pass(1500)
        harness.write(400, at: leader)
        harness.pass(100)
        #expect(made() == 1)
        let before = harness.snapshotIndices(of: behind)
        harness[behind].held = []
        harness.pass(100)
        #expect(harness.snapshotIndices(of: behind) != before)
        harness.expectAgreement()
    }
}
