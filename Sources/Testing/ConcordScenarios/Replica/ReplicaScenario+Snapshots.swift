import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

// When snapshots are taken, how they travel, and what happens if they are damaged or find no space.

extension ReplicaScenario {
    var snapshotEpisodes: [Episode] {
        [
            ("snapshot schedule", takeSnapshots), ("snapshot without space", postponeSnapshots),
            ("snapshot transfer", sendSnapshot), ("damaged snapshot", damageSnapshot),
            ("slow receiver", retainLog), ("unreadable log", loseLog),
        ]
    }

    private static let small = SnapshotSettings(logBytes: 3000, chunkBytes: 200, windowBytes: 600)

    private func size(ofSnapshot index: UInt64, at member: ReplicaProcess) -> UInt64 {
        UInt64(member.disk.contents(of: file(ofSnapshot: index, at: member))?.count ?? 0)
    }

    private func file(ofSnapshot index: UInt64, at member: ReplicaProcess) -> String {
        member.disk.names.first { SnapshotName.position(of: $0)?.index.rawValue == index } ?? ""
    }

    /// A snapshot is due once the log has grown by the setting and by the last snapshot, or would be slow to apply.
    private func takeSnapshots() throws {
        var settings = SnapshotSettings(logBytes: 500 + random.below(2000))
        if random.chance(percent: 50) { settings.replayBytes = 1 }
        let (member, _) = try form(1) { [settings] in $0.snapshots = settings }
        try expect(cluster.send(put("/large", bytes: Int(random.below(20_000))), to: member), "applied")
        for _ in 0..<60 {
            let before = member.snapshots
            try write(bytes: Int(random.below(400)), at: member)
            let entries = member.log.filter { $0.index.rawValue > before.last ?? 0 }
            let bytes = entries.reduce(0) { $0 + UInt64($1.payload.count + Entry.overheadBytes) }
            let lastBytes = before.last.map { size(ofSnapshot: $0, at: member) } ?? 0
            let replay = bytes + UInt64(entries.count) * 1048
            let isDue =
                bytes >= settings.logBytes && (bytes >= lastBytes || replay >= max(settings.replayBytes, lastBytes / 2))
            let expected = Array((before + (isDue ? [member.status.appliedNumber] : [])).suffix(2))
            try expect(member.snapshots, expected, "the snapshots after \(bytes) bytes of log")
            try expect(member.released.rawValue, expected.count == 2 ? expected[0] : 0, "the released log")
        }
    }

    private func postponeSnapshots() throws {
        let (member, _) = try form(1) { $0.snapshots = Self.small }
        for _ in 0..<2 {
            let before = member.snapshots
            member.disk.fill(leaving: random.draw(from: [0, 100]))
            try write(bytes: 12_000 * (before.count + 1), at: member)
            for pause: UInt64 in [1000, 2000, 4000] {
                try expectNotices([.snapshotPostponed(milliseconds: pause)], of: member)
                try require(!member.disk.names.contains { $0.hasSuffix(".new") }, "a partial snapshot stays")
                if pause == 4000 { member.disk.capacityBytes = nil }
                try expect("the next attempt", in: pause...pause) {
                    !member.notices.isEmpty || member.snapshots != before
                }
            }
            try expect(member.snapshots, before + [member.status.appliedNumber], "the snapshots")
        }
    }

    /// Returns a leader, and a follower that is cut off and can catch up only with a snapshot.
    private func fallBehind() throws -> (ReplicaProcess, ReplicaProcess) {
        let (leader, followers) = try form { $0.snapshots = Self.small }
        cluster.cutOff = [followers[0]]
        while leader.released <= followers[0].status.lastIndex { try write(bytes: 300, at: leader) }
        // Only a state that a majority has confirmed is sent.
        try expect("the comparison", in: 0...1000) { leader.status.comparedIndex == leader.status.appliedIndex }
        return (leader, followers[0])
    }

    private func expectCatchUp(of member: ReplicaProcess, with leader: ReplicaProcess, in range: ClosedRange<UInt64>)
        throws
    {
        try expect("the recovery", in: range) { member.status.appliedIndex == leader.status.appliedIndex }
        try expect(member.status.stateHash, leader.status.stateHash, "the recovered state")
        try require(!member.disk.names.contains { $0.hasPrefix("snapshot-incoming") }, "a partial snapshot stays")
    }

    private var chunks: [SnapshotChunk] {
        cluster.sent.compactMap {
            if case .snapshotChunk(let chunk) = $0.message, !chunk.bytes.isEmpty { chunk } else { nil }
        }
    }

