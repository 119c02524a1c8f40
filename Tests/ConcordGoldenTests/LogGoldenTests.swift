import ConcordBytes
import ConcordModel
import ConcordRaft
import Testing

/// Golden tests for the log formats: operations, commands, batches and entries.
@Suite struct LogGoldenTests {
    static let operations: [(name: String, value: ConcordModel.Operation)] =
        [
            ("put", .put(PutOperation(key: Key(text: "/a"), value: [1, 2, 3]))),
            (
                "put of a directory with its parents",
                .put(PutOperation(key: Key(text: "/a/b"), value: nil, createsParents: true))
            ),
            (
                "put into a flat key space, only when absent",
                .put(PutOperation(key: Key(text: "k"), value: [], condition: .absent, needsParent: false))
            ),
            (
                "put with revisions",
                .put(
                    PutOperation(
                        key: Key(text: "/a"), value: nil, condition: .modifiedAt([Revision(7), Revision(258)])))
            ),
            (
                "create sequential",
                .createSequential(CreateSequentialOperation(parent: Key(text: "/q"), prefix: [0x6e, 0x2d], value: [9]))
            ),
            (
                "create sequential without a value, with parents, ten digits",
                .createSequential(
                    CreateSequentialOperation(parent: .root, prefix: [], value: nil, width: 10, createsParents: true))
            ),
            ("increment", .increment(IncrementOperation(key: Key(text: "/n"), amount: -2))),
            (
                "increment of an existing node",
                .increment(IncrementOperation(key: Key(text: "/n"), amount: 1, condition: .exists))
            ),
            ("delete", .delete(DeleteOperation(key: Key(text: "/a")))),
            (
                "recursive delete in batches, with a condition",
                .delete(DeleteOperation(key: Key(text: "/a"), condition: .exists, recursive: true, batch: 1000))
            ),
            (
                "change settings",
                .changeSettings([SettingValue(.valueBytesMax, 4096), SettingValue(.clientOpenMax, 2)])
            ),
            ("raise feature level", .raiseFeatureLevel(2)),
            (
                "change members",
                .changeMembers(
                    ChangeMembersOperation(add: [MemberAddition(id: 11, name: "d", peerAddress: "h:1")], remove: [3]))
            ),
            (
                "assign roles and priorities",
                .changeMembers(.init(assignments: .init(voters: [1], observers: [2], priorities: [.init(of: 3, 100)])))
            ),
            ("cancel a change of members", .cancelMemberChange),
            (
                "member info",
                .memberInfo(
                    MemberInfoOperation(
                        member: 11,
                        info: MemberInfo(
                            boot: 3, peerAddress: "h:1", clientURL: "http://h", featureLevel: 2, build: "0.2")))
            ),
            ("put under a lease", .put(PutOperation(key: Key(text: "/a"), value: [1], owner: .lease(LeaseID(258))))),
            (
                "put that makes a node permanent",
                .put(PutOperation(key: Key(text: "/a"), value: [1], owner: .permanent))
            ),
            (
                "create sequential under a lease",
                .createSequential(
                    CreateSequentialOperation(parent: .root, prefix: [], value: nil, owner: .lease(LeaseID(258))))
            ),
        ] + coordination + access + zooKeeper + [
            ("grant a lease to a process", .lease(.grant(ttlMilliseconds: 10_000, process: [0x70]))),
            ("evict a lease", .lease(.evict(LeaseID(258), ttlMilliseconds: 1000))),
        ] + health + EtcdGoldenTests.operations + ConsulGoldenTests.operations + MachineGoldenTests.operations
        + MachineGoldenTests.operationsOfOwners + [
            MachineGoldenTests.attachmentWithMetadata, ("prolong leases", .lease(.prolong([LeaseID(258)]))),
        ] + ScheduleGoldenTests.operations + CapacityGoldenTests.operations + [
            ("undo", undo), ("raise the revision", .zooKeeper(.raiseRevision(Revision(0x1_0000_0002)))),
            (
                "grant a lease with a lock",
                .lease(.grant(ttlMilliseconds: 10_000, lock: FirstLock(Key(text: "/l"), value: [1])))
            ), ("register extended checks", .service(.registerWithHealth(instance, extendedRegistration))),
            ("register an extended check through an agent", .consul(.register(extendedThroughAgent))),
        ] + MachineGoldenTests.operationsOfWitnesses + SightingGoldenTests.operations + [MachineGoldenTests.retraction]
        + MoveGoldenTests.operations + LoginGoldenTests.operations

