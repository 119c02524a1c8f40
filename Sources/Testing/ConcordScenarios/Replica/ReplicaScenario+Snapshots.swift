import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordStorage

// When snapshots are taken, how they travel, and what happens if they are damaged or find no space.

extension ReplicaScenario {
    var snapshotEpisodes: [Episode] {
        [
            Episode(
                "snapshots are taken as the log grows, and the log is compacted up to the older one", takeSnapshots),
            Episode("a snapshot without space leaves no file, and is retried with backoff", postponeSnapshots),
            Episode("a snapshot travels one window at a time, and only lost chunks travel twice", sendSnapshot),
            Episode("a snapshot that is damaged or finds no space is rejected and sent again", damageSnapshot),
            Episode("a transfer pins its snapshot and log, unless the receiver is silent or too slow", retainLog),
            Episode("a snapshot replaces unreadable entries, and a member that needs them halts", loseLog),
            Episode("an interrupted transfer resumes", resumeTransfer),
            Episode("a receiver keeps a whole snapshot, and drops an obsolete part", offerOtherSnapshot),
            Episode("an installed snapshot ends pending work, and wakes waiters and watchers", install),
            Episode("overlapping and failed snapshot jobs leave no stray files", handleSnapshotFiles),
            Episode("a snapshot replaces a longer log that was never committed", replaceBranch),
        ]
    }

    private static let small = SnapshotSettings(logBytes: 3000, chunkBytes: 200, windowBytes: 600)

    private func size(ofSnapshot index: UInt64, at member: ScriptedMember) -> UInt64 {
        UInt64(member.disk.contents(of: file(ofSnapshot: index, at: member))?.count ?? 0)
    }

    private func file(ofSnapshot index: UInt64, at member: ScriptedMember) -> String {
        member.disk.names.first { SnapshotName.position(of: $0)?.index.rawValue == index } ?? ""
    }

    private func takeSnapshots() throws {
        var settings = SnapshotSettings(logBytes: 1500 + random.below(1000))
        settings.replayBytes = rotate(settings.replayBytes, 1, 1)
        let threshold = rotate(nil, nil, 0)
        let (member, _) = try form(1) { [settings] in ($0.snapshots, $0.jobThreshold) = (settings, threshold) }
        try write(bytes: 0, at: member)
        let sizes = member.log.entries.map(\.bytes)
        try write(bytes: Int(settings.logBytes) - sizes.reduce(sizes[sizes.count - 1], +), at: member)
        try expect(member.snapshots, [member.status.appliedNumber], "the snapshots at the exact size")
        try expect(cluster.send(put("/large", bytes: 10_000 + Int(random.below(10_000))), to: member), "applied")
        try followSchedule(of: member, writes: 60, at: member)
    }

    /// A snapshot is due once the log has grown by the setting and by the last snapshot, or would be slow to apply. It
    /// stays due if it finds no space.
    func followSchedule(of member: ScriptedMember, writes: Int, at leader: ScriptedMember) throws {
        let settings = member.start.snapshots
        for _ in 0..<writes {
            let before = member.snapshots
            if member === leader, before.count == 2, random.chance(percent: 50) { member.disk.fill(leaving: 0) }
            try write(bytes: 100 + Int(random.below(300)), at: leader)
            member.disk.capacityBytes = nil
            if case .snapshotPostponed(let pause) = member.notices.popLast() { try cluster.pass(pause) }
            let entries = member.log.entries.filter { $0.index.rawValue > before.last ?? 0 }
            let bytes = entries.reduce(0) { $0 + UInt64($1.bytes) }
            let lastBytes = before.last.map { size(ofSnapshot: $0, at: member) } ?? 0
            let replay = bytes + UInt64(entries.count) * 1048
            let isDue =
                bytes >= settings.logBytes && (bytes >= lastBytes || replay >= max(settings.replayBytes, lastBytes / 2))
            let expected = Array((before + (isDue ? [member.status.appliedNumber] : [])).suffix(2))
            try expect(member.snapshots, expected, "the snapshots after \(bytes) bytes of log")
            guard member === leader else { continue }
            try expect(member.log.released.index.rawValue, expected.count == 2 ? expected[0] : 0, "the released log")
        }
    }

    private func postponeSnapshots() throws {
        let (member, _) = try form(1) { $0.snapshots = Self.small }
        for pauses in [[1, 2, 4, 8, 16, 32, 60], [1, 2, 4]] as [[UInt64]] {
            let before = member.snapshots
            member.disk.fill(leaving: before.isEmpty ? fork(among: [0, 1, 40, 150]) : random.draw(from: [0, 100]))
            try write(bytes: 12_000 * (before.count + 1), at: member)
            for seconds in pauses {
                let pause = seconds * 1000
                try expectNotices([.snapshotPostponed(milliseconds: pause)], of: member)
                try require(!member.disk.names.contains { $0.hasSuffix(".new") }, "a partial snapshot stays")
                if seconds == pauses.last { member.disk.capacityBytes = nil }
                try expect("the next attempt", in: pause...pause) {
                    !member.notices.isEmpty || member.snapshots != before
                }
            }
            try expect(member.snapshots, before + [member.status.appliedNumber], "the snapshots")
        }
    }

