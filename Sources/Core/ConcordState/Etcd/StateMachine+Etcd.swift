package import ConcordModel

// etcd's compactions, leases and imports. Only a change of a key takes a revision.

extension StateMachine {
    mutating func perform(_ operation: EtcdOperation, wallMilliseconds: UInt64, isAnswered: Bool) throws(RefusalError)
        -> Outcome
    {
        let change = ChangeContext(
            revision: etcdRevision + 1, wallMilliseconds: wallMilliseconds, cause: .client, stateBytes: stateBytes,
            clock: clock, featureLevel: featureLevel, sender: sender)
        var number: Int64?
        switch operation {
        case .access(.enable) where enablingShutsOthersOut: throw RefusalError(.hasOtherClients)
        case .access(let access):
            let revokedAt = revocationTime(wallMilliseconds)
            try accessTable.perform(access, revokedAt: revokedAt)
        case .importing(let step): try perform(step, change)
        case .alarm(let member, let isRaised):
            let others = tree.etcd.alarms.filter { $0 != member }
            guard !isRaised || others.count < EtcdLimits.alarmsMax else { throw RefusalError(.tooManyAlarms) }
            tree.etcd.alarms = isRaised ? (others + [member]).sorted() : others
        case _ where !tree.etcd.alarms.isEmpty && operation.needsDiskSpace: throw RefusalError(.alarmRaised)
        case _ where tree.etcd.isImporting: throw RefusalError(.importUnderWay)
        case .transaction(let transaction): return try perform(transaction, change, isAnswered: isAnswered)
        case .compact(let revision):
            guard revision > tree.etcd.compacted else { throw RefusalError(.compacted) }
            guard revision <= etcdRevision else { throw RefusalError(.futureRevision) }
            tree.etcd.compacted = revision
        case .grant(let id, let seconds):
            guard tree.leases.etcdLease(id) == nil else { throw RefusalError(.leaseExists) }
            try checkRoom(forLeases: 1, change)
            number = grant(id: id, seconds: seconds, deadline: change.deadline(ofNewLease: UInt64(seconds) * 1000))
        case .revoke(let id):
            guard let lease = tree.leases.etcdLease(id) else { throw RefusalError(EtcdRule.leaseNotFound) }
            endLeases([lease], .leaseRevoked, wallMilliseconds: wallMilliseconds)
            number = Int64(lease.rawValue)
        }
        return Outcome(
            revision: revision,
            verdict: .applied([OperationResult(status: .etcdChanged, key: .root, node: nil, number: number)]))
    }

    // MARK: Leases

    private func checkRoom(forLeases count: Int, _ change: ChangeContext) throws(RefusalError) {
        try checkShare(of: .etcdLeases, adding: count, else: RefusalError(.tooManyLeases))
        try change.checkStateSize(added: UInt64(count) * StateLimits.leaseBytes, reserve: .whole, settings)
    }

    /// - Parameter deadline: none for an imported lease, whose time starts when the import ends.
    /// - Returns: the id that the client knows.
    private mutating func grant(id chosen: Int64, seconds: Int64, deadline: UInt64 = 0) -> Int64 {
        var (lease, id) = (LeaseID.firstOfEtcd, chosen)
        repeat {
            tree.etcd.leasesGranted += 1
            lease = LeaseID(LeaseID.firstOfEtcd.rawValue + tree.etcd.leasesGranted)
            if chosen == 0 { id = Int64(lease.rawValue) }
        } while tree.leases.etcdLease(id) != nil
        var record = LeaseRecord(
            key: lease.recordKey, ttlMilliseconds: UInt64(seconds) * 1000, changeRevision: revision.rawValue,
            deadline: deadline)
        record.etcdID = id
        tree.leases.restore(record)
        tree.charges.charge(.etcdLeases, record.key, to: sender.account)
        return id
    }

    /// Returns the lease that etcd's clients know by this id.
    package func etcdLease(_ id: Int64) -> LeaseID? { tree.leases.etcdLease(id) }

    package var etcdLeasesCount: UInt64 { tree.leases.etcdNames.count }

    /// etcd's users have rights only on its own keys, so `auth enable` would leave the other protocols without any.
    private var enablingShutsOthersOut: Bool {
        guard !isAccessEnabled, featureLevel >= StateLimits.guardedEnableFeatureLevel else { return false }
        return nodesCount > etcdKeysCount || tree.leases.records.count > etcdLeasesCount || topics.topicsCount > 0
    }

