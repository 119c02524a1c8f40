import ConcordModel
import ConcordState

// Compares estimates and step counts with what commands and queries really do.
extension StateScenario {
    /// The sizes and leases of a prepared state.
    private struct Prepared {
        /// The number of children of `/t`, of messages, of etcd's keys and of Consul's.
        let count: Int
        /// The children of `/e` that `holder` owns. It also holds the lock that `waiter` waits for.
        let owned: Int
        let holder: LeaseID
        let waiter: LeaseID
        /// Owns the last child of `/e`, and an instance with a hidden lease.
        let other: LeaseID
        let session: SessionAttachment
        let consul: ConsulSessionID
        let etcd: LeaseID
    }

    /// An operation, the records that it is estimated to touch besides its events, and the leases that it may change.
    private typealias Case = (operation: Operation, extra: Int, leases: [LeaseID])

    func checkEstimates() throws {
        let prepared = try prepare()
        let historyBytes = try contents().bytes(.event)
        let leases = state.leaseTTLs.map(\.lease)
        for (operation, extra, changed) in nativeCases(prepared) + foreignCases(prepared, leases) {
            func estimate(limit: Int) -> Int { state.estimatedWork(of: [Command(operation: operation)], limit: limit) }
            let work = aside { measure([operation]).made } + extra
            try expect([5000, work].map(estimate), [work, work], "the estimate of \(operation)")
            for limit in [work - 1, below(work)] {
                try require((limit + 1...work).contains(estimate(limit: limit)), "\(operation) fits in \(limit)")
            }
            try aside {
                try set(.historyBytesMax, historyBytes)
                let limit = work + aside { measure([operation]).evicted } - 3
                try require(limit < work || estimate(limit: limit) > limit, "the evictions of \(operation) are missed")
            }
            var pending = PendingLeaseChanges()
            _ = pending.add(operation, pendingOn: state)
            try expect(leases.filter { pending.mayChange($0, in: state) }, changed, "the leases of \(operation)")
        }
        var pending = PendingLeaseChanges()
        try expect(pending.add(transaction([increment("/p"), increment("/p")]), pendingOn: state), 2, "the targets")
        for operation in [deleteTree("/d/0"), deleteTree("/t")] { _ = pending.add(operation, pendingOn: state) }
        try expect(leases.filter { pending.mayChange($0, in: state) }, [], "the leases of two deletions")
        try checkQueries(prepared)
    }

    /// Applies operations in one entry, and counts the events.
    private func measure(_ operations: [Operation]) -> (made: Int, evicted: Int) {
        let before = state.eventCounts()
        setClock(0)
        for operation in operations { _ = state.apply(Command(operation: operation)) }
        return (Int(state.eventsMade - before.made), Int(state.eventsEvicted - before.evicted))
    }

    private func prepare() throws -> Prepared {
        let (count, owned) = (20 + below(10), draw([3, 15, 16, 20]))
        // Small events come first, so that evictions are counted finely.
        for _ in 0..<300 { try must(put("/p", 1)) }
        let (holder, waiter, other) = (try grant(), try grant(), try grant())
        let session = try openSession()
        try must(.consul(createConsulSession(5000)))
        let consul = ConsulSessionID(lease: LeaseID(state.revision.rawValue), secret: 5)
        var operations: [Operation] = [
            .topic(.retain(path("/q"), RetentionPolicy(bytes: UInt64(10 * count)))), .etcd(.grant(id: 7, seconds: 5)),
            etcd(.put(EtcdPut(bytes("leased"), [], lease: 7))), put("/e/z", 0, .lease(other)), acquire("/l", holder),
            acquire("/l", waiter), register(instance("db"), [healthCheck("r", isProbed: false)], lease: other),
            .consul(.transaction([ConsulStep(.lock, bytes("held"), value: filler(1100), session: consul)])),
        ]
        for name in 10..<10 + count {
            operations += [
                put("/t/\(name)", 1100), .topic(.publish(path("/q"), filler(10))),
                etcd(.put(EtcdPut(bytes("k\(name)"), filler(1100)))),
                .consul(.transaction([ConsulStep(.set, bytes("k\(name)"))])),
            ]
        }
        operations += [put("/e/-")] + (0..<owned).map { put("/e/\($0)", 500, .lease(holder)) }
        for name in 0..<3 {
            operations += [
                put("/d/\(name)/a", 0, lifetime(.ttl, 1)), put("/d/\(name)/b"), .consul(registerWithConsul("\(name)")),
                .pathGuard(.set(path("/g/\(name)"), lock: path("/l"))),
            ]
        }
        for operation in operations { try must(operation) }
        _ = try grant()
        setClock(10)
        return Prepared(
            count: count, owned: owned, holder: holder, waiter: waiter, other: other, session: session, consul: consul,
            etcd: state.etcdLease(7) ?? holder)
    }

