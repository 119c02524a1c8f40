import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

/// Restores a cluster while members of the old one survive, and then restarts, wipes and joins members at random, with
/// right and wrong flags. Clusters must never mix, and two that meet must refuse each other by id. In the end, an
/// operator must be able to complete the restored cluster beside the survivors.
///
/// This file plays the operator. `RestoreTrial+Servers.swift` plays the servers and checks what they do.
package final class RestoreTrial {
    typealias Flags = RestoreTrialProcess.Flags

    struct Violation: Error, CustomStringConvertible {
        var description: String
    }

    /// The simulator runs the trial for one seed in this many.
    package static let seedsPerTrial: UInt64 = 8
    static let machines = (0..<4).map { ListedMember(name: "m\($0)", peerAddress: "m\($0):1") }
    static let oldMachines = 0..<3

    package internal(set) var reached: Set<Sometimes> = []
    /// See `RareCase.leaderOfOtherCluster`.
    package internal(set) var hasHeardOtherLeader = false
    /// The virtual time in milliseconds.
    package internal(set) var now: UInt64 = 0
    var random: SeededRandom
    var disks: [SimulatedDisk] = []
    var processes: [RestoreTrialProcess?] = machines.map { _ in nil }
    var lastRequest: UInt64 = 0
    var backup: BackupSource?
    /// The counter values that each cluster has acknowledged or inherited from the backup.
    var acknowledged: [ClusterID?: Set<Int64>] = [:]
    /// The operator's actions, for the failure message.
    var actions: [String] = []

    private var old: ClusterID?
    private var restored: ClusterID?
    /// Directories of the old cluster that were put aside, and may come back on any machine.
    private var oldDisks: [SimulatedDisk] = []
    private var hasWipedRestoredMember = false

    package init(seed: UInt64) {
        random = SeededRandom(seed: seed ^ 0x5245_5354_4F52)
        disks = Self.machines.map { _ in SimulatedDisk(seed: random.next()) }
    }

    /// Returns the problems found.
    package func run() -> [String] {
        do {
            try formOldCluster()
            let saved = try save()
            for machine in Self.oldMachines where random.chance(percent: 40) { stop(machine) }
            let first = try restore(saved)
            if random.chance(percent: 40) { try complete(through: first) }
            for _ in 0..<4 + random.below(12) {
                try disturb(restoredOn: first)
                increment(at: anyMachine())
                try pass(milliseconds: random.below(random.chance(percent: 50) ? 100 : 1000))
            }
            try complete(through: try recoverLeader() ?? restore(saved))
            return []
        } catch {
            return ["restore trial, at \(now) ms: \(error)\n  " + actions.joined(separator: "\n  ")]
        }
    }

    // MARK: Backup and restore

    private struct Saved {
        var state: StateMachine
        var position: LogPosition
        var acknowledged: Set<Int64>?
    }

    private func formOldCluster() throws {
        for machine in Self.oldMachines { try start(machine, Flags(hasMemberList: true)) }
        try wait("the old cluster forms") { Self.oldMachines.allSatisfy { processes[$0]?.cluster != nil } }
        old = processes[0]?.cluster
        try checkWrites(at: Array(Self.oldMachines), of: old)
    }

    private func save() throws -> Saved {
        let machine = Int(random.below(UInt64(Self.oldMachines.count)))
        if random.chance(percent: 30) {
            // The member may have applied entries that are not on its own disk yet.
            try pass(milliseconds: 100)
            stop(machine)
            reached.insert(.restoredFromDirectory)
            guard let (state, position) = try DirectoryCheck(disks[machine]).content else {
                throw Violation(description: "the directory of a stopped member cannot be restored")
            }
            return Saved(state: state, position: position, acknowledged: acknowledged[old])
        }
        submit(.backup(.linearizable, minimum: .zero), at: machine)
        try wait("a backup is handed out") { backup != nil }
        var (stream, reader) = (backup.map { BackupStream($0) }, BackupReader(.state))
        while let part = stream?.next() { try reader.take(part.bytes) }
        let content = try reader.finish()
        guard let state = content.state else { throw Violation(description: "the backup holds no state") }
        return Saved(state: state, position: content.header.base.position, acknowledged: acknowledged[old])
    }

    /// Restores on a random machine, starts the member and returns the machine.
    private func restore(_ saved: Saved) throws -> Int {
        let machine = anyMachine()
        try wipe(machine)
        let place = Self.machines[machine]
        let id = random.next()
        _ = try ClusterRestore(
            member: MemberID(UInt128(id)), name: place.name, peerAddress: place.peerAddress,
            takesOver: id.isMultiple(of: 2),
            wallMilliseconds: BackupLimits.wallClock.lowerBound + UInt64(acknowledged.count)
        )
        .make(
            saved.state, of: old ?? ClusterID(1), at: saved.position, on: disks[machine],
            segmentBytes: RestoreTrialProcess.segmentBytes)
        restored = try record(on: machine)?.clusterID
        note(machine, "is restored as \(text(restored))")
        try require(acknowledged[restored] == nil, "a restore reuses the id of another cluster")
        acknowledged[restored] = saved.acknowledged
        try start(machine, Flags(pin: drawPin()))
        return machine
    }

    // MARK: Disturbances

    private func disturb(restoredOn first: Int) throws {
        let machine = anyMachine()
        // Mostly spare the restored member, so that its cluster gets to grow.
        if machine == first, random.chance(percent: 60) { return }
        switch random.below(10) {
        case 0: return stop(machine)
        case 1...4: try wipe(machine)
        case 5 where !oldDisks.isEmpty:
            try wipe(machine)
            disks[machine] = oldDisks.removeFirst()
            note(machine, "gets a directory of the old cluster")
            return try start(machine, Flags())
        default: break
        }
        var flags = Flags(pin: random.chance(percent: 10) ? old : drawPin())
        switch random.below(10) {
        case 0...4 where machine != first: flags.join = first
        case 5: flags.join = anyMachine()
        case 6, 7: flags.hasMemberList = Self.oldMachines.contains(machine)
        default: break
        }
        try start(machine, flags)
    }

    private func wipe(_ machine: Int) throws {
        stop(machine)
        if let cluster = try record(on: machine)?.clusterID {
            if cluster == old { oldDisks.append(disks[machine]) }
            if cluster == restored { hasWipedRestoredMember = true }
        }
        disks[machine] = SimulatedDisk(seed: random.next())
        note(machine, "is wiped")
    }

    private func anyMachine() -> Int { Int(random.below(UInt64(Self.machines.count))) }

    private func drawPin() -> ClusterID? { random.chance(percent: 50) ? restored : nil }

    // MARK: Repair

    private var leader: RestoreTrialProcess? {
        processes.lazy.compactMap { $0 }.first { $0.cluster == restored && $0.replica.isLeader }
    }

    /// Restarts the restored cluster's members. Returns the leader's machine, or `nil` if wipes have cost the quorum.
    private func recoverLeader() throws -> Int? {
        for machine in Self.machines.indices {
            let cluster = try record(on: machine)?.clusterID
            if cluster == restored { try start(machine, Flags(pin: drawPin())) }
            if cluster == nil { stop(machine) }
        }
        if hasWipedRestoredMember {
            try pass(milliseconds: 1500)
        } else {
            try wait("the restored cluster elects a leader") { leader != nil }
        }
        return leader?.machine
    }

    /// Leaves some members of other clusters running, and makes a voter of every other machine.
    private func complete(through first: Int) throws {
        var members = [first]
        for machine in Self.machines.indices where machine != first {
            let cluster = processes[machine]?.cluster
            if cluster != restored {
                if cluster != nil, random.chance(percent: 50) { continue }
                try wipe(machine)
            }
            try start(machine, Flags(pin: drawPin(), join: first))
            members.append(machine)
        }
        let ids = Set(members.compactMap { processes[$0]?.identity.id.rawValue })
        try wait("machines \(members) are the voters of the restored cluster") {
            if now % 1000 == 0 { removeMembers(otherThan: ids) }
            return members.allSatisfy { machine in
                guard let replica = processes[machine]?.replica, replica.isVoter else { return false }
                return Set(replica.state.members.members.map(\.id)) == ids
            }
        }
        try checkWrites(at: members, of: restored)
        try wait("the restored cluster's members have the same state") {
            Set(members.map { processes[$0]?.replica.state.stateHash }).count == 1
        }
        if processes.contains(where: { $0?.cluster == old }) { reached.insert(.restoredBesideSurvivor) }
    }

    private func removeMembers(otherThan ids: Set<UInt128>) {
        guard let leader else { return }
        let membership = leader.replica.state.members
        let lost = membership.members.map(\.id).filter { !ids.contains($0) }
        if let change = membership.change {
            guard change.add.contains(where: { !ids.contains($0.id) }) else { return }
            submit(.write(.cancelMemberChange, .none), at: leader.machine)
        } else if !lost.isEmpty {
            reached.insert(.restoredMemberReplaced)
            submit(.write(.changeMembers(ChangeMembersOperation(add: [], remove: lost)), .none), at: leader.machine)
        }
    }

    private func checkWrites(at members: [Int], of cluster: ClusterID?) throws {
        try wait("machines \(members) know a leader") {
            members.allSatisfy { processes[$0]?.replica.status.raftStatus.leader != nil }
        }
        let expected = acknowledged[cluster, default: []].count + members.count
        for machine in members { increment(at: machine) }
        try wait("machines \(members) acknowledge a write") { acknowledged[cluster, default: []].count >= expected }
    }

    private func increment(at machine: Int) {
        submit(.write(.increment(IncrementOperation(key: Self.counter, amount: 1)), .none), at: machine)
    }
}
