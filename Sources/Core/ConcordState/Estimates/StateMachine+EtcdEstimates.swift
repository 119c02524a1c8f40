import ConcordModel

extension StateMachine {
    func add(_ operation: EtcdOperation, to estimate: inout EntryEstimate) {
        switch operation {
        case .transaction(let transaction):
            transaction.forEachComparison { addScan(of: $0.range, bytesEach: $0.value.count, to: &estimate) }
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
            estimate.addEvents(1, bytes: put.key.count + put.value.count + bodyBytes)
            // A value that is kept is copied and hashed, although the entry does not hold it.
            if put.keepsValue { estimate.changes += bodyBytes / 1024 }
        case .delete(let range, _): addDeletions(from: range.lower, before: range.upper, to: &estimate)
        case .read(let read):
            let compared = read.target == .value ? tree.bodyBytesMax : 0
            addScan(of: read.range, bytesEach: compared + read.range.end.count, to: &estimate)
            guard read.revision > 0, read.revision < revision.rawValue else { return }
            let since = tree.history.next - tree.history.firstNumber(after: UInt64(read.revision))
            estimate.changes +=
                Int(since + (read.range.isSingle ? 0 : tree.tombstones.count)) / StateLimits.stepsPerNode
        case .nested: break
        }
    }

    /// Visiting a key takes about a quarter of the time of writing it, and comparing a kilobyte the same.
    private func addScan(of range: EtcdRange, bytesEach: Int, to estimate: inout EntryEstimate) {
        guard estimate.left >= 0 else { return }
        let limit = UInt64(estimate.left + 1) * 4
        let count = range.isSingle ? 1 : Int(tree.nodes.count(from: range.lower, before: range.upper, limit: limit))
        estimate.changes += (count * (1 + bytesEach / 1024) + 3) / 4
    }
}
