package enum NodeKind: UInt8, Sendable, CaseIterable {
    case persistent = 1
    case ephemeral = 2
    case container = 3
    case ttl = 4

    /// The kind's name in the API.
    package var name: String {
        switch self {
        case .persistent: "persistent"
        case .ephemeral: "ephemeral"
        case .container: "container"
        case .ttl: "ttl"
        }
    }
}

/// A node as a reader sees it at one revision. It carries the counters of ZooKeeper's `Stat` and of etcd's
/// `KeyValue`.
package struct Node: Equatable, Sendable {
    package var key: Key
    /// `nil` if the node has no value (a directory) or the reader did not request values.
    package var value: [UInt8]?
    package var kind: NodeKind
    package var createRevision: Revision
    package var modifyRevision: Revision
    /// Starts at 1 and increases with each write of the value.
    package var version: UInt64
    package var lease: LeaseID?
    /// The revision at which a child was last created or removed; initially the node's create revision.
    package var childRevision: Revision
    /// The number of times the set of children has changed.
    package var childVersion: UInt64
    package var childrenCount: UInt64
    /// For a container or a TTL node, the time of its `NodeLifetime`; otherwise 0.
    package var ttlMilliseconds: UInt64 = 0

    package init(
        key: Key, value: [UInt8]?, kind: NodeKind, createRevision: Revision, modifyRevision: Revision,
        version: UInt64, lease: LeaseID?, childRevision: Revision, childVersion: UInt64, childrenCount: UInt64
    ) {
        self.key = key
        self.value = value
        self.kind = kind
        self.createRevision = createRevision
        self.modifyRevision = modifyRevision
        self.version = version
        self.lease = lease
        self.childRevision = childRevision
        self.childVersion = childVersion
        self.childrenCount = childrenCount
    }
}
