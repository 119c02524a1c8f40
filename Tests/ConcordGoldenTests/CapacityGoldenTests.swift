import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// The operations and records of the room and of quotas.
@Suite struct CapacityGoldenTests {
    static var operations: [(name: String, value: Operation)] {
        let room = Room(memoryBytes: 1 << 26, diskBytes: 1 << 50, leastBytes: 1 << 25)
        let quotas = [KeyPrefix(.kv, Array("/a".utf8))].compactMap { $0 }.map {
            Quota($0, bytesMax: 1000, keysMax: 258, writtenBytesPerMinuteMax: 60_000)
        }
        return [("set the room", .capacity(.setRoom(room)))] + quotas.map { ("set a quota", .capacity(.setQuota($0))) }
    }

    static var vitals: Vitals {
        var vitals = Vitals()
        vitals.flags = .hasMemoryLimit
        vitals.memoryBytes = 2
        vitals.residentBytes = 3
        vitals.diskFreeBytes = 4
        vitals.diskUsedBytes = 5
        vitals.logBytes = 6
        vitals.syncMicroseconds = 7
        vitals.certificateExpiry = 8
        vitals.appliedIndex = LogIndex(9)
        return vitals
    }

    static var state: StateMachine {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 258)
        let put = Operation.put(PutOperation(key: Key(text: "/a"), value: [1]))
        for operation in [.raiseFeatureLevel(5)] + Self.operations.map(\.value) + [put] {
            _ = state.apply(Command(operation: operation, wallMilliseconds: 1000))
        }
        return state
    }

    /// A token has a lease, a client and an idempotency key.
    static var chargedState: StateMachine {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 258)
        let digest = [UInt8](repeating: 7, count: AccessLimits.digestBytes)
        for operation in [Operation.raiseFeatureLevel(6), .access(.initialize(id: [0x61], digest: digest, .closed))] {
            _ = state.apply(Command(operation: operation, principal: Principal.local.bytes))
        }
        let commands: [(Operation, IdempotencyToken)] = [
            (.changeSettings([SettingValue(.clientsMax, 9)]), .key([0x6B])),
            (.lease(.grant(ttlMilliseconds: 10_000)), .client(ClientRequestID(client: 5, sequence: 1, done: 0))),
        ]
        for (operation, retry) in commands {
            _ = state.apply(
                Command(operation: operation, retry: retry, principal: Principal(token: [0x61], digest: digest).bytes))
        }
        return state
    }

    @Test func `an image with charged records matches its golden bytes`() throws {
        let state = Self.chargedState
        #expect([SharedPool.leases, .clients, .idempotencyKeys].map { state.heaviestUser(of: $0)?.held } == [1, 1, 1])
        try GoldenFile("shares-image").verify(imageOf: state, named: "shares")
    }

    @Test func `an image with a room and a used quota matches its golden bytes`() throws {
        let state = Self.state
        #expect(state.quotas.map(\.writtenBytes) == [163])
        try GoldenFile("capacity-image").verify(imageOf: state, named: "capacity")
    }
}
