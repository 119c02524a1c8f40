import ConcordBytes
import ConcordModel

// Lists the keys of any protocol as of a revision. No amount of history refuses this: a long walk becomes a job.

extension StateMachine {
    func answer(_ query: UndoQuery, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> QueryResult {
        switch query {
        case .room(let prefix):
            try budget.spendFromTurn(tree.quotas.records.count * StateLimits.stepsPerNode)
            return .undo(.room(room(around: prefix), changesMax: settings[.nodesChangedMax]))
        case .keys(let listing):
            if let refusal = refusal(of: listing.at) { return refusal }
            guard let at = revision(of: listing) else {
                return .compacted(firstAvailable: Swift.min(historyFloor, revision))
            }
            // Imported keys have no events.
            if listing.prefix.scope == .etcd, at < revision, at.rawValue + 1 < tree.etcd.evicted {
                return .compacted(firstAvailable: Revision(tree.etcd.evicted - 1))
            }
            var page = UndoPage(revision: at, featureLevel: featureLevel)
            try tree.fill(&page, listing, &budget)
            return .undo(.keys(page))
        }
    }

    private func revision(of listing: UndoListing) -> Revision? {
        guard let time = listing.wallMilliseconds else { return listing.at ?? revision }
        return revision(atTime: time)
    }

    private func room(around prefix: KeyPrefix) -> [UndoRoom] {
        let own = UndoRoom(
            nil, keys: Int64(clamping: settings[.stateNodesMax]) - Int64(tree.nodes.count - 1),
            bytes: Int64(clamping: settings[.stateBytesMax]) - Int64(stateBytes))
        let related = quotas.filter {
            $0.quota.prefix.stored.starts(with: prefix.stored) || prefix.stored.starts(with: $0.quota.prefix.stored)
        }
        return [own] + related.map { UndoRoom($0) }
    }

    /// What a key's own protocol does not show to its readers needs an administrator: ACLs, Consul's old values, and what
    /// etcd's clients have compacted.
    func missing(for query: UndoQuery, _ caller: Identity) -> Right? {
        switch query {
        case .room(let prefix):
            let right = prefix.right
            if right.scope == .etcd { return missing(toWrite: right.range, caller) }
            return missing(Right(right.scope, .write, right.path), caller)
        case .keys(let listing):
            let (right, at) = (listing.prefix.right, revision(of: listing) ?? .zero)
            if let lacking = missing(toSee: right, caller) { return lacking }
            if right.scope == .etcd {
                let isCompacted = at < revision && Int64(clamping: at.rawValue) < tree.etcd.compacted
                return isCompacted ? missing(Right(.cluster, .admin), caller) : nil
            }
            let needsAdmin = right.scope == .consul ? at < revision : listing.withACLs
            return needsAdmin ? missing(Right(right.scope, .admin, right.path), caller) : nil
        }
    }

    /// A key's history shows as much as a listing at the oldest revision does, so it needs the same.
    func missing(toReadHistoryOf key: Key, _ caller: Identity) -> Right? {
        guard key.storage.first == Key.etcdMark else {
            return missing(Right(ConsulSpace(of: key.bytes) == .key ? .admin : .read, node: key), caller)
        }
        let isCompacted = Int64(clamping: max(historyFloor.rawValue, 1)) < tree.etcd.compacted
        return missing(for: .reading(EtcdRange(Array(key.bytes.dropFirst()))), caller)
            ?? (isCompacted ? missing(Right(.cluster, .admin), caller) : nil)
    }
}

extension Tree {
    /// Every key that existed at a retained revision either lives or has a tombstone.
    fileprivate func fill(_ page: inout UndoPage, _ listing: UndoListing, _ budget: inout StepBudget)
        throws(StepBudgetExceeded)
    {
        let prefix = listing.prefix.stored
        let from = max(Key(prefix), listing.after.map { Key($0.bytes + [0]) } ?? .root).bytes
        var (living, dead) = (nodes.seek(from), tombstones.seek(from))
        var own = listing.after == nil ? listing.prefix.ownKey : nil
        var bytes = 0
        while true {
            let node: NodeRecord?
            let lastEvent: UInt64
            if let key = own.take() {
                node = nodes.record(key)
                lastEvent = node?.lastEvent ?? tombstones.record(key)?.lastEvent ?? 0
            } else {
                let live = nodes.record(at: living).flatMap { $0.body.key(startsWith: prefix) ? $0 : nil }
                if let gone = tombstones.record(at: dead), gone.body.key(startsWith: prefix),
                    live.map({ gone.body.sharedKey < $0.body.sharedKey }) ?? true
                {
                    tombstones.advance(&dead)
                    node = nil
                    lastEvent = gone.lastEvent
                } else {
                    guard let live else { return }
                    nodes.advance(&living)
                    node = live
                    lastEvent = live.lastEvent
                }
            }
            try budget.spendFromTurn(StateLimits.stepsPerNode + prefix.count / StateLimits.scannedBytesPerStep)
            guard var found = try version(of: node, lastEvent, at: page.revision.rawValue, listing, &budget) else {
                continue
            }
            guard page.keys.count < listing.limit, bytes < UndoLimits.pageBytes else {
                page.hasMore = true
                return
            }
            if !listing.withACLs, found.contents.acl ?? .open != .open {
                found.contents.acl = nil
                found.isACLUnknown = true
            }
            bytes += found.sentBytes
            page.keys.append(found)
        }
    }