    private func nativeCases(_ prepared: Prepared) -> [Case] {
        let (count, owned) = (prepared.count, prepared.owned)
        let (holder, waiter, other) = (prepared.holder, prepared.waiter, prepared.other)
        let (topic, checked) = (path("/q"), instance("db"))
        let hidden = state.health(of: checked)?.checks.first?.hiddenLease ?? holder
        let waits = [holder, waiter].map { LockWait(lock: path("/l"), lease: $0, deadline: 0) }
        return [
            (put("/t/10"), 0, []), (put("/x/y/z"), 1, []), (put("/t/x", 0, .lease(waiter)), 1, [waiter]),
            (put("/e/0", 0, .permanent), 0, [holder]), (sequential("/t"), 0, []), (increment("/p"), 0, []),
            (sequential("/x/y", 0, .lease(waiter)), 2, [waiter]), (deleteTree("/t"), 0, []),
            (.delete(DeleteOperation(key: path("/t"))), 1, []), (deleteTree("/t", batch: 5), 1, []),
            (deleteTree("/e"), owned + 1, [holder, other]), (deleteTree("/g"), 4, []),
            (transaction([put("/p"), deleteTree("/t")], else: [put("/e/z")]), 1, [other]),
            (.pathGuard(.set(path("/g"), lock: topic)), 3, []), (.cancelMemberChange, 1, []), (.expireNodes, 0, []),
            (.lease(.revoke(holder)), owned + 2, [holder, waiter]), (.lease(.expire([other])), 3, [other]),
            (.lease(.evict(other)), 5, [other]), (.lease(.expire([hidden])), 1, [other]),
            (acquire("/m", other), 1, [other]), (.lock(.release(path("/l"), holder, token: nil)), 1, [holder, waiter]),
            (.lock(.expireWaits(waits)), 2, [holder, waiter]), (register(instance("new"), lease: waiter), 1, [waiter]),
            (.service(.register(instance("new"), waiter, document: [])), 1, [waiter]),
            (.service(.deregister(checked, other)), 0, [other]),
            (.service(.report(checked, CheckReport(check: "r", status: .failing))), 1, [other]),
            (.service(.changeHealth([HealthChange(checked, .remove)])), 2, [other]),
            (.topic(.publish(topic, filler(30))), 4, []), (.topic(.publish(topic, filler(31))), 5, []),
            (.topic(.retain(topic, RetentionPolicy(messages: 3))), count - 2, []),
            (.topic(.retain(topic, RetentionPolicy(bytes: 25))), count - 1, []),
            (.topic(.delete(topic)), count + 1, []), (.topic(.expire), count + 1, []),
        ]
    }

    private func foreignCases(_ prepared: Prepared, _ leases: [LeaseID]) -> [Case] {
        let (session, consul) = (prepared.session, prepared.consul)
        let (range, node) = (EtcdRange(prefix: bytes("k")), bytes("n"))
        func write(_ steps: ZNodeStep...) -> Operation {
            .zooKeeper(.write(SessionWrite(attachment: session, identities: [], requests: [steps])))
        }
        func step(_ verb: ConsulStep.Verb, _ key: String) -> Operation {
            .consul(.transaction([ConsulStep(verb, bytes(key), session: consul)]))
        }
        var (keeping, past, imported) = (EtcdPut(bytes("k10"), []), EtcdRead(EtcdRange(bytes("k10"))), EtcdImport())
        keeping.keepsValue = true
        past.revision = 1
        imported.deletedKeys = [[1], [2], [3]]
        let comparison = EtcdComparison(range, .value, .equal, value: filler(1024))
        let nodes = ["/x", "/y"].map { ImportedNode(key: path($0), value: nil) }
        return [
            (write(.create(ZNodeCreation(key: path("/x"), value: nil, isEphemeral: true))), 1, [session.session]),
            (write(.setValue(path("/p"), nil, version: -1), .delete(path("/e/z"), version: -1)), 0, [prepared.other]),
            (.zooKeeper(.closeSession(session)), 1, [session.session]), (.access(.expire), 1, leases),
            (.zooKeeper(.importNodes(nodes, overwrites: false)), 0, []), (etcd(.put(keeping)), 1, []),
            (etcd(.put(EtcdPut(bytes("k10"), []))), 0, []), (etcd(.delete(range, returnsPrevious: false)), 0, []),
            (etcd(.read(EtcdRead(range))), 1, []), (.etcd(.importing(imported)), 3, []),
            (etcd(.read(past)), 1, []),
            (.etcd(.transaction(EtcdTransaction(if: [comparison]))), 1, []),
            (.etcd(.revoke(id: 7)), 2, [prepared.etcd]), (step(.set, "x"), 0, []),
            (step(.lock, "x"), 1, [consul.lease]),
            (step(.deleteTree, "k"), 0, []), (step(.deleteTree, "h"), 1, [consul.lease]),
            (step(.getTree, ""), 1, []), (.consul(.destroySession(consul)), 4, [consul.lease]),
            (.consul(registerWithConsul("9")), 3, []), (.consul(.deregister(node: node, nil)), 4, []),
            (.consul(.deregister(node: node, .service(id: bytes("0")))), 2, []),
        ]
    }

