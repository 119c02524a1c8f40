import ConcordBytes
import ConcordModel
import ConcordState
import Testing

/// Runs random transactions on the state machine and on `NaiveTree`.
@Suite struct TransactionModelTests {
    private static let paths = ["/a", "/a-", "/a/1", "/a/2", "/a/1/1", "/b", "/b/1"]

    @Test(arguments: 0..<Sweep.size(UInt64(200), short: 20))
    func `random transactions agree with a naive model, also when replayed from an image`(seed: UInt64) throws {
        var (random, machine, model) = (SeededRandom(seed: seed), StateMachine.withLeases, NaiveTree())
        var answered: [(Command, Outcome)] = []
        for number in 0..<UInt8(100) {
            let transaction = Transaction(
                comparisons: (0..<random.below(2)).map { _ in
                    .init(Key(text: path(&random)), .less, .version(random.below(4)))
                }, success: (0..<random.below(7)).map { _ in step(&random) },
                failure: (0..<random.below(4)).map { _ in step(&random) })
            let command = Command(operation: .transaction(transaction), retry: .key([number]))
            let before = machine.revision
            let (outcome, expected) = (machine.apply(command), model.apply(transaction))
            let verdict = outcome.refusal.map { NaiveTree.refusal($0.code, step: $0.step) } ?? outcome.verdict
            try #require(verdict == expected && outcome.revision.rawValue == model.revision, "\(transaction)")
            let changed = before.rawValue == model.revision ? [] : model.changes(of: model.revision).keys.sorted()
            try #require(machine.events(after: before, limit: 1000).map(\.key).sorted() == changed)
            answered.append((command, outcome))
            if random.chance(percent: 5) { machine = try machine.reloaded() }
        }
        machine = try machine.reloaded()
        for revision in 0...model.revision {
            let nodes = machine.page("/", .subtree, .values, at: revision)?.nodes
            try #require(nodes == model.list(.root, .subtree, at: revision, withValue: true))
        }
        for case (let command, var outcome) in answered {
            outcome.replayed = true
            let again = machine.apply(command)
            try #require(again == outcome)
        }
        let refusals = answered.count { $1.code != nil }
        #expect((5...80).contains(refusals) && model.revision > 10)
    }

    private func path(_ random: inout SeededRandom) -> String {
        Self.paths[Int(random.below(UInt64(Self.paths.count)))]
    }

    private func step(_ random: inout SeededRandom) -> Transaction.Step {
        let path = path(&random)
        let key = Key(text: path)
        switch random.below(14) {
        case 0...4: return .put(path, "\(random.below(100))")
        case 5...7: return .delete(path)
        case 8, 9: return .sequential(path)
        case 10: return .write(.increment(IncrementOperation(key: key, amount: 1)))
        case 11: return .write(.put(PutOperation(key: key, value: nil, condition: .absent)))
        case 12: return .get(key)
        default:
            return .list(
                .init(key: key, scope: random.chance(percent: 50) ? .children : .subtree, withValues: true, limit: 2))
        }
    }
}

extension NaiveTree {
    fileprivate static func refusal(_ code: RefusalCode, step: UInt16?) -> Outcome.Verdict {
        var refusal = Refusal(code)
        refusal.step = step
        return .refused(refusal)
    }

    /// Runs the writes one by one on a copy, and derives the new revision from the copy's final nodes.
    fileprivate mutating func apply(_ transaction: Transaction) -> Outcome.Verdict {
        let holds = transaction.comparisons.allSatisfy { comparison in
            if case .version(let bound) = comparison.operand {
                nodes[comparison.key]?.version ?? 0 < bound
            } else {
                false
            }
        }
        let steps = zip(
            UInt16(holds ? 0 : transaction.success.count)..., holds ? transaction.success : transaction.failure)
        var (copy, written) = (self, [UInt16: OperationResult]())
        for case (let position, .write(let operation, _)) in steps {
            switch copy.apply(operation, nodesChangedMax: 10_000) {
            case .refused(let code): return Self.refusal(code, step: position)
            case .applied(let result):
                written[position] = OperationResult(
                    status: result.status, key: result.key, node: nil, number: result.number)
            }
        }
        if !written.isEmpty { commit(copy.nodes) }
        let results = steps.map { position, step in
            var result = written[position] ?? read(step)
            result.step = position
            return result
        }
        return .applied(
            [OperationResult(status: holds ? .comparisonsHeld : .comparisonFailed, key: .root, node: nil)] + results)
    }

    private mutating func commit(_ target: [Key: Entry]) {
        let (old, toggled) = (nodes, Set(nodes.keys).symmetricDifference(target.keys))
        revision += 1
        nodes = target
        for (key, last) in target {
            var entry =
                old[key]
                ?? Entry(
                    createRevision: revision, modifyRevision: 0, version: 0, childRevision: revision, isCounted: true)
            (entry.value, entry.sequence, entry.childrenCount) = (last.value, last.sequence, last.childrenCount)
            if last.modifyRevision >= revision { (entry.modifyRevision, entry.version) = (revision, entry.version + 1) }
            for child in toggled where child.parent == key {
                (entry.childRevision, entry.childVersion) = (revision, entry.childVersion + 1)
            }
            nodes[key] = entry
        }
        past.append(nodes)
    }

    private func read(_ step: Transaction.Step) -> OperationResult {
        switch step {
        case .write: preconditionFailure("a write has no result")
        case .get(let key):
            return OperationResult(
                status: nodes[key] == nil ? .missing : .found, key: key, node: node(key, at: revision))
        case .list(let listing):
            guard nodes[listing.key] != nil else {
                return OperationResult(status: .missing, key: listing.key, node: nil)
            }
            let all = list(listing.key, listing.scope, at: revision, withValue: true)
            var result = OperationResult(
                status: .listed, key: listing.key, node: nil, number: all.count > listing.limit ? 1 : nil)
            result.nodes = Array(all.prefix(listing.limit))
            return result
        }
    }
}
