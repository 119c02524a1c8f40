import ConcordModel
import ConcordState
import Testing

@Suite struct AccessStateTests {
    private var machine = StateMachine.withLeases

    init() {
        _ = machine.grant()
        machine.putOwned("/early", .lease(LeaseID(1)))
        change(.initialize(id: bytes("admin"), digest: digest(1), .closed))
        let rights = [Right(.kv, .write, Key(text: "/apps/a")), Right(.leases, .write)]
        change(.setRole(AccessRole(name: bytes("app"), rights: rights)))
        for id in ["one", "two"] { create(id) }
    }

    @discardableResult
    private mutating func send(_ operation: Operation, as principal: Principal, key: String? = nil) -> Outcome {
        let retry = key.map { IdempotencyToken.key(bytes($0)) } ?? .none
        return machine.apply(Command(operation: operation, retry: retry, principal: principal.bytes, featureLevel: 3))
    }

    @discardableResult
    private mutating func change(_ operation: AccessOperation) -> Outcome { send(.access(operation), as: .local) }

    @discardableResult
    private mutating func create(
        _ id: String, role: String = "app", ttl: UInt64? = nil, proof: AccessToken.Proof = .digest(digest(1))
    ) -> Outcome {
        change(.createToken(id: bytes(id), proof, TokenSettings(roles: [bytes(role)], ttlMilliseconds: ttl)))
    }

    @Test mutating func `a prefix covers its node and subtree, but no sibling and no missing parent`() {
        var codes = [send(put("/apps/a/x"), as: token("one")).code]
        send(put("/apps"), as: token("admin"))
        for path in ["/apps/a/x", "/apps/a", "/apps/ab", "/apps"] {
            codes.append(send(put(path), as: token("one")).code)
        }
        codes.append(send(.delete(DeleteOperation(key: Key(text: "/apps"), recursive: true)), as: token("one")).code)
        #expect(codes == [.forbidden, nil, nil, .forbidden, .forbidden, .forbidden])
    }

    @Test mutating func `a new lease neither takes nor sees a lock without the right to it`() {
        _ = machine.apply(Command(operation: .raiseFeatureLevel(7)))
        let grant = Operation.lease(.grant(ttlMilliseconds: 1000, lock: FirstLock(Key(text: "/l"))))
        let outcomes = ["one", "admin", "one"].map { send(grant, as: token($0)) }
        #expect(outcomes.map(\.code) == [nil, nil, nil])
        #expect(outcomes.map(\.details) == [nil, .firstLock(isGranted: true), nil])
    }

    @Test mutating func `a replay shows its old value only to a caller who may still send the write`() {
        let create = Operation.put(PutOperation(key: Key(text: "/early"), value: [], condition: .absent))
        self.create("second", role: "admin")
        var outcomes: [Outcome] = []
        for id in ["one", "second", "one", "admin"] { outcomes.append(send(create, as: token(id), key: "k")) }
        change(.revokeToken(bytes("second")))
        outcomes.append(send(create, as: token("second"), key: "k"))
        #expect(outcomes.map(\.code) == [.forbidden, .alreadyExists, .forbidden, .alreadyExists, .unauthenticated])
        #expect(outcomes.map { $0.refusal?.node != nil } == [false, true, false, true, false])
    }

    @Test(arguments: [6, 7] as [UInt16])
    mutating func `from level 7 each token has its own idempotency keys, and any token gets a replay`(level: UInt16)
        throws
    {
        send(.raiseFeatureLevel(level), as: .anonymous)
        send(put("/apps"), as: .local)
        let key = String(repeating: "k", count: ModelLimits.idempotencyKeyBytesMax)
        let first = [("/apps/a", "one"), ("/apps/a/b", "two")].map { send(put($0), as: token($1), key: key).code }
        #expect(first == [nil, level == 7 ? nil : .idempotencyConflict])
        guard level == 7 else { return }
        machine = try machine.reloaded()
        for id in ["one", "two"] {
            #expect(["/apps/a", "/apps/a/b"].allSatisfy { send(put($0), as: token(id), key: key).replayed })
            #expect(send(put("/apps/a/c"), as: token(id), key: key).code == .idempotencyConflict)
            #expect(send(put("/apps/a/" + id), as: token(id), key: String(key.dropLast())).code == nil)
        }
    }

