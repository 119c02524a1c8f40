import ConcordModel
import ConcordState
import Testing

/// Every way to write a key is closed while a move holds it.
@Suite struct HeldKeysTests {
    private var client = ZNodeClient()
    private let session: ConsulSessionID

    private static let newSession = ConsulSession(
        secret: 7, leaseMilliseconds: 20_000, lockDelayMilliseconds: 0, deletesKeys: false, document: [])

    init() {
        client.send(.raiseFeatureLevel(MoveLimits.featureLevel))
        for path in ["/top/a/old", "/top/a/kept/old", "/top/ab/old"] { client.machine.put(path, "1", parents: true) }
        let created = client.machine.perform(.consul(.createSession(Self.newSession)))
        session = ConsulSessionID(lease: LeaseID(created.revision.rawValue), secret: 7)
    }

    private static func undo(_ key: Key) -> Operation {
        .undo(UndoOperation([UndoStep(key, .put(KeyContents(value: [1])))]))
    }

    /// Each works while nothing is held.
    private static func treeWrites(in path: String) -> [Operation] {
        let (new, old) = (Key(text: path + "/new"), Key(text: path + "/old"))
        let steps: [Transaction.Step] = [.put(new.text), .delete(old.text), .sequential(path)]
        let single: [Operation] = [
            .put(PutOperation(key: new, value: [])), .put(PutOperation(key: Key(text: path), value: [])),
            .increment(IncrementOperation(key: old, amount: 1)), .delete(DeleteOperation(key: old)),
            .delete(DeleteOperation(key: Key(text: path), recursive: true)),
            .createSequential(
                CreateSequentialOperation(
                    parent: Key(text: path), prefix: [], value: [], width: 20, createsParents: false)),
            undo(new), .zooKeeper(.importNodes([ImportedNode(key: new, value: nil)], overwrites: false)),
        ]
        return single + steps.map { .transaction(Transaction(success: [.put("/free"), $0])) }
    }

    private static func etcd(_ step: EtcdTransaction.Step) -> Operation {
        .etcd(.transaction(EtcdTransaction(then: [step])))
    }

    private static func etcdDeletion(_ key: String, _ end: String = "") -> Operation {
        etcd(.delete(EtcdRange(Array(key.utf8), end: Array(end.utf8)), returnsPrevious: false))
    }

    private static func etcdWrites(of key: String) -> [Operation] {
        let put = EtcdTransaction.Step.put(EtcdPut(Array(key.utf8), [1]))
        return [
            etcd(put), etcd(.nested(EtcdTransaction(then: [put]))), .etcd(.transaction(EtcdTransaction(else: [put]))),
            etcdDeletion(key), etcdDeletion(key, key + "z"), undo(Key(EtcdRange.stored(Array(key.utf8)))),
        ]
    }

    private static func importStep(finalRevision: UInt64 = 0) -> Operation {
        var step = EtcdImport()
        step.begins = true
        step.finalRevision = finalRevision
        return .etcd(.importing(step))
    }

    private var consulWrites: [Operation] {
        [
            .consul(.transaction([ConsulStep(.set, [0x61])])), .consul(.transaction([ConsulStep(.delete, [0x61])])),
            .consul(.transaction([ConsulStep(.deleteTree, [])])),
            .consul(.transaction([ConsulStep(.lock, [0x61], session: session)])),
            .consul(.createSession(Self.newSession)), .consul(.destroySession(session)),
            Self.undo(Key(ConsulSpace.key.stored("a".utf8))),
        ]
    }

    /// A refusal leaves no trace, and the copy's run lifts it.
    private func expectHeld(_ operations: [Operation], by move: Move, sourceLocation: SourceLocation = #_sourceLocation)
    {
        for operation in operations {
            var machine = client.machine
            let rule = machine.perform(operation).moveRule
            #expect(
                rule == (move.direction == .inward ? .arriving : .movedAway), "\(operation)",
                sourceLocation: sourceLocation)
            #expect(machine.stateHash == client.machine.stateHash, "\(operation)", sourceLocation: sourceLocation)
        }
        expectOpen(operations, showing: move.tokens, sourceLocation: sourceLocation)
    }

