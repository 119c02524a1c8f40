package import ConcordBytes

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
    package var sharedValue: SharedBytes?
    package var kind: NodeKind
    /// Whether an ACL keeps the value from this reader.
    package private(set) var isValueHidden = false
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

    /// A copy of the value.
    package var value: [UInt8]? {
        get { sharedValue?.bytes }
        set { sharedValue = newValue.map { SharedBytes($0) } }
    }

    package var valueCount: Int { sharedValue?.range.count ?? 0 }

    package mutating func hideValue() {
        sharedValue = nil
        isValueHidden = true
    }
}

// These delegate to the memberwise initializer, which builds the node in place. Assigning each field would copy it.
extension Node {
    package init(
        key: Key, value: [UInt8]?, kind: NodeKind, createRevision: Revision, modifyRevision: Revision,
        version: UInt64, lease: LeaseID?, childRevision: Revision, childVersion: UInt64, childrenCount: UInt64
    ) {
        self.init(
            key: key, sharedValue: value.map { SharedBytes($0) }, kind: kind, createRevision: createRevision,
            modifyRevision: modifyRevision, version: version, lease: lease, childRevision: childRevision,
            childVersion: childVersion, childrenCount: childrenCount)
    }

    package init(
        _ key: Key, _ value: SharedBytes?, kind: NodeKind, ttlMilliseconds: UInt64, createRevision: Revision,
        modifyRevision: Revision, version: UInt64, lease: LeaseID?, childRevision: Revision, childVersion: UInt64,
        childrenCount: UInt64
    ) {
        self.init(
            key: key, sharedValue: value, kind: kind, createRevision: createRevision, modifyRevision: modifyRevision,
            version: version, lease: lease, childRevision: childRevision, childVersion: childVersion,
            childrenCount: childrenCount, ttlMilliseconds: ttlMilliseconds)
    }
}