    /// Returns a leader, and a follower that is cut off and can catch up only with a snapshot.
    private func fallBehind(_ settings: SnapshotSettings = small) throws -> (ScriptedMember, ScriptedMember) {
        let (leader, followers) = try form { $0.snapshots = settings }
        try leaveBehind(followers[0], leader)
        return (leader, followers[0])
    }

    private func leaveBehind(_ member: ScriptedMember, _ leader: ScriptedMember, bytes: Int = 300) throws {
        cluster.cutOff = [member]
        while leader.log.released.index <= member.status.lastIndex { try write(bytes: bytes, at: leader) }
        // Only a state that a majority has confirmed is sent.
        try expect("the comparison", in: 0...1000) { leader.status.comparedIndex == leader.status.appliedIndex }
    }

    private func expectCatchUp(of member: ScriptedMember, with leader: ScriptedMember, in range: Times) throws {
        try expect("the recovery", in: range) { member.status.appliedIndex == leader.status.appliedIndex }
        try expect(member.status.stateHash, leader.status.stateHash, "the recovered state")
        try require(!member.disk.names.contains { $0.hasPrefix("snapshot-incoming") }, "a partial snapshot stays")
    }

    /// A deposed leader's log reaches beyond the snapshot that it gets, but with entries that were never committed.
    private func replaceBranch() throws {
        let (deposed, _) = try form { $0.snapshots = Self.small }
        let shared = deposed.status.lastIndex
        cluster.cutOff = [deposed]
        try sendSingly(Array(repeating: put("/lost"), count: 12 + Int(random.below(8))), to: deposed)
        let leader = try awaitLeader()
        while leader.log.released.index <= shared { try write(bytes: 4000, at: leader) }
        try expect("the comparison", in: 0...1000) { leader.status.comparedIndex == leader.status.appliedIndex }
        try require(deposed.status.lastIndex > leader.status.lastIndex, "the branch ends before the snapshot")
        cluster.cutOff = []
        try expectCatchUp(of: deposed, with: leader, in: 0...2000)
        try write(at: leader)
        try expectCatchUp(of: deposed, with: leader, in: 0...100)
        let terms = Set(deposed.log.entries.map(\.term))
        try expect(terms, [leader.status.raftStatus.term], "the terms in the log of the deposed leader")
        try cluster.pass(20_000)
    }

    private var chunks: [SnapshotChunk] {
        cluster.sent.compactMap {
            if case .snapshotChunk(let chunk) = $0.message, !chunk.bytes.isEmpty { chunk } else { nil }
        }
    }

    /// Reconnects a member whose disk does not take the chunks.
    private func beginTransfer(to member: ScriptedMember) throws {
        (member.held, cluster.cutOff, cluster.sent) = ([.snapshots], [], [])
        try expect("the first chunks", in: 0...Self.slack) { !chunks.isEmpty }
    }

    private func sendSnapshot() throws {
        let (leader, member) = try fallBehind()
        let index = leader.snapshots[1]
        let offsets = Array(stride(from: 0, to: size(ofSnapshot: index, at: leader), by: 200))
        try beginTransfer(to: member)
        try expect(chunks.map(\.offset), [0, 200, 400], "the first window")
        try cluster.pass(607)
        let lost = rotate(offsets.last, nil)
        var isLosing = true
        cluster.filter = { sent in
            if sent.message.kind == "snapshotStatus" { leader.receive(sent.message, from: member) }
            guard case .snapshotChunk(let chunk) = sent.message, chunk.offset == lost else { return true }
            return !exchange(&isLosing, with: false)
        }
        member.held = []
        try expectCatchUp(of: member, with: leader, in: lost == nil ? 0...Self.slack : 1000...1000)
        try expect(chunks.map(\.offset), offsets + (lost.map { [$0] } ?? []), "the chunks")
        try expectNotices([.snapshotInstalled(LogIndex(index))], of: member)
        try expect(member.snapshots, [index], "the receiver's snapshots")
        cluster.sent = []
        try cluster.pass(1100)
        try expect(times(of: "snapshotQuery", from: leader, since: 0), [], "the queries after the transfer")
        try member.restart(now: cluster.now)
        try expect(member.replica.appliedIndex.rawValue, index, "the index after a restart")
        try write(3, at: leader)
        try expectCatchUp(of: member, with: leader, in: 0...1000)
    }