    private static let extendedThroughAgent: ConsulRegistration = {
        var registration = ConsulRegistration(node: [0x4E])
        registration.serviceID = [0x31]
        registration.checks = [extendedRegistration.checks[1].localized]
        registration.machine = MachineClaim(name: [0x4E], secret: 258)
        return registration
    }()

    private static let extendedRegistration: InstanceRegistration = {
        let tcp = Probe(kind: .tcp, host: "h", port: 80, timeoutMilliseconds: 258)
        var labelled = CheckDefinition(name: "l", source: .reported(ttlMilliseconds: 93_600_000))
        labelled.label = [0x7B, 0x7D]
        let checks = [
            CheckDefinition(name: "b", source: .probed(PeerGoldenTests.probeWithBody, ProbeSchedule())),
            CheckDefinition(name: "w", source: .probed(tcp, ProbeSchedule(warn: 1))), labelled,
        ]
        return InstanceRegistration(lease: nil, document: [0x7B, 0x7D], checks: checks)
    }()

    static let registration: InstanceRegistration = {
        func probed(_ name: String, _ kind: Probe.Kind, _ tls: Probe.TLS? = nil) -> CheckDefinition {
            let probe = Probe(kind: kind, host: "h", port: 80, tls: tls, timeoutMilliseconds: 258)
            return CheckDefinition(name: name, source: .probed(probe, ProbeSchedule()), initialStatus: .passing)
        }
        let checks = [
            probed("t", .tcp), probed("h", .http(method: "HEAD", target: "/", headers: [.init(name: "a", value: "b")])),
            probed("g", .grpc(service: "s"), Probe.TLS(serverName: "n")),
            CheckDefinition(name: "r", source: .reported(ttlMilliseconds: nil), initialStatus: .warning),
            CheckDefinition(name: "l", source: .reported(ttlMilliseconds: 1000), initialStatus: .passing),
        ]
        return InstanceRegistration(lease: nil, document: [0x7B, 0x7D], checks: checks, removeAfterMilliseconds: 1000)
    }()

    private static let health: [(name: String, value: ConcordModel.Operation)] = {
        let kinds: [HealthChange.Kind] = [
            .status(check: "t", definedAt: Revision(9), .unreachable, reason: "x"), .endGrace, .remove,
        ]
        let report = CheckReport(check: "r", status: .failing, reason: "x", lease: LeaseID(258))
        return [
            ("register a permanent instance with checks", .service(.registerWithHealth(instance, registration))),
            ("drain a permanent instance", .service(.setDraining(instance, nil, true))),
            ("deregister a permanent instance", .service(.deregister(instance, nil))),
            ("report a status", .service(.report(instance, report))),
            ("change health", .service(.changeHealth(kinds.map { HealthChange(instance, $0) }))),
        ]
    }()

    private static let instance = ServiceInstanceKey(service: [0x77], id: [0x31])
    private static let coordination: [(name: String, value: ConcordModel.Operation)] = [
        ("grant a lease", .lease(.grant(ttlMilliseconds: 10_000))), ("end a lease", .lease(.revoke(LeaseID(258)))),
        ("expire leases", .lease(.expire([LeaseID(1), LeaseID(258)]))),
        ("try a lock", .lock(.acquire(LockClaimRequest(lock: Key(text: "/l"), lease: LeaseID(258))))),
        (
            "wait for a lock",
            .lock(
                .acquire(
                    LockClaimRequest(lock: Key(text: "/l"), lease: LeaseID(258), value: [7], waitMilliseconds: 30_000)))
        ),
        ("release a lock", .lock(.release(Key(text: "/l"), LeaseID(258), token: nil))),
        ("release a hold", .lock(.release(Key(text: "/l"), LeaseID(258), token: Revision(9)))),
        (
            "expire waits",
            .lock(.expireWaits([LockWait(lock: Key(text: "/l"), lease: LeaseID(258), deadline: 1000)]))
        ),
        ("set a guard", .pathGuard(.set(Key(text: "/g"), lock: Key(text: "/l")))),
        ("remove a guard", .pathGuard(.remove(Key(text: "/g")))),
        ("register an instance", .service(.register(instance, LeaseID(258), document: [0x7B, 0x7D]))),
        ("drain an instance", .service(.setDraining(instance, LeaseID(258), true))),
        ("list an instance again", .service(.setDraining(instance, LeaseID(258), false))),
        ("deregister an instance", .service(.deregister(instance, LeaseID(258)))),
        ("transaction", .transaction(transaction)),
        ("publish", .topic(.publish(Key(text: "/t"), [7]))),
        (
            "set retention",
            .topic(.retain(Key(text: "/t"), RetentionPolicy(messages: 2, bytes: 3, ageMilliseconds: 1000)))
        ),
        ("delete a topic", .topic(.delete(Key(text: "/t")))),
        ("expire messages", .topic(.expire)),
    ]

