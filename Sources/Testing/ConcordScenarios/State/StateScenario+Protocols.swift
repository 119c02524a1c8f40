import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Rules of the commands for etcd's, Consul's and ZooKeeper's clients that drawn commands seldom meet.
extension StateScenario {
    private func response(to transaction: EtcdTransaction) -> EtcdResponse? {
        if case .etcd(let response) = apply(.etcd(.transaction(transaction))).details { response } else { nil }
    }

    func importing(_ key: String, _ valueCount: Int) -> Operation {
        var step = EtcdImport()
        step.begins = true
        step.keys = [
            EtcdKeyValue(key: bytes(key), value: filler(valueCount), created: 1, modified: 1, version: 1, lease: 0)
        ]
        step.finalRevision = 1
        return .etcd(.importing(step))
    }

    func checkEtcdRules() throws {
        let (key, value) = (bytes("k"), filler(1 + below(9)))
        try must(.etcd(.grant(id: 7, seconds: 5)))
        let lease = state.etcdLease(7).map { Int64($0.rawValue) }
        try expect(try must(.etcd(.revoke(id: 7))), lease, "the revoked lease")

        try must(etcd(.put(EtcdPut(key, value))))
        let longer = EtcdComparison(EtcdRange(key), .value, .greater, value: value.dropLast())
        try expect(response(to: EtcdTransaction(if: [longer])), .transaction(succeeded: true, []), "a longer value")

        let delete = EtcdTransaction.Step.delete(EtcdRange(key), returnsPrevious: false)
        try must(etcd(delete, .put(EtcdPut(key, [])), delete))
        var cursor = EtcdEventCursor(state, from: state.etcdRevision, through: state.etcdRevision)
        let previous = (0..<3).map { _ in cursor.advance()?.previous?.value }
        try expect(previous, [value[...], nil, value[...]], "the values before a revision")

        // The events of the deleted key would not lead up to the imported one.
        let next = state.revision.next
        try must(importing("k", 1))
        try expect(state.historyFloor, next, "the floor after an import")
    }

    func checkSortedValues() throws {
        let common = filler(below(30))
        let values = (0..<12).map { _ in common + (0..<below(10)).map { _ in draw([0, 0, 1, 255] as [UInt8]) } }
        for (key, value) in values.enumerated() {
            try must(etcd(.put(EtcdPut([1] + filler(key), value))))
        }
        var read = EtcdRead(EtcdRange(prefix: [1]))
        read.target = .value
        read.order = .ascending
        guard case .transaction(_, let steps) = response(to: EtcdTransaction(then: [.read(read)])),
            case .read(_, let found, _, _) = steps[0]
        else { throw Violation("a sorted read has no result") }
        try expect(found.map { Array($0.value) }, values.sorted { $0.lexicographicallyPrecedes($1) }, "the order")
    }

    /// The comparisons of a transaction have 3 million steps, and its reads have as many again.
    func checkEtcdBudgets() throws {
        let (key, value) = (bytes("k"), filler(1 << 20))
        for _ in 0..<2000 { try must(put("/p")) }
        try must(etcd(.put(EtcdPut(key, value))))
        var past = EtcdRead(EtcdRange(prefix: key))
        past.isCountOnly = true
        past.revision = 1
        func transaction(comparisons: Int, reads: Int) -> EtcdTransaction {
            EtcdTransaction(
                if: Array(repeating: EtcdComparison(EtcdRange(key), .value, .equal, value: value), count: comparisons),
                then: Array(repeating: .read(past), count: reads))
        }
        try refuses(.etcd(.transaction(transaction(comparisons: 183, reads: 0))), .tooLarge)
        guard case .transaction(true, _) = response(to: transaction(comparisons: 182, reads: 20)) else {
            throw Violation("the comparisons have used up the steps of the reads")
        }
        // With fewer keys, a count would look at those instead of the events.
        for number in 0..<300 { try must(etcd(.put(EtcdPut(key + bytes("\(number)"), [])))) }
        try expect(response(to: transaction(comparisons: 0, reads: 1600)), .tooLarge, "reads beyond the budget")
    }