    private func expectOpen(
        _ operations: [Operation], showing tokens: [LockToken] = [], sourceLocation: SourceLocation = #_sourceLocation
    ) {
        for operation in operations {
            var machine = client.machine
            #expect(
                machine.perform(operation, tokens: tokens).code == nil, "\(operation)", sourceLocation: sourceLocation)
        }
    }

    @Test(arguments: [
        (Move.Direction.inward, Move.Stage.copying, true), (.inward, .draining, true), (.inward, .closed, true),
        (.inward, .finished, false), (.outward, .copying, false), (.outward, .closed, true),
        (.outward, .finished, true),
    ])
    mutating func `an import holds its keys until its end, and an export from its end on`(
        direction: Move.Direction, stage: Move.Stage, isHeld: Bool
    ) {
        let move = Move(1, direction, stage, of: "/top/a/")
        client.machine.report(move)
        let fromAbove: [Operation] = [
            .delete(DeleteOperation(key: Key(text: "/top"), recursive: true)),
            .delete(DeleteOperation(key: Key(text: "/top"), recursive: true, batch: 1)),
            .transaction(Transaction(success: [.delete("/top")])),
        ]
        let writes = Self.treeWrites(in: "/top/a") + fromAbove
        if isHeld { expectHeld(writes, by: move) } else { expectOpen(writes) }
        client.machine.report(move.next(.ended))
        expectOpen(writes)
    }

    @Test mutating func `spared paths, neighbours, reads and other protocols stay open`() {
        client.machine.report(Move(1, of: "/top/a/", sparing: ["/top/a/kept/"]))
        expectOpen(Self.treeWrites(in: "/top/a/kept") + Self.treeWrites(in: "/top/ab"))
        expectOpen(Self.etcdWrites(of: "/top/a/new") + consulWrites + [.lease(.grant(ttlMilliseconds: 1000))])
        #expect(client.machine.put("/top").code == nil)
        #expect(client.machine.value("/top/a/old") == "1")
    }

    @Test mutating func `a move of the whole tree holds the root, and no other protocol`() {
        let move = Move(1, of: "/")
        client.machine.report(move)
        expectHeld([.zooKeeper(.importNodes([ImportedNode(key: .root, value: [1])], overwrites: true))], by: move)
        #expect(client.machine.sequential("/").moveRule == .arriving)
        #expect(client.errors(.set("/"), .create("/b")) == [.noAuth, .noAuth])
        expectOpen(Self.etcdWrites(of: "/a") + consulWrites)
    }

    @Test mutating func `the writes of ZooKeeper's clients get NoAuth`() {
        client.machine.report(Move(1, of: "/top/a/", sparing: ["/top/a/kept/"]))
        for path in ["/top/a", "/top/a/kept", "/top/ab"] {
            let error: ZooKeeperError? = path == "/top/a" ? .noAuth : nil
            let errors = client.errors(
                .create(path + "/new"), .create(path + "/own", isEphemeral: true),
                .create(path + "/n-", isSequential: true),
                .set(path + "/old"), .setACL(path + "/old", .open), .delete(path + "/old"))
            #expect(errors == Array(repeating: error, count: 6), "\(path)")
        }
        #expect(client.multi(.check("/top/a/old"), .create("/free"), .set("/top/a")) == .failed(step: 2, .noAuth))
        #expect(client["/free"] == nil)
    }

    @Test mutating func `a guard binds the copy too`() {
        let (lease, move) = (client.machine.grant(), Move(1, of: "/top/a/"))
        let token = LockToken("/lock", client.machine.acquire("/lock", lease).revision)
        #expect(client.machine.perform(.pathGuard(.set(Key(text: "/top/a"), lock: token.lock))).code == nil)
        client.machine.report(move)
        for operation in Self.treeWrites(in: "/top/a") {
            var machine = client.machine
            #expect(machine.perform(operation, tokens: move.tokens).code == .guarded, "\(operation)")
            #expect(machine.perform(operation, tokens: [token]).moveRule == .arriving, "\(operation)")
        }
        expectOpen(Self.treeWrites(in: "/top/a"), showing: move.tokens + [token])
    }

    @Test mutating func `a lease still takes its nodes along`() {
        client.run(.create("/top/a/own", isEphemeral: true))
        client.machine.report(Move(1, .outward, .finished, of: "/top/a/"))
        #expect(client.send(.lease(.revoke(client.attachment.session))).code == nil)
        #expect(client["/top/a/own"] == nil)
    }

    @Test mutating func `a prefix of etcd's keys is held against every range that meets it`() {
        let move = Move(1, of: "etcd:m/")
        client.machine.report(move)
        let ranges = [Self.etcdDeletion("a", "z"), Self.etcdDeletion("\0", "\0"), Self.etcdDeletion("m", "m/0")]
        expectHeld(Self.etcdWrites(of: "m/k") + ranges + [Self.importStep()], by: move)
        expectOpen([Self.etcdDeletion("a", "m/"), Self.etcdDeletion("m0", "\0"), Self.etcdDeletion("m")])
        expectOpen(
            Self.etcdWrites(of: "n") + [
                .etcd(.grant(id: 1, seconds: 60)), Self.etcd(.read(EtcdRead(EtcdRange(Array("m/k".utf8))))),
            ])
    }

    @Test(arguments: Move.Direction.allCases)
    mutating func `a move of all of etcd's keys also holds its leases`(direction: Move.Direction) {
        let move = Move(1, direction, .closed, of: "etcd:")
        client.machine.report(move)
        expectHeld(Self.etcdWrites(of: "k") + [.etcd(.grant(id: 1, seconds: 60)), Self.importStep()], by: move)
        expectOpen(Self.treeWrites(in: "/top/a") + consulWrites)
    }

    @Test mutating func `an import of all of etcd's keys ends only with its last step`() throws {
        let move = Move(1, of: "etcd:")
        client.machine.report(move)
        #expect(client.machine.perform(Self.importStep(), tokens: move.tokens).code == nil)
        for write in Self.etcdWrites(of: "k") {
            let refusal = client.machine.perform(write).refusal
            #expect(refusal?.code == .etcdRule && refusal?.number == UInt64(EtcdRule.importUnderWay.rawValue))
        }
        expectHeld([Self.importStep(finalRevision: 50)], by: move)
        for stage in [Move.Stage.finished, .ended] {
            #expect(client.machine.report(move.next(stage)).moveRule == .needsAbandon)
        }
        #expect(client.machine.perform(Self.importStep(finalRevision: 50), tokens: move.tokens).code == nil)
        try client.reload()
        #expect(client.machine.moves.all.map { "\($0.stage) \($0.position)" } == ["finished 50"])
        expectOpen(Self.etcdWrites(of: "k"))
    }

    @Test(arguments: Move.Direction.allCases)
    mutating func `a move of Consul's keys holds its sessions, but not its catalog`(direction: Move.Direction) {
        let move = Move(1, direction, .closed, of: "consul:")
        client.machine.report(move)
        expectHeld(consulWrites, by: move)
        expectOpen(Self.treeWrites(in: "/top/a") + Self.etcdWrites(of: "a"))
        expectOpen([.consul(.maintain(node: [0x6E], serviceID: nil, reason: [0x78]))])
    }
}
