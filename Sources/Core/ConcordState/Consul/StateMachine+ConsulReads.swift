package import ConcordBytes
package import ConcordModel

/// Which instances a read of Consul's catalog needs.
package enum ConsulSelection: Sendable {
    case all
    /// Those of the services that a name stands for.
    case service([UInt8])
    /// Those that the catalog shows on a node.
    case node([UInt8])
    /// Those that were registered on a node through Consul's API.
    case registered(on: [UInt8])
    /// Those with a check that does not pass.
    case troubled
    /// One for each list of tags that a service has.
    case distinctTags
}

extension StateMachine {
    /// The limit of one read through Consul's API. Without a selection, any read needs less.
    /// - Parameter extra: the steps beyond those that grow with the state.
    package func consulStepsMax(extra: Int) -> Int {
        let records = Int(tree.nodes.count + tree.tombstones.count) * StateLimits.consulStepsPerRecord
        return extra + records + Int(tree.bytes) * StateLimits.consulStepsPerByte
    }

    // MARK: Keys and sessions

    package func consulEntry(_ key: [UInt8]) -> ConsulEntry? {
        tree.nodes.record(ConsulSpace.key.stored(key))?.consulEntry
    }

    /// Visits keys in order until `visit` returns false.
    package func forEachConsulEntry(
        startingWith prefix: [UInt8], _ budget: inout StepBudget,
        _ visit: (ConsulEntry, inout StepBudget) throws -> Bool
    ) throws(StepBudgetExceeded) {
        try tree.nodes.forEach(startingWith: ConsulSpace.key.stored(prefix), &budget) { node, budget in
            try node.consulEntry.map { try visit($0, &budget) } ?? true
        }
    }

    /// Visits keys in order until `visit` returns false. Those with the separator after the prefix are cut behind it, and
    /// visited once.
    package func forEachConsulKey(
        startingWith prefix: [UInt8], separator: [UInt8], _ budget: inout StepBudget,
        _ visit: (SharedBytes, inout StepBudget) throws -> Bool
    ) throws {
        let stored = ConsulSpace.key.stored(prefix)
        var scan = RangeScan(tree.nodes, startingWith: stored)
        while let record = scan.next() {
            var end = record.keyCount
            if !separator.isEmpty, separator.count <= end - stored.count,
                let start = try budget.firstIndex(of: separator, in: record.keyBytes[stored.count..<end])
            {
                end = start + separator.count
                scan.skip(past: record.keyBytes[..<end])
            }
            try budget.spend(visiting: record)
            try budget.spend(scanning: end)
            guard try visit(SharedBytes(record.keyBytes, in: 2..<end), &budget) else { return }
        }
    }

    package func consulSession(_ id: ConsulSessionID) -> StoredConsulSession? { tree.consulSession(id) }

