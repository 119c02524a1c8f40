import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

// Fills the state's tables to their real limits, and judges their margins by docs/reference/capacity.md, "Shares".

/// Who holds what of one table.
private struct TableLedger {
    let pool: SharedPool
    let limit: UInt64
    private(set) var used: UInt64 = 0
    private(set) var held: [String: UInt64] = [:]
    /// What may be given back. It is only a part of what was taken.
    var things: [(user: String, taken: TenantState.Taken)] = []
    /// The users of the silent machines, the longest silent first.
    var silent: [String] = []

    init(_ pool: SharedPool, limit: UInt64) {
        self.pool = pool
        self.limit = limit
    }

    func serves(_ user: String, _ amount: UInt64) -> Bool {
        let (own, total, end) = (held[user, default: 0] + amount, used + amount, limit + max(limit / 8, 64))
        return total <= limit || total <= end && own <= limit / 2 && own <= 4 * (end - total)
    }

    mutating func add(_ amount: UInt64, to user: String) {
        used += amount
        held[user, default: 0] += amount
    }

    mutating func remove(_ amount: UInt64, from user: String) {
        used -= amount
        held[user, default: 0] -= amount
    }
}

extension ReplicaScenario {
    var tableEpisodes: [Episode] {
        [
            Episode("a full table of retries serves its lighter users, and all administration", shareRetries),
            Episode(
                "the bytes of the retry records have a margin of at least 32 KiB", if: seed % 5 == 0, shareRetryBytes),
            Episode("a full table refuses its heaviest users first", shareTable).large,
            Episode("a light token gets locks in every protocol while another has filled the reserve", shareReserve),
        ]
    }

    private func shareRetries() throws {
        let (state, pool) = (try TenantState(seed: random.next()), rotate(SharedPool.clients, .idempotencyKeys))
        var ledger = TableLedger(pool, limit: pick(40, 100, 600))
        let change = Operation.changeSettings([
            SettingValue(pool == .clients ? .clientsMax : .idempotencyKeysMax, ledger.limit)
        ])
        try state.administer(change)
        try compete(for: &ledger, in: state)
        for user in TenantState.users { try state.must(change, as: user, retry: state.newRetryID(in: pool)) }
        // A retry finds its record whichever token it comes with.
        let retry = state.newRetryID(in: pool)
        let creation = Operation.access(.deleteRole([0x72]))
        try state.administer(.access(.setRole(AccessRole(name: [0x72], rights: []))))
        for user in ["greedy", "light"] { try state.must(creation, as: user, retry: retry) }
        state.pass(3_700_000)
        try expect(try state.take(pool, as: "greedy", varies: false).refusal, nil, "a refusal when the records are old")
    }

    private func shareRetryBytes() throws {
        let state = try TenantState(seed: random.next())
        try state.administer(.changeSettings([SettingValue(.idempotencyBytesMax, 100_000)]))
        // The second token may hold four times what it leaves free, and the third four times what is left then.
        for (user, end) in [("greedy", 100_000), ("second", 126_214), ("light", 131_457)] as [(String, UInt64)] {
            var used: UInt64 { state.machine.tables.first { $0.pool == .idempotencyBytes }?.used ?? 0 }
            while used <= end, try state.take(.idempotencyBytes, as: user, varies: false).refusal == nil {}
            try require((end - 1500...end + 600).contains(used), "\(user) fills the records up to \(used) bytes")
            try state.reload()
        }
    }

    private func shareTable() throws {
        let tables: [(SharedPool, UInt64)] = [
            (.leases, 100_000), (.instances, 20_000), (.probedChecks, 10_000), (.ttlChecks, 20_000),
            (.machines, 10_000),
            (.consulNodes, 20_000), (.schedules, 1000), (.guards, 10_000), (.topics, 10_000),
        ]
        let (pool, limit) = rotate(among: tables)
        var ledger = TableLedger(pool, limit: limit)
        try compete(for: &ledger, in: try TenantState(seed: random.next()))
    }

    private func compete(for ledger: inout TableLedger, in state: TenantState) throws {
        let (first, part) = (pick("greedy", "greedy", "greedy", TenantState.anonymous), pick(0, 0, 25, 45) as UInt64)
        while ledger.used < ledger.limit * part / 100 { _ = try take(&ledger, as: "second", in: state, varies: false) }
        while try take(&ledger, as: first, in: state, varies: false) {}
        let reloadAt = random.below(60)
        for step in 0..<120 as Range<UInt64> {
            let user = random.draw(from: TenantState.users)
            state.pass(1)
            if step == reloadAt { try state.reload() }
            if step % 40 == 39 {
                while try take(&ledger, as: user, in: state, varies: false) {}
            } else if chance(25), !ledger.things.isEmpty {
                try giveBack(&ledger, as: user, in: state)
            } else if chance(3) {
                try state.rotateSecret(of: pick("greedy", "second"))
            } else if ledger.pool == .leases, chance(30), user != TenantState.anonymous {
                try adoptSession(&ledger, as: user, in: state)
            } else {
                _ = try take(&ledger, as: user, in: state, varies: true)
            }
        }
        let most = ledger.held.values.max() ?? 0
        let named = state.machine.heaviestUser(of: ledger.pool).map {
            (String(decoding: $0.token, as: UTF8.self), $0.held)
        }
        let (user, held) = named ?? (TenantState.anonymous, most)
        try require(held == most && ledger.held[user] == most, "\(named as Any) is the heaviest of \(ledger.held)")
        try expect(
            state.machine.tables.first { $0.pool == ledger.pool }?.used, ledger.used, "the use of \(ledger.pool)")
        try expect(state.machine.brokenInvariants, [], "the broken invariants")
    }

