import ConcordModel
import ConcordState
import Testing

@Suite struct RoomTests {
    private static let bytes: UInt64 = 1 << 20
    private var state = StateMachine.withQuotas

    private mutating func setRoom(_ bytes: UInt64, least: UInt64? = nil) {
        let room = Room(memoryBytes: bytes, diskBytes: CapacityLimits.bytesMax, leastBytes: least ?? bytes)
        _ = state.perform(.capacity(.setRoom(room)))
    }

    private mutating func fill() {
        for size in [10_000, 0] {
            while state.write("consul:hog/\(state.revision.rawValue)", bytes: size).code == nil {}
        }
    }

    @Test mutating func `the history gives way first, and then growth is refused`() throws {
        setRoom(Self.bytes)
        for _ in 0..<200 { #expect(state.write("/a", bytes: 10_000).code == nil) }
        #expect(state.historyBytes > Self.bytes / 10 * 9 && state.historyBytes + state.weight <= Self.bytes)
        fill()
        #expect(state.stateBytes > Self.bytes / 100 * 62 && state.stateBytes <= Self.bytes / 8 * 5)
        #expect(state.historyBytes > 0 && state.historyBytes + state.weight <= Self.bytes)
        #expect(state.write("/a", bytes: 10_000).code == nil && state.write("/b", bytes: 100).code == .noSpace)
        let reloaded = try state.reloaded()
        #expect(reloaded.room == state.room && reloaded.historyBytesMax == state.historyBytesMax)
        state.erase("consul:hog/")
        #expect(state.write("/b", bytes: 100).code == nil)
    }

    @Test mutating func `the room leaves the operator's settings as they are, and the lower limit holds`() {
        let settings = state.answer(.settings)
        setRoom(Self.bytes)
        #expect(state.answer(.settings) == settings && state.setting(.stateBytesMax) == Self.bytes / 8 * 5)
        state.set(.stateBytesMax, 1000)
        #expect(state.setting(.stateBytesMax) == 1000)
        state.set(.stateBytesMax, 1 << 30)
        setRoom(CapacityLimits.bytesMax)
        #expect(state.setting(.stateBytesMax) == 1 << 30 && state.historyBytesMax == 256 << 20)
        expectConsistent(state)
    }

    @Test mutating func `one small disk shortens the history, and refuses nothing`() {
        setRoom(CapacityLimits.bytesMax, least: Self.bytes)
        for number in 0..<400 { #expect(state.write("/k\(number % 200)", bytes: 10_000).code == nil) }
        #expect(state.historyBytes <= Self.bytes / 8)
    }

    @Test mutating func `locks of every kind and instances work in a full state, whoever has leased keys`() {
        setRoom(Self.bytes)
        let hog = state.grant()
        fill()
        #expect(state.putOwned("/large", .lease(hog), String(repeating: "x", count: 3000)).code == .noSpace)
        _ = state.perform(.etcd(.grant(id: 7, seconds: 10)))
        let session = ConsulSession(
            secret: 1, leaseMilliseconds: 20_000, lockDelayMilliseconds: 0, deletesKeys: false, document: [])
        let id = ConsulSessionID(
            lease: LeaseID(state.perform(.consul(.createSession(session))).revision.rawValue), secret: 1)
        let locks: [Operation] = [
            .etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut([0x6C], [], lease: 7))]))),
            .consul(.transaction([ConsulStep(.lock, [0x6C], session: id)])),
        ]
        let before = state.revision.rawValue
        #expect(locks.map { state.perform($0).code } == [nil, nil] && state.revision.rawValue == before + 2)
        while state.putOwned("/e\(state.revision.rawValue)", .lease(hog)).code == nil {}
        let lease = state.grant()
        #expect(state.acquire("/lock", lease).result?.status == .lockGranted)
        #expect(state.perform(.service(.register(ServiceInstanceKey("1"), lease, document: [7]))).code == nil)
    }

    @Test func `below its feature level a full state has no reserve`() {
        var old = StateMachine.withLeases
        old.set(.stateBytesMax, Self.bytes)
        for size in [10_000, 0] { while old.write("/k\(old.revision.rawValue)", bytes: size).code == nil {} }
        #expect(old.perform(.lease(.grant(ttlMilliseconds: 10_000))).code == .noSpace)
    }

    @Test mutating func `a backup has the size of the data, and restores to the same state`() throws {
        for name in ["/a/b", "/c/d", "etcd:k", "consul:k"] { for _ in 0..<50 { state.write(name, bytes: 1000) } }
        state.erase("/c")
        try state.limit("/a/", keys: 9)
        setRoom(1 << 30)
        #expect(state.withoutHistory.image(pieceBytes: 1 << 20).joined().count < 4000)
        var (whole, lean) = (try state.reloaded(), try state.withoutHistory.reloaded())
        whole.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        lean.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        #expect(lean.room == .unlimited && lean.quotas == state.quotas && lean.node("/a/b") == whole.node("/a/b"))
        #expect(try lean.usage(nil) == whole.usage(nil))
        expectConsistent(lean)
    }
}
