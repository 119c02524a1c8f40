import ConcordBytes
import ConcordModel

/// The node tree: live nodes, directory records and the history, connected by chains of events.
///
/// See docs/internals/decisions/0001-one-structure-for-versions-history-and-listing.md for the rationale.
struct Tree: Sendable {
    var nodes = OrderedIndex<NodeRecord>()
    var directories = OrderedIndex<DirectoryRecord>()
    var tombstones = OrderedIndex<TombstoneRecord>()
    var history = EventHistory()
    /// The leases, with the nodes, service instances and lock claims they own.
    var leases = LeaseTable()
    var deadlines = NodeDeadlines()
    @Indirect var services = ServiceIndex()
    @Indirect var etcd = EtcdSpace()
    @Indirect var charges = ChargeTable()
    @Indirect var quotas = QuotaTable()
    /// Spares a write the look at `quotas`.
    var hasQuotas = false
    /// Whether any version of a node may have an ACL that is not open. It only spares work, so it may differ between members.
    var hasACLs = false
    /// The deletions in the history of nodes that not anyone could read: the key, a zero byte, and the event's number.
    @Indirect var closedDeletions = OrderedIndex<OwnedRecord>()
    var etcdKeysCount: UInt64 = 0
    /// The nodes of Consul's lock delays.
    var lockDelays = LockDelayTally()
    var silentMachines = SilentMachines()
    /// The sum of `countedBytes` over all live nodes except the root.
    var bytes: UInt64 = 0
    /// No node's body is larger. Only estimates use it, so it may differ between members.
    var bodyBytesMax = 0
    /// The number of nodes that are not included in a parent's child counters, without those of etcd and Consul.
    var uncountedNodes: UInt64 = 0
    /// The number of directory records without a live node.
    var orphanedDirectories: UInt64 = 0
    /// The sum of the digests of nodes and directories.
    var digest: UInt128 = 0

    /// Creates a tree containing only the root, which cannot be written or deleted.
    init() {
        var root = NodeRecord(
            body: Body(key: [], value: nil), isCounted: false, createRevision: 0, modifyRevision: 0, version: 0,
            lastEvent: 0)
        root.digest = StateHash.digest(of: root)
        digest = root.digest
        nodes.insert(root)
    }

    /// Returns the length of the parent key of `bytes[..<count]`; `nil` for the root, a flat key or a key without `/`.
    static func parentCount(of bytes: [UInt8], _ count: Int) -> Int? {
        Key.isFlat(bytes) ? nil : ByteOrder.lastIndex(of: Key.separator, in: bytes, count)
    }

    func exists(_ bytes: [UInt8], _ count: Int) -> Bool {
        nodes.find(bytes, count) != nil
    }
}

/// The context shared by all changes in one revision.
struct ChangeContext {
    let revision: UInt64
    let wallMilliseconds: UInt64
    let cause: EventCause
    /// The bytes counted towards `stateBytesMax` across all tables, before the change.
    let stateBytes: UInt64
    /// The cluster clock.
    let clock: UInt64
    let featureLevel: UInt16
    let sender: Sender

    var hasShares: Bool { featureLevel >= CapacityLimits.sharesFeatureLevel }
}

// MARK: - Create, replace and remove

extension Tree {
    /// Creates and returns a node. The key must not exist yet.
    @discardableResult
    mutating func create(
        _ key: Key, value: [UInt8]?, lease: LeaseID? = nil, attributes: NodeAttributes? = nil, isCounted: Bool,
        _ change: ChangeContext
    ) -> NodeVersion {
        let body = Body(key: key.bytes, value: value, lease: lease, attributes: attributes)
        return create(key, with: body, attributes: attributes, isCounted: isCounted, change)
    }

    mutating func create(
        _ key: Key, with body: Body, attributes: NodeAttributes?, isCounted: Bool, _ change: ChangeContext
    ) -> NodeVersion {
        let body = body.written(at: change.featureLevel)
        if let lease = body.lease { leases.attach(.node, key, to: lease, revision: change.revision) }
        let number = history.next
        var record = NodeRecord(
            body: body, isCounted: isCounted, createRevision: change.revision, modifyRevision: change.revision,
            version: 1, lastEvent: number)
        record.hasDirectory = reviveDirectory(key, createRevision: change.revision)
        record.digest = StateHash.digest(of: record)
        let previous = tombstones.count == 0 ? nil : tombstones.remove(key.storage, key.count)
        let membership = recordChildChange(
            body, by: 1, isCounted: isCounted, number: number, revision: change.revision)
        digest &+= record.digest
        bytes += record.countedBytes
        if hasQuotas { quotas.count(nil, becoming: body, change) }
        bodyBytesMax = max(bodyBytesMax, body.bytes.count)
        if body.isEtcd { etcdKeysCount += 1 } else if !isCounted, !body.isConsul { uncountedNodes += 1 }
        nodes.insert(record)
        if body.mayBeInstance || body.isConsul { follow(nil, becoming: body, change) }
        if body.hasAttributes { noteACL(of: body) }
        if attributes?.lifetime != nil { updateDeadline(of: key, change) }
        if isCounted, membership?.before.childrenCount == 0 { updateDeadline(ofParentOf: key, change) }

        let event = RetainedEvent(
            revision: change.revision, wallMilliseconds: change.wallMilliseconds, after: body, before: nil,
            createRevision: change.revision, version: 1, previousRevision: 0, cause: change.cause,
            isCounted: isCounted, changesChildren: membership != nil, previousOfKey: previous?.lastEvent ?? 0,
            previousOfParent: membership?.previous ?? 0, parentBefore: membership?.before ?? .none, ownBefore: .none)
        history.append(event, after: record.digest, before: 0)
        return NodeVersion(
            body: body, createRevision: change.revision, modifyRevision: change.revision, version: 1,
            children: ChildCounters(childRevision: change.revision, childVersion: 0, childrenCount: 0))
    }