    package var etcdLeaseIDs: [Int64] {
        var (ids, cursor) = ([Int64](), tree.leases.etcdNames.start)
        while let name = tree.leases.etcdNames.record(at: cursor) {
            ids.append(Int64(bitPattern: LeaseID(recordKey: name.key[...]).rawValue))
            tree.leases.etcdNames.advance(&cursor)
        }
        return ids
    }

    package func etcdKeys(of lease: LeaseID) -> [[UInt8]] {
        tree.leases.paths(of: lease, .node).map { Array($0.key[(LeaseTable.pathOffset + 1)...]) }
    }

    /// The work of `etcdKeys`, in short keys. Counting stops soon after `limit`.
    package func etcdKeysWork(of lease: LeaseID, limit: Int) -> Int {
        tree.leases.paths(of: lease, .node, limit: limit + 1).reduce(0) {
            $0 + 1 + $1.key.count / StateLimits.rewrittenBytesPerChange
        }
    }

    // MARK: Imports

    /// Imported keys keep their revisions and have no events.
    private mutating func perform(_ step: EtcdImport, _ change: ChangeContext) throws(RefusalError) {
        if !tree.etcd.isImporting {
            guard step.begins else { throw RefusalError(.importNotBegun) }
            guard tree.etcdKeysCount == 0, etcdLeasesCount == 0 else { throw RefusalError(.importNeedsEmptySpace) }
        }
        let added = Set(step.leases.map(\.id))
        guard step.keys.allSatisfy({ $0.lease == 0 || added.contains($0.lease) || etcdLease($0.lease) != nil }) else {
            throw RefusalError(EtcdRule.leaseNotFound)
        }
        try checkRoom(forLeases: added.count { etcdLease($0) == nil }, change)
        try tree.checkQuotas(
            step.keys.map {
                NodeGrowth($0.stored, from: tree.nodes.record($0.stored.bytes)?.body.bytes.count, to: $0.storage.count)
            },
            change)
        try tree.checkCapacity(
            nodes: UInt64(step.keys.count), bytesAdded: step.keys.reduce(0) { $0 + $1.storage.count }, bytesRemoved: 0,
            settings, change)
        // The events of earlier keys with the same names would not lead up to the imported ones.
        if tree.hasEtcdTombstones { tree.dropHistory(floor: revision.rawValue + 1) }
        tree.etcd.isImporting = true
        for lease in step.leases where etcdLease(lease.id) == nil { _ = grant(id: lease.id, seconds: lease.seconds) }
        for entry in step.keys {
            revision = max(revision, Revision(entry.modified))
            tree.setImported(entry.stored.bytes, to: entry, revision: revision.rawValue, change)
        }
        for key in step.deletedKeys {
            tree.setImported(EtcdRange.stored(key), to: nil, revision: revision.rawValue, change)
        }
        guard step.finalRevision > 0 else { return }
        revision = max(revision, Revision(step.finalRevision + 1))
        tree.etcd.compacted = max(tree.etcd.compacted, Int64(step.finalRevision + 1))
        tree.etcd.isImporting = false
        if hasHeldKeys { finishMoveOfEtcd(at: step.finalRevision) }
    }
}

extension Tree {
    var hasEtcdTombstones: Bool { tombstones.record(at: tombstones.seek([Key.etcdMark]))?.body.isEtcd == true }

    fileprivate mutating func setImported(
        _ stored: [UInt8], to entry: EtcdKeyValue?, revision: UInt64, _ change: ChangeContext
    ) {
        if let old = nodes.remove(stored) {
            if let lease = old.body.lease { leases.detach(.node, Key(stored), from: lease, revision: revision) }
            digest &-= old.digest
            bytes -= old.countedBytes
            if hasQuotas { quotas.count(old.body, becoming: nil, nil) }
            etcdKeysCount -= 1
        }
        guard let entry else { return }
        let body = Body(
            etcdKey: stored, value: entry.content, lease: leases.etcdLease(entry.lease).map { (entry.lease, $0) }
        ).written(at: change.featureLevel)
        if let lease = body.lease { leases.attach(.node, Key(stored), to: lease, revision: revision) }
        var node = NodeRecord(
            body: body, isCounted: false, createRevision: entry.created, modifyRevision: entry.modified,
            version: entry.version, lastEvent: 0)
        node.digest = StateHash.digest(of: node)
        digest &+= node.digest
        bytes += node.countedBytes
        if hasQuotas { quotas.count(nil, becoming: body, nil) }
        bodyBytesMax = max(bodyBytesMax, body.bytes.count)
        etcdKeysCount += 1
        nodes.insert(node)
        // A read of the past must not begin before this key was written.
        etcd.evicted = max(etcd.evicted, entry.modified + 1)
    }
}
