import ConcordModel
import ConcordState

// Refuses each compound operation at each of its stages: by a step that fails there, and by a limit that ends there.

extension StateScenario {
    /// Builds an operation of four steps, with a fifth that fails at the given position.
    private typealias Compound = (_ failing: Int?) -> Operation

    func checkStages() throws {
        try must(.raiseFeatureLevel(ModelLimits.featureLevel))
        let lease = try grant()
        for key in ["/old/a", "/old/b"] { try must(put(key, 3)) }
        try must(put("/owned", 3, .lease(lease)))
        for compound in try treeCompounds(lease) + guestCompounds() {
            let (whole, result) = (compound(nil), try hash(after: compound(nil)))
            for position in 0...4 {
                try aside {
                    let before = state
                    apply(compound(position))
                    try requireNoTrace(since: before, then: whole, gives: result)
                }
            }
            try checkLimits(within: whole)
        }
        var registration = ConsulRegistration(node: bytes("new"))
        registration.nodeDocument = filler(5)
        registration.serviceID = bytes("9")
        registration.instance = ConsulRegistration.Instance(instance("web", "9"), document: filler(20))
        let checks = [healthCheck("p", isProbed: true), healthCheck("r", isProbed: false)]
        let others = [
            put("/p/q/r", 9, .lease(lease)), sequential("/s/t", 9), .consul(.register(registration)),
            register(instance("db"), checks, lease: lease), .consul(createConsulSession(4000)),
            .topic(.publish(path("/new"), filler(9))),
        ]
        for operation in others { try checkLimits(within: operation) }
    }

    private func compound<Step>(_ steps: [Step], failing: Step, _ join: @escaping ([Step]) -> Operation) -> Compound {
        { position in
            var steps = steps
            if let position { steps.insert(failing, at: position) }
            return join(steps)
        }
    }

    private func treeCompounds(_ lease: LeaseID) throws -> [Compound] {
        try must(.zooKeeper(.openSession(ttlMilliseconds: 4000, passwordDigest: filler(32))))
        let session = SessionAttachment(session: LeaseID(state.revision.rawValue), number: 1)
        let writes = [
            deleteTree("/owned"), sequential("/old", 5, .lease(lease)), put("/old/a", 9, lifetime(.ttl, 3000)),
            put("/x/y/z", 12),
        ]
        let steps: [ZNodeStep] = [
            .create(ZNodeCreation(key: path("/e"), value: filler(5), isEphemeral: true)),
            .delete(path("/old/b"), version: -1),
            .setValue(path("/old/a"), filler(9), version: -1),
            .create(ZNodeCreation(key: path("/old/a/f"), value: filler(12), isEphemeral: false)),
        ]
        let nodes = ["/i", "/i/j", "/old/a", "/i/j/k"].map { ImportedNode(key: path($0), value: filler($0.count)) }
        return [
            compound(writes, failing: deleteTree("/none")) { self.transaction($0) },
            compound(steps, failing: .delete(path("/none"), version: -1)) {
                .zooKeeper(.write(SessionWrite(attachment: session, identities: [], requests: [$0])))
            },
            compound(nodes, failing: ImportedNode(key: path("/no/parent"), value: nil)) {
                .zooKeeper(.importNodes($0, overwrites: true))
            },
        ]
    }

    private func guestCompounds() throws -> [Compound] {
        try must(.etcd(.grant(id: 7, seconds: 5)))
        try must(etcd(.put(EtcdPut(bytes("a"), filler(2), lease: 7)), .put(EtcdPut(bytes("b"), filler(2), lease: 0))))
        let puts: [EtcdTransaction.Step] = [
            .put(EtcdPut(bytes("c"), filler(5), lease: 7)),
            .delete(EtcdRange(bytes("a"), end: []), returnsPrevious: true),
            .put(EtcdPut(bytes("b"), filler(9), lease: 7)), .put(EtcdPut(bytes("d"), filler(12), lease: 0)),
        ]
        try must(.consul(createConsulSession(4000)))
        let session = ConsulSessionID(lease: LeaseID(state.revision.rawValue), secret: 5)
        func step(_ verb: ConsulStep.Verb, _ key: String) -> ConsulStep {
            ConsulStep(verb, bytes(key), value: filler(3 * key.count), session: session)
        }
        try must(.consul(.transaction([step(.lock, "a")])))
        let steps = [step(.lock, "bb"), step(.delete, "a"), step(.set, "ccc"), step(.set, "dddd")]
        return [
            compound(puts, failing: .put(EtcdPut(bytes("e"), [], lease: 8))) {
                .etcd(.transaction(EtcdTransaction(then: $0)))
            },
            compound(steps, failing: step(.unlock, "none")) { .consul(.transaction($0)) },
        ]
    }

    /// Under each limit, the operation takes effect wholly or not at all.
    private func checkLimits(within operation: Operation) throws {
        let (before, result) = (state, try hash(after: operation))
        let limits: [Setting: [UInt64]] = [
            .stateBytesMax: (0..<24).map { before.stateBytes + 40 * $0 },
            .stateNodesMax: (0..<5).map { before.nodesCount + $0 },
            .nodesChangedMax: [1, 2, 3, 4, 5], .valueBytesMax: [1, 5, 9], .keyBytesMax: [2, 4, 6],
            .keyLevelsMax: [1, 2],
        ]
        var refusalsCount = 0
        for setting in Setting.allCases {
            for limit in limits[setting] ?? [] {
                try aside {
                    begin("\(setting) of \(limit) for \(operation)")
                    try set(setting, limit)
                    apply(operation)
                    try set(setting, setting.defaultValue)
                    guard state.stateHash != result else { return }
                    refusalsCount += 1
                    try requireNoTrace(since: before, then: operation, gives: result)
                }
            }
        }
        try require(refusalsCount > 0, "no limit refuses \(operation)")
    }

    private func hash(after operation: Operation) throws -> UInt128 {
        try aside {
            let next = state.revision.rawValue + 1
            try expect(apply(operation).revision.rawValue, next, "the revision of \(operation)")
            return state.stateHash
        }
    }

    /// A trace outside the hash, such as in an index, shows when the operation is repeated or its leases end.
    private func requireNoTrace(since before: StateMachine, then operation: Operation, gives result: UInt128) throws {
        func facts(_ state: StateMachine) -> [UInt128] {
            var ended = state
            _ = ended.apply(Command(operation: .lease(.expire(state.leaseTTLs.map(\.lease)))))
            let counts = [
                state.stateBytes, state.nodesCount, state.nextNodeDeadline ?? 0, UInt64(state.unreportedChangesCount),
            ]
            return [state.stateHash, state.recomputedHash(), ended.stateHash] + counts.map { UInt128($0) }
        }
        try expect(facts(state), facts(before), "the state after a refusal of \(operation)")
        try expect(try hash(after: operation), result, "the state after a second attempt at \(operation)")
    }
}
