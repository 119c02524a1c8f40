import ConcordBytes
import ConcordModel
import ConcordState
import Testing

@Suite struct ShareTests {
    private static let limits: [SharedPool: UInt64] = [
        .clients: 100, .idempotencyKeys: 100, .idempotencyBytes: 20_000, .reserveBytes: 1 << 17, .reserveNodes: 1024,
    ]
    private static let retries: [SharedPool] = [.clients, .idempotencyKeys, .idempotencyBytes]

    private func state(withSmall pool: SharedPool, level: UInt16 = 6) -> SharedState {
        guard let setting = pool.setting, let limit = Self.limits[pool] else { return SharedState(level: level) }
        return SharedState(level: level, [setting: limit])
    }

    /// Returns the state after two tokens have taken all that they get.
    @discardableResult private func checkShares(of pool: SharedPool) throws -> SharedState {
        var state = state(withSmall: pool)
        let lease = try state.grant(as: "greedy")
        let refusal = try state.fill(pool, as: "greedy").refusal
        #expect(refusal.share?.refusalText.hasPrefix("the token greedy has used up its share of \(pool.name)") == true)
        state.machine = try state.machine.verifiedCopy()
        #expect(state.machine.heaviestUser(of: pool) == refusal.share)
        let second = try state.fill(pool, as: "second")
        #expect(second.count > 0 && second.refusal.share?.token == Array("second".utf8))
        for newcomer in ["light", nil] {
            let own = try state.grant(as: newcomer)
            #expect(try state.take(pool, as: newcomer, with: own).outcome.code == nil)
        }
        #expect(try state.take(pool, as: "greedy", with: lease).outcome.code == refusal.code)
        return state
    }

    @Test(arguments: retries + [.reserveBytes, .reserveNodes, .schedules])
    func `a full pool refuses and names its heaviest users, and serves the others`(pool: SharedPool) throws {
        try checkShares(of: pool)
    }

    @Test(arguments: [5, 6] as [UInt16])
    func `from level 6, a token's small key can grow a little in a state that another has filled`(level: UInt16) throws
    {
        var state = state(withSmall: .reserveBytes, level: level)
        func put(bytes: Int, as token: String?) -> Bool {
            state.send(.put(PutOperation(key: Key(text: "/k"), value: Array(repeating: 0, count: bytes))), as: token)
                .code == nil
        }
        #expect(put(bytes: 1, as: "light"))
        try state.fill(.reserveBytes, as: "greedy")
        #expect(!put(bytes: 2, as: "greedy") && !put(bytes: 2, as: nil))
        #expect([2, 1025, 1026].map { put(bytes: $0, as: "light") } == [level == 6, level == 6, false])
        if level == 6 { _ = try state.grant(as: "light") }
    }

    @Test(.optimized) func `the instances in the margin can still be listed`() throws {
        let machine = try checkShares(of: .instances).machine
        #expect(machine.views().count > StateLimits.instancesMax)
    }

    @Test(arguments: retries + [.reserveBytes, .reserveNodes], ["greedy", nil])
    func `a lone caller gets what it got without shares`(pool: SharedPool, token: String?) throws {
        var (old, new) = (state(withSmall: pool, level: 5), state(withSmall: pool))
        #expect(try old.fill(pool, as: token).count == new.fill(pool, as: token).count)
    }

    @Test(arguments: retries + [.reserveBytes, .reserveNodes])
    func `a pool that was filled at level 5 serves the others from level 6 on`(pool: SharedPool) throws {
        var state = state(withSmall: pool, level: 5)
        let lease = try state.grant(as: "light")
        let refusal = try state.fill(pool, as: "greedy").refusal
        #expect(try state.take(pool, as: "light", with: lease).outcome.code == refusal.code && refusal.share == nil)
        state.send(.raiseFeatureLevel(6), as: nil)
        try state.fill(pool, as: "greedy")
        #expect(try state.take(pool, as: "light", with: lease).outcome.code == nil)
    }

