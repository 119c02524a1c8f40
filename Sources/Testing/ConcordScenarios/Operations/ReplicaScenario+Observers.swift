import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// The promises of docs/reference/specification.md, "Observers", and the room of docs/reference/capacity.md.

extension ReplicaScenario {
    var observerEpisodes: [Episode] {
        [
            Episode("only a voter, or an observer that is being promoted, holds anything up", waitForVotersOnly),
            Episode("an observer gets its vote only while it runs, keeps up and has space", if: seed % 3 == 1, promote),
            Episode("an observer that is too small gets no vote, and stops", if: seed % 10 == 5, outgrowObserver).large,
            Episode(
                "a replaced observer is removed at once, and a voter only for a successor", if: seed % 3 == 2, replace),
            Episode("the limits follow the voters' machines as those change", if: seed % 2 == 0, resizeMachines),
        ]
    }

    /// The last of the four members is an observer.
    private func formWithObserver(_ configure: (inout ReplicaStart) -> Void = { _ in }) throws -> MeasuredCluster {
        let site = try MeasuredCluster(4, seed: random.next(), configure)
        try site.assign(observers: [3])
        try site.run(100)
        return site
    }

    private func waitForVotersOnly() throws {
        let site = try formWithObserver { $0.snapshots = SnapshotSettings(logBytes: 20_000) }
        let (matter, role) = rotate(among: (0..<9).map { ($0 % 3, $0 / 3) })
        let (slow, isAwaited) = (role == 0 ? 2 : 3, role != 1)
        site.kill(slow)
        if role == 2 { try site.assign(voters: [3]) }
        let holds =
            switch matter {
            case 0: try holdsLevel(slow, in: site)
            case 1: try holdsLog(slow, in: site)
            default: try holdsWrites(slow, in: site)
            }
        try expect(holds, isAwaited, "whether matter \(matter) waits for a member of role \(role)")
    }

    /// The others get a build with a further feature level.
    private func holdsLevel(_ old: Int, in site: MeasuredCluster) throws -> Bool {
        let next = ModelLimits.featureLevel + 1
        for position in site.running {
            try site.restart(position) { ($0.featureLevel, $0.advertisedFeatureLevel) = (next, next) }
        }
        try site.run(2000)
        guard site.state.featureLevel == next else { return true }
        try site.restart(old)
        try site.wait("the end of an old build", in: 0...1000) { site[old].halt == .buildTooOld(featureLevel: next) }
        try site.put()
        return false
    }

    private func holdsLog(_ slow: Int, in site: MeasuredCluster) throws -> Bool {
        func writeSnapshots() throws {
            for _ in 0..<2 {
                let newest = site[0].snapshots.last
                for _ in 0..<100 where site[0].snapshots.last == newest { try site.put(bytes: 8000) }
            }
        }
        try writeSnapshots()
        try site.restart(slow)
        site[slow].held = [.snapshots]
        try site.run(3000)
        let sent = site[0].snapshots.last ?? 0
        try writeSnapshots()
        let isHeld = site[0].log.released.index.rawValue <= sent
        site[slow].held = []
        try site.wait("the state of a slow member", in: 0...5000) {
            site[slow].status.stateHash == site[0].status.stateHash
        }
        return isHeld
    }

    private func holdsWrites(_ slow: Int, in site: MeasuredCluster) throws -> Bool {
        // It answers, but stays behind, so that no promotion ends.
        site[slow].held = [.logWrites]
        try site.put()
        try site.run(1000)
        try site.restart(slow)
        for links in [[1, 2, 3], [slow]] {
            try site.run(500)
            site[0].inputs.append(.peerBacklogs(links.map { .init(peer: site[$0].id, lane: .log) }))
        }
        let call = site.scripted.send(put(), to: site[0])
        try site.run(10)
        return call.reply == nil
    }

