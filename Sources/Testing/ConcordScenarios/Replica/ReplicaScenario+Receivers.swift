import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

// How a transfer of a snapshot goes on after an interruption, and what its installation changes.

extension ReplicaScenario {
    var receiverEpisodes: [Episode] {
        [("interrupted transfer", resumeTransfer), ("other snapshot", offerOtherSnapshot), ("installation", install)]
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
        member.restart(now: cluster.now) { $0.snapshots = Self.small }
        try beginTransfer(to: member)
        var other = SnapshotChunk(identity: chunks[0].identity, offset: 0, bytes: [0])
        other.identity.index = leader.status.lastIndex.next
        member.receive(.snapshotChunk(other), from: leader)
        try cluster.settle()
        member.held = []
        try expectCatchUp(of: member, with: leader, in: 0...Self.slack)
        // A partial snapshot is deleted, once, when the log has overtaken it.
        member.receive(.snapshotChunk(other), from: leader)
        try cluster.settle()
        try require(
            member.disk.names.contains { $0.hasPrefix("snapshot-incoming") }, "a second snapshot is not received")
        member.snapshotJobs = []
        try write(2, at: leader)
        try expectCatchUp(of: member, with: leader, in: 0...0)
        try expect(member.snapshotJobs.count, 1, "the jobs for an obsolete snapshot")
        member.inputs.append(.snapshot(.unsupported(other.identity, featureLevel: nil)))
        try cluster.settle()
        try expect(member.halt, .buildTooOld(featureLevel: ModelLimits.featureLevel + 1), "the halt at a newer format")
    }

    /// The snapshot ends a job, grants a lock, wakes all watchers, brings an address and restarts the schedule.
    private func install() throws {
        var settings = SnapshotSettings(logBytes: 1500)
        settings.replayBytes = 1
        let (leader, followers) = try form { [settings] in ($0.snapshots, $0.jobThreshold) = (settings, 30) }
        let (member, holder, isWatched) = (followers[0], try grant(at: leader), rotate(true, false))
        try expect(cluster.send(claim(holder, wait: 0), to: leader), "applied")
        let waiting = try sendSingly([claim(try grant(at: leader), wait: 9000)], to: member)[0]
        try expect(cluster.send(put("/large", bytes: 12_000), to: leader), "applied")
        try write(4, bytes: 200, at: leader)
        member.held = [.jobs]
        for _ in 0..<40 { cluster.send(put(), to: leader) }
        try cluster.settle()
        cluster.cutOff = [member]
        try apply(.lease(.revoke(holder)), at: leader)
        var moved = followers[1].identity
        (moved.boot, moved.peerAddress) = (2, "moved:2")
        leader.inputs.append(.peerConnected(moved))
        try leaveBehind(member, leader, bytes: 1000)
        member.replica.trackChanges(isWatched)
        cluster.cutOff = []
        try expectCatchUp(of: member, with: leader, in: 0...Self.slack)
        member.held = []
        try expect(waiting.kind, "applied", "the claim")
        try require(member.targets.contains("moved:2"), "the address in the snapshot is not dialled")
        member.replica.trackChanges(true)
        try followSchedule(of: member, writes: 20, at: leader)
        try expect(member.changes.prefix(2).map { $0.subjects == nil }, [isWatched, false], "the unlisted changes")
    }
}
