import ConcordBytes
package import ConcordModel

/// What an index of Consul's API belongs to.
package enum ConsulSubject: Hashable, Sendable {
    case key([UInt8])
    case prefix([UInt8])
    case session(LeaseID)
    case sessions
    /// The instances of a service, in any spelling of its name.
    case service([UInt8])
    /// A node and the instances on it.
    case node([UInt8])
    /// All nodes, without what is on them.
    case nodes
    /// All services and nodes.
    case catalog

    /// Where `StateMachine.consulChanges` reports the changes of this subject: at this key, or at all that start with it.
    var key: [UInt8] {
        switch self {
        case .key(let key), .prefix(let key): ConsulSpace.key.stored(key)
        case .session(let lease): ConsulSpace.session.stored(lease.recordKey)
        case .sessions: ConsulSpace.session.stored([])
        case .service(let name): ServiceInstanceKey.prefix(of: name.folded)
        case .node(let name): ConsulSpace.node.stored(name.folded)
        case .nodes: ConsulSpace.machine.stored([])
        case .catalog: ServiceInstanceKey.root
        }
    }

    package var range: (lower: [UInt8], upper: [UInt8]) {
        let key = key
        return switch self {
        case .prefix, .sessions: ConsulSubject.range(startingWith: key)
        case .key, .session, .service, .node, .nodes, .catalog: (key, key + [0])
        }
    }

    /// - Parameter prefix: has a byte below 0xFF.
    static func range(startingWith prefix: [UInt8]) -> (lower: [UInt8], upper: [UInt8]) {
        (prefix, EtcdRange(prefix: prefix).end)
    }
}

/// When a subject last changed, as far as one state knows.
package struct ConsulChange: Sendable {
    fileprivate var newest: Revision
    /// Whether no later deletion can have left the history.
    fileprivate var isExact: Bool
    fileprivate let current: Revision
    fileprivate let floor: Revision

    /// Whether the subject may have changed after this revision.
    package func mayFollow(_ revision: Revision) -> Bool { newest > revision || !isExact && revision.next < floor }

    /// Returns `X-Consul-Index`. If the last change is unknown, a caller that cannot have missed it keeps its index.
    package func index(after known: UInt64) -> UInt64 {
        if isExact || newest.next >= floor { return newest.consulIndex }
        return known >= floor.rawValue ? known : current.consulIndex
    }
}

extension StateMachine {
    package func lastChange(of subject: ConsulSubject, _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> ConsulChange
    {
        var change = ConsulChange(newest: .zero, isExact: false, current: revision, floor: historyFloor)
        switch subject {
        case .key, .session:
            let node = tree.nodes.record(subject.key)
            change.newest = Revision(
                node?.modifyRevision ?? tree.tombstones.record(subject.key).map(tree.revision) ?? 0)
            if case .key = subject { change.isExact = node != nil }
        case .prefix, .sessions: change.newest = Revision(try tree.newestChange(startingWith: subject.key, &budget))
        case .service, .node, .nodes, .catalog:
            change.newest = tree.services.catalogChanges.newest(of: subject, floor: tree.history.floor)
            if panicMayHaveChanged(subject) { change.newest = max(change.newest, tree.services.panicSettingRevision) }
        }
        return change
    }

    private func panicMayHaveChanged(_ subject: ConsulSubject) -> Bool {
        guard tree.services.endangered.count > 0 else { return false }
        guard case .service(let name) = subject else { return subject == .catalog }
        return spellings(of: name).contains { tree.services.endangered.find($0 + [Key.separator]) != nil }
    }

    /// Reads up to `limit` events after a revision, without the first `skipped`, and returns their places among the
    /// ranges of the subjects.
    /// - Returns: `nil` if any subject may have changed.
    package func consulChanges(after revision: Revision, skipped: Int, limit: Int) -> (keys: [Key], isComplete: Bool)? {
        guard revision <= self.revision, revision.next >= historyFloor,
            tree.services.endangered.count == 0 || tree.services.panicSettingRevision <= revision
        else { return nil }
        let first = min(tree.history.firstNumber(after: revision.rawValue) + UInt64(skipped), tree.history.next)
        let end = min(first + UInt64(limit), tree.history.next)
        var keys: [Key] = []
        for number in first..<end {
            tree.history.events.read(number) { event in
                if event.body.mayBeInstance || event.body.isCatalogNode {
                    keys += CatalogChanges.subjects(before: event.before, after: event.after).map { Key($0.key) }
                } else if event.body.isConsul {
                    keys.append(event.body.sharedKey)
                }
            }
        }
        return (keys, end == tree.history.next)
    }
}

extension Tree {
    fileprivate func revision(of deletion: TombstoneRecord) -> UInt64 {
        history.events.read(deletion.lastEvent) { $0.revision }
    }

    /// Returns the revision of the last change of these keys, or a lower one if that has left the history. It looks at
    /// the keys and at the newest events by turns, and ends with whichever tells first.
    fileprivate func newestChange(startingWith prefix: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> UInt64
    {
        var (living, dead) = (RangeScan(nodes, startingWith: prefix), RangeScan(tombstones, startingWith: prefix))
        var (newest, number) = (UInt64(0), history.next - 1)
        while let changed = living.next()?.modifyRevision ?? dead.next().map(revision) {
            try budget.spend(StateLimits.stepsPerEtcdKey + prefix.count / StateLimits.comparedBytesPerStep)
            newest = max(newest, changed)
            guard history.events.contains(number) else { break }
            let (at, body) = history.events.read(number) { ($0.revision, $0.body) }
            if at <= newest { break }
            if body.keyCount >= prefix.count, body.bytes.matches(bytes: prefix, in: 0..<prefix.count) { return at }
            number -= 1
        }
        return newest
    }
}