    private func promote() throws {
        let (site, obstacle) = (try formWithObserver(), rotate(0, 1, 2, 3))
        try site.put(at: 3)
        if obstacle == 0 { site[3].held = [.logWrites] }
        if obstacle == 1 { site[3].inputs.append(.diskSpace(isFull: true)) }
        try site.put()
        try site.run(1100)
        if obstacle == 2 { site.kill(3) }
        if obstacle == 3 {
            // An observer neither makes up a quorum, nor gets an entry that is not committed.
            let (term, last) = (site[0].status.termNumber, site[0].log.lastIndex)
            for position in [1, 2] { site.kill(position) }
            let call = site.scripted.send(put(), to: site[3])
            try site.run(2000)
            try require(call.reply == nil && site.leader == nil, "a voter and an observer make a quorum")
            try expect(
                [site[3].log.lastIndex.rawValue, site[3].status.termNumber], [last.rawValue, term], "its place")
            return
        }
        try site.assign(voters: [3], priorities: [70])
        try site.run(1500)
        try require(site.state.members.members[3].role == .observer, "obstacle \(obstacle) holds no promotion up")
        try require(try site.doctor().lines.contains("membership_changing warning"), "the doctor sees no change")
        let isCancelled = chance(30)
        if isCancelled { try site.apply(.cancelMemberChange) }
        site[3].held = []
        site[3].inputs.append(.diskSpace(isFull: false))
        if obstacle == 2 { try site.restart(3) }
        try site.wait("the end of the change", in: 0...2000) { site.state.members.change == nil }
        let members = site.state.members.members
        try expect(members[3].role, isCancelled ? .observer : .voter, "the role after the change")
        try expect(members[0].priority, isCancelled ? 50 : 70, "the priority after the change")
    }

    private func replace() throws {
        let (site, old) = (try formWithObserver(), rotate(2, 3))
        var change = ChangeMembersOperation(add: [MemberAddition(id: 9, name: "new", peerAddress: site[old].address)])
        if old == 3 { change.assignments.observers = [9] }
        try expect(try site.send(.write(.changeMembers(change), .none)).kind, "memberKnown", "a taken address")
        change.remove = [site[old].id.rawValue]
        try site.apply(.changeMembers(change))
        try site.run(1000)
        let names = site.state.members.members.map(\.name).sorted()
        try expect(
            names, ["m0", "m1", "m2"] + (old == 3 ? [] : ["m3"]) + ["new"], "the members while the new one is away")
        try expect(site.running.contains(old), old == 2, "whether the old member runs")
    }

    /// A limit of 48 MiB leaves the least room, which is 16 MiB, of which the state may have 10.
    private func outgrowObserver() throws {
        let site = try MeasuredCluster(2, seed: random.next())
        try site.assign(observers: [1])
        site.hosts[1].limitMemory(toMebibytes: 48)
        try site.run(1100)
        try expect(site.state.room, .unlimited, "the room beside a small observer")
        try expect(try site.doctor().lines, ["observer_small warning m1"], "the findings")
        for number in 0..<12 { try site.put("/\(number)", bytes: 1_000_000) }
        try site.assign(voters: [1])
        try site.run(1100)
        try require(site.state.members.members[1].role == .observer, "an observer without room gets a vote")
        try site.apply(.cancelMemberChange)
        // The history takes the rest.
        for count in [4, 6] {
            try expect(site[1].halt, nil, "the fate of an observer that holds its data")
            for _ in 0..<count { try site.put("/0", bytes: 1_000_000) }
            try site.run(1100)
        }
        guard case .observerTooSmall(let needed) = site[1].halt, (90 << 20...128 << 20).contains(needed) else {
            throw Violation("an observer with too much data has the fate \(site[1].halt as Any)")
        }
        try site.put()
    }

    private func resizeMachines() throws {
        let site = try formWithObserver { $0.slowDown() }
        // The state's limit by each member's memory and by its disk, in MiB, from the manual's table and rule.
        var (memory, disks) = ([UInt64](repeating: 4096, count: 4), [UInt64](repeating: 4096, count: 4))
        for _ in 0..<5 {
            let (position, isMemory) = (Int(random.below(4)), chance(60))
            if isMemory {
                let (size, limit) = pick((256, 40), (1024, 184), (8192, 1528)) as (UInt64, UInt64)
                site.hosts[position].limitMemory(toMebibytes: size)
                memory[position] = limit
                try site.restart(position)
            } else {
                let size: UInt64 = pick(648, 3048, 12_048)
                // The member's own files count as free.
                site.hosts[position].vitals.diskUsedBytes = (size / 2) << 20
                site.hosts[position].vitals.diskFreeBytes = (size / 2) << 20
                disks[position] = (size - 48) / 6 * 5 / 8
            }
            try site.run(3000)
            let limit = site.state.setting(.stateBytesMax) >> 20
            let expected = min(memory.prefix(3).min() ?? 0, disks.prefix(3).sorted()[1])
            try require(
                (expected * 7 / 8...expected * 8 / 7).contains(limit),
                "the state may have \(limit) MiB, with memory for \(memory) and disks for \(disks)")
        }
    }
}
