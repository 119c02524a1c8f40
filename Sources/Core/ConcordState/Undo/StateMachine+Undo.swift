import ConcordBytes
import ConcordModel

// Writes earlier contents of keys. See docs/internals/decisions/0066.

extension StateMachine {
    mutating func perform(_ undo: UndoOperation, of command: Command) -> Outcome {
        let original = tree
        // etcd's clients take an empty store to be at revision 1.
        let last = undo.steps.contains { $0.key.storage.first == Key.etcdMark } ? etcdRevision : revision.rawValue
        let aclCheck = aclCheck(for: command)
        var seen: Set<Key> = []
        var counters: [(key: Key, next: UInt64)] = []
        for (position, step) in undo.steps.enumerated() {
            do throws(RefusalError) {
                guard step.isValid, seen.insert(step.key).inserted else { throw RefusalError(.invalidRequest) }
                try checkMayRun(step, of: command)
                try aclCheck?.check(step, in: tree)
                guard !undo.isCheck else { continue }
                guard position < settings[.nodesChangedMax] else {
                    throw RefusalError(.limitExceeded, number: settings[.nodesChangedMax], setting: .nodesChangedMax)
                }
                // A backup does not know how far a node has counted since, but its deletion may still be in the history.
                let next = max(step.nextSequence, tree.lastSequence(ofDeleted: step.key))
                let change = ChangeContext(
                    revision: last + 1, wallMilliseconds: command.wallMilliseconds, cause: .client,
                    stateBytes: stateBytes, clock: clock, featureLevel: featureLevel, sender: sender)
                try tree.perform(step, settings, change)
                if next > 0, step.action != .delete { counters.append((step.key, next)) }
            } catch {
                tree = original
                return outcome(error, of: command.operation, step: UInt16(position))
            }
        }
        // This comes last, so that the children which came back are not counted a second time.
        for (key, next) in counters { tree.raiseSequences(of: key, to: next) }
        if !undo.isCheck { revision = Revision(last + 1) }
        return outcome(.nodesImported, number: UInt64(undo.steps.count))
    }

    private func checkMayRun(_ step: UndoStep, of command: Command) throws(RefusalError) {
        try guards.check(
            lockTokens(of: command), against: locks, needed: guards.locks(guarding: step.key, andBelow: false))
        let isOfEtcd = step.key.storage.first == Key.etcdMark
        if isOfEtcd, tree.etcd.isImporting { throw RefusalError(.importUnderWay) }
        if hasHeldKeys { try checkMoves(command.tokens) { $0.contains(step.key) } }
        if isOfEtcd, !tree.etcd.alarms.isEmpty, step.action != .delete { throw RefusalError(.alarmRaised) }
    }

    // MARK: Rights

    func missing(for undo: UndoOperation, _ caller: Identity) -> Right? {
        guard !undo.steps.isEmpty else { return missing(Right(.kv, .write), caller) }
        for step in undo.steps {
            if step.key.storage.first == Key.etcdMark {
                // A refusal tells whether the key has changed, and only in etcd does writing not include reading.
                let key = Array(step.key.bytes.dropFirst())
                let level = [Right.Level.write, .read].first { !caller.allows($0, onEtcdKey: key) }
                if let level { return Right(level, etcd: EtcdRange(key)) }
            } else if let right = missing(Right(step.setsACL ? .admin : .write, node: step.key), caller) {
                return right
            }
        }
        return nil
    }
}

extension UndoStep {
    /// Whether the key is one that clients write, and the step has only what such a key can hold.
    fileprivate var isValid: Bool {
        if key.bytes.first == Key.separator { return key.count > 1 && contents?.flags ?? 0 == 0 }
        guard nextSequence == 0, action != .advance, contents?.lifetime == nil, contents?.acl == nil,
            contents == nil || contents?.value != nil
        else { return false }
        if key.bytes.first == Key.etcdMark { return key.count > 1 && contents?.flags ?? 0 == 0 }
        return ConsulSpace(of: key.bytes) == .key && (3...2 + ConsulLimits.keyBytesMax).contains(key.count)
    }
}

