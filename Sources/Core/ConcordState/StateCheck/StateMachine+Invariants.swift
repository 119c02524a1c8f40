import ConcordBytes
import ConcordModel

// What must hold between two entries, beyond what `StateImageReader` demands of every state. The simulator also
// compares each derived field with the one that the reader rebuilds.

extension StateMachine {
    /// Takes time linear in the size of the state.
    package var brokenInvariants: [String] {
        let invariants: Invariants = [
            "isAccessEnabled follows the table": isAccessEnabled == accessTable.isEnabled,
            "accessVersion follows the table": accessVersion == accessTable.digest,
            "nextTokenExpiry follows the table": nextTokenExpiry == accessTable.nextExpiry,
            "hasQuotas follows the table": tree.hasQuotas == !tree.quotas.records.isEmpty,
            "no command's sender is left over": sender.account == .common && !sender.defersLimits,
            "no idempotency key is older than the bound": isBound(idempotency.oldest.key, of: idempotency.keyExpiries),
            "no client is older than the bound": isBound(idempotency.oldest.client, of: idempotency.clientExpiries),
            "no debt exceeds its cap": !hasShares || tree.quotas.records.allSatisfy(isCapped),
            "each childless TTL node has a deadline": tree.nodes.all.allSatisfy(hasDeadlineIfDue),
            "each charge is for something that exists": chargesWithoutThings.allSatisfy(\.pool.isReserve),
            "no session outlives its machine's lease": machines.allSatisfy(hasNoOrphans),
            "the instances of an absent machine are silent": machines.allSatisfy(isSilentIfAbsent),
            "the catalog's changes follow the history": catalogChangesFollowHistory,
        ]
        return invariants.broken
    }

    private var catalogChangesFollowHistory: Bool {
        let kept = tree.services.catalogChanges.records.all.filter { $0.position >= tree.history.floor }
        return kept.elementsEqual(tree.rebuiltCatalogChanges.records.all) {
            $0.key == $1.key && $0.position == $1.position
        }
    }

    private func isBound(_ time: UInt64, of queue: OrderedIndex<ExpiryRecord>) -> Bool {
        time <= queue.record(at: queue.start)?.clock ?? .max
    }

    private func isCapped(_ record: QuotaRecord) -> Bool { record.writtenBytes(at: clock) <= record.debtMax }

    private func hasDeadlineIfDue(_ node: NodeRecord) -> Bool {
        guard node.body.attributes?.lifetime?.kind == .ttl, tree.childCounters(of: node).childrenCount == 0 else {
            return true
        }
        return tree.deadlines.records.find(node.body.key.bytes) != nil
    }

    private var chargesWithoutThings: [ChargeRecord] {
        var charges = tree.charges
        guard charges.records.count > 0 else { return [] }
        for lease in tree.leases.records.all { charges.release(lease.id.isEtcd ? .etcdLeases : .leases, lease.key) }
        for record in guards.records.all { charges.release(.guards, record.key) }
        for topic in topics.records.all where topic.retention != nil { charges.release(.topics, topic.key) }
        for node in tree.nodes.all where node.body.isConsul || node.body.mayBeInstance {
            charges.release(hiddenNode: node.body.key)
        }
        return charges.records.all
    }

    private func hasNoOrphans(_ stored: StoredMachine) -> Bool {
        stored.lease != nil || sessions(boundTo: stored.machine.name).isEmpty
    }

    private func isSilentIfAbsent(_ stored: StoredMachine) -> Bool {
        stored.isPresent
            || tree.services.instances(on: stored.machine.name).allSatisfy {
                instance(at: $0)?.value.health?.silentSince != nil
            }
    }
}

extension OrderedIndex {
    /// All records, in order.
    package var all: [Record] {
        var found: [Record] = []
        var cursor = start
        while let record = record(at: cursor) {
            found.append(record)
            advance(&cursor)
        }
        return found
    }
}
