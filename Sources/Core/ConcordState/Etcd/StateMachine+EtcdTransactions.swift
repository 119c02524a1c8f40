import ConcordBytes
package import ConcordModel

// etcd's transactions. All comparisons, nested ones too, see the old state. They choose a path, which is checked as a
// whole before its first write, so that no write can fail.

/// The steps that the comparisons have chosen, in order.
private struct ChosenPath {
    enum Part {
        /// The next `count` parts at this depth belong to the transaction.
        case transaction(succeeded: Bool, count: Int)
        case step(EtcdTransaction.Step)
    }

    private(set) var parts: [Part] = []

    mutating func add(_ transaction: EtcdTransaction, in tree: Tree, _ budget: inout StepBudget)
        throws(StepBudgetExceeded)
    {
        var succeeded = true
        for comparison in transaction.comparisons where succeeded { succeeded = try tree.holds(comparison, &budget) }
        let steps = succeeded ? transaction.success : transaction.failure
        parts.reserveCapacity(parts.count + 1 + steps.count)
        parts.append(.transaction(succeeded: succeeded, count: steps.count))
        for step in steps {
            if case .nested(let nested) = step { try add(nested, in: tree, &budget) } else { parts.append(.step(step)) }
        }
    }

    /// Arranges the results of the steps, which are in reverse order, as the transactions are nested.
    func response(from position: inout Int, taking results: inout [EtcdResponse]) -> EtcdResponse {
        position += 1
        guard case .transaction(let succeeded, let count) = parts[position - 1] else { return results.removeLast() }
        return .transaction(succeeded: succeeded, (0..<count).map { _ in response(from: &position, taking: &results) })
    }

    func response(of results: consuming [EtcdResponse]) -> EtcdResponse {
        var position = 0
        results.reverse()
        return response(from: &position, taking: &results)
    }
}

extension StateMachine {
    /// Answers a transaction without writes.
    /// - Returns: `nil` if the budget did not suffice.
    package func answer(_ transaction: EtcdTransaction, _ budget: inout StepBudget) -> Result<EtcdResponse, EtcdRule>? {
        var path = ChosenPath()
        guard (try? path.add(transaction, in: tree, &budget)) != nil else { return nil }
        if let rule = brokenRule(ofReadsIn: path) { return .failure(rule) }
        var results: [EtcdResponse] = []
        var keysLeft = returnedKeysMax
        for case .step(.read(let read)) in path.parts {
            guard let result = try? self.read(read, header: etcdRevision, &keysLeft, &budget) else { return nil }
            guard keysLeft >= 0 else { return .success(.tooLarge) }
            results.append(result)
        }
        return .success(path.response(of: results))
    }

    /// - Parameter isAnswered: whether a client of this member waits for the result. Other members skip the reads.
    mutating func perform(_ transaction: EtcdTransaction, _ change: ChangeContext, isAnswered: Bool)
        throws(RefusalError)
        -> Outcome
    {
        // Every member must refuse alike, so this budget depends on the keys alone.
        var budget = StepBudget(steps: StateMachine.stepsMax(keys: tree.etcdKeysCount), turnSteps: turnStepsLeft)
        defer { noteSpent(budget) }
        var path = ChosenPath()
        guard (try? path.add(transaction, in: tree, &budget)) != nil else { throw RefusalError(.tooLarge) }
        budget = StepBudget(steps: etcdStepsMax, turnSteps: budget.turnStepsLeft)
        // For a plain Put, etcd looks for the lease before the key.
        if let put = transaction.plainPut, put.lease != 0, tree.leases.etcdLease(put.lease) == nil {
            throw RefusalError(EtcdRule.leaseNotFound)
        }
        try check(path, change)
        let eventsBefore = tree.history.next
        var header: UInt64 { tree.history.next == eventsBefore ? change.revision - 1 : change.revision }
        var results: [EtcdResponse] = []
        var keysLeft = isAnswered ? returnedKeysMax : -1
        for case .step(let step) in path.parts {
            switch step {
            case .read(let read) where keysLeft >= 0:
                if let result = try? self.read(read, header: header, &keysLeft, &budget) {
                    results.append(result)
                } else {
                    keysLeft = -1
                }
            case .put(let put):
                let previous = tree.put(put, change)
                guard keysLeft >= 0 else { continue }
                results.appendToFew(
                    .put(revision: change.revision, previous: put.returnsPrevious ? previous.map { [$0] } ?? [] : []))
            case .delete(let range, let returnsPrevious):
                let (count, previous) = tree.delete(range, returning: returnsPrevious && keysLeft >= 0, change)
                if keysLeft >= 0 { results.append(.delete(revision: header, count: count, previous: previous)) }
            case .read, .nested: break
            }
        }
        if header == change.revision { revision = Revision(change.revision) }
        var outcome = outcome(.etcdChanged, number: nil)
        if isAnswered { outcome.details = .etcd(keysLeft >= 0 ? path.response(of: results) : .tooLarge) }
        return outcome
    }

