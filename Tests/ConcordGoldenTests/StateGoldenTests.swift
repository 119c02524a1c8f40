import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// Golden tests for every supported version of the state image.
@Suite struct StateGoldenTests {
    @Test func `an image with the deadline of a lease matches its golden bytes`() throws {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 1000)
        let operations: [ConcordModel.Operation] = [
            .raiseFeatureLevel(5), .lease(.grant(ttlMilliseconds: 2000)), .lease(.grant(ttlMilliseconds: 2000)),
            .lease(.grant(ttlMilliseconds: 400_000)), .lease(.prolong([LeaseID(2), LeaseID(3)])),
        ]
        for operation in operations { _ = state.apply(Command(operation: operation)) }
        #expect([1, 2, 3].map { state.leaseTerms(LeaseID($0))?.deadline } == [3061, 0, 468_001])
        try GoldenFile("lease-image").verify(imageOf: state, named: "leases with deadlines")
    }

    /// A state with every kind of record.
    static func state(level: UInt16) -> StateMachine {
        var machine = StateMachine(settings: [SettingValue(.historyRevisionsMax, 4)])
        machine.configure([
            ClusterMember(id: 1, name: "a", peerAddress: "a:1"), ClusterMember(id: 2, name: "b", peerAddress: "b:1"),
        ])
        machine.configure([ClusterMember(id: 1, name: "a", peerAddress: "a:1")])
        machine.beginEntry(epoch: Epoch(3), clock: 500)
        if level > 1 {
            _ = machine.apply(Command(operation: .raiseFeatureLevel(level)))
            let info = MemberInfo(boot: 4, peerAddress: "h:1", clientURL: "http://h", featureLevel: 2, build: "0.2")
            _ = machine.apply(
                Command(operation: .memberInfo(MemberInfoOperation(member: 1, info: info)), featureLevel: 2))
        }
        func put(_ path: String, _ value: [UInt8]?, retry: IdempotencyToken = .none, origin: Origin? = nil) {
            let operation = PutOperation(key: Key(text: path), value: value, createsParents: true)
            let command = Command(operation: .put(operation), origin: origin, retry: retry, wallMilliseconds: 1000)
            _ = machine.apply(command)
        }
        put("/a/b", [1])
        put("/a/b", [2], origin: Origin(member: 1, boot: 2, sequence: 4, done: 3))
        put("/c", nil, retry: .client(ClientRequestID(client: 77, sequence: 1, done: 0)))
        put("/d", [9], retry: .key([0x6B]))
        _ = machine.apply(
            Command(
                operation: .createSequential(
                    CreateSequentialOperation(parent: Key(text: "/a"), prefix: [0x6e], value: nil))))
        _ = machine.apply(Command(operation: .delete(DeleteOperation(key: Key(text: "/d")))))
        let change = ChangeMembersOperation(add: [MemberAddition(id: 11, name: "d", peerAddress: "d:1")])
        _ = machine.apply(Command(operation: .changeMembers(change)))
        if level > 2 { addLeases(to: &machine) }
        if level > 3 {
            let grant = machine.apply(Command(operation: .lease(.grant(ttlMilliseconds: 10_000, process: [0x70]))))
            _ = machine.apply(
                Command(operation: .lease(.evict(LeaseID(grant.revision.rawValue), ttlMilliseconds: 258))))
        }
        return machine
    }

    /// Adds the records introduced by feature level 3.
    private static func addLeases(to machine: inout StateMachine) {
        func apply(_ operation: ConcordModel.Operation) -> Revision {
            machine.apply(Command(operation: operation, featureLevel: 3, wallMilliseconds: 1000)).revision
        }
        let leases = (0..<2).map { _ in LeaseID(apply(.lease(.grant(ttlMilliseconds: 10_000))).rawValue) }
        _ = apply(.put(PutOperation(key: Key(text: "/e"), value: [5], owner: .lease(leases[0]))))
        _ = apply(.put(PutOperation(key: Key(text: "/e"), value: [6], owner: .lease(leases[1]))))
        for lease in leases {
            let request = LockClaimRequest(
                lock: Key(text: "/l"), lease: lease, value: [UInt8(lease.rawValue)], waitMilliseconds: 1000)
            _ = apply(.lock(.acquire(request)))
        }
        _ = apply(.pathGuard(.set(Key(text: "/g"), lock: Key(text: "/l"))))
    }

    static let versions: [(name: String, level: UInt16)] = [
        ("version 1", 1), ("version 2", 2), ("version 3", 3), ("version 4", 4),
    ]

    func image(of state: StateMachine) -> [UInt8] {
        var writer = StateImageWriter(state)
        var bytes: [UInt8] = []
        while let piece = writer.next(bytes: 1 << 20) { bytes += piece }
        return bytes
    }

    @Test func `state images match their golden bytes`() throws {
        let golden = try GoldenFile("state-image").examples
        #expect(golden.map(\.name) == StateGoldenTests.versions.map(\.name))
        for (name, level) in StateGoldenTests.versions {
            let state = StateGoldenTests.state(level: level)
            let example = golden.first { $0.name == name }?.bytes ?? []
            #expect(hexadecimal(image(of: state)) == hexadecimal(example), "\(name)")
            var reader = StateImageReader()
            try reader.read(example)
            let copy = try reader.finish()
            #expect(copy.stateHash == state.stateHash && copy.members == state.members)
            #expect(
                copy.answer(.node(NodeQuery(key: Key(text: "/a/b"))))
                    == state.answer(.node(NodeQuery(key: Key(text: "/a/b")))))
            #expect(image(of: copy) == example)
        }
    }

    /// A topic with a message, a tombstone, and the stored outcome of a refused transaction.
    private static var topicsState: StateMachine {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 5)
        let (kept, gone) = (Key(text: "/t"), Key(text: "/u"))
        let operations: [Operation] = [
            .raiseFeatureLevel(3), .topic(.retain(kept, RetentionPolicy(ageMilliseconds: 1000))),
            .topic(.publish(kept, [7])), .topic(.publish(gone, [])), .topic(.delete(gone)),
        ]
        for operation in operations { _ = state.apply(Command(operation: operation)) }
        let refused = Transaction(success: [.get(gone), .write(.delete(DeleteOperation(key: gone)))])
        _ = state.apply(Command(operation: .transaction(refused), retry: .key([1])))
        return state
    }

    @Test func `an image with topics matches its golden bytes`() throws {
        try GoldenFile("topics-image").verify(imageOf: Self.topicsState, named: "topics")
    }

    /// A rotated token that owns a lease, and a certificate binding that expires.
    private static var accessState: StateMachine {
        var state = StateMachine()
        let (old, new) = ([UInt8](repeating: 7, count: 32), [UInt8](repeating: 8, count: 32))
        let settings = TokenSettings(roles: [AccessRole.admin], ttlMilliseconds: 1000, requestsPerSecond: 5)
        let operations: [Operation] = [
            .raiseFeatureLevel(3), .access(.initialize(id: [0x61], digest: old, .closed)),
            .access(.rotateToken(id: [0x61], digest: new, overlapMilliseconds: 258)),
            .access(.createToken(id: [0x62], .certificate([0x63]), settings)),
        ]
        for operation in operations { _ = state.apply(Command(operation: operation, principal: Principal.local.bytes)) }
        let owner = Principal(token: [0x61], digest: new)
        _ = state.apply(Command(operation: .lease(.grant(ttlMilliseconds: 1000)), principal: owner.bytes))
        return state
    }

    @Test func `an image with tokens matches its golden bytes`() throws {
        try GoldenFile("access-image").verify(imageOf: Self.accessState, named: "tokens and roles")
    }

    private static var revocationState: StateMachine {
        var state = accessState
        for operation in [Operation.raiseFeatureLevel(7), .access(.revokeToken([0x62]))] {
            _ = state.apply(Command(operation: operation, principal: Principal.local.bytes, wallMilliseconds: 258))
        }
        return state
    }

    @Test func `an image with a revoked certificate matches its golden bytes`() throws {
        try GoldenFile("revocation-image").verify(imageOf: Self.revocationState, named: "a revoked certificate")
    }

    /// A session, an ephemeral node with an ACL that was written twice, a TTL node and the attributes of the root.
    private static var zooKeeperState: StateMachine {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 5)
        let (key, acl) = (Key(text: "/e"), ACL([ACL.Entry(.write, .anyone)]) ?? .open)
        let steps: [ZNodeStep] = [
            .create(ZNodeCreation(key: key, value: [1], acl: acl, isEphemeral: true)), .setValue(key, [2], version: 0),
            .create(ZNodeCreation(key: Key(text: "/t"), value: nil, lifetime: NodeLifetime(.ttl, milliseconds: 258))),
            .setValue(.root, [3], version: 0),
        ]
        let write = SessionWrite(attachment: .init(session: LeaseID(1), number: 1), identities: [], requests: [steps])
        let operations: [Operation] = [
            .raiseFeatureLevel(3),
            .zooKeeper(.openSession(ttlMilliseconds: 4000, passwordDigest: [UInt8](repeating: 7, count: 32))),
            .zooKeeper(.write(write)),
        ]
        for operation in operations { _ = state.apply(Command(operation: operation, wallMilliseconds: 1000)) }
        return state
    }

    @Test func `an image with a ZooKeeper session matches its golden bytes`() throws {
        try GoldenFile("zookeeper-image").verify(imageOf: Self.zooKeeperState, named: "session")
    }

    /// An unreachable instance in its grace, with a hidden lease, under a changed `service_panic_percent`.
    private static var healthState: StateMachine {
        var state = StateMachine()
        state.beginEntry(epoch: Epoch(1), clock: 5)
        let instance = ServiceInstanceKey(service: [0x77], id: [0x31])
        let result = HealthChange.Kind.status(check: "t", definedAt: Revision(1), .unreachable, reason: "x")
        let operations: [Operation] = [
            .raiseFeatureLevel(4), .service(.registerWithHealth(instance, LogGoldenTests.registration)),
            .service(.changeHealth([HealthChange(instance, result)])),
            .changeSettings([SettingValue(.servicePanicPercent, 50), SettingValue(.historyRevisionsMax, 0)]),
        ]
        for operation in operations { _ = state.apply(Command(operation: operation, wallMilliseconds: 1000)) }
        return state
    }

    @Test func `an image with health checks matches its golden bytes`() throws {
        try GoldenFile("health-image").verify(imageOf: Self.healthState, named: "checks")
    }

    @Test func `the golden state contains every kind of record`() {
        var kinds: Set<UInt8> = []
        for state in [
            Self.state(level: 3), Self.topicsState, Self.accessState, Self.zooKeeperState, EtcdGoldenTests.state,
            CapacityGoldenTests.state, CapacityGoldenTests.chargedState, Self.revocationState,
            SightingGoldenTests.state, MoveGoldenTests.state, LoginGoldenTests.state,
        ] {
            var writer = StateImageWriter(state)
            while let record = writer.next(bytes: 1) { kinds.insert(record[0]) }
        }
        let known = knownKinds { kind throws(ByteError) in
            var reader = StateImageReader()
            do throws(StateImageError) {
                try reader.read([kind])
            } catch {
                guard case .malformed(let error) = error else { return }
                throw error
            }
        }
        #expect(kinds == known, "a kind of record has no golden bytes")
    }
}