    private static let transaction = Transaction(
        comparisons: [
            .init(.root, .equal, .exists(true)), .init(.root, .notEqual, .value([7])), .init(.root, .less, .version(3)),
            .init(.root, .greater, .revision(4)), .init(.root, .equal, .createRevision(5)),
            .init(.root, .equal, .lease(LeaseID(6))), .init(.root, .equal, .childrenCount(7)),
            .init(.root, .equal, .held(false)), .init(.root, .equal, .token(9)),
        ],
        success: [
            .write(
                .delete(DeleteOperation(key: Key(text: "/a"))),
                tokens: [LockToken(lock: Key(text: "/l"), token: Revision(9))])
        ],
        failure: [.get(.root), .list(.init(key: .root, scope: .subtree, withValues: true, limit: 5))])

    private static let digest = [UInt8](repeating: 7, count: 32)
    private static var trusting: TokenSettings {
        var settings = TokenSettings()
        settings.trustsEarlierCertificates = true
        return settings
    }
    private static let access: [(name: String, value: ConcordModel.Operation)] = [
        ("initialize access", .access(.initialize(id: [0x74], digest: digest, .keepingAnonymous))),
        ("set a role", .access(.setRole(AccessRole(name: [0x72], rights: [Right(.locks, .admin, Key(text: "/l"))])))),
        ("delete a role", .access(.deleteRole([0x72]))),
        ("create a token", .access(.createToken(id: [0x74], .digest(digest), TokenSettings(roles: [[0x72]])))),
        ("bind a certificate", .access(.createToken(id: [0x74], .certificate([0x63]), TokenSettings()))),
        (
            "update a token",
            .access(.updateToken(id: [0x74], TokenSettings(ttlMilliseconds: 258, requestsPerSecond: 5)))
        ),
        ("rotate a token", .access(.rotateToken(id: [0x74], digest: digest, overlapMilliseconds: 258))),
        ("revoke a token", .access(.revokeToken([0x74]))),
        ("expire tokens", .access(.expire)),
        ("observe the time", .access(.observeTime(milliseconds: 258, isFinal: true))),
        ("trust earlier certificates", .access(.updateToken(id: [0x74], trusting))),
    ]

    private static let zooKeeper: [(name: String, value: ConcordModel.Operation)] = {
        let (key, attachment) = (Key(text: "/z"), SessionAttachment(session: LeaseID(5), number: 2))
        let (container, ttl) = (NodeLifetime(.container, milliseconds: 0), NodeLifetime(.ttl, milliseconds: 258))
        let identity = ACLIdentity(.digest, Array("u:h".utf8))
        let acl = ACL([ACL.Entry(.read, identity)]) ?? .open
        let steps: [ZNodeStep] = [
            .create(ZNodeCreation(key: key, value: [1], acl: acl, isSequential: true, lifetime: ttl)),
            .delete(key, version: -1), .setValue(key, nil, version: 3), .setACL(key, .open, version: 4),
            .check(key, version: 5), .fail(.badArguments), .failToCreate(parent: key),
        ]
        var node = ImportedNode(key: key, value: [2])
        (node.acl, node.createdAt, node.modifiedAt, node.version, node.aclVersion, node.nextSequence) = (
            acl, 1, 2, 3, 4, 5
        )
        return [
            (
                "put of a container",
                .put(PutOperation(key: key, value: nil, owner: container.map(NodeOwner.lifetime) ?? .permanent))
            ),
            (
                "create sequential with a TTL",
                .createSequential(
                    CreateSequentialOperation(
                        parent: key, prefix: [], value: nil, owner: ttl.map(NodeOwner.lifetime) ?? .permanent))
            ),
            ("expire nodes", .expireNodes),
            ("open a session", .zooKeeper(.openSession(ttlMilliseconds: 4000, passwordDigest: digest))),
            ("resume a session", .zooKeeper(.resumeSession(LeaseID(5), passwordDigest: digest))),
            ("close a session", .zooKeeper(.closeSession(attachment))),
            (
                "write in a session",
                .zooKeeper(.write(SessionWrite(attachment: attachment, identities: [identity], requests: [steps, []])))
            ),
            ("import nodes", .zooKeeper(.importNodes([node], overwrites: true))),
        ]
    }()

