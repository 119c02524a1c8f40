import ConcordBytes
package import ConcordModel

extension StateMachine {
    /// The size of the keys and values that the puts of either branch would write again without carrying them.
    package func keptBytes(by transaction: EtcdTransaction) -> Int {
        var bytes = 0
        transaction.forEachStep { step in
            guard case .put(let put) = step, put.keepsValue else { return }
            bytes += tree.nodes.record(EtcdRange.stored(put.key))?.body.bytes.count ?? 0
        }
        return bytes
    }

    func add(_ operation: EtcdOperation, to estimate: inout EntryEstimate) {
        switch operation {
        case .transaction(let transaction):
            transaction.forEachStep { if estimate.left >= 0 { add($0, to: &estimate) } }
        case .revoke(let id): if let lease = etcdLease(id) { add(.wholeLease(lease), to: &estimate) }
        case .importing(let step):
            estimate.changes += step.leases.count + step.keys.count + step.deletedKeys.count
            if tree.hasEtcdTombstones { estimate.changes += Int(tree.history.events.count) }
        case .compact, .grant, .access, .alarm: break
        }
    }

    private func add(_ step: EtcdTransaction.Step, to estimate: inout EntryEstimate) {
        switch step {
        case .put(let put):
            let bodyBytes = estimate.bodyBytes ?? tree.nodes.record(EtcdRange.stored(put.key))?.body.bytes.count ?? 0
            estimate.addEvents(1, bytes: put.key.count + put.content.range.count + bodyBytes)
            // A value that is kept is copied and hashed, although the entry does not hold it.
            if put.keepsValue { estimate.changes += bodyBytes / 1024 }
        case .delete(let range, _): addDeletions(from: range.lower, before: range.upper, to: &estimate)
        case .read, .nested: break
        }
    }
}