    private func damageSnapshot() throws {
        let (leader, member) = try fallBehind()
        let index = leader.snapshots[1]
        try write(at: leader)
        cluster.cutOff = []
        switch rotate(0, 1, 2) {
        case 0:
            cluster.filter = { sent in
                guard case .snapshotChunk(var chunk) = sent.message, chunk.offset == 200 else { return true }
                if member.notices.count < 2 { chunk.bytes[7] ^= 1 }
                sent.message = .snapshotChunk(chunk)
                return true
            }
            try expectCatchUp(of: member, with: leader, in: 2000...2000 + 2 * Self.slack)
            let refusal = Notice.snapshotRefused(chunks[0].identity)
            try expectNotices([refusal, refusal, .snapshotInstalled(LogIndex(index))], of: member)
            try expectNotices([], of: leader)
            try expect(leader.snapshotJobs.count { if case .verify = $0 { true } else { false } }, 2, "verifications")
        case 1:
            leader.disk.flipBit(1, ofByte: 300, in: file(ofSnapshot: index, at: leader))
            try expectCatchUp(of: member, with: leader, in: 1000...3000)
            try expectNotices([.snapshotUnusable(chunks[0].identity)], of: leader)
            try expect(leader.snapshots.last, leader.status.appliedNumber, "the replacement")
            try write(at: leader)
            try expect(leader.snapshots.last, leader.status.appliedNumber - 1, "the only replacement")
        default:
            member.disk.fill(leaving: random.draw(from: [0, 300]))
            try expect("the refusal", in: 0...Self.slack) { !member.notices.isEmpty }
            try expect(member.notices[0], .snapshotPostponed(milliseconds: 1000), "the notice")
            member.disk.capacityBytes = nil
            try feed(.peerMessage(from: leader.id, .snapshotChunk(chunks[0])), to: member)
            try expect(member.snapshotJobs.count { "\($0)" == "discardReceived" }, 1, "the attempts to receive")
            try expectCatchUp(of: member, with: leader, in: 1000...9000)
        }
    }

    /// The log and the snapshot that a receiver needs are kept, until that takes too much space or the receiver is silent.
    private func retainLog() throws {
        let (leader, followers) = try form { $0.snapshots = Self.small }
        let member = followers[0]
        // The limit grows with the snapshots, so the history must not. The log that was released does not count.
        try apply(.changeSettings([SettingValue(.historyRevisionsMax, 1)]), at: leader)
        try write(8, bytes: 3000, at: leader)
        try leaveBehind(member, leader)
        let index = leader.snapshots[1]
        try beginTransfer(to: member)
        for _ in 0..<100 where leader.snapshots.count < 3 { try write(bytes: 300, at: leader) }
        try expect(
            [leader.snapshots[0], leader.log.released.index.rawValue], [index, index], "what is kept for the receiver")
        let newer = leader.snapshots[1]
        switch rotate(0, 1, 2) {
        case 0:
            member.held = []
            cluster.lose("append", to: member)
            try cluster.settle()
            try expect(
                [leader.snapshots[0], leader.log.released.index.rawValue], [newer, index], "what is still kept")
            cluster.lose()
            try expectCatchUp(of: member, with: leader, in: 0...500)
            try expectNotices([.snapshotInstalled(LogIndex(index))], of: member)
            try expect(leader.log.released.index.rawValue, newer, "the released log")
        case 1:
            cluster.cutOff = [member]
            try expect("the release", in: 2000...2000 + Self.slack) { leader.log.released.index.rawValue == newer }
        default:
            try write(10, bytes: 3000, at: leader)
            try require(leader.log.released.index.rawValue > index, "a slow receiver holds the log without limit")
        }
        try require(!leader.snapshots.contains(index), "the receiver's snapshot stays")
        (member.held, cluster.cutOff) = ([], [])
        try expectCatchUp(of: member, with: leader, in: 0...3000)
    }

    /// A snapshot takes the place of entries that cannot be read back. A member that needs them itself must stop.
    private func loseLog() throws {
        let (leader, followers) = try form { $0.raft.cachedLogBytes = 0 }
        cluster.cutOff = [followers[0]]
        try write(rotate(1, 12), at: leader)
        try cluster.pass(1000)
        leader.isLogUnreadable = true
        cluster.cutOff = []
        try expectCatchUp(of: followers[0], with: leader, in: 0...2000)
        try expectNotices([.snapshotInstalled(leader.status.appliedIndex)], of: followers[0])
        leader.isLogUnreadable = false
        try write(3, at: leader)
        try expect(leader.snapshots.count, 1, "the leader's snapshots")
        try expect(leader.log.released, .start, "the log that a single snapshot releases")
        try expect(leader.finished.logReads, 1, "the attempts to read")
        let other = followers[1]
        other.isLogUnreadable = true
        try other.restart(now: cluster.now) { $0.evictEntries() }
        cluster.connect(other)
        try expect("the halt", in: 0...500) { if case .unreadableLog = other.halt { true } else { false } }
        other.isLogUnreadable = false
        try other.restart(now: cluster.now) { $0.entries[$0.entries.count - 1].payload = [0xFF] }
        try expect("the halt", in: 0...500) { other.halt == .unreadableEntry(other.status.lastIndex) }
    }

