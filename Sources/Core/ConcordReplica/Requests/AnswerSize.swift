package import ConcordModel

// Roughly the sizes of responses, and so the work of encoding them. Counting stops beyond `limit`, because thousands of
// replies may carry the same long list. The remaining items are then taken to be like those before them.

extension QueryResult {
    package func responseBytes(limit: Int) -> Int {
        func size<Item>(of items: [Item], _ bytes: (Item) -> Int) -> Int { items.responseBytes(limit: limit, bytes) }
        return switch self {
        case .node(let node): node.bytesCount
        case .page(let page): size(of: page.nodes) { $0.bytesCount }
        case .history(let page): size(of: page.events) { $0.key.count + ($0.value?.count ?? 0) }
        case .topic(.page(let page)): size(of: page.messages) { $0.value.count }
        case .coordination(.instances(let views)): size(of: views) { $0.document.count + 2 * $0.encodedHealth.count }
        case .coordination(.registry(let entries)): size(of: entries) { $0.instance.document.count }
        case .coordination(.serviceChanges(let changes)):
            size(of: changes) { $0.id.count + HealthLimits.reasonBytesMax }
        // Foundation encodes the remaining lists, at several times the cost.
        case .topic(.topics(let views, _)): 4 * size(of: views) { $0.topic.count }
        case .coordination(.services(let views)): 4 * size(of: views) { $0.name.count }
        case .coordination(.machines(let list)):
            4
                * size(of: list) {
                    $0.stored.machine.name.count + $0.stored.machine.metadata.count + $0.stored.condition.count
                }
        case .coordination(.neighbours(let list)): size(of: list) { $0.name.count }
        case .coordination(.machine(let view)):
            size(of: view?.instances ?? []) { $0.key.id.count + 256 * $0.checks.count }
        case .coordination(.lease(let view)):
            size(of: view.nodes) { $0.count } + size(of: view.locks) { $0.count }
        case .coordination(.leases(let views, _)): 4 * size(of: views) { $0.process.count }
        case .coordination(.lock(let view)): view.bytesCount
        case .coordination(.locks(let views, _)): 4 * size(of: views) { $0.bytesCount }
        case .capacity(.usage(_, let rows)): 4 * size(of: rows) { $0.name.utf8.count }
        case .undo(.keys(let page)): 4 * size(of: page.keys) { $0.sentBytes }
        case .undo(.room(let rooms, _)): 4 * size(of: rooms) { $0.prefix?.stored.count ?? 0 }
        case .capacity(.moves(let moves)): 4 * size(of: moves) { $0.note.utf8.count + 32 * $0.spared.count }
        case .capacity(.quotas(let uses)): 4 * size(of: uses) { $0.quota.prefix.stored.count }
        case .coordination(.schedule(let record)): 4 * size(of: record?.runs ?? []) { $0.process.count }
        case .coordination(.schedules(let records)):
            4 * size(of: records) { $0.lock.count + ($0.runs.first?.process.count ?? 0) + ($0.ledger == nil ? 0 : 256) }
        case .coordination(.guards(let views, _)): 4 * size(of: views) { $0.path.count + $0.lock.count }
        case .access(.tokens(_, let users, _)): 4 * size(of: users) { 16 * $0.sightings.count }
        case .access(.loginRules(let rules)): 4 * size(of: rules) { 256 * ($0.claims.count + $0.keys.count) }
        case .access(.roles(let roles, _)), .access(.identity(_, _, let roles, _)):
            4 * size(of: roles) { size(of: $0.rights) { $0.path.count + $0.end.count } }
        case .topic, .coordination, .access, .settings, .notFound, .compacted, .futureRevision, .tooMuchWork: 0
        }
    }
}

extension Array {
    /// - Parameter bytes: returns the size of an item's key and value.
    @inlinable package func responseBytes(limit: Int, _ bytes: (Element) -> Int) -> Int {
        var total = 0
        for (position, item) in enumerated() {
            total += ReplicaLimits.itemBytes + bytes(item)
            if total > limit { return total + total / (position + 1) * (count - position - 1) }
        }
        return total
    }
}

extension Node {
    package var bytesCount: Int { key.count + valueCount }
}

extension LockView {
    fileprivate var bytesCount: Int { lock.count + (holder?.value?.count ?? 0) + 32 * queue.count }
}
