import ConcordModel
import ConcordState
import Testing

/// What still works at a full quota or state. Level 5 is frozen with its refusals.
@Suite struct FullQuotaTests {
    enum Limit: CaseIterable {
        case keys, bytes, stateNodes, stateBytes
    }

    private static let levels: [UInt16] = [5, 6]
    private var client = ZNodeClient()
    private var state: StateMachine {
        get { client.machine }
        set { client.machine = newValue }
    }

    /// Adds keys and then deletes others, in one write. Returns whether it took effect.
    private mutating func write(in space: String, adding added: [String], deleting deleted: [String] = []) -> Bool {
        let before = state.stateHash
        let (new, old) = (added.map { Array("a/\($0)".utf8) }, deleted.map { Array("a/\($0)".utf8) })
        switch space {
        case "etcd:":
            let deletes = old.map { EtcdTransaction.Step.delete(EtcdRange(prefix: $0), returnsPrevious: false) }
            client.send(.etcd(.transaction(EtcdTransaction(then: new.map { .put(EtcdPut($0, [])) } + deletes))))
        case "consul:":
            client.send(.consul(.transaction(new.map { ConsulStep(.set, $0) } + old.map { ConsulStep(.delete, $0) })))
        case "/": state.transact(added.map { .put("/a/\($0)") } + deleted.map { .delete("/a/\($0)") })
        default: client.write([added.map { ZNodeStep.create("/a/\($0)") } + deleted.map { .delete("/a/\($0)") }])
        }
        return state.stateHash != before
    }

    @Test(arguments: ["/", "etcd:", "consul:", "zookeeper"], Limit.allCases)
    mutating func `a write is judged by its net effect`(space: String, limit: Limit) throws {
        client.send(.raiseFeatureLevel(5))
        state.put("/a")
        _ = write(in: space, adding: ["1", "2"])
        let prefix = space == "zookeeper" ? "/a/" : space + "a/"
        let used = try state.usage(prefix).total
        switch limit {
        case .keys: try state.limit(prefix, keys: used.keys)
        case .bytes: try state.limit(prefix, bytes: used.bytes)
        case .stateNodes: state.set(.stateNodesMax, state.nodesCount)
        case .stateBytes: state.set(.stateBytesMax, state.stateBytes)
        }
        var results = [write(in: space, adding: ["3"], deleting: ["1"])]
        client.send(.raiseFeatureLevel(6))
        results.append(write(in: space, adding: ["3", "4"], deleting: ["1"]))
        results.append(write(in: space, adding: ["3"], deleting: ["1"]))
        try state.limit(prefix, written: 1)
        results.append(write(in: space, adding: ["4", "5"], deleting: ["2", "3"]))
        results.append(write(in: space, adding: ["6"], deleting: ["4"]))
        #expect(results == [false, false, true, true, false])
        #expect(try state.verifiedCopy().quotas == state.quotas)
    }

    @Test(arguments: levels) mutating func `a scheduled job starts in a full state`(level: UInt16) throws {
        client.send(.raiseFeatureLevel(level))
        state.set(.stateBytesMax, 1 << 17)
        let schedule = try #require(Schedule(.fixed(milliseconds: 1000)))
        var statuses: [OperationResult.Status?] = []
        for time in [5000, 6000] as [Int64] {
            let start = RunStart(lock: Key(text: "/job"), lease: state.grant(), schedule: schedule, leaderTime: time)
            statuses.append(client.send(.lock(.schedule(.start(start)))).result?.status)
            client.send(.lease(.revoke(start.lease)))
            for size in [10_000, 0] { while state.write("/k\(state.revision.rawValue)", bytes: size).code == nil {} }
        }
        #expect(statuses == [.runStarted, level == 6 ? .runStarted : nil])
    }

    @Test(arguments: levels) mutating func `a debt lasts a minute, also one from before the upgrade`(level: UInt16)
        throws
    {
        client.send(.raiseFeatureLevel(level))
        try state.limit("/a/", written: 1000)
        state.write("/a/x", bytes: 50_000)
        #expect((state.quotas[0].writtenBytes > 50_000) == (level == 5))
        if level == 5 { client.send(.raiseFeatureLevel(6)) }
        state.pass(59_000)
        #expect(state.write("/a/x").code == .overQuota)
        state.pass(1100)
        #expect(state.write("/a/x").code == nil)
        expectConsistent(state)
    }

    @Test(arguments: levels) mutating func `a debt holds back no release and no drain`(level: UInt16) throws {
        client.send(.raiseFeatureLevel(level))
        for prefix in ["consul:a", "services:/web/"] { try state.limit(prefix, written: 100) }
        let session = ConsulSession(
            secret: 1, leaseMilliseconds: 20_000, lockDelayMilliseconds: 0, deletesKeys: false, document: [])
        let id = ConsulSessionID(
            lease: LeaseID(client.send(.consul(.createSession(session))).revision.rawValue), secret: 1)
        let steps = [
            ConsulStep(.lock, [0x61], session: id),
            ConsulStep(.unlock, [0x61], value: Array(repeating: 0, count: 3000), session: id),
            ConsulStep(.unlock, [0x61], session: id),
            ConsulStep(.set, [0x61], value: [1]),
        ]
        let givingUp: RefusalCode? = level == 6 ? nil : .overQuota
        #expect(steps.map { client.send(.consul(.transaction([$0]))).code } == [nil, .overQuota, givingUp, .overQuota])
        let revision = state.register("1").revision
        #expect([true, true, false].map { state.drain("1", $0).code } == [givingUp, givingUp, .overQuota])
        #expect(state.listed().isEmpty == (level == 6) && state.revision <= revision.next)
    }

    @Test(arguments: levels, [[0x31], nil] as [[UInt8]?])
    mutating func `maintenance begins in debt, and its end is paced`(level: UInt16, service: [UInt8]?) throws {
        client.send(.raiseFeatureLevel(level))
        try state.limit("services:/web/", written: 100)
        var registration = ConsulRegistration(node: [0x6E])
        registration.serviceID = [0x31]
        registration.instance = ConsulRegistration.Instance(ServiceInstanceKey("1"), document: [7])
        client.send(.consul(.register(registration)))
        let reasons: [[UInt8]?] = [[UInt8](repeating: 0x78, count: 1000), nil]
        let codes = reasons.map { client.send(.consul(.maintain(node: [0x6E], serviceID: service, reason: $0))).code }
        #expect(codes == [nil, level == 6 ? .overQuota : nil])
        #expect(state.listed().isEmpty == (level == 6) && state.quotas[0].bytes < 1000)
    }
}
