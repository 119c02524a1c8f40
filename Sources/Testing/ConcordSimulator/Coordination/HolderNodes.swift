import ConcordModel

/// A reference model of the lease holders' nodes and service instances, written from the documentation. It tracks the
/// current nodes and every event that a watcher must receive.
struct HolderNodes {
    struct Node {
        var value: [UInt8]?
        var lease: LeaseID?
        var created: Revision
        var modified: Revision
        var version: UInt64
    }

    private(set) var nodes: [Key: Node] = [:]
    /// All events, in revision order.
    private(set) var changes: [Event] = []
    /// The leases whose nodes have changed since the caller last cleared this list.
    var changedLeases: [LeaseID] = []

    func hasChildren(_ key: Key) -> Bool { nodes.contains { $0.key.parent == key } }

    /// Returns the nearest existing ancestor.
    private func ancestor(of key: Key) -> Node? {
        var ancestor = key.parent
        while let present = ancestor {
            if let node = nodes[present] { return node }
            ancestor = present.parent
        }
        return nil
    }

    /// Whether the nearest existing ancestor is ephemeral, which forbids creating `key`.
    func isBelowEphemeral(_ key: Key) -> Bool { ancestor(of: key)?.lease != nil }

    // MARK: Changes

    /// Applies the operation to the model. Returns a violation if the product's result disagrees.
    mutating func perform(_ operation: Operation, _ result: OperationResult, at revision: Revision) -> String? {
        switch operation {
        case .put(let put):
            let what = fault(put)
            write(put.key, put.value, put.owner, createsParents: put.createsParents, at: revision)
            return what
        case .increment(let increment):
            let present = nodes[increment.key]
            let number = present?.value.flatMap { Int64(String(decoding: $0, as: UTF8.self)) } ?? 0
            let sum = Array("\(number + increment.amount)".utf8)
            put(increment.key, sum, lease: present?.lease, createsParents: false, at: revision)
            return result.number == number + increment.amount ? nil : "the sum is wrong"
        case .createSequential(let create):
            let isNew = nodes[result.key] == nil && !isBelowEphemeral(result.key)
            write(result.key, create.value, create.owner, createsParents: create.createsParents, at: revision)
            return isNew ? nil : "a sequential node already existed or has an ephemeral parent"
        case .delete(let delete):
            let count = self.delete(delete.key, recursive: delete.recursive, at: revision)
            return result.number == Int64(count) ? nil : "\(count) nodes should have been deleted"
        case .service(let operation): return perform(operation, at: revision)
        case .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access,
            .transaction, .topic, .lease, .lock, .pathGuard, .expireNodes, .zooKeeper, .etcd, .consul, .capacity:
            return nil
        }
    }

    private func fault(_ put: PutOperation) -> String? {
        let present = nodes[put.key]
        if present == nil, isBelowEphemeral(put.key) { return "an ephemeral node got a child" }
        guard case .lease(let lease) = put.owner else {
            return present?.lease == nil || put.owner == .permanent ? nil : "an ephemeral node was overwritten"
        }
        if hasChildren(put.key) { return "a node with children became ephemeral" }
        guard let old = present?.lease, lease.rawValue < old.rawValue else { return nil }
        if case .modifiedAt = put.condition { return nil }
        return "a node went back to an older lease"
    }

    /// The first byte of an instance's value is its draining flag.
    private mutating func perform(_ operation: ServiceOperation, at revision: Revision) -> String? {
        guard let key = operation.instance?.key else { return nil }
        let present = nodes[key]
        switch operation {
        case .register(_, let lease, let document):
            let drains = present?.lease == lease && present?.value?.first == 1
            put(key, [drains ? 1 : 0] + document, lease: lease, createsParents: false, at: revision)
            let isOlder = present?.lease.map { lease.rawValue < $0.rawValue } ?? false
            return isOlder ? "an instance went back to an older lease" : nil
        case .setDraining(_, let lease, let drains):
            let document = present?.value?.dropFirst() ?? []
            put(key, [drains ? 1 : 0] + document, lease: lease, createsParents: false, at: revision)
            return present?.lease == lease ? nil : "somebody else's instance was told to drain"
        case .deregister(_, let lease):
            delete(key, recursive: false, at: revision)
            return present?.lease == lease ? nil : "somebody else's instance was removed"
        case .registerWithHealth, .report, .changeHealth: return nil
        }
    }

    private mutating func write(
        _ key: Key, _ value: [UInt8]?, _ owner: NodeOwner, createsParents: Bool, at revision: Revision
    ) {
        if case .lease(let lease) = owner {
            put(key, value, lease: lease, createsParents: createsParents, at: revision)
        } else {
            put(key, value, lease: nil, createsParents: createsParents, at: revision)
        }
    }

    private mutating func put(
        _ key: Key, _ value: [UInt8]?, lease: LeaseID?, createsParents: Bool, at revision: Revision
    ) {
        if createsParents, nodes[key] == nil {
            var missing: [Key] = []
            var ancestor = key.parent
            while let present = ancestor, nodes[present] == nil {
                missing.append(present)
                ancestor = present.parent
            }
            for parent in missing.reversed() { set(parent, nil, lease: nil, at: revision) }
        }
        set(key, value, lease: lease, at: revision)
    }

    private mutating func set(_ key: Key, _ value: [UInt8]?, lease: LeaseID?, at revision: Revision) {
        let before = nodes[key]
        changedLeases += [before?.lease, lease].compactMap { $0 }
        let node = Node(
            value: value, lease: lease, created: before?.created ?? revision, modified: revision,
            version: (before?.version ?? 0) + 1)
        nodes[key] = node
        changes.append(
            Event(
                revision: revision, kind: .put, key: key, value: value, version: node.version,
                createRevision: node.created, previousRevision: before?.modified, lease: lease, cause: .client,
                wallMilliseconds: 0))
    }

    /// - Returns: the number of deleted nodes.
    @discardableResult
    mutating func delete(
        _ key: Key, recursive: Bool, _ cause: EventCause = .client, at revision: Revision
    ) -> Int {
        let going = nodes.keys.filter { $0 == key || recursive && $0.isBelow(key) }
        for key in going {
            guard let node = nodes.removeValue(forKey: key) else { continue }
            if let lease = node.lease { changedLeases.append(lease) }
            changes.append(
                Event(
                    revision: revision, kind: .delete, key: key, value: nil, version: node.version,
                    createRevision: node.created, previousRevision: node.modified, lease: node.lease, cause: cause,
                    wallMilliseconds: 0))
        }
        return going.count
    }

    // MARK: Past revisions

    /// Returns the latest event of each node of `subject` that existed at `revision`.
    func nodes(of subject: WatchSubject, at revision: Revision) -> [Key: Event] {
        var found: [Key: Event] = [:]
        for change in changes {
            guard change.revision <= revision else { break }
            if subject.contains(change.key) { found[change.key] = change.kind == .put ? change : nil }
        }
        return found
    }

    /// Returns the events that a watch on `subject` must deliver after revision `first`, up to and including `last`.
    func changes(of subject: WatchSubject, after first: Revision, through last: Revision) -> [Event] {
        changes.filter { $0.revision > first && $0.revision <= last && subject.contains($0.key) }
    }
}
