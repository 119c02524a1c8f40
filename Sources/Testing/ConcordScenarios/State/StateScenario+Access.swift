import ConcordBytes
import ConcordModel
import ConcordState

// The rules for tokens and roles, and the rights that depend on the state.
extension StateScenario {
    private func initialize(_ id: String, _ start: AccessOperation.Start) -> Operation {
        .access(.initialize(id: bytes(id), digest: filler(32), start))
    }

    private func createToken(_ id: String, role: [UInt8], ttl: UInt64 = 0) -> Operation {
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
