import ConcordBytes
import ConcordModel

// The tree as ZooKeeper clients see it. Two things are added: the root has a value and attributes, and the nodes that
// ZooKeeper creates under `/zookeeper` appear unless a real node has taken that path.

extension Tree {
    /// The hidden node that holds the value and attributes of the root, which is never written itself.
    static let rootKey = Key(text: "zookeeper-root")
    static let builtInKey = Key(text: "/zookeeper")
    private static let configurationKey = Key(text: "/zookeeper/config")
    private static let builtInChildren = [configurationKey, Key(text: "/zookeeper/quota")]

    var rootRecord: NodeRecord? { nodes.record(Tree.rootKey.bytes) }

    private var showsBuiltInNodes: Bool { nodes.find(Tree.builtInKey.bytes) == nil }

    func isBuiltIn(_ key: Key) -> Bool {
        (key == Tree.builtInKey || Tree.builtInChildren.contains(key)) && showsBuiltInNodes
    }

    /// Returns a node that a ZooKeeper client can name. Hidden keys are not among them.
    func znode(_ key: Key) -> ZNode? {
        guard key.isRoot || key.bytes[0] == Key.separator else { return nil }
        guard let record = nodes.record(key.bytes) else { return builtInNode(key) }
        let stored = key.isRoot ? rootRecord : record
        let attributes = NodeAttributes(of: stored ?? record)
        let value = stored == nil ? [] : stored?.body.valueSlice
        let children = childCounters(of: record)
        var stat = ZNodeStat()
        (stat.createRevision, stat.valueRevision) = (record.createRevision, attributes.valueRevision)
        (stat.createdAt, stat.modifiedAt) = (attributes.createdAt, attributes.modifiedAt)
        (stat.version, stat.aclVersion) = (attributes.valueVersion, attributes.aclVersion)
        (stat.lease, stat.valueCount) = (record.body.lease, value?.count ?? 0)
        stat.childVersion = Int32(truncatingIfNeeded: children.childVersion &+ 2 &* attributes.sequenceBase)
        (stat.childrenCount, stat.childRevision) = (children.childrenCount, children.childRevision)
        // ZooKeeper counts its own nodes as children, but not as creations.
        if key.isRoot, showsBuiltInNodes {
            (stat.childrenCount, stat.childVersion) = (stat.childrenCount + 1, stat.childVersion &- 1)
        }
        return ZNode(value: value, stat: stat, acl: attributes.acl)
    }

    /// Whether a node came from another protocol than ZooKeeper's, and so never had a chance to get an ACL. Such a node
    /// has no time of creation. Containers and TTL nodes have one either way, so they count as what their parent is, as
    /// does a path without a node.
    func isNative(_ key: Key) -> Bool {
        var key = key
        while let parent = key.parent {
            if let body = nodes.record(key.bytes)?.body {
                guard let attributes = body.attributes, attributes.createdAt > 0 else { return true }
                guard attributes.lifetime != nil else { return false }
                if Tree.passesForNative(key, attributes.lifetime, valueCount: body.valueSlice?.count ?? 0) {
                    return true
                }
            }
            key = parent
        }
        return false
    }

    /// Nothing tells the origin of a container or TTL node directly below the root. One that holds data counts as
    /// native. An empty one does not, because Curator makes the parents of its recipes so.
    static func passesForNative(_ key: Key, _ lifetime: NodeLifetime?, valueCount: Int) -> Bool {
        lifetime != nil && valueCount > 0 && key.parent?.isRoot == true
    }

    private func builtInNode(_ key: Key) -> ZNode? {
        guard isBuiltIn(key) else { return nil }
        var node = ZNode(value: [], stat: ZNodeStat(), acl: .open)
        if key == Tree.builtInKey { (node.stat.childrenCount, node.stat.childVersion) = (2, -2) }
        if key == Tree.configurationKey {
            (node.acl, node.stat.aclVersion) = (ACL([ACL.Entry(.read, .anyone)]) ?? .open, -1)
        }
        return node
    }

    /// The number of the next sequential child: the count of all children ever created under `parent`.
    func nextZNodeSequence(of parent: Key) -> UInt64 {
        guard let record = nodes.record(parent.bytes) else { return 0 }
        let base = (parent.isRoot ? rootRecord : record)?.body.attributes?.sequenceBase ?? 0
        return base + childCounters(of: record).createdCount
    }

    func forEachChildName(of key: Key, _ body: (SharedBytes) -> Void) {
        if showsBuiltInNodes {
            let builtIn = key.isRoot ? [Tree.builtInKey] : key == Tree.builtInKey ? Tree.builtInChildren : []
            for child in builtIn { body(SharedBytes(Array(child.name))) }
        }
        var scan = RangeScan(nodes, startingWith: key.bytes + [Key.separator])
        while let record = scan.next() {
            if let slash = record.firstSeparator(from: key.count + 1) {
                scan.skip(past: record.keyBytes[...slash])
            } else if record.isCounted {
                body(SharedBytes(record.keyBytes, in: key.count + 1..<record.keyCount))
            }
        }
    }

    func descendantsCount(of key: Key) -> UInt64 {
        let (lower, upper) = Tree.range(below: key)
        let builtIn: UInt64 = key.isRoot ? 3 : key == Tree.builtInKey ? 2 : 0
        return nodes.count(from: lower, before: upper) + (showsBuiltInNodes ? builtIn : 0)
    }

    /// Creates or replaces a node within the store's limits. The caller has checked the parent and the lease.
    mutating func store(
        _ key: Key, value: [UInt8]?, lease: LeaseID?, _ attributes: NodeAttributes, _ settings: ReplicatedSettings,
        _ change: ChangeContext
    ) throws(RefusalError) {
        let stored = key.isRoot ? Tree.rootKey : key
        try checkKeyAndValue(stored, valueCount: value?.count ?? 0, settings)
        let size = Body.size(key: stored, value: value, lease: lease, attributes: attributes)
        let location = nodes.find(stored.bytes)
        var reserve = Reserve(bodyBytes: size, lease: lease, attributes)
        if reserve == .none, location == nil, value?.isEmpty != false, size <= CapacityLimits.reservedNodeBytesMax,
            change.featureLevel >= CapacityLimits.lockPathsFeatureLevel
        {
            reserve = .quarter
        }
        try checkWrite(
            of: stored, from: location.map { nodes[$0].body.bytes.count }, to: size, reserve: reserve, settings, change)
        if let location {
            replace(location, stored, value: value, lease: lease, attributes: attributes, change)
        } else {
            create(stored, value: value, lease: lease, attributes: attributes, isCounted: !key.isRoot, change)
        }
    }
}