    @Test(arguments: [
        SharedPool.leases, .etcdLeases, .instances, .probedChecks, .ttlChecks, .machines, .consulNodes, .schedules,
        .topics,
    ])
    func `a charge ends with its record, whoever removes that`(pool: SharedPool) throws {
        var state = SharedState()
        let lease = pool == .leases ? LeaseID(1) : try state.grant(as: nil)
        let undo = try state.take(pool, as: "light", with: lease).undo
        #expect(state.machine.heaviestUser(of: pool)?.token == Array("light".utf8))
        for operation in undo { #expect(state.send(operation, as: "admin").code == nil) }
        #expect(SharedPool.allCases.compactMap(state.machine.heaviestUser) == [])
        expectConsistent(state.machine)
    }

    // MARK: Retry records

    @Test func `a token with a third of a pool goes on when another fills the rest`() throws {
        var state = SharedState([.idempotencyKeysMax: 900])
        for _ in 0..<300 { try state.take(.idempotencyKeys, as: "light", with: LeaseID(1)) }
        #expect(try state.fill(.idempotencyKeys, as: "greedy").count == 600)
        #expect(try state.fill(.idempotencyKeys, as: "light").count == 29)
    }

    @Test(arguments: retries)
    func `a revoked token's records stay for their time, and another token finds them`(pool: SharedPool) throws {
        var state = state(withSmall: pool)
        let (write, id) = (
            Operation.increment(IncrementOperation(key: Key(text: "/n"), amount: 1)), state.retryID(in: pool)
        )
        state.send(write, as: "greedy", retry: id)
        let held = try state.fill(pool, as: "greedy").refusal.share?.held
        try state.fill(pool, as: "second")
        state.send(.access(.revokeToken(Array("greedy".utf8))), as: "admin")
        state.machine = try state.machine.withoutHistory.reloaded()
        state.machine.resetForNewCluster(revision: Revision(9000), epoch: Epoch(9), members: [])
        #expect(state.machine.heaviestUser(of: pool) == held.map { PoolShare(pool, held: $0) })
        #expect(state.send(write, as: "second", retry: id).replayed && state.machine.value("/n") == "1")
        state.machine.pass(600_001)
        for _ in 0..<40 { state.send(write, as: "light") }
        #expect(Self.retries.compactMap(state.machine.heaviestUser) == [])
    }

    @Test(arguments: retries, ["admin", nil])
    func `administration has a bounded room of its own`(pool: SharedPool, token: String?) throws {
        var state = state(withSmall: pool)
        for filler in [token, "greedy", "second", "light"] { try state.fill(pool, as: filler) }
        let change = Operation.changeSettings([SettingValue(.clientOpenMax, 9)])
        let served = (0..<4000).count { _ in
            state.send(change, as: "greedy", retry: state.retryID(in: pool)).code == nil
        }
        #expect((1024..<4000).contains(served))
        let operation = token == nil ? change : .access(.revokeToken(Array("greedy".utf8)))
        let id = state.retryID(in: pool)
        #expect(state.send(operation, as: token, retry: id).code == nil)
        #expect(state.send(operation, as: token, retry: id).replayed)
    }

    // MARK: The reserve

    @Test func `the others get locks in every protocol when a tenant's locks and sessions fill the reserve`() throws {
        var state = state(withSmall: .reserveBytes)
        try state.fill(.reserveBytes, as: "greedy")
        for _ in 0..<500 { _ = state.openSession(as: "greedy") }
        let attachment = state.openSession(as: nil)
        let session = ConsulSession(
            secret: 1, leaseMilliseconds: 20_000, lockDelayMilliseconds: 0, deletesKeys: false, document: [])
        let created = state.send(.consul(.createSession(session)), as: "light")
        let id = ConsulSessionID(lease: LeaseID(created.revision.rawValue), secret: 1)
        state.send(.etcd(.grant(id: 7, seconds: 10)), as: "light")
        let write = SessionWrite(attachment: attachment, identities: [], requests: [[.create("/l", isEphemeral: true)]])
        let locks: [Operation] = [
            .lock(.acquire(LockClaimRequest(lock: Key(text: "/l"), lease: try state.grant(as: "light")))),
            .etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut([0x6C], [], lease: 7))]))),
            .consul(.transaction([ConsulStep(.lock, [0x6C], session: id)])), .zooKeeper(.write(write)),
        ]
        for lock in locks {
            let before = state.machine.revision
            #expect(state.send(lock, as: "greedy").revision == before, "\(lock)")
            #expect(state.send(lock, as: "light").revision == before.next, "\(lock)")
        }
    }

    @Test(arguments: [SharedPool.reserveBytes, .reserveNodes])
    func `the lock delays of an expired session take nothing from the others`(pool: SharedPool) throws {
        var state = state(withSmall: pool)
        let session = ConsulSession(
            secret: 1, leaseMilliseconds: 20_000, lockDelayMilliseconds: 15_000, deletesKeys: false, document: [])
        let hog = LeaseID(state.send(.consul(.createSession(session)), as: "greedy").revision.rawValue)
        for _ in 0..<1500 {
            let step = ConsulStep(.lock, Array(state.name().utf8), session: ConsulSessionID(lease: hog, secret: 1))
            state.send(.consul(.transaction([step])), as: "greedy")
        }
        let full = state.machine.stateBytes
        state.send(.lease(.expire([hog])), as: nil)
        #expect(state.machine.stateBytes > full * 3 / 2)
        var loaded = state
        loaded.machine = try state.machine.verifiedCopy()
        let counts = [try state.fill(pool, as: "light").count, try loaded.fill(pool, as: "light").count]
        #expect(counts[0] > 10 && counts[0] == counts[1])
    }

    @Test func `a status is stored without its text when the reserve is used up`() throws {
        var state = state(withSmall: .reserveBytes)
        state.machine.register("1", [.reported("r", .passing)])
        for token in ["greedy", "second"] { try state.fill(.reserveBytes, as: token) }
        let before = state.machine.stateBytes
        state.machine.report("1", .failing, reason: String(repeating: "x", count: 200))
        #expect(state.machine.check("1", "r")?.status == .failing && state.machine.stateBytes <= before)
    }
}
