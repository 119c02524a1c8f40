import ConcordBytes
import ConcordModel
import ConcordState

// The rules for tokens and roles, and the rights that depend on the state.
extension StateScenario {
    func initialize(_ id: String, _ start: AccessOperation.Start) -> Operation {
        .access(.initialize(id: bytes(id), digest: filler(32), start))
    }

    func createToken(_ id: String, role: [UInt8], ttl: UInt64 = 0) -> Operation {
        let settings = TokenSettings(roles: [role], ttlMilliseconds: ttl)
        return .access(.createToken(id: bytes(id), .digest(filler(32)), settings))
    }

    func checkAccessRules() throws {
        let (reader, ttl) = (bytes("reader"), 1 + random.below(1000))
        func update(_ id: String, _ settings: TokenSettings) -> Operation {
            .access(.updateToken(id: bytes(id), settings))
        }
        try must(initialize("first", .keepingAnonymous))
        let anonymous = state.access.role(named: AccessRole.anonymous)
        try require(anonymous?.rights.contains(.allOfEtcd) == true, "anonymous callers have lost etcd's keys")
        try must(.access(.setRole(AccessRole(name: reader, rights: []))))
        try must(createToken("t", role: reader, ttl: ttl))
        setClock(ttl - 1)
        for id in ["first", "t"] { try must(update(id, TokenSettings(requestsPerSecond: 5))) }
        setClock(ttl)
        let refused: [(Operation, AccessRule)] = [
            (initialize("second", .closed), .alreadyInitialized), (initialize("t", .reset), .tokenExists),
            (.access(.deleteRole(AccessRole.admin)), .adminRoleIsFixed), (.access(.deleteRole([1])), .roleNotFound),
            (.access(.deleteRole(reader)), .roleInUse), (update("t", TokenSettings()), .tokenNotFound),
            (update("first", TokenSettings(roles: [reader])), .lastAdministrator),
            (update("first", TokenSettings(ttlMilliseconds: 1)), .lastAdministrator),
        ]
        for (operation, rule) in refused { try refuses(operation, .accessRule, rule.rawValue) }
        for id in ["second", "third"] { try must(createToken(id, role: AccessRole.admin)) }
        try must(.access(.revokeToken(bytes("first"))))
        try must(initialize("third", .reset))
        try expect(state.access.tokenIDs, ["t", "third"].map(bytes), "the tokens after a reset")
    }

    func checkEtcdUsers() throws {
        let (root, password) = (EtcdAccessChange.root, AccessToken.Password(salt: filler(20), digest: filler(32)))
        for change in [EtcdAccessChange.addUser(root, password), .grantRole(user: root, role: root), .enable] {
            try must(.etcd(.access(change)))
        }
        try must(.access(.rotateToken(id: root, digest: filler(31) + [0], overlapMilliseconds: 0)))
        try expect(state.access.token(named: root)?.password, nil, "the password of a rotated token")
        try must(.etcd(.access(.disable)))
        try require(!state.isAccessEnabled, "access control stays on")
    }

    /// Ranges begin and end at multiples of 4, so that those of different roles often touch.
    func checkEtcdRights() throws {
        try must(.raiseFeatureLevel(ModelLimits.featureLevel))
        let leased = [UInt8(1 + below(15)), UInt8(16 + below(15))]
        try must(.etcd(.grant(id: 7, seconds: 5)))
        for key in leased { try must(etcd(.put(EtcdPut([key], [], lease: 7)))) }
        try must(initialize("first", .closed))
        let roles: [[UInt8]] = [[1], [2], [3]]
        for role in roles { try must(.access(.setRole(AccessRole(name: role, rights: [])))) }
        try must(.access(.createToken(id: [9], .digest(filler(32)), TokenSettings(roles: roles))))
        for _ in 0..<6 {
            var (readable, writable) = (Set<UInt8>(), Set<UInt8>())
            for role in roles {
                let rights = (0..<2).map { _ in
                    let first = UInt8(4 * below(8))
                    let end = first + UInt8(4 + 4 * below(4))
                    var right = Right(draw([.read, .write]), etcd: EtcdRange([first], end: [end]))
                    right.isWriteOnly = right.level == .write && chance(30)
                    if !right.isWriteOnly { readable.formUnion(first..<end) }
                    if right.level == .write { writable.formUnion(first..<end) }
                    return right
                }
                try must(.access(.setRole(AccessRole(name: role, rights: rights))))
            }
            let harmless = readable.min().map { EtcdTransaction.Step.read(EtcdRead(EtcdRange([$0]))) }
            for _ in 0..<8 {
                let (key, returnsPrevious, lease) = (UInt8(below(36)), chance(30), draw([0, 0, 7] as [Int64]))
                let keys = key..<key + UInt8(1 + below(12))
                let range = EtcdRange([key], end: [keys.upperBound])
                var write = EtcdPut([key], [], lease: lease)
                write.returnsPrevious = returnsPrevious
                let mayPut = writable.isSuperset(of: [key] + (lease == 0 ? [] : leased))
                let cases: [(EtcdTransaction.Step, Bool)] = [
                    (.read(EtcdRead(range)), readable.isSuperset(of: keys)),
                    (.put(write), mayPut && (!returnsPrevious || readable.contains(key))),
                    (
                        .delete(range, returnsPrevious: returnsPrevious),
                        writable.isSuperset(of: keys) && (!returnsPrevious || readable.isSuperset(of: keys))
                    ),
                ]
                let (step, isAllowed) = draw(cases)
                let before = harmless.map { Array(repeating: $0, count: draw([0, 127, 140])) } ?? []
                let operation = Operation.etcd(.transaction(EtcdTransaction(then: before, else: [step])))
                let denial = state.denial(
                    of: operation, tokens: [], to: Principal(token: [9], digest: filler(32)), clock: 0)
                try expect(denial == nil, isAllowed, "\(step) after \(before.count) reads, with \(writable.sorted())")
            }
        }
    }