    /// A node costs 10 steps, and each event or loop on the way costs 1.
    private func checkQueries(_ prepared: Prepared) throws {
        let (count, writes, past) = (prepared.count, 10 + below(20), state.revision)
        for _ in 0..<writes { try must(put("/t/10")) }
        try must(deleteTree("/t/11"))
        try must(put("/t/z"))
        let (since, web, first) = (writes + 2, bytes("web"), path("/t/10"))
        func list(_ key: String, _ scope: ListQuery.Scope, _ detail: ListQuery.Detail, at: Revision? = nil) -> Query {
            .list(ListQuery(key: path(key), scope: scope, detail: detail, at: at, nodesMax: 99, bytesMax: .max))
        }
        func history(at: Revision?) -> Query { .history(HistoryQuery(key: first, at: at, limit: 5, bytesMax: .max)) }
        let cases: [(Query, steps: Int, ofTurnOnly: Int)] = [
            (.node(NodeQuery(key: first)), 0, 0), (.node(NodeQuery(key: first, at: past)), writes + 1, 0),
            (.node(NodeQuery(key: path("/t"), at: past)), 4, 0), (list("/t", .subtree, .count), 0, count / 8),
            (list("/t", .subtree, .names), 11 * count + 1, 0), (list("/t", .children, .count), 0, 0),
            (list("/d", .children, .values), 64, 0), (history(at: nil), 50, 0),
            (list("/t", .children, .names, at: past), 12 * count + writes + 30, 0),
            (history(at: past), writes + 10, 0), (history(at: past.next), 21, 0),
            (.coordination(.leases(after: nil, limit: 3)), 30, 90), (.coordination(.registry), 40, 120),
            (.coordination(.lease(prepared.holder)), 0, 10 * prepared.owned + 10), (.coordination(.services), 20, 60),
            (.coordination(.locks(.root, after: nil, limit: 9)), 10, 40), (.access(.roles(after: nil)), 1000, 0),
            (.coordination(.instances(service: web)), 30, 90), (.topic(.list(.root, after: nil, limit: 9)), 11, 30),
            (.coordination(.serviceChanges(service: web, limit: 5)), 36, 90),
            (.topic(.messages(TopicRead(topic: path("/q"), from: .oldest, limit: 7))), 70, 0),
        ]
        for (query, steps, ofTurnOnly) in cases {
            var (enough, short) = (
                StepBudget(turnSteps: steps + ofTurnOnly), StepBudget(turnSteps: steps + ofTurnOnly - 1)
            )
            try expect(state.answer(query, &enough), state.answer(query), "the answer to \(query) within a turn")
            let taken = StateLimits.stepsPerAnswerMax - enough.stepsLeft
            try expect([taken, enough.turnStepsLeft], [steps, 0], "the work of \(query)")
            _ = state.answer(query, &short)
            try require(short.isTurnOver, "\(query) fits in fewer steps")
        }
        try expect(state.scannedEventsCount(of: .subtree(first), since: past), since, "the events to scan")
        try checkEtcdSteps(count: count, past: past, since: since)
    }

    private func checkEtcdSteps(count: Int, past: Revision, since: Int) throws {
        let (range, scan) = (EtcdRange(prefix: bytes("k")), 3 * (count + 1))
        var (sorted, counted, single) = (EtcdRead(range), EtcdRead(range), EtcdRead(EtcdRange(bytes("k10"))))
        sorted.target = .version
        counted.isCountOnly = true
        counted.revision = Int64(past.rawValue)
        single.revision = 1
        let comparison = EtcdComparison(range, .value, .equal, value: filler(1100))
        let cases: [(EtcdTransaction, Int)] = [
            (EtcdTransaction(then: [.read(sorted)]), scan + 10 * count), (EtcdTransaction(then: [.read(single)]), 11),
            (EtcdTransaction(then: [.read(counted)]), count / 8 + since),
            (EtcdTransaction(if: [comparison]), scan + count * 1100 / 64),
        ]
        for (transaction, steps) in cases {
            var (enough, short) = (StepBudget(steps: steps), StepBudget(steps: steps - 1))
            let answers = [state.answer(transaction, &enough), state.answer(transaction, &short)]
            try require(answers[0] != nil && answers[1] == nil && enough.stepsLeft == 0, "\(transaction): \(enough)")
        }
    }

