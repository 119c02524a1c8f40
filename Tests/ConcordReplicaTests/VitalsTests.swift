import ConcordAPI
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// What the leader logs, and what the members find, given the measurements of their machines.
@Suite struct VitalsTests {
    private var harness = LeaseHarness()
    private var machines = [Vitals](repeating: Vitals(), count: 3)

    private var follower: Int { harness.followers.min() ?? 0 }

    private mutating func pass(seconds: Int = 2) {
        for _ in 0..<seconds {
            for member in 0..<3 { harness.members[member].inputs.append(.measured(machines[member])) }
            harness.pass(1000)
        }
    }

    private mutating func limit(_ member: Int, toMebibytes count: UInt64) {
        machines[member].flags = .hasMemoryLimit
        machines[member].memoryBytes = count << 20
    }

    private mutating func write(_ path: String, bytes: Int) -> RefusalCode? {
        let put = PutOperation(key: Key(text: path), value: [UInt8](repeating: 1, count: bytes))
        let request = harness.request(.write(.put(put), .none), at: harness.leader)
        harness.pass(2)
        return harness.refusal(request)
    }

    private func findings(at member: Int) -> [String] {
        Diagnosis(harness.replicas[member], wallMilliseconds: 1_000_000, namesTokens: true).findings
            .filter { $0.severity > .notice }.map { "\($0.id) \($0.subject ?? "")" }
    }

    @Test mutating func `ample machines log nothing, and neither does free space that wavers`() {
        let index = harness.replicas[0].appliedIndex
        pass()
        #expect(harness.replicas[0].appliedIndex == index && findings(at: 0).isEmpty)
        for step in 0..<10 as Range<UInt64> {
            for member in 0..<3 { machines[member].diskFreeBytes = 6 << 30 + step % 3 * (100 << 20) }
            pass(seconds: 1)
        }
        #expect(harness.replicas[0].appliedIndex.rawValue <= index.rawValue + 2)
        #expect(harness.state.room.diskBytes >> 28 == 3)
    }

    @Test mutating func `without a limit, the state may grow until the machine is really full`() {
        for member in 0..<3 { machines[member].memoryBytes = 200 << 20 }
        pass()
        #expect(harness.state.setting(.stateBytesMax) == 200 << 20)
        machines[follower].residentBytes = 180 << 20
        pass()
        #expect(harness.state.room.memoryBytes == Vitals.room(inMemory: 200 << 20))
        machines[follower].residentBytes = 160 << 20
        pass()
        #expect(harness.state.setting(.stateBytesMax) == 200 << 20)
    }

    @Test mutating func `the smallest memory sets the room, also while that member is away`() {
        let small = follower
        limit(small, toMebibytes: 256)
        limit(harness.leader, toMebibytes: 1024)
        pass()
        #expect(harness.replicas.allSatisfy { $0.state.room.memoryBytes == 64 << 20 })
        harness.unreachable = [small]
        pass(seconds: 6)
        #expect(harness.state.room.memoryBytes == 64 << 20)
        limit(small, toMebibytes: 2048)
        harness.unreachable = []
        pass()
        #expect(harness.state.room.memoryBytes == Vitals.room(inMemory: 1 << 30))
    }

    @Test mutating func `one full disk limits only the history, and a quorum of them the state, down to a floor`() {
        machines[follower].diskFreeBytes = 0
        pass()
        #expect(harness.state.room.forState == CapacityLimits.bytesMax)
        #expect(harness.state.room.forHistory == CapacityLimits.roomBytesMin)
        machines[harness.leader].diskFreeBytes = 0
        pass()
        #expect(harness.state.room.forState == CapacityLimits.roomBytesMin)
    }

    @Test mutating func `on full disks, the history gives way to a snapshot once the state allows one`() {
        for number in 0..<20 { #expect(write("/k\(number)", bytes: 10_000) == nil) }
        for member in 0..<3 {
            (machines[member].diskFreeBytes, machines[member].diskUsedBytes) = (100_000, 1 << 30)
            harness.members[member].inputs.append(.diskSpace(isFull: true))
        }
        pass()
        #expect(harness.state.room.forHistory > 100 << 20)
        for number in 0..<20 {
            _ = harness.request(
                .write(.delete(DeleteOperation(key: Key(text: "/k\(number)"))), .none), at: harness.leader)
        }
        pass(seconds: 3)
        #expect(harness.state.nodesCount <= 1 && harness.state.weight + harness.state.historyBytes < 50_000)
    }

    @Test(.optimized) mutating func `a room below the state stops its growth, sheds the history and keeps locks`() {
        for number in 0..<60 { #expect(write("/k\(number % 30)", bytes: 1 << 20) == nil) }
        limit(follower, toMebibytes: 128)
        pass()
        #expect(harness.state.historyBytes <= Vitals.room(inMemory: 128 << 20) / 8)
        #expect(write("/new", bytes: 100) == .noSpace && findings(at: follower).contains("state_full state_bytes_max"))
        let claim = harness.acquire("/lock", harness.grant(), wait: 0, at: follower)
        harness.pass(5)
        #expect(harness.result(claim)?.status == .lockGranted)
    }

    @Test mutating func `every member finds one that is down, stuck, slow or short of something`() {
        let (sick, name) = (follower, "m\(follower + 1)")
        let observers = (0..<3).filter { $0 != sick }
        machines[sick].syncMicroseconds = 80_000
        machines[sick].diskFreeBytes = 100 << 20
        machines[sick].certificateExpiry = 2000
        machines[sick].memoryBytes = 1000
        machines[sick].residentBytes = 900
        pass()
        let ailments = ["disk_low", "disk_slow", "memory_high", "certificate_expires"].map { "\($0) \(name)" }
        for member in 0..<3 { #expect(findings(at: member) == ailments) }

        machines[sick] = Vitals()
        harness.intercept = { _, to, message in
            guard to == sick, case .raft(let raft) = message, case .append = raft.body else { return message }
            return nil
        }
        _ = write("/a", bytes: 1)
        pass(seconds: 13)
        for member in observers { #expect(findings(at: member) == ["member_stuck \(name)"]) }

        harness.unreachable = [sick]
        pass(seconds: 5)
        for member in observers { #expect(findings(at: member) == ["member_down \(name)"]) }
        #expect(findings(at: sick).first == "no_leader ")
    }
}