    /// A ZooKeeper session ends with the token that last wrote in it, and with no other.
    func checkSessionToken() throws {
        let (session, writers) = (try openSession(), (0..<3).map { _ in draw(["a", "b"]) })
        try must(initialize("first", .closed))
        for id in ["a", "b"] { try must(createToken(id, role: AccessRole.admin)) }
        let write = SessionWrite(attachment: session, identities: [], requests: [[.delete(path("/a"), version: -1)]])
        for id in writers {
            var command = Command(operation: .zooKeeper(.write(write)))
            command.principal = Principal(token: bytes(id), digest: filler(32)).bytes
            _ = state.apply(command)
        }
        try must(.access(.revokeToken(bytes("a"))))
        try expect(state.refusal(of: session), writers.last == "a" ? .sessionExpired : nil, "a session of \(writers)")
    }

    /// A write needs the right on each parent that it creates.
    func checkRightsOnParents() throws {
        try must(initialize("first", .closed))
        try must(.access(.setRole(AccessRole(name: [1], rights: [Right(.kv, .write, path("/a/b"))]))))
        try must(createToken("t", role: [1]))
        let caller = Principal(token: bytes("t"), digest: filler(32))
        func denials() -> [AccessDenial?] {
            [put("/a/b/c"), .put(PutOperation(key: path("/a/b/c"), value: nil))].map {
                state.denial(of: $0, tokens: [], to: caller, clock: 0)
            }
        }
        try expect(denials(), [.forbidden(Right(.kv, .write, path("/a"))), nil], "writing below a missing parent")
        try must(put("/a"))
        try expect(denials(), [nil, nil], "writing below an existing parent")
    }

    /// Only a caller who may write all that a lease owns may revoke it.
    func checkRightsOnLease() throws {
        try must(.consul(createConsulSession(5000)))
        let session = ConsulSessionID(lease: LeaseID(state.revision.rawValue), secret: 5)
        let (node, lock) = (draw(StateScenario.paths), draw(StateScenario.paths))
        try must(.consul(.transaction([ConsulStep(.lock, bytes("key"), session: session)])))
        try must(put(node, 0, .lease(session.lease)))
        try must(acquire(lock, session.lease))
        try must(initialize("first", .closed))
        try must(.access(.setRole(AccessRole(name: [1], rights: []))))
        try must(.access(.createToken(id: [2], .digest(filler(32)), TokenSettings(roles: [[1]]))))
        for _ in 0..<12 {
            let rights = (0..<8).map { _ in
                Right(draw([.kv, .locks]), draw(Right.Level.allCases), path(draw(StateScenario.paths + ["/"])))
            }
            let prefix = draw(["k", "key", "key", "keys"])
            let others = [Right(.leases, .write), Right(.consul, .write, path(prefix))]
            try must(.access(.setRole(AccessRole(name: [1], rights: rights + others))))
            let isAllowed = [(Right.Scope.kv, node), (.locks, lock)].allSatisfy { scope, name in
                rights.contains { $0.scope == scope && $0.level != .read && (name + "/").hasPrefix($0.prefix ?? "") }
            }
            let caller = Principal(token: [2], digest: filler(32))
            let denial = state.denial(of: .lease(.revoke(session.lease)), tokens: [], to: caller, clock: 0)
            let expected = isAllowed && prefix != "keys" ? nil : AccessDenial.forbidden(Right(.leases, .admin))
            try expect(denial, expected, "revoking \(node) and \(lock) with \(rights)")
        }
    }
}
