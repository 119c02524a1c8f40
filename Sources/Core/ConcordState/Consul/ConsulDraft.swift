import ConcordModel

/// Runs the steps of a transaction without changing the tree. Each step sees the effects of those before it.
struct ConsulDraft {
    enum Effect {
        case put(ConsulEntry)
        case delete([UInt8])
        case deleteTree([UInt8])
    }

    private(set) var effects: [Effect] = []
    private(set) var failures: [ConsulFailure] = []
    private var entries: [ConsulEntry] = []
    /// The keys that were written or deleted, which take precedence over `deletedPrefixes`.
    private var changed: [Key: ConsulEntry?] = [:]
    private var deletedPrefixes: [[UInt8]] = []
    /// The index of the writes.
    private let index: UInt64
    /// How many more keys `getTree` may visit. Once this is negative, it does nothing.
    private var keysLeft: Int
    /// What `getTree` spends from. It also does nothing once this is used up.
    private(set) var budget: StepBudget

    /// - Parameter listsKeys: false if nobody waits for the result.
    init(_ steps: [ConsulStep], on tree: Tree, index: UInt64, listsKeys: Bool, _ budget: StepBudget) {
        self.budget = budget
        self.index = index
        keysLeft = listsKeys ? StateLimits.etcdReturnedKeysMax + Int(tree.nodes.count) : -1
        // Consul looks at the lock delays first, and then reports nothing else.
        for (position, step) in steps.enumerated() where step.verb == .lock {
            guard tree.nodes.find(ConsulSpace.delay.stored(step.key)) != nil else { continue }
            failures.append(ConsulFailure(step: position, .lockDelay))
        }
        guard failures.isEmpty else { return }
        for (position, step) in steps.enumerated() {
            do { try run(step, on: tree) } catch { failures.append(ConsulFailure(step: position, error)) }
        }
    }

    var result: ConsulResult { !failures.isEmpty ? .failures(failures) : keysLeft < 0 ? .tooLarge : .entries(entries) }

    private mutating func run(_ step: ConsulStep, on tree: Tree) throws(ConsulFailure.Reason) {
        let old = entry(step.key, in: tree)
        switch step.verb {
        case .set: put(step, over: old, session: old?.session, lockIndex: 0)
        case .cas:
            guard step.index == old?.modifyIndex ?? 0 else { throw .staleIndex }
            put(step, over: old, session: old?.session, lockIndex: 0)
        case .lock:
            guard let session = step.session else { throw .noSession }
            guard tree.consulSession(session) != nil, tree.leases.record(session.lease)?.isRenewable == true else {
                throw .invalidSession
            }
            guard old?.session == nil || old?.session == session else { throw .heldByOther }
            put(step, over: old, session: session, lockIndex: (old?.lockIndex ?? 0) &+ (old?.session == nil ? 1 : 0))
        case .unlock:
            guard step.session != nil else { throw .noSession }
            guard let old, old.session == step.session else { throw .notHeld }
            put(step, over: old, session: nil, lockIndex: old.lockIndex)
        case .delete, .deleteCAS:
            guard let old else { return }
            guard step.verb == .delete || old.modifyIndex == step.index else { throw .staleIndex }
            changed[Key(step.key)] = .some(nil)
            effects.append(.delete(step.key))
        case .deleteTree:
            changed = changed.filter { !$0.key.bytes.starts(with: step.key) }
            deletedPrefixes.append(step.key)
            effects.append(.deleteTree(step.key))
        case .getTree: if (try? list(step.key, in: tree)) == nil { keysLeft = -1 }
        case .checkNotExists: guard old == nil else { throw .exists }
        case .get, .checkIndex, .checkSession:
            guard var found = old else { throw .missing }
            if step.verb == .checkIndex, found.modifyIndex != step.index { throw .otherIndex(found.modifyIndex) }
            if step.verb == .checkSession, found.session != step.session { throw .otherSession(found.session) }
            if step.verb != .get { found.value = [] }
            entries.append(found)
        }
    }

    private func entry(_ key: [UInt8], in tree: Tree) -> ConsulEntry? {
        if let known = changed[Key(key)] { return known }
        return isDeleted(key[...]) ? nil : tree.nodes.record(ConsulSpace.key.stored(key))?.consulEntry
    }

    private func isDeleted(_ key: ArraySlice<UInt8>) -> Bool { deletedPrefixes.contains { key.starts(with: $0) } }

    /// As in Consul, a write that is no lock or unlock keeps the session but resets the lock index.
    private mutating func put(_ step: ConsulStep, over old: ConsulEntry?, session: ConsulSessionID?, lockIndex: UInt64)
    {
        var entry = ConsulEntry(key: step.key[...], value: step.value[...], flags: step.flags)
        entry.session = session
        entry.lockIndex = lockIndex
        entry.createIndex = old?.createIndex ?? index
        entry.modifyIndex = old?.modifyIndex ?? 0
        if entry != old {
            entry.modifyIndex = index
            changed[Key(step.key)] = entry
            effects.append(.put(entry))
        }
        entry.value = []
        entries.append(entry)
    }

    private mutating func list(_ prefix: [UInt8], in tree: Tree) throws(StepBudgetExceeded) {
        guard keysLeft >= 0, failures.isEmpty else { return }
        var (left, budget) = (keysLeft, budget)
        defer { self.budget = budget }
        try budget.spend(scanning: changed.count * prefix.count)
        var found = changed.values.compactMap { $0 }.filter { $0.key.starts(with: prefix) }
        let needsSorting = !found.isEmpty
        let passesCount = deletedPrefixes.count + (changed.isEmpty ? 0 : 1)
        try tree.nodes.forEach(startingWith: ConsulSpace.key.stored(prefix), &budget) { node, budget in
            try budget.spend(scanning: passesCount * node.keyCount)
            if let entry = node.consulEntry, !isDeleted(entry.key),
                changed.isEmpty || changed[Key(Array(entry.key))] == nil
            {
                found.append(entry)
            }
            left -= 1
            return left >= 0
        }
        keysLeft = left
        entries += needsSorting ? try budget.sorted(found) { Array($0.key) } : found
    }
}
