import ConcordBytes
import ConcordModel

// Loads the tree from an image: nodes, then directories, then events, rebuilding the links between them.

extension Tree {
    /// Adds a node from an image, after all nodes with smaller keys. Throws if it violates a tree invariant.
    /// - Parameter previous: the node before this one.
    mutating func restore(_ node: NodeRecord, after previous: NodeRecord?, revision: Revision) throws(StateImageError) {
        guard node.keyCount > 0, node.version >= 1, node.createRevision >= 1,
            node.createRevision <= node.modifyRevision, node.modifyRevision <= revision.rawValue
        else { throw .inconsistent("an invalid node") }
        if node.body.isEtcd {
            guard !node.isCounted, node.body.isValidForEtcd else { throw .inconsistent("an invalid etcd key") }
            etcdKeysCount += 1
        } else if node.body.isConsul {
            guard node.isValidForConsul else { throw .inconsistent("an invalid node of Consul's") }
            countHidden(node.body, by: 1)
        } else if node.body.lease?.isEtcd == true {
            throw .inconsistent("a node with a lease of etcd")
        } else if !node.isCounted {
            uncountedNodes += 1
        } else if !node.isCounted(beside: previous) {
            guard let parentCount = Tree.parentCount(of: node.keyBytes, node.keyCount),
                let parent = nodes.find(node.keyBytes, parentCount)
            else { throw .inconsistent("a node without its parent") }
            if nodes[parent].body.hasLease { throw .inconsistent("a child of an ephemeral node") }
        }
        var node = node
        node.digest = StateHash.digest(of: node)
        digest &+= node.digest
        bytes += node.countedBytes
        if let lease = node.body.lease { leases.link(.node, node.body.key, to: lease) }
        if node.body.mayBeInstance { services.count(node.body, by: 1) }
        if node.body.hasAttributes { noteACL(of: node.body) }
        nodes.append(node)
        bodyBytesMax = max(bodyBytesMax, node.body.bytes.count)
    }

    mutating func restore(_ directory: DirectoryRecord, revision: Revision) throws(StateImageError) {
        guard let location = nodes.find(directory.key), directory.counters.childRevision <= revision.rawValue else {
            throw .inconsistent("a directory without a node")
        }
        var directory = directory
        directory.digest = StateHash.digest(of: directory)
        digest &+= directory.digest
        nodes.update(location) { $0.hasDirectory = true }
        directories.insert(directory)
    }

    /// Adds an event from an image and returns the change to `StateImageReader.keysWithoutNode` (-1, 0 or 1).
    mutating func restore(_ event: RetainedEvent) throws(StateImageError) -> Int {
        let key = event.body
        let parentCount = Tree.parentCount(of: key.bytes, key.keyCount)
        guard key.keyCount > 0, !key.isEtcd || event.before?.isValidForEtcd != false, event.version >= 1,
            event.version <= StateImage.numberMax,
            event.changesChildren == ((event.isCreation || event.isDeletion) && parentCount != nil),
            event.changesChildren || !event.isCounted || parentCount != nil
        else { throw .inconsistent("an invalid event") }
        if let before = event.before, before.hasAttributes { noteACL(of: before) }
        let number = history.next
        if hasACLs, event.isDeletion { noteDeletion(of: key, number: number, isRetained: true) }
        let node = nodes.find(key.bytes, key.keyCount)
        let gone = node == nil ? tombstones.record(key.bytes, key.keyCount) : nil
        let previous = node.map { nodes.read($0) { $0.lastEvent } } ?? gone?.lastEvent ?? 0
        var event = event
        event.previousOfKey = previous
        let replaced = StateHash.replacedDigest(event)
        if history.events.contains(previous) { try complete(previous, before: event, digest: replaced) }
        // A creation's placeholder holds only the key. The node's own buffer does that too, and costs no memory.
        if event.isCreation, let node { event.after = nodes[node].body }
        if event.changesChildren, let parentCount {
            event.previousOfParent = try linkChildChange(key, parentCount, number)
        }
        history.restore(event, replaced: replaced)
        if let node {
            nodes.update(node) { $0.lastEvent = number }
            return 0
        }
        // For a key without a node, the tombstone holds the head of the event chain.
        let wasOpen = previous != 0 && !history.events.read(previous) { $0.isDeletion }
        tombstones.remove(key.bytes, key.keyCount)
        tombstones.insert(TombstoneRecord(body: event.before ?? key, lastEvent: number))
        return (event.isDeletion ? 0 : 1) - (wasOpen ? 1 : 0)
    }