    private func sendSnapshot() throws {
        let (leader, member) = try fallBehind()
        let index = leader.snapshots[1]
        let offsets = Array(stride(from: 0, to: size(ofSnapshot: index, at: leader), by: 200))
        member.held = [.snapshots]
        cluster.cutOff = []
        try expect("the first chunks", in: 0...Self.slack) { !chunks.isEmpty }
        try expect(chunks.map(\.offset), [0, 200, 400], "the first window")
        let lost = random.chance(percent: 50) ? offsets.last : nil
        var isLosing = true
        cluster.filter = { sent in
            guard case .snapshotChunk(let chunk) = sent.message, chunk.offset == lost else { return true }
            return !exchange(&isLosing, with: false)
        }
        member.held = []
        try expectCatchUp(of: member, with: leader, in: lost == nil ? 0...Self.slack : 1000...1000 + Self.slack)
        try expect(chunks.map(\.offset), offsets + (lost.map { [$0] } ?? []), "the chunks")
        try expectNotices([.snapshotInstalled(LogIndex(index))], of: member)
        try expect(member.snapshots, [index], "the receiver's snapshots")
        cluster.sent = []
        try cluster.pass(1100)
        try expect(times(of: "snapshotQuery", from: leader, since: 0), [], "the queries after the transfer")
    }

    private func damageSnapshot() throws {
        let (leader, member) = try fallBehind()
        let index = leader.snapshots[1]
        cluster.cutOff = []
        switch random.below(3) {
        case 0:
            var isFirst = true
            cluster.filter = { sent in
                guard case .snapshotChunk(var chunk) = sent.message, chunk.offset == 200,
                    exchange(&isFirst, with: false)
                else { return true }
                chunk.bytes[7] ^= 1
                sent.message = .snapshotChunk(chunk)
                return true
            }
            try expectCatchUp(of: member, with: leader, in: 1000...1000 + 2 * Self.slack)
            try expectNotices([.snapshotRefused(chunks[0].identity), .snapshotInstalled(LogIndex(index))], of: member)
            try expectNotices([], of: leader)
            try expect(
                leader.snapshotJobs.count { if case .verify = $0 { true } else { false } }, 1, "the verifications")
        case 1:
            leader.disk.flipBit(1, ofByte: 300, in: file(ofSnapshot: index, at: leader))
            try expectCatchUp(of: member, with: leader, in: 1000...3000)
            try expectNotices([.snapshotUnusable(chunks[0].identity)], of: leader)
            try expect(leader.snapshots.last, leader.status.appliedNumber, "the replacement")
        default:
            member.disk.fill(leaving: random.draw(from: [0, 300]))
            try expect("the refusal", in: 0...Self.slack) { !member.notices.isEmpty }
            try expect(member.notices[0], .snapshotPostponed(milliseconds: 1000), "the notice")
            member.disk.capacityBytes = nil
            try expectCatchUp(of: member, with: leader, in: 1000...9000)
        }
    }

    /// The log and the snapshot that a receiver needs are kept, until that takes too much space or the receiver is silent.
    private func retainLog() throws {
        let (leader, member) = try fallBehind()
        let index = leader.snapshots[1]
        member.held = [.snapshots]
        cluster.cutOff = []
        try expect("the first chunks", in: 0...Self.slack) { !chunks.isEmpty }
        while leader.snapshots.count < 3 { try write(bytes: 300, at: leader) }
        try expect([leader.snapshots[0], leader.released.rawValue], [index, index], "what is kept for the receiver")
        let newer = leader.snapshots[1]
        switch random.below(3) {
        case 0:
            member.held = []
            try expectCatchUp(of: member, with: leader, in: 0...Self.slack)
            try expectNotices([.snapshotInstalled(LogIndex(index))], of: member)
            try expect(leader.released.rawValue, newer, "the released log")
        case 1:
            cluster.cutOff = [member]
            try expect("the release", in: 2000...2000 + Self.slack) { leader.released.rawValue == newer }
        default:
            // The limit grows with the snapshots, so the history must not.
            try expect(
                cluster.send(.write(.changeSettings([SettingValue(.historyRevisionsMax, 1)]), .none), to: leader),
                "applied")
            for _ in 0..<120 { try write(bytes: 300, at: leader) }
            try require(leader.released.rawValue > index, "a slow receiver holds the log without limit")
        }
        try require(!leader.snapshots.contains(index), "the receiver's snapshot stays")
        (member.held, cluster.cutOff) = ([], [])
        try expectCatchUp(of: member, with: leader, in: 0...3000)
    }

    /// A snapshot takes the place of entries that cannot be read back. A member that needs them itself must stop.
    private func loseLog() throws {
        let (leader, followers) = try form { $0.raft.cachedLogBytes = 0 }
        cluster.cutOff = [followers[0]]
        try write(12, at: leader)
        try cluster.pass(1000)
        leader.isLogUnreadable = true
        cluster.cutOff = []
        try expectCatchUp(of: followers[0], with: leader, in: 0...2000)
        try expectNotices([.snapshotInstalled(leader.status.appliedIndex)], of: followers[0])
        leader.isLogUnreadable = false
        try write(3, at: leader)
        try expect(leader.snapshots.count, 1, "the leader's snapshots")
        let other = followers[1]
        other.isLogUnreadable = true
        other.restart(now: cluster.now) { $0.evictEntries() }
        cluster.connect(other)
        try expect("the halt", in: 0...500) { if case .unreadableLog = other.halt { true } else { false } }
    }
}