    /// Replaces a node's value and returns the new version.
    @discardableResult
    mutating func replace(
        _ location: OrderedIndex<NodeRecord>.Location, _ key: Key, value: [UInt8]?, lease: LeaseID?,
        attributes: NodeAttributes?, _ change: ChangeContext
    ) -> NodeVersion {
        let body = Body(key: key.bytes, value: value, lease: lease, attributes: attributes)
        return replace(location, key, with: body, attributes: attributes, change)
    }

    mutating func replace(
        _ location: OrderedIndex<NodeRecord>.Location, _ key: Key, with body: Body, attributes: NodeAttributes?,
        _ change: ChangeContext
    ) -> NodeVersion {
        let old = nodes[location]
        if old.body.hasLease || body.hasLease { leases.moveNode(old.body, to: body.lease, revision: change.revision) }
        let version = overwrite(location, with: body, change)
        if body.mayBeInstance || body.isConsul { follow(old.body, becoming: body, change) }
        if body.hasAttributes { noteACL(of: body) }
        if old.body.hasAttributes || attributes != nil, NodeAttributes(of: old).restartsCountdown(becoming: attributes)
        {
            updateDeadline(of: key, change)
        }
        return version
    }

    /// Writes a node's next version and its event. That is all there is to do if both bodies are `isPlain`.
    mutating func overwrite(
        _ location: OrderedIndex<NodeRecord>.Location, with body: Body, _ change: ChangeContext
    ) -> NodeVersion {
        let body = body.written(at: change.featureLevel)
        let number = history.next
        let (old, written) = nodes.update(location) { node in
            let written = StateHash.digest(
                of: body, isCounted: node.isCounted, createRevision: node.createRevision,
                modifyRevision: change.revision, version: node.version + 1)
            let new = NodeRecord(
                body: body, isCounted: node.isCounted, hasDirectory: node.hasDirectory,
                createRevision: node.createRevision, modifyRevision: change.revision, version: node.version + 1,
                lastEvent: number, digest: written)
            return (exchange(&node, with: new), written)
        }
        digest = digest &- old.digest &+ written
        bytes = bytes - UInt64(old.body.bytes.count) + UInt64(body.bytes.count)
        if hasQuotas { quotas.count(old.body, becoming: body, change) }
        bodyBytesMax = max(bodyBytesMax, body.bytes.count)
        let version = NodeVersion(
            body: body, createRevision: old.createRevision, modifyRevision: change.revision, version: old.version + 1,
            children: childCounters(of: old))
        history.append(
            RetainedEvent(
                revision: change.revision, wallMilliseconds: change.wallMilliseconds, after: body, before: old.body,
                createRevision: old.createRevision, version: old.version + 1, previousRevision: old.modifyRevision,
                cause: change.cause, isCounted: old.isCounted, changesChildren: false, previousOfKey: old.lastEvent,
                previousOfParent: 0, parentBefore: .none, ownBefore: .none),
            after: written, before: old.digest)
        return version
    }

    /// Removes a node, which must have no counted children, and returns its last version.
    @discardableResult
    mutating func remove(_ key: Key, _ change: ChangeContext) -> NodeVersion {
        guard let old = nodes.remove(key.bytes) else {
            preconditionFailure("removed a node that does not exist")
        }
        if let lease = old.body.lease { leases.detach(.node, key, from: lease, revision: change.revision) }
        let number = history.next
        let version = retireDirectory(of: old)
        let membership = recordChildChange(
            old.body, by: -1, isCounted: old.isCounted, number: number, revision: change.revision)
        digest &-= old.digest
        bytes -= old.countedBytes
        if hasQuotas { quotas.count(old.body, becoming: nil, nil) }
        if old.body.isEtcd { etcdKeysCount -= 1 } else if !old.isCounted, !old.body.isConsul { uncountedNodes -= 1 }
        tombstones.insert(TombstoneRecord(body: old.body, lastEvent: number))
        if old.body.hasAttributes {
            deadlines.remove(key)
            noteDeletion(of: old.body, number: number, isRetained: true)
        }
        if old.body.mayBeInstance || old.body.isConsul {
            follow(old.body, becoming: nil, change)
            charges.release(hiddenNode: key)
        }
        if old.isCounted, membership?.before.childrenCount == 1 { updateDeadline(ofParentOf: key, change) }

        let event = RetainedEvent(
            revision: change.revision, wallMilliseconds: change.wallMilliseconds, after: nil, before: old.body,
            createRevision: old.createRevision, version: old.version, previousRevision: old.modifyRevision,
            cause: change.cause, isCounted: old.isCounted, changesChildren: membership != nil,
            previousOfKey: old.lastEvent, previousOfParent: membership?.previous ?? 0,
            parentBefore: membership?.before ?? .none, ownBefore: version.children)
        history.append(event, after: 0, before: old.digest)
        return version
    }
}