    @Test mutating func `tokens, certificates and previous secrets expire at the entry's time`() {
        create("short", ttl: 100)
        create("client", ttl: 100, proof: .certificate(bytes("name")))
        change(.rotateToken(id: bytes("one"), digest: digest(2), overlapMilliseconds: 100))
        let callers = [
            token("short"), Principal(certificate: bytes("name")), token("one"), token("one", 2), token("client"),
        ]
        var served: [[Bool]] = []
        for clock: UInt64 in [99, 100] {
            machine.beginEntry(epoch: Epoch(1), clock: clock)
            served.append(callers.map { send(.lease(.grant(ttlMilliseconds: 1000)), as: $0).code == nil })
        }
        #expect(served == [[true, true, true, true, false], [false, false, false, true, false]])
        send(.access(.expire), as: .anonymous)
        #expect(machine.access.nextExpiry == nil && machine.access.identify(token("one", 2), clock: 100) != nil)
    }

    @Test mutating func `a lease serves its owner, and one without an owner gives no power over its nodes`() {
        send(put("/apps/a"), as: .local)
        let lease = LeaseID(send(.lease(.grant(ttlMilliseconds: 1000)), as: token("one")).revision.rawValue)
        let attempts: [(Operation, String)] = [
            (put("/apps/a/x", .lease(lease)), "two"), (.lease(.revoke(lease)), "two"),
            (.lease(.revoke(LeaseID(1))), "two"), (put("/apps/a/y", .lease(LeaseID(1))), "two"),
            (put("/apps/a/x", .lease(lease)), "one"), (.lease(.revoke(lease)), "admin"),
        ]
        let codes = attempts.map { send($0, as: token($1)).code }
        #expect(codes == [.forbidden, .forbidden, .forbidden, nil, nil, nil])
        #expect(machine.denial(of: .coordination(.lease(LeaseID(1))), to: token("two"), clock: 0) != nil)
    }

    @Test mutating func `changes that would lock everyone out or let everyone in are refused`() {
        let admin = bytes("admin")
        create("expiring", role: "admin", ttl: 100)
        create("client", role: "admin", proof: .certificate([1]))
        let rules: [(AccessOperation, AccessRule)] = [
            (.revokeToken(admin), .lastAdministrator),
            (.updateToken(id: admin, TokenSettings(ttlMilliseconds: 1)), .lastAdministrator),
            (.updateToken(id: admin, TokenSettings(roles: [bytes("app")])), .lastAdministrator),
            (.setRole(AccessRole(name: admin, rights: [])), .adminRoleIsFixed), (.deleteRole(admin), .adminRoleIsFixed),
            (.setRole(AccessRole(name: AccessRole.anonymous, rights: Right.all)), .anonymousAdministrator),
            (.deleteRole(bytes("app")), .roleInUse),
            (.initialize(id: [1], digest: digest(1), .closed), .alreadyInitialized),
            (.createToken(id: admin, .digest(digest(2)), TokenSettings()), .tokenExists),
            (.createToken(id: [1], .certificate([1]), TokenSettings()), .certificateTaken),
            (.updateToken(id: bytes("one"), TokenSettings(roles: [[1]])), .roleNotFound),
            (.rotateToken(id: bytes("client"), digest: digest(2), overlapMilliseconds: 0), .certificateHasNoSecret),
        ]
        let before = machine.stateHash
        let numbers = rules.map { change($0.0).refusal?.number }
        #expect(numbers == rules.map(\.1.rawValue) && machine.stateHash == before)
    }

    @Test mutating func `a reset needs the admin socket and revokes every token that can manage tokens`() {
        change(.setRole(AccessRole(name: bytes("issuer"), rights: [Right(.auth, .admin)])))
        create("issuer", role: "issuer")
        let reset = Operation.access(.initialize(id: bytes("admin"), digest: digest(2), .reset))
        let codes = [token("admin"), .local].map { send(reset, as: $0).code }
        let callers = [token("admin"), token("issuer"), token("admin", 2), token("one")]
        #expect(codes == [.unauthenticated, nil])
        #expect(callers.map { machine.access.identify($0, clock: 0) != nil } == [false, false, true, true])
    }