    private func resumeTransfer() throws {
        let (leader, member) = try fallBehind()
        let index = leader.snapshots[1]
        try beginTransfer(to: member)
        switch rotate(0, 1, 2) {
        case 0:
            for next in cluster.members where next !== leader && next !== member { try makeLeader(next) }
        case 1:
            while leader.snapshots.last == index { try write(bytes: 1000, at: leader) }
            cluster.cutOff = [member]
            try cluster.pass(2100)
            cluster.cutOff = []
        default:
            // The sender goes on from where the receiver says that it is.
            leader.receive(.snapshotStatus(SnapshotStatus(identity: chunks[0].identity, received: 1000)), from: member)
            try cluster.settle()
            try expect(chunks.map(\.offset).prefix(4), [0, 200, 400, 1000], "the chunks")
        }
        member.held = []
        try expectCatchUp(of: member, with: leader, in: 0...1100)
        try expectNotices([.snapshotInstalled(LogIndex(index))], of: member)
    }

    private func offerOtherSnapshot() throws {
        let (leader, member) = try fallBehind(SnapshotSettings(logBytes: 3000))
        // A chunk is taken even if it is larger than the receiver's window, and a whole snapshot is not given up.
        try member.restart(now: cluster.now) { $0.snapshots = Self.small }
        try beginTransfer(to: member)
        var other = SnapshotChunk(identity: chunks[0].identity, offset: 0, bytes: [0])
        other.identity.index = leader.status.lastIndex.next
        try feed(.peerMessage(from: leader.id, .snapshotChunk(other)), to: member)
        member.held = []
        try expectCatchUp(of: member, with: leader, in: 0...Self.slack)
        member.snapshotJobs = []
        for sender in cluster.members where sender !== leader && sender !== member {
            try feed(.peerMessage(from: sender.id, .snapshotChunk(other)), to: member)
        }
        try require(member.snapshotJobs.isEmpty, "a chunk from a follower is taken")
        // A partial snapshot is deleted, once, when the log has overtaken it.
        try feed(.peerMessage(from: leader.id, .snapshotChunk(other)), to: member)
        try require(member.disk.names.contains { $0.hasPrefix("snapshot-incoming") }, "nothing is received")
        member.snapshotJobs = []
        try write(2, at: leader)
        try expectCatchUp(of: member, with: leader, in: 0...0)
        try expect(member.snapshotJobs.count, 1, "the jobs for an obsolete snapshot")
        try feed(.snapshot(.unsupported(other.identity, featureLevel: nil)), to: member)
        try expect(member.halt, .buildTooOld(featureLevel: ModelLimits.featureLevel + 1), "the halt at a newer format")
    }

    /// The snapshot ends a job, grants a lock, wakes all watchers and restarts the schedule.
    private func install() throws {
        var settings = SnapshotSettings(logBytes: 1500)
        settings.replayBytes = 1
        let (leader, followers) = try form { [settings] in ($0.snapshots, $0.jobThreshold) = (settings, 30) }
        let (member, holder, isWatched) = (followers[0], try grant(at: leader), rotate(true, false))
        try expect(cluster.send(claim(holder, wait: 0), to: leader), "applied")
        let waiting = try sendSingly([claim(try grant(at: leader), wait: 9000)], to: member)[0]
        let polling = try sendSingly([pollLock()], to: member)[0]
        try expect(cluster.send(put("/large", bytes: 12_000), to: leader), "applied")
        try write(4, bytes: 200, at: leader)
        member.held = [.jobs]
        for _ in 0..<40 { cluster.send(put(), to: leader) }
        try cluster.settle()
        cluster.cutOff = [member]
        try apply(.lease(.revoke(holder)), at: leader)
        try leaveBehind(member, leader, bytes: 1000)
        member.replica.trackChanges(isWatched)
        cluster.cutOff = []
        try expectCatchUp(of: member, with: leader, in: 0...Self.slack)
        member.held = []
        try expect([waiting.kind, polling.kind], ["applied", "answer"], "the claim and the poll")
        member.replica.trackChanges(true)
        try followSchedule(of: member, writes: 20, at: leader)
        try expect(member.changes.prefix(2).map { $0.subjects == nil }, [isWatched, false], "the unlisted changes")
    }
}