// MARK: - Directory records

extension Tree {
    /// Records a creation or deletion in the parent's chain of child changes and, for a counted node, in its counters.
    /// Returns `nil` if the key has no parent.
    private mutating func recordChildChange(
        _ body: Body, by step: Int, isCounted: Bool, number: UInt64, revision: UInt64
    ) -> (previous: UInt64, before: ChildCounters)? {
        guard let parentCount = Tree.parentCount(of: body.bytes, body.keyCount) else { return nil }
        let location = directories.find(body.bytes, parentCount) ?? makeDirectory(body.bytes, parentCount)
        var removed: UInt128 = 0
        var added: UInt128 = 0
        let result = directories.update(location) { directory in
            let result = (previous: directory.lastChildChange, before: directory.counters)
            directory.lastChildChange = number
            if isCounted {
                precondition(directory.nodeExists, "a node was counted by a parent that does not exist")
                directory.counters.childRevision = revision
                directory.counters.childVersion += 1
                directory.counters.childrenCount =
                    step > 0 ? directory.counters.childrenCount + 1 : directory.counters.childrenCount - 1
                removed = directory.digest
                directory.digest = StateHash.digest(of: directory)
                added = directory.digest
            }
            return result
        }
        digest = digest &- removed &+ added
        return result
    }

    private mutating func makeDirectory(_ bytes: [UInt8], _ count: Int) -> OrderedIndex<DirectoryRecord>.Location {
        var directory = DirectoryRecord(key: Array(bytes[..<count]), nodeExists: false)
        if let location = nodes.find(bytes, count) {
            directory.nodeExists = true
            directory.counters.childRevision = nodes.update(location) { node in
                node.hasDirectory = true
                return node.createRevision
            }
            directory.digest = StateHash.digest(of: directory)
            digest &+= directory.digest
        } else {
            orphanedDirectories += 1
        }
        directories.insert(directory)
        guard let location = directories.find(directory.key) else {
            preconditionFailure("a newly inserted directory record is missing")
        }
        return location
    }

    /// Attaches a new node to an orphaned directory record at its key, left by a deleted node or uncounted children.
    /// - Returns: whether there was such a record.
    private mutating func reviveDirectory(_ key: Key, createRevision: UInt64) -> Bool {
        guard orphanedDirectories > 0, let location = directories.find(key.storage, key.count) else { return false }
        orphanedDirectories -= 1
        let added = directories.update(location) { directory in
            directory.nodeExists = true
            directory.counters = ChildCounters(childRevision: createRevision, childVersion: 0, childrenCount: 0)
            directory.sequence = 0
            directory.digest = StateHash.digest(of: directory)
            return directory.digest
        }
        digest &+= added
        return true
    }

    /// Detaches a deleted node's directory record, which is kept while the history contains its child changes.
    /// - Returns: the node's last version, including its child counters.
    private mutating func retireDirectory(of node: NodeRecord) -> NodeVersion {
        var version = NodeVersion(
            body: node.body, createRevision: node.createRevision, modifyRevision: node.modifyRevision,
            version: node.version,
            children: ChildCounters(childRevision: node.createRevision, childVersion: 0, childrenCount: 0))
        guard node.hasDirectory, let location = directories.find(node.keyBytes, node.keyCount) else { return version }
        let directory = directories[location]
        version.children = directory.counters
        precondition(directory.counters.childrenCount == 0, "removed a node that still has children")
        digest &-= directory.digest
        if history.events.contains(directory.lastChildChange) {
            directories.update(location) { directory in
                directory.nodeExists = false
                directory.counters = .none
                directory.sequence = 0
                directory.digest = 0
            }
            orphanedDirectories += 1
        } else {
            directories.remove(directory.key)
        }
        return version
    }

    /// Records the last number used for a sequential child.
    /// - Parameter skipped: how many more children to count as created and deleted.
    mutating func setSequence(_ number: UInt64, of parent: Key, skipping skipped: UInt64 = 0) {
        // The record is missing if a transaction created and deleted the only child.
        let location = directories.find(parent.bytes) ?? makeDirectory(parent.bytes, parent.bytes.count)
        let (removed, added) = directories.update(location) { directory in
            let removed = directory.digest
            directory.sequence = number
            directory.counters.childVersion += 2 * skipped
            directory.digest = StateHash.digest(of: directory)
            return (removed, directory.digest)
        }
        digest = digest &- removed &+ added
    }
}
