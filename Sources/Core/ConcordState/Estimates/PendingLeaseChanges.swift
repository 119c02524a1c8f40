package import ConcordModel

/// The leases whose renewal some commands may affect, once they are applied to a given state. It may include too many
/// leases, but never too few. Every call must get that same state.
///
/// The state need not show the earlier commands: if one of them gives a lease a node or a claim, it names that lease.
package struct PendingLeaseChanges: Sendable {
    /// How many nodes of a subtree or claims of a lease are looked at, before the worst is assumed of the rest.
    private static let inspectedMax = 16

    private var leases: Set<LeaseID> = []
    /// A common prefix of the large subtrees that are deleted.
    private var deletedPrefix: [UInt8]?
    private var passesLocksOn = false
    private var changesTokens = false

    package init() {}

    /// - Returns: the number of targets that it took to do so.
    package mutating func add(_ operation: Operation, pendingOn state: StateMachine) -> Int {
        var count = 0
        operation.forEachTarget { target in
            count += 1
            switch target {
            case .node(let key, _), .health(let key):
                if let lease = state.tree.nodes.record(key.bytes)?.body.lease { leases.insert(lease) }
            case .descendants(let key, _): addDeletion(of: Tree.range(below: key).lower, in: state.tree)
            case .deletedPrefix(let prefix): addDeletion(of: prefix, in: state.tree)
            case .lease(let lease?): leases.insert(lease)
            case .holder(let lease):
                leases.insert(lease)
                passesLocksOn = true
            case .wholeLease(let lease):
                leases.insert(lease)
                if let instance = state.tree.services.hiddenLease(lease)?.path,
                    let owner = state.tree.nodes.record(instance.bytes)?.body.lease
                {
                    leases.insert(owner)
                }
                if let machine = state.machine(owning: lease) { leases.formUnion(state.sessions(boundTo: machine)) }
                if !state.tree.leases.paths(of: lease, .claim, limit: 1).isEmpty { passesLocksOn = true }
            case .tokens: changesTokens = true
            case .etcd(.revoke(let id)): if let lease = state.etcdLease(id) { leases.insert(lease) }
            case .lease(nil), .sequentialNode, .ancestors, .guards, .topic, .settings, .dueNodes, .etcd, .instances,
                .owner, .checks, .countedPrefix:
                break
            }
        }
        return count
    }

    private mutating func addDeletion(of prefix: [UInt8], in tree: Tree) {
        var cursor = tree.nodes.seek(prefix)
        for _ in 0..<PendingLeaseChanges.inspectedMax {
            guard let record = tree.nodes.record(at: cursor), record.keyBytes.starts(with: prefix) else { return }
            if let lease = record.body.lease { leases.insert(lease) }
            tree.nodes.advance(&cursor)
        }
        deletedPrefix = zip(deletedPrefix ?? prefix, prefix).prefix { $0 == $1 }.map(\.0)
    }

    /// Returns whether the commands may grant, end or evict the lease, or change its nodes, its claims or any token.
    package func mayChange(_ lease: LeaseID, in state: StateMachine) -> Bool {
        guard !changesTokens, !leases.contains(lease) else { return true }
        // The renewal of one of etcd's leases says nothing about its keys.
        if lease.isEtcd { return state.tree.leases.record(lease) == nil }
        guard lease.rawValue <= state.revision.rawValue else { return true }
        let table = state.tree.leases
        guard table.owned.count > 0 else { return false }
        if let deletedPrefix {
            let prefix = lease.recordKey + [LeaseTable.Kind.node.rawValue] + deletedPrefix
            if table.owned.record(at: table.owned.seek(prefix))?.key.starts(with: prefix) == true { return true }
        }
        guard passesLocksOn, state.locks.waiters.count > 0 else { return false }
        let claims = table.paths(of: lease, .claim, limit: PendingLeaseChanges.inspectedMax)
        return claims.count == PendingLeaseChanges.inspectedMax || claims.contains { $0.position > 0 }
    }
}

extension StateMachine {
    /// Returns the TTLs and deadlines of the first `limit` leases whose id is at least `first`. The hidden ones come last. Those
    /// of an unfinished import are left out, because nobody can renew them yet.
    package func leaseTTLs(from first: LeaseID, limit: Int) -> [(
        lease: LeaseID, ttlMilliseconds: UInt64, deadline: UInt64
    )] {
        var found: [(lease: LeaseID, ttlMilliseconds: UInt64, deadline: UInt64)] = []
        var cursor = tree.leases.records.seek(first.recordKey)
        while found.count < limit, let record = tree.leases.records.record(at: cursor),
            !record.id.isEtcd || !tree.etcd.isImporting
        {
            found.append((record.id, record.ttlMilliseconds, record.deadline))
            tree.leases.records.advance(&cursor)
        }
        var hidden = tree.services.hiddenLeases.seek(first.recordKey)
        while found.count < limit, let record = tree.services.hiddenLeases.record(at: hidden) {
            found.append((LeaseID(recordKey: record.key[...]), record.position, 0))
            tree.services.hiddenLeases.advance(&hidden)
        }
        return found
    }
}
