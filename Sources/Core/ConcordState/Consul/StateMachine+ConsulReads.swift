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
    /// All services and nodes.
    case catalog

    /// The range in which `StateMachine.consulChanges` reports the changes of this subject.
    package var range: (lower: [UInt8], upper: [UInt8]) {
        func single(_ key: [UInt8]) -> ([UInt8], [UInt8]) { (key, key + [0]) }
        return switch self {
        case .key(let key): single(ConsulSpace.key.stored(key))
        case .prefix(let prefix): ConsulSubject.range(startingWith: ConsulSpace.key.stored(prefix))
        case .session(let lease): single(ConsulSpace.session.stored(lease.recordKey))
        case .sessions: ConsulSubject.range(startingWith: ConsulSpace.session.stored([]))
        case .service(let name): ConsulSubject.range(startingWith: ServiceInstanceKey.prefix(of: name.folded))
        case .catalog: ConsulSubject.range(startingWith: ServiceInstanceKey.root)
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

    /// Returns `X-Consul-Index`. If the last change is unknown, a caller that cannot have missed it keeps its index.
    package func index(after known: UInt64) -> UInt64 {
        if isExact || newest.next >= floor { return newest.consulIndex }
        return known >= floor.rawValue ? known : current.consulIndex
    }
}

extension StateMachine {
    // MARK: Keys and sessions

    package func consulEntry(_ key: [UInt8]) -> ConsulEntry? {
        tree.nodes.record(ConsulSpace.key.stored(key))?.consulEntry
    }

    /// Visits keys in order until `visit` returns false.
    package func forEachConsulEntry(startingWith prefix: [UInt8], _ visit: (ConsulEntry) -> Bool) {
        tree.nodes.forEach(startingWith: ConsulSpace.key.stored(prefix)) { $0.consulEntry.map(visit) ?? true }
    }

    package func consulSession(_ id: ConsulSessionID) -> StoredConsulSession? { tree.consulSession(id) }

    package var consulSessions: [StoredConsulSession] {
        tree.nodes.compactMap(startingWith: ConsulSpace.session.stored([]), \.consulSession)
    }

    // MARK: The catalog

    package func consulNode(_ name: [UInt8]) -> ConsulNode? {
        tree.nodes.record(ConsulSpace.node.stored(name.folded))?.consulNode
    }

    package var consulNodes: [ConsulNode] {
        tree.nodes.compactMap(startingWith: ConsulSpace.node.stored([]), \.consulNode)
    }

    package func consulInstance(with part: ConsulPart, on node: [UInt8]) -> ServiceInstanceKey? {
        tree.services.instance(with: part, on: node).flatMap(ServiceInstanceKey.init)
    }

    /// The instances that were registered on a node through Consul's API.
    package func consulInstances(on node: [UInt8]) -> [RegisteredInstance] {
        tree.services.instances(on: node).compactMap { tree.nodes.record($0.bytes).flatMap(registeredInstance) }
    }

    package func consulInstancesCount(on node: [UInt8]) -> Int { tree.services.instancesCount(on: node) }

    /// The instances of the services that a name stands for, or of all services.
    package func consulInstances(of service: [UInt8]?) -> [RegisteredInstance] {
        let services = service.map { consulServices(named: $0) }
        return (services?.map { ServiceInstanceKey.prefix(of: $0) } ?? [ServiceInstanceKey.root]).flatMap {
            tree.nodes.compactMap(startingWith: $0, registeredInstance)
        }
    }

    // MARK: Changes

    package func lastChange(of subject: ConsulSubject) -> ConsulChange {
        var change = ConsulChange(newest: .zero, isExact: false, current: revision, floor: historyFloor)
        visit(subject) { revision, body in
            change.newest = max(change.newest, Revision(revision))
            if case .key = subject { change.isExact = body != nil }
            return true
        }
        if panicMayHaveChanged(subject) { change.newest = max(change.newest, tree.services.panicSettingRevision) }
        return change
    }

    /// Returns about how many bytes a read of the subject handles. It stops counting beyond `limit`.
    package func size(of subject: ConsulSubject, limit: Int) -> Int {
        var size = 0
        visit(subject) { _, body in
            size += body.map { $0.bytes.count + ($0.isConsul ? 256 : StateLimits.consulInstanceBytes) } ?? 64
            return size <= limit
        }
        return size
    }

    /// Returns the same for the instances that were registered on a node.
    package func size(ofNode node: [UInt8], limit: Int) -> Int {
        let least = consulInstancesCount(on: node) * StateLimits.consulInstanceBytes
        guard least <= limit else { return least }
        return tree.services.instances(on: node).reduce(least) {
            $0 + (tree.nodes.record($1.bytes)?.body.bytes.count ?? 0)
        }
    }

    /// Visits the subject's nodes, and its tombstones with `nil`, until `body` returns false.
    private func visit(_ subject: ConsulSubject, _ body: (_ revision: UInt64, Body?) -> Bool) {
        var prefixes = [subject.range.lower]
        var isSingle = false
        switch subject {
        case .key, .session: isSingle = true
        case .service(let name): prefixes = spellings(of: name)
        case .catalog: prefixes += [ConsulSpace.node.stored([]), ConsulSpace.machine.stored([])]
        case .prefix, .sessions: break
        }
        for prefix in prefixes {
            tree.nodes.forEach(startingWith: prefix) {
                (!isSingle || $0.keyCount == prefix.count) && body($0.modifyRevision, $0.body)
            }
            tree.tombstones.forEach(startingWith: prefix) {
                (!isSingle || $0.keyCount == prefix.count)
                    && body(tree.history.events.read($0.lastEvent) { $0.revision }, nil)
            }
        }
    }

    private func panicMayHaveChanged(_ subject: ConsulSubject) -> Bool {
        guard tree.services.endangered.count > 0 else { return false }
        guard case .service(let name) = subject else { return subject == .catalog }
        return spellings(of: name).contains { panicMayHaveChanged(.children(Key($0.dropLast())), since: .zero) }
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
        let keys = (first..<end).compactMap { number in
            tree.history.events.read(number) { event -> Key? in
                if event.body.mayBeInstance { return Key(event.body.key.bytes.folded) }
                guard event.body.isConsul else { return nil }
                let isInCatalog = [.node, .machine].contains(ConsulSpace(of: event.body.bytes))
                return isInCatalog ? Key(ServiceInstanceKey.root) : event.body.sharedKey
            }
        }
        return (keys, end == tree.history.next)
    }
}