    @Test mutating func `tokens, roles and lease owners survive an image and a restore`() throws {
        create("client", ttl: 500, proof: .certificate([1]))
        change(.rotateToken(id: bytes("one"), digest: digest(2), overlapMilliseconds: 100))
        let lease = LeaseID(send(.lease(.grant(ttlMilliseconds: 1000)), as: token("one")).revision.rawValue)
        var (copy, scrub) = (try machine.reloaded(), StateScrub(machine))
        let isIntact = scrub.advance(in: machine, records: .max, bytes: .max)
        #expect(isIntact == true && copy.recomputedHash() == machine.stateHash && copy.access.nextExpiry == 100)
        copy.resetForNewCluster(revision: Revision(1000), epoch: Epoch(9), members: [])
        let denials = [token("one"), Principal(certificate: [1]), .anonymous].map {
            copy.denials(renewing: [lease], to: $0, clock: 0)[0]
        }
        #expect(denials == [nil, .forbidden(Right(.leases, .admin)), .unauthenticated])
        #expect((try? StateMachine.read(machine.image(pieceBytes: 1).dropLast())) == nil)
    }

    @Test(arguments: [0, 1]) mutating func `one command expires a bounded number of tokens`(excess: Int) {
        for number in 0..<AccessLimits.tokensPerExpiryMax + excess { create("t\(number)", ttl: 100) }
        machine.beginEntry(epoch: Epoch(1), clock: 100)
        send(.access(.expire), as: .anonymous)
        #expect((machine.access.nextExpiry == nil) == (excess == 0))
    }

    @Test(arguments: [0, 1]) mutating func `a full page announces another only if there is one`(excess: Int) {
        for number in 3..<AccessLimits.pageMax + excess { create("t\(number)") }
        guard case .access(.tokens(let page, _, let hasMore)) = machine.answer(.access(.tokens(after: nil))) else {
            Issue.record("the tokens were not listed")
            return
        }
        #expect(page.count == AccessLimits.pageMax && hasMore == (excess == 1))
    }

    @Test mutating func `the tables fill up to their limits and are listed in pages`() {
        let tokens = (3...AccessLimits.tokensMax).map { create("t\($0)").code }
        let roles = (2...AccessLimits.rolesMax).map {
            change(.setRole(AccessRole(name: bytes("r\($0)"), rights: []))).code
        }
        #expect(tokens.suffix(2) == [nil, .limitExceeded] && roles.suffix(2) == [nil, .limitExceeded])
        var ids: [[UInt8]] = []
        while case .access(.tokens(let page, _, let hasMore)) = machine.answer(.access(.tokens(after: ids.last))) {
            ids += page.map(\.id)
            if !hasMore { break }
        }
        #expect(ids.count == AccessLimits.tokensMax)
    }

    @Test mutating func `the contents of a lease are matched against nested and neighboring prefixes`() {
        var rights = ["/a", "/a/b", "/a-b", "/c/d"].map { Right(.kv, .write, Key(text: $0)) }
        rights += [Right(.kv, .read), Right(.locks, .write), Right(.leases, .write)]
        change(.setRole(AccessRole(name: bytes("app"), rights: rights)))
        let revoked = ["/0", "/a", "/a/c", "/a-b/x", "/ab", "/c", "/c/d"].filter { path in
            var copy = self
            copy.send(.delete(DeleteOperation(key: Key(text: "/early"), recursive: false)), as: .local)
            copy.send(put(path, .lease(LeaseID(1))), as: .local)
            return copy.send(.lease(.revoke(LeaseID(1))), as: token("one")).code == nil
        }
        #expect(revoked == ["/a", "/a/c", "/a-b/x", "/c/d"])
    }
}

private func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }
private func digest(_ byte: UInt8) -> [UInt8] { [UInt8](repeating: 0, count: 31) + [byte] }
private func token(_ id: String, _ secret: UInt8 = 1) -> Principal {
    Principal(token: bytes(id), digest: digest(secret))
}

private func put(_ path: String, _ owner: NodeOwner = .unspecified) -> Operation {
    .put(PutOperation(key: Key(text: path), value: [], createsParents: true, owner: owner))
}