    private static var undo: Operation {
        var contents = KeyContents(value: [1])
        contents.flags = 2
        contents.lifetime = NodeLifetime(.ttl, milliseconds: 258)
        contents.acl = .open
        let key = Key(text: "/z")
        let steps = [
            UndoStep(key, .put(contents), at: Revision(3), nextSequence: 4), UndoStep(key, .delete, at: Revision(5)),
            UndoStep(key, .advance, nextSequence: 6),
        ]
        return .undo(UndoOperation(steps, isCheck: true))
    }

    @Test func `operations match their golden bytes`() throws {
        let golden = try GoldenFile("operations")
        try golden.verify(
            LogGoldenTests.operations, write: { operation in encoded { operation.encode(into: &$0) } },
            read: { bytes in try decoded(bytes) { reader throws(ByteError) in try Operation(decoding: &reader) } })
        let known = knownKinds { kind throws(ByteError) in
            _ = try decoded([kind, 0, 0, 0, 0]) { reader throws(ByteError) in try Operation(decoding: &reader) }
        }
        #expect(Set(golden.examples.map { $0.bytes[0] }) == known, "an operation has no golden bytes")
    }

    @Test func `commands match their golden bytes`() throws {
        let values: [(name: String, value: Command)] = [
            (
                "bare",
                Command(operation: .delete(DeleteOperation(key: .root)), wallMilliseconds: 0x0102_0304)
            ),
            (
                "of a library, forwarded, decided by a leader, with a principal",
                Command(
                    operation: .raiseFeatureLevel(1), origin: Origin(member: 0xA, boot: 3, sequence: 5, done: 4),
                    retry: .client(ClientRequestID(client: 0xB << 64, sequence: 9, done: 8)), principal: [0x75],
                    requiredEpoch: Epoch(6), featureLevel: 1, wallMilliseconds: 0)
            ),
            (
                "with an idempotency key",
                Command(operation: .raiseFeatureLevel(1), retry: .key([0x6b, 0x31]))
            ),
            (
                "of feature level 2",
                Command(operation: .cancelMemberChange, featureLevel: 2)
            ),
            (
                "with fencing tokens",
                Command(
                    operation: .delete(DeleteOperation(key: .root)), featureLevel: 3,
                    tokens: [LockToken(lock: Key(text: "/l"), token: Revision(9))])
            ),
        ]
        try GoldenFile("commands").verify(
            values, write: { command in encoded { command.encode(into: &$0) } },
            read: { bytes in try decoded(bytes) { reader throws(ByteError) in try Command(decoding: &reader) } })
    }

    @Test func `log entries match their golden bytes`() throws {
        func batch(_ commands: [Command]) -> [UInt8] {
            var batch = CommandBatch()
            for command in commands { batch.append(command) }
            return batch.payload()
        }
        let configuration = Configuration(
            members: [
                .init(id: MemberID(1), name: "a", peerAddress: "a:1", role: .voter),
                .init(id: MemberID(2), name: "b", peerAddress: "b:1", role: .learner),
                .init(id: MemberID(3), name: "c", peerAddress: "c:1", role: .incoming),
                .init(id: MemberID(4), name: "d", peerAddress: "d:1", role: .outgoing),
            ], changeNumber: 5)
        let commands = [
            Command(operation: .raiseFeatureLevel(1)), Command(operation: .delete(DeleteOperation(key: .root))),
        ]
        func entry(_ kind: EntryKind, _ payload: [UInt8]) -> Entry {
            Entry(index: LogIndex(7), term: Term(3), clock: 250, kind: kind, payload: payload)
        }
        let golden = try GoldenFile("entries")
        try golden.verify(
            [
                ("first of a term", entry(.noop, [])),
                ("configuration with every role", entry(.configuration, configuration.payload)),
                ("two commands", entry(.commands, batch(commands))), ("no command", entry(.commands, batch([]))),
            ], write: { entry in encoded { entry.encode(into: &$0) } },
            read: { bytes in try decoded(bytes) { reader throws(ByteError) in try Entry(decoding: &reader) } })
        #expect(Configuration(payload: golden.examples[1].bytes.dropFirst(29).map(\.self)) == configuration)
        #expect(try CommandBatch.decode(golden.examples[2].bytes.dropFirst(29).map(\.self)) == commands)
        let place = [UInt8](repeating: 0, count: 24)
        let known = knownKinds { kind throws(ByteError) in
            _ = try decoded(place + [kind]) { reader throws(ByteError) in try Entry(decoding: &reader) }
        }
        #expect(Set(golden.examples.map { $0.bytes[24] }) == known, "an entry's kind has no golden bytes")
    }
}