    /// Fills in the value that event `number` wrote, using the value that the key's next event replaced.
    private mutating func complete(_ number: UInt64, before event: RetainedEvent, digest: UInt128)
        throws(StateImageError)
    {
        let previous = history.events[number]
        if previous.isDeletion {
            guard event.isCreation else { throw .inconsistent("a deleted node was changed") }
            return
        }
        guard let body = event.before, event.createRevision == previous.createRevision,
            event.previousRevision == previous.revision, event.isCounted == previous.isCounted,
            event.version == (event.isDeletion ? previous.version : previous.version + 1)
        else { throw .inconsistent("an event does not follow the one before it") }
        history.complete(number, after: body, digest: digest)
    }

    /// Appends an event to its parent's chain of child changes and returns the previous event in that chain.
    private mutating func linkChildChange(
        _ body: Body, _ parentCount: Int, _ number: UInt64
    ) throws(StateImageError) -> UInt64 {
        if let location = directories.find(body.bytes, parentCount) {
            return directories.update(location) { directory in
                let previous = directory.lastChildChange
                directory.lastChildChange = number
                return previous
            }
        }
        guard !exists(body.bytes, parentCount) else { throw .inconsistent("a parent without its directory") }
        orphanedDirectories += 1
        directories.insert(
            DirectoryRecord(key: Array(body.bytes[..<parentCount]), nodeExists: false, lastChildChange: number))
        return 0
    }

    /// Checks, once all records are loaded, that each node matches its last event and each child count is correct.
    mutating func checkRestored(floor: UInt64) throws(StateImageError) {
        var children: [OrderedIndex<DirectoryRecord>.Location: UInt64] = [:]
        var cursor = nodes.start
        // The latest run of counted siblings, which share one lookup of their directory.
        var siblings: (first: NodeRecord, directory: OrderedIndex<DirectoryRecord>.Location, count: UInt64)?
        while let node = nodes.record(at: cursor) {
            nodes.advance(&cursor)
            if node.isCounted(beside: siblings?.first) {
                siblings?.count += 1
            } else if node.isCounted, let parentCount = Tree.parentCount(of: node.keyBytes, node.keyCount) {
                guard let directory = directories.find(node.keyBytes, parentCount), directories[directory].nodeExists
                else { throw .inconsistent("a parent without its directory") }
                if let siblings { children[siblings.directory, default: 0] += siblings.count }
                siblings = (node, directory, 1)
            }
            guard node.keyCount > 0 else { continue }
            guard node.lastEvent > 0 else {
                // An imported key never had an event.
                guard node.modifyRevision < max(node.body.isEtcd ? etcd.evicted : floor, 1) else {
                    throw .inconsistent("a node without its event")
                }
                continue
            }
            let event = history.events[node.lastEvent]
            guard !event.isDeletion, event.revision == node.modifyRevision, event.version == node.version,
                event.createRevision == node.createRevision, event.isCounted == node.isCounted
            else { throw .inconsistent("a node that does not match its last event") }
            history.complete(node.lastEvent, after: node.body, digest: node.digest)
        }
        if let siblings { children[siblings.directory, default: 0] += siblings.count }
        var directory = directories.start
        while let record = directories.record(at: directory), let location = directories.find(record.key) {
            guard record.counters.childrenCount == children[location] ?? 0 else {
                throw .inconsistent("a directory with a wrong child count")
            }
            directories.advance(&directory)
        }
    }
}

extension NodeRecord {
    /// Whether this node and `other` are both counted by the same parent.
    fileprivate func isCounted(beside other: NodeRecord?) -> Bool {
        guard isCounted, let other, other.isCounted, let count = Tree.parentCount(of: keyBytes, keyCount),
            count == Tree.parentCount(of: other.keyBytes, other.keyCount)
        else { return false }
        return ByteOrder.compare(keyBytes, count, other.keyBytes, count) == 0
    }
}