    /// The work after which the reads of a transaction are given up. Any single range needs less, unless it sorts
    /// very many long values that begin alike.
    package var etcdStepsMax: Int {
        StateMachine.stepsMax(keys: tree.etcdKeysCount + tree.tombstones.count + tree.history.events.count / 8)
    }

    /// A pass may sort the keys.
    private static func stepsMax(keys: UInt64) -> Int {
        let pass = Int(keys) * (StateLimits.stepsPerEtcdKey + StateLimits.stepsPerNode)
        return StateLimits.etcdExtraStepsMax + StateLimits.etcdPassesMax * pass
    }

    /// Any single range fits.
    private var returnedKeysMax: Int {
        StateLimits.etcdReturnedKeysMax + Int(tree.etcdKeysCount + tree.tombstones.count)
    }

    private func read(_ read: EtcdRead, header: UInt64, _ keysLeft: inout Int, _ budget: inout StepBudget)
        throws(StepBudgetExceeded) -> EtcdResponse
    {
        let past = read.revision > 0 && read.revision < header ? UInt64(read.revision) : nil
        let result = try tree.read(read, at: past, header: header, &budget)
        if case .read(_, let found, _, _) = result { keysLeft -= found.count }
        return result
    }

    private func brokenRule(ofReadsIn path: ChosenPath) -> EtcdRule? {
        for case .step(.read(let read)) in path.parts where read.revision != 0 && read.revision != etcdRevision {
            if read.revision > etcdRevision { return .futureRevision }
            if read.revision < tree.etcd.floor { return .compacted }
        }
        return nil
    }

    private func check(_ path: ChosenPath, _ change: ChangeContext) throws(RefusalError) {
        var (created, added, removed) = (UInt64(0), 0, 0)
        var (writes, areLeased) = ([NodeGrowth](), true)
        for case .step(.put(let put)) in path.parts {
            let key = EtcdRange.stored(put.key)
            let old = tree.nodes.record(key, key.count)?.body
            if old == nil, put.keepsValue || put.keepsLease { throw RefusalError(.keyNotFound) }
            if put.lease != 0, tree.leases.etcdLease(put.lease) == nil { throw RefusalError(EtcdRule.leaseNotFound) }
            let kept = put.keepsValue ? old?.keyValue(created: 0, modified: 0, version: 0).valueRange.count : nil
            let isLeased = put.keepsLease ? old?.hasLease == true : put.lease != 0
            created += old == nil ? 1 : 0
            let size = key.count + (kept ?? put.content.range.count) + (isLeased ? 16 : 0)
            if tree.hasQuotas { writes.append(NodeGrowth(Key(key), from: old?.bytes.count, to: size)) }
            areLeased = areLeased && isLeased
            added += size
            removed += old?.bytes.count ?? 0
        }
        if let rule = brokenRule(ofReadsIn: path) { throw RefusalError(rule) }
        try tree.checkQuotas(writes, change)
        // A key that is put twice is counted twice, which must not free more than there is.
        try tree.checkCapacity(
            nodes: created, bytesAdded: added, bytesRemoved: min(removed, added),
            reserve: Reserve(bodyBytes: added, isTransient: areLeased), settings, change)
    }
}

extension Tree {
    /// - Returns: the version that was replaced.
    fileprivate mutating func put(_ put: EtcdPut, _ change: ChangeContext) -> EtcdKeyValue? {
        let key = Key(EtcdRange.stored(put.key))
        let location = nodes.find(key.storage)
        let old = location.map { nodes.read($0) { $0.keyValue } }
        let id = put.keepsLease ? old?.lease ?? 0 : put.lease
        let value = put.keepsValue ? old?.content ?? SharedBytes([]) : put.content
        let body = Body(
            etcdKey: key.storage, value: value,
            lease: leases.etcdLease(id).map { (id, $0) })
        if let location {
            _ = replace(location, key, with: body, attributes: nil, change)
        } else {
            _ = create(key, with: body, attributes: nil, isCounted: false, change)
        }
        return old
    }

    fileprivate mutating func delete(_ range: EtcdRange, returning: Bool, _ change: ChangeContext)
        -> (count: UInt64, previous: [EtcdKeyValue])
    {
        let (lower, upper) = (range.lower, Key(range.upper))
        var result = (count: UInt64(0), previous: [EtcdKeyValue]())
        while let node = nodes.record(at: nodes.seek(lower)), node.body.sharedKey < upper {
            if returning { result.previous.append(node.keyValue) }
            remove(node.body.key, change)
            result.count += 1
        }
        return result
    }
}

extension RefusalError {
    init(_ rule: EtcdRule) { self.init(.etcdRule, number: UInt64(rule.rawValue)) }
}