    package func consulSessions(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [StoredConsulSession] {
        try tree.decodeNodes(startingWith: ConsulSpace.session.stored([]), &budget, \.consulSession)
    }

    package func consulSessions(on node: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> [StoredConsulSession]
    {
        var found: [StoredConsulSession] = []
        try tree.services.catalog.sessions.forEach(startingWith: node.folded + [0], &budget) { record, budget in
            guard let stored = tree.nodes.record(record.target), let session = stored.consulSession else { return true }
            try budget.spend(StateLimits.extraStepsPerView + stored.body.bytes.count / StateLimits.comparedBytesPerStep)
            // A name with a zero would otherwise match a part of a longer key.
            if record.prefix.count == node.count + 1 { found.append(session) }
            return true
        }
        return found
    }

    // MARK: The catalog

    package func consulNode(_ name: [UInt8]) -> ConsulNode? {
        tree.nodes.record(ConsulSpace.node.stored(name.folded))?.consulNode
    }

    package func consulNodes(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [ConsulNode] {
        try tree.decodeNodes(startingWith: ConsulSpace.node.stored([]), &budget, \.consulNode)
    }

    package func consulInstance(with part: ConsulPart, on node: [UInt8]) -> ServiceInstanceKey? {
        key(ofInstanceWith: part, on: node).flatMap(ServiceInstanceKey.init)
    }

    package func consulInstancesCount(on node: [UInt8]) -> Int { tree.services.instancesCount(on: node) }

    /// Returns the name of a node as an instance on it spells it, or `nil` if there is no such instance.
    package func spelling(ofNode name: [UInt8]) -> [UInt8]? {
        RangeScan(tree.services.catalog.byNode, startingWith: name.folded + [0]).current.map(\.spelledNode)
    }

    /// Returns the names of the nodes that have instances, in order.
    package func nodesWithInstances(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [[UInt8]] {
        var (scan, names) = (RangeScan(tree.services.catalog.byNode, startingWith: []), [[UInt8]]())
        while let record = scan.next() {
            try budget.spend(StateLimits.stepsPerNode)
            names.append(record.spelledNode)
            scan.skip(past: record.key[...record.spelledNode.count])
        }
        return names
    }

    /// Returns the names of the nodes with a check of their own that does not pass, in lower case. One may come twice.
    package func troubledNodes(_ budget: inout StepBudget) throws(StepBudgetExceeded) -> [[UInt8]] {
        try budget.spend(Int(tree.services.catalog.troubledNodes.count) * StateLimits.stepsPerNode)
        var names = tree.services.catalog.troubledNodes.all.map { Array($0.key.dropFirst(2)) }
        var scan = RangeScan(tree.services.catalog.troubled, startingWith: ServiceIndex.nodeChecksPrefix)
        while let record = scan.next() {
            try budget.spend(StateLimits.stepsPerNode + StateLimits.extraStepsPerView)
            if let name = node(checkedBy: Key(record.target)) { names.append(name.folded) }
        }
        return names
    }

    /// Visits instances. Each is a copy, so a caller that kept them all would hold the catalog twice.
    /// - Parameter body: also gets the revision that created the instance.
    package func forEachConsulInstance(
        of selection: ConsulSelection, _ budget: inout StepBudget,
        _ body: (RegisteredInstance, Revision, inout StepBudget) throws -> Void
    ) throws {
        func visit(_ record: NodeRecord?) throws {
            guard let record else { return }
            try budget.spend(StateLimits.stepsPerNode + record.body.bytes.count / StateLimits.comparedBytesPerStep)
            if let instance = registeredInstance(record) {
                try body(instance, Revision(record.createRevision), &budget)
            }
        }
        func visit(startingWith prefix: [UInt8]) throws {
            var scan = RangeScan(tree.nodes, startingWith: prefix)
            while let record = scan.next() { try visit(record) }
        }
        func visit(in index: OrderedIndex<OwnedRecord>, _ prefix: [UInt8] = [], onlyFirsts: Bool = false) throws {
            var scan = RangeScan(index, startingWith: prefix)
            while let record = scan.next() {
                try visit(tree.nodes.record(record.target))
                if onlyFirsts { scan.skip(past: record.prefix) }
            }
        }
        switch selection {
        case .all: try visit(startingWith: ServiceInstanceKey.root)
        case .service(let name):
            for service in consulServices(named: name) {
                try visit(startingWith: ServiceInstanceKey.prefix(of: service))
            }
        case .node(let name): try visit(in: tree.services.catalog.byNode, name.folded + [0])
        case .registered(let name): try visit(in: tree.services.parts, ServiceIndex.prefix(of: nil, on: name))
        case .troubled: try visit(in: tree.services.catalog.troubled)
        case .distinctTags: try visit(in: tree.services.catalog.byTags, onlyFirsts: true)
        }
    }
}

extension OwnedRecord {
    /// For a record of `CatalogIndex.byNode`.
    fileprivate var spelledNode: [UInt8] { Array(prefix.suffix(Int(position) / 2)) }
}
