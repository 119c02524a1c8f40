import ConcordBytes
import ConcordModel

/// The time at which a container or TTL node is removed, unless it is written or gets a child before.
struct DeadlineRecord: IndexedRecord {
    let key: [UInt8]
    /// On the cluster clock; 0 for a container that goes with its last child.
    let deadline: UInt64

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }

    fileprivate var queueKey: [UInt8] { UInt64.recordKey(deadline) + key }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.deadline.rawValue)
        writer.write(deadline)
        writer.writeBytes(key)
    }
}

/// The deadlines of childless containers and TTL nodes. See docs/internals/decisions/0044.
struct NodeDeadlines: Sendable {
    @Indirect private(set) var records = OrderedIndex<DeadlineRecord>()
    /// Derived, so neither hashed nor serialized.
    @Indirect private var queue = OrderedIndex<ExpiryRecord>()
    private(set) var digest: UInt128 = 0
    /// The deadline of `first`. It is stored because every command looks at it.
    private(set) var next: UInt64?

    var first: ExpiryRecord? { queue.record(at: queue.start) }

    func keyBytes(ofFirst count: UInt64) -> Int {
        var (cursor, bytes) = (queue.start, 0)
        for _ in 0..<count {
            bytes += queue.record(at: cursor)?.keyCount ?? 0
            queue.advance(&cursor)
        }
        return bytes
    }

    mutating func insert(_ record: DeadlineRecord) {
        digest &+= StateHash.digest(of: record)
        records.insert(record)
        queue.insert(ExpiryRecord(key: record.queueKey))
        next = min(next ?? .max, record.deadline)
    }

    mutating func remove(_ key: Key) {
        guard next != nil, let record = records.remove(key.bytes) else { return }
        digest &-= StateHash.digest(of: record)
        queue.remove(record.queueKey)
        if record.deadline == next { next = first?.clock }
    }
}

extension Tree {
    /// Restarts or cancels a node's countdown, after it was written or its first child came or its last one went.
    mutating func updateDeadline(of key: Key, _ change: ChangeContext) {
        deadlines.remove(key)
        guard let node = nodes.record(key.bytes), let attributes = node.body.attributes,
            let lifetime = attributes.lifetime
        else { return }
        let children = childCounters(of: node)
        guard children.childrenCount == 0, lifetime.kind == .ttl || children.childVersion + attributes.sequenceBase > 0
        else { return }
        let deadline = lifetime.milliseconds == 0 ? 0 : change.clock + lifetime.milliseconds
        deadlines.insert(DeadlineRecord(key: key.bytes, deadline: deadline))
    }

    mutating func updateDeadline(ofParentOf key: Key, _ change: ChangeContext) {
        guard let count = Tree.parentCount(of: key.bytes, key.bytes.count),
            let parent = nodes.record(key.bytes, count)?.body, parent.hasAttributes
        else { return }
        updateDeadline(of: parent.key, change)
    }

    /// Adds a deadline from an image.
    mutating func restore(_ record: DeadlineRecord) throws(StateImageError) {
        guard let node = nodes.record(record.key), node.body.attributes?.lifetime != nil,
            childCounters(of: node).childrenCount == 0
        else { throw .inconsistent("a deadline without a childless container or TTL node") }
        deadlines.insert(record)
    }
}

extension StateMachine {
    /// The earliest time on the cluster clock at which a container or TTL node is due to be removed.
    package var nextNodeDeadline: UInt64? { tree.deadlines.next }

    /// Removes the nodes that are due at `time` in one revision, including the containers that this empties.
    /// - Returns: the number of nodes removed.
    mutating func removeNodes(dueAt time: UInt64, wallMilliseconds: UInt64) -> UInt64 {
        var count: UInt64 = 0
        let limit = min(StateLimits.nodesPerExpiryMax, settings[.nodesChangedMax])
        while count < limit, let next = tree.deadlines.first, next.clock <= time {
            let isContainer = tree.nodes.record(next.name)?.body.attributes?.lifetime?.kind == .container
            tree.remove(Key(next.name), change(isContainer ? .container : .ttl, wallMilliseconds: wallMilliseconds))
            count += 1
        }
        if count > 0 { revision = revision.next }
        return count
    }
}