    /// Undoes the events of a key that came after `revision`, newest first.
    private func version(
        of node: NodeRecord?, _ lastEvent: UInt64, at revision: UInt64, _ listing: UndoListing,
        _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> KeyVersion? {
        var (number, first, nextSequence) = (lastEvent, UInt64?.none, UInt64(0))
        // A node that was deleted comes back under the ACL that protected it then, which may be younger than its value.
        var lastACL: ACL?
        while history.events.contains(number), history.events.read(number, { $0.revision }) > revision {
            try budget.spendFromTurn(StateLimits.stepsPerEtcdKey)
            nextSequence = max(nextSequence, history.events.read(number) { $0.finalSequence })
            let deletedACL = history.events.read(number) { $0.isDeletion ? $0.body.attributes?.acl : nil }
            if let deletedACL, deletedACL != .open { lastACL = deletedACL }
            first = number
            number = history.events.read(number) { $0.previousOfKey }
        }
        var then = node
        if let first {
            let event = history.events[first]
            then = event.before.map {
                NodeRecord(
                    body: $0, isCounted: event.isCounted, createRevision: event.createRevision,
                    modifyRevision: event.previousRevision, version: 0, lastEvent: 0)
            }
        }
        guard let then else { return nil }
        try budget.spendFromTurn(StateLimits.extraStepsPerView + then.body.bytes.count / StateLimits.heldBytesPerStep)
        var found = KeyVersion(then, withValue: listing.withValues)
        found.nextSequence = nextSequence
        if let lastACL { found.contents.acl = lastACL }
        if node?.createRevision == then.createRevision, !Key.isFlat(then.body.bytes) {
            found.sequence = sequence(of: found.key)
            let highest = max(nextSequence, found.sequence, nextZNodeSequence(of: found.key))
            found.nextSequence = min(highest, UndoLimits.sequenceMax)
        }
        return found
    }
}

extension Body {
    fileprivate func key(startsWith prefix: [UInt8]) -> Bool { keyCount >= prefix.count && bytes.starts(with: prefix) }
}

extension KeyVersion {
    fileprivate init(_ node: NodeRecord, withValue: Bool) {
        let (entry, attributes) = (node.consulEntry, node.body.attributes)
        let value = entry?.value ?? (node.body.isEtcd ? node.keyValue.value : node.body.valueSlice)
        var contents = KeyContents(value: withValue ? value.map { Array($0) } : nil)
        contents.flags = entry?.flags ?? 0
        contents.lifetime = attributes?.lifetime
        contents.acl = attributes?.acl
        self.init(node.body.key, contents, createRevision: node.createRevision, revision: node.modifyRevision)
        bytes = node.countedBytes
        isLeased = node.body.hasLease
    }
}