extension Tree {
    fileprivate mutating func perform(_ step: UndoStep, _ settings: ReplicatedSettings, _ change: ChangeContext)
        throws(RefusalError)
    {
        let (key, old) = (step.key, nodes.record(step.key.bytes))
        if step.action == .advance {
            guard old != nil else { throw RefusalError(.conflict) }
            return
        }
        // The cluster removes a container itself once an earlier operation has taken its last child.
        if step.action == .delete, old == nil { return }
        guard old?.modifyRevision ?? 0 == step.revision.rawValue, old?.body.hasLease != true else {
            throw RefusalError(.conflict)
        }
        guard let contents = step.contents else {
            if let old, childCounters(of: old).childrenCount > 0 { throw RefusalError(.notEmpty) }
            remove(key, change)
            return
        }
        let isInTree = !Key.isFlat(key.bytes)
        var attributes: NodeAttributes?
        let body: Body
        if isInTree {
            try checkKeyAndValue(key, valueCount: contents.value?.count ?? 0, settings)
            if old == nil { try checkParent(of: key) }
            attributes = NodeAttributes(writing: contents, over: old, change)
            body = Body(key: key.bytes, value: contents.value, attributes: attributes)
        } else {
            body = try Body(flat: key, contents, over: old, settings)
        }
        try checkWrite(of: key, from: old?.body.bytes.count, to: body.bytes.count, settings, change)
        if let location = nodes.find(key.bytes) {
            _ = replace(location, key, with: body, attributes: attributes, change)
        } else {
            _ = create(key, with: body, attributes: attributes, isCounted: isInTree, change)
        }
    }

    private func checkParent(of key: Key) throws(RefusalError) {
        guard let parent = key.parent.flatMap({ nodes.record($0.bytes) }) else { throw RefusalError(.parentNotFound) }
        guard !parent.body.hasLease else { throw RefusalError(.parentIsEphemeral) }
    }

    /// Returns how far a deleted node had counted, or 0 if the history does not end with its deletion.
    fileprivate func lastSequence(ofDeleted key: Key) -> UInt64 {
        guard let number = tombstones.record(key.bytes)?.lastEvent else { return 0 }
        return history.events.read(number) { $0.finalSequence }
    }

    /// Sets no deadline, so a container stays until the children that follow in a later operation have come.
    fileprivate mutating func raiseSequences(of key: Key, to next: UInt64) {
        guard exists(key.bytes, key.count) else { return }
        let missing = next - min(next, nextZNodeSequence(of: key))
        setSequence(max(next, sequence(of: key)), of: key, skipping: missing)
    }
}

extension RetainedEvent {
    /// For a deletion, the number of ZooKeeper's next sequential child. Each sequential name of Concord's own API was a
    /// child too, so that counter was no higher.
    var finalSequence: UInt64 {
        guard isDeletion else { return 0 }
        return min(ownBefore.createdCount + (before?.attributes?.sequenceBase ?? 0), UndoLimits.sequenceMax)
    }
}

extension NodeAttributes {
    /// Returns `nil` if the node needs no attributes.
    fileprivate init?(writing contents: KeyContents, over old: NodeRecord?, _ change: ChangeContext) {
        guard contents.lifetime != nil || contents.acl != nil || old?.body.hasAttributes == true else { return nil }
        if let old {
            self.init(of: old)
            countWrite(change)
            lifetime = contents.lifetime
            if let new = contents.acl, new != acl { aclVersion &+= 1 }
        } else {
            self.init(lifetime: contents.lifetime, change)
        }
        if let new = contents.acl { acl = new }
    }
}

extension Body {
    /// Makes one of etcd's or Consul's keys, within the limits of its protocol.
    fileprivate init(flat key: Key, _ contents: KeyContents, over old: NodeRecord?, _ settings: ReplicatedSettings)
        throws(RefusalError)
    {
        let value = contents.value ?? []
        if key.storage[0] == Key.etcdMark {
            let limit = min(settings[.etcdRequestBytesMax], UInt64(EtcdLimits.valueBytesMax))
            guard key.count - 1 + value.count <= limit else {
                throw RefusalError(.tooLarge, number: limit, setting: .etcdRequestBytesMax)
            }
            self.init(etcdKey: key.bytes, value: SharedBytes(value), lease: nil)
        } else {
            guard value.count <= ConsulLimits.valueBytesMax else {
                throw RefusalError(.tooLarge, number: UInt64(ConsulLimits.valueBytesMax))
            }
            var entry = ConsulEntry(key: key.bytes.dropFirst(2), value: value[...], flags: contents.flags)
            entry.lockIndex = old?.consulEntry?.lockIndex ?? 0
            self.init(entry)
        }
    }
}