    /// - Returns: whether the user was served.
    private func take(_ ledger: inout TableLedger, as user: String, in state: TenantState, varies: Bool) throws -> Bool
    {
        let taken = try state.take(ledger.pool, as: user, varies: varies)
        var isServed = ledger.serves(user, taken.amount)
        if !isServed, !ledger.silent.isEmpty {
            ledger.remove(1, from: ledger.silent.removeFirst())
            isServed = true
        }
        guard isServed == (taken.refusal == nil) else {
            throw Violation(
                "'\(user)' gets \(taken.refusal as Any) for \(taken.amount) of \(ledger.pool), beside \(ledger.held)")
        }
        if let refusal = taken.refusal {
            let held = user == TenantState.anonymous ? 0 : ledger.held[user, default: 0]
            let share = held == 0 ? nil : PoolShare(ledger.pool, token: Array(user.utf8), held: held)
            try expect(refusal.share, share, "the share in a refusal")
            return false
        }
        ledger.add(taken.amount, to: user)
        if !taken.undo.isEmpty, varies || ledger.things.count < 15 { ledger.things.append((user, taken)) }
        return true
    }

    /// A charge ends with its thing, whoever removes that.
    private func giveBack(_ ledger: inout TableLedger, as remover: String, in state: TenantState) throws {
        let (user, taken) = ledger.things.remove(at: Int(random.below(UInt64(ledger.things.count))))
        guard let part = taken.part, chance(80) else {
            for operation in taken.undo { try state.must(operation, as: remover) }
            return ledger.remove(taken.amount, from: user)
        }
        try state.must(part, as: remover)
        if ledger.pool == .machines { ledger.silent.append(user) } else { ledger.remove(1, from: user) }
    }

    /// A client of ZooKeeper shows its token after it has a session. That becomes the token's if it has room for one.
    private func adoptSession(_ ledger: inout TableLedger, as user: String, in state: TenantState) throws {
        guard ledger.serves(TenantState.anonymous, 1) else { return }
        try state.must(TenantState.grants[2], as: TenantState.anonymous)
        ledger.add(1, to: TenantState.anonymous)
        try state.must(createZNode(in: LeaseID(state.machine.revision.rawValue), state), as: user)
        guard ledger.serves(user, 1) else { return }
        ledger.remove(1, from: TenantState.anonymous)
        ledger.add(1, to: user)
    }

    private func createZNode(in session: LeaseID, _ state: TenantState) -> Operation {
        let creation = ZNodeCreation(key: Key([Key.separator] + state.newName()), value: nil, isEphemeral: true)
        let attachment = SessionAttachment(session: session, number: 1)
        return .zooKeeper(.write(SessionWrite(attachment: attachment, identities: [], requests: [[.create(creation)]])))
    }

    private func shareReserve() throws {
        let (state, isBytes) = (try TenantState(seed: random.next()), rotate(true, true, false))
        func overwrite(bytes: Int, as user: String) -> Bool {
            let put = PutOperation(key: key("/k"), value: Array(repeating: 0, count: bytes))
            return state.send(.put(put), as: user) == nil
        }
        _ = overwrite(bytes: 1, as: "light")
        // The reserve is a sixteenth, and its margin as much again, but at least 32 KiB or 64 nodes.
        let (limit, end): (UInt64, UInt64) = isBytes ? (128 << 10, 168 << 10) : (1024, 1152)
        try state.administer(.changeSettings([SettingValue(isBytes ? .stateBytesMax : .stateNodesMax, limit)]))
        let hog = try state.grant(as: "greedy")
        func grab(as user: String) -> Bool {
            let name = state.newName()
            let lock = Operation.lock(.acquire(LockClaimRequest(lock: Key([Key.separator] + name), lease: hog)))
            let instance = Operation.service(.register(ServiceInstanceKey(service: name, id: name), hog, document: [7]))
            return state.send(isBytes ? lock : instance, as: user) == nil
        }
        func fill(as user: String) throws {
            while grab(as: user) {
                let size = isBytes ? state.machine.stateBytes : state.machine.nodesCount
                try require(size <= end, "\(user) fills a state that is limited to \(limit) up to \(size)")
            }
        }
        try fill(as: "greedy")
        if isBytes {
            let tries = [(2, "greedy"), (2, TenantState.anonymous), (1025, "light"), (1026, "light"), (1, "light")]
            try expect(
                tries.map { overwrite(bytes: $0, as: $1) }, [false, false, true, false, true],
                "whether a small key may grow")
        }
        for round in 0..<150 {
            if round == 75 { try state.reload() }
            let form = Int(random.below(4))
            try state.must(form == 3 ? .etcd(.grant(id: 7, seconds: 10)) : TenantState.grants[form], as: "light")
            let lease = form == 3 ? state.machine.etcdLease(7) ?? hog : LeaseID(state.machine.revision.rawValue)
            let (name, value, before) = (state.newName(), [UInt8](repeating: 0, count: 900), state.machine.revision)
            let lock: Operation =
                switch form {
                case 0: .lock(.acquire(LockClaimRequest(lock: key("/l"), lease: lease, value: value)))
                case 1:
                    .consul(
                        .transaction([ConsulStep(.lock, [0x6C], session: ConsulSessionID(lease: lease, secret: 1))]))
                case 2: createZNode(in: lease, state)
                default: .etcd(.transaction(EtcdTransaction(then: [.put(EtcdPut(name, value, lease: 7))])))
                }
            try state.must(lock, as: "light")
            try require(state.machine.revision > before, "a light token gets no lock of form \(form) in round \(round)")
            try state.administer(.lease(.expire([lease])))
            try require(!grab(as: "greedy"), "the greedy token is served again in round \(round)")
        }
        try fill(as: "second")
        try require(grab(as: "new"), "two greedy tokens leave nothing to a third")
    }
}