    /// For writes of new empty nodes, the estimate exceeds a limit just when their events and evictions do.
    func checkEstimatedEvictions() throws {
        for revision in 0..<30 {
            try must(transaction((0..<draw([1, 1, 1, 2, 7])).map { put("/\(revision)-\($0)") }))
        }
        let lowered = SettingValue(draw([.historyBytesMax, .historyRevisionsMax]), 0)
        for round in 0..<12 {
            try aside {
                let isBytes = chance(50)
                let value = UInt64(isBytes ? 2000 + below(9000) : 10 + below(25))
                let change = Operation.changeSettings([
                    SettingValue(isBytes ? .historyBytesMax : .historyRevisionsMax, value)
                ])
                var operations = (0...below(6)).map { put("/n\($0)") }
                if round < 3 {
                    operations = [isBytes ? change : .changeSettings([lowered])]
                } else {
                    try must(change)
                }
                let (commands, count) = (operations.map { Command(operation: $0) }, operations.count)
                let work = count + aside { measure(operations).evicted }
                for limit in [work - 1, work] {
                    let estimate = state.estimatedWork(of: commands, limit: limit)
                    try expect(estimate > limit, work > limit, "whether \(work) records are estimated above \(limit)")
                }
                guard round >= 3 else { return }
                let quick = [work - 1, 5000].map { state.estimatedWork(ofWrites: count, bytes: 3 * count, limit: $0) }
                try expect(quick, [nil, count], "the quick estimates")
            }
        }
        try expect(state.estimatedWork(ofWrites: 3, bytes: 9, limit: 3), 3, "the quick estimate without evictions")
    }

    /// A scan that stops early neither seems to fit nor is answered with a part of its count.
    func checkEstimatedScans() throws {
        for number in 1000..<1600 { try must(etcd(.put(EtcdPut(bytes("k\(number)"), [])))) }
        var read = EtcdRead(EtcdRange(prefix: bytes("k")))
        read.isCountOnly = true
        for limit in 0...150 {
            var trial = state
            trial.turnStepsLeft = limit
            _ = trial.apply(Command(operation: etcd(.read(read))))
            try expect(trial.turnStepsLeft < 0, limit < 75, "whether a count of 600 keys outgrows \(limit) steps")
            var budget = chance(50) ? StepBudget(steps: limit) : StepBudget(turnSteps: limit)
            let answer = state.answer(EtcdTransaction(then: [.read(read)]), &budget)
            let count = EtcdResponse.read(revision: state.etcdRevision, [], count: 600, hasMore: false)
            try expect(
                answer, limit < 75 ? nil : .success(.transaction(succeeded: true, [count])), "a count in \(limit)")
        }
    }

    /// What a command evicts depends on the sizes of the records that it replaces.
    func checkEstimatedSizes() throws {
        for _ in 0..<100 { try must(put("/p")) }
        let historyBytes = try contents().bytes(.event)
        for (setting, value) in [(Setting.historyBytesMax, historyBytes), (.historyRevisionsMax, 100)] {
            try aside {
                // With the largest node, these writes add the bytes of four empty events, or two revisions.
                try set(setting, value)
                let limit = setting == .historyBytesMax ? 6 : 4
                let quick = [limit - 1, limit].map { state.estimatedWork(ofWrites: 2, bytes: 316, limit: $0) }
                try expect(quick, [nil, 2], "the quick estimates at \(setting)")
            }
        }
        let write = etcd(.put(EtcdPut(bytes("k"), [])))
        let large = etcd(.put(EtcdPut(bytes("k"), filler(5000))))
        for operations in [[large], [write, large], [importing("k", 5000)]] {
            try aside {
                for operation in operations { try must(operation) }
                try set(.historyBytesMax, historyBytes)
                let estimates = [state, try reloaded()].map {
                    $0.estimatedWork(of: [Command(operation: write)], limit: 20)
                }
                try require(estimates.allSatisfy { $0 > 20 }, "the evictions for a large replaced value are missed")
            }
        }
        for size in [30, 1, 1, 1, 1] { try must(.topic(.publish(path("/q"), filler(size)))) }
        let retain = Command(operation: .topic(.retain(path("/q"), RetentionPolicy(bytes: 2))))
        try expect(state.estimatedWork(of: [retain], limit: 5000), 4, "the estimate for three evicted messages")
    }
}
