import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Gives the members machines of different sizes, and checks that the logged room follows those of the voters.

struct MachineSize {
    /// `nil` without a limit.
    let memoryBytes: UInt64?
    let diskBytes: UInt64

    init(_ random: inout SeededRandom) {
        memoryBytes = random.draw(from: [nil, 128 << 20, 256 << 20, 512 << 20, 1 << 30])
        diskBytes = random.draw(from: [512 << 20, 1 << 30, 2 << 30, 8 << 30])
    }

    var vitals: Vitals {
        var vitals = Vitals()
        vitals.flags = memoryBytes == nil ? [] : .hasMemoryLimit
        // A machine without a limit has more than the default settings can use.
        vitals.memoryBytes = memoryBytes ?? 1 << 40
        vitals.diskFreeBytes = diskBytes
        return vitals
    }

    // These two give the table and the rule of docs/reference/capacity.md.
    var memoryRoom: UInt64 { memoryBytes.map { ($0 * 3 / 4 - (32 << 20)) * 2 / 5 } ?? Room.unlimited.memoryBytes }
    var diskRoom: UInt64 { (diskBytes - (48 << 20)) / 6 }
}

struct RoomWatch {
    var sizes: [MachineSize] = []
    /// The voters whose memory has counted since this change of members.
    var counted: (change: UInt64, voters: Set<Int>) = (0, [])
    var checkedIndex = LogIndex.zero
    /// For how many measurements in a row the room has been wrong in a healed cluster.
    var wrongCount = 0
}

extension ClusterSimulation {
    func startMachines() {
        var random = SeededRandom(seed: plan.seed ^ 0x524F_4F4D)
        roomWatch.sizes = members.map { _ in MachineSize(&random) }
        measureMachines()
    }

    /// A server measures its machine once a second, which also paces its candidacy.
    private func measureMachines() {
        for member in members where !member.isPaused {
            step(member, .measured(roomWatch.sizes[member.position].vitals))
        }
        if plan.hasSites { checkPlaceOfLead() }
        checkRoom()
        events.schedule(.call { [unowned self] in measureMachines() }, at: now + 1_000_000)
    }

    private func checkRoom() {
        let leader = members.first { $0.running?.withReplica { $0.isLeader && $0.raftTerm == highestTerm } == true }
        guard let (index, state) = leader?.running?.withReplica({ ($0.appliedIndex, $0.state) }),
            index >= roomWatch.checkedIndex, state.featureLevel >= CapacityLimits.featureLevel
        else { return }
        roomWatch.checkedIndex = index
        let ids = state.members.members.filter { $0.role == .voter }.map(\.id)
        let voters = members.filter { member in ids.contains { $0 == member.knownID?.rawValue } }.map(\.position)
        // A room that holds all that the settings allow is logged as unlimited.
        let isLimiting = state.chosen(.stateBytesMax) == Setting.stateBytesMax.defaultValue
        guard isLimiting, state.members.change == nil, voters.count == ids.count else {
            roomWatch.counted.voters = []
            return roomWatch.wrongCount = 0
        }
        checkStillCounted(voters, in: state)
        guard let healing, let leader, healing.quorum.contains(leader.position),
            let complaint = complaint(about: state.room, of: voters, healing.quorum)
        else {
            return roomWatch.wrongCount = 0
        }
        roomWatch.wrongCount += 1
        if roomWatch.wrongCount > 3 { problem("the room is \(state.room), although \(complaint)") }
    }

    /// The voter with the least memory counts also while it is down.
    private func checkStillCounted(_ voters: [Int], in state: StateMachine) {
        let fitting = Set(voters.filter { fits(state.room.memoryBytes, into: roomWatch.sizes[$0].memoryRoom) })
        let before = exchange(&roomWatch.counted, with: (state.members.lastNumber, fitting))
        if before.change == state.members.lastNumber, let forgotten = before.voters.subtracting(fitting).min() {
            problem("the room has grown to \(state.room), which \(members[forgotten].name) cannot hold")
        }
        if state.room != .unlimited { coverage.reached(.roomLogged) }
    }

    /// The logged room follows a measurement only if they differ by an eighth.
    private func fits(_ logged: UInt64, into room: UInt64) -> Bool { logged - logged / 8 <= room }

    private func complaint(about room: Room, of voters: [Int], _ healed: Set<Int>) -> String? {
        let sizes = voters.map { roomWatch.sizes[$0] }
        let heard = voters.filter(healed.contains).map { roomWatch.sizes[$0] }
        let memory = heard.map(\.memoryRoom).min() ?? .max
        let least = min(memory, heard.map(\.diskRoom).min() ?? .max)
        let disk = sizes.map(\.diskRoom).sorted(by: >)[sizes.count / 2]
        let parts = [
            ("the least memory", room.memoryBytes, memory), ("a quorum's disks", room.diskBytes, disk),
            ("the smallest voter", room.leastBytes, least),
        ]
        for (name, logged, actual) in parts {
            let isTooSmall = heard.count == sizes.count && logged + logged / 8 < actual
            if isTooSmall || !fits(logged, into: actual) { return "\(name) can hold \(actual) bytes" }
        }
        return nil
    }
}