    /// Granting a million leases would take too long. The quota of bytes is checked second, and refuses them instead.
    func checkEtcdLeaseLimit() throws {
        var step = EtcdImport()
        step.begins = true
        step.leases = (1...1_000_000).map { EtcdImport.Lease(id: $0, seconds: 5) }
        try set(.stateBytesMax, 1)
        try expect(refusal(apply(.etcd(.importing(step))))?.code, .noSpace, "a million leases")
        step.leases.append(EtcdImport.Lease(id: -1, seconds: 5))
        let number = refusal(apply(.etcd(.importing(step))))?.number
        try expect(number, UInt64(EtcdRule.tooManyLeases.rawValue), "one lease more")
    }

    func checkConsulRules() throws {
        let key = filler(ConsulLimits.keyBytesMax)
        let steps = [ConsulStep(.set, key), ConsulStep(.deleteTree, filler(1)), ConsulStep(.get, key)]
        let failure = ConsulResult.failures([ConsulFailure(step: 2, .missing)])
        try expect(apply(.consul(.transaction(steps))).details, .consul(failure), "reading a key after its deletion")
        try must(.consul(.transaction([steps[0]])))
        try expect(try reloaded().consulEntry(key)?.key.count, key.count, "the longest key in a loaded state")

        try must(register(instance("web"), lease: try grant()))
        for operation in [.consul(registerWithConsul("1")), Operation.service(.deregister(instance("web"), nil))] {
            try refuses(operation, .serviceRule, ServiceRule.instanceIsLeased.rawValue)
        }
    }

    func checkZooKeeperRules() throws {
        let session = try openSession()
        var node = ImportedNode(key: path("/a"), value: nil)
        node.nextSequence = 5
        for operation in [put("/a/b"), .zooKeeper(.importNodes([node], overwrites: true))] { try must(operation) }
        let creation = ZNodeCreation(key: path("/a/n"), value: nil, isSequential: true)
        try expect(failure(of: .create(creation), in: session), nil, "a sequential creation")
        try require(state.node(path("/a/n0000000005")) != nil, "an imported sequence is not continued")
        try must(.pathGuard(.set(path("/a"), lock: path("/l"))))
        try expect(failure(of: .delete(path("/a/b"), version: -1), in: session), .noAuth, "a guarded deletion")

        // An origin does not identify the operation, so its stored refusal may name a step that a resend lacks.
        let origin = Origin(member: 1, boot: 1, sequence: 1, done: 0)
        let codes = [[node], []].map {
            refusal(apply(.zooKeeper(.importNodes($0, overwrites: true)), origin: origin))?.code
        }
        try expect(codes, [.guarded, .guarded], "the refusals of an import")
    }

    func checkRaisedRevision() throws {
        let least = Revision(ZNodeLimits.raisedRevisionMax >> (seed % 40))
        try must(.raiseFeatureLevel(ZNodeLimits.raiseFeatureLevel - 1))
        try require(refusal(apply(.zooKeeper(.raiseRevision(least)))) != nil, "an older level has raised the revision")
        try must(.raiseFeatureLevel(ZNodeLimits.raiseFeatureLevel))
        let session = try openSession()
        try must(put("/a"))
        for revision in [least, least, Revision(1)] {
            try must(.zooKeeper(.raiseRevision(revision)))
            try expect(state.revision, least, "the raised revision")
            let loaded = try load(try contents().image, featureLevelMax: state.featureLevel).get()
            try expect(loaded.stateHash, state.stateHash, "the hash of a loaded state")
        }
        try expect(failure(of: .setValue(path("/a"), [1], version: 0), in: session), nil, "an older session's write")
        try expect(state.revision, least.next, "the revision of the next write")
    }

    func openSession() throws -> SessionAttachment {
        try must(.zooKeeper(.openSession(ttlMilliseconds: 5000, passwordDigest: filler(32))))
        return SessionAttachment(session: LeaseID(state.revision.rawValue), number: 1)
    }

    func failure(of step: ZNodeStep, in session: SessionAttachment) -> ZooKeeperError? {
        let outcome = apply(.zooKeeper(.write(SessionWrite(attachment: session, identities: [], requests: [[step]]))))
        switch outcome.znodeResults.first {
        case .applied: return nil
        case .failed(_, let error): return error
        case nil: return .sessionExpired
        }
    }
}
