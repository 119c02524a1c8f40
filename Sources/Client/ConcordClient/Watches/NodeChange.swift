import ConcordAPI

/// Which nodes a watch covers.
public enum WatchScope: Hashable, Sendable {
    /// The node itself.
    case node
    /// The node's direct children, excluding the node itself.
    case children
    /// The node and all its descendants.
    case subtree
}

/// A change to a single node.
public struct NodeChange: Hashable, Sendable {
    /// What happened to the node.
    public enum Kind: Hashable, Sendable {
        /// The node was created or its value was replaced.
        case put
        /// The node was deleted.
        case delete
    }

    /// The kind of change.
    public let kind: Kind
    /// The path of the changed node.
    public let path: String
    /// The new value; `nil` for a node without one, and for a deletion.
    public let value: ConcordValue?
    /// Whether `value` is `nil` because a ZooKeeper ACL keeps it from this client.
    public let isValueHidden: Bool
    /// The node's version after a put or before a deletion.
    public let version: UInt64
    /// The revision that created the node.
    public let createRevision: UInt64
    /// The revision of the node's previous change; `nil` for a creation.
    public let previousRevision: UInt64?
    /// The id of the lease that owns or owned the node, 16 hex digits.
    public let lease: String?
    /// `client`, `lease_expired`, `lease_revoked`, `ttl` or `container`.
    public let cause: String

    init(_ document: EventDocument) {
        kind = document.type == "delete" ? .delete : .put
        path = document.path
        if case .bytes(let bytes) = document.value { value = ConcordValue(bytes) } else { value = nil }
        isValueHidden = document.value == .hidden
        version = document.version
        createRevision = document.createRevision
        previousRevision = document.previousRevision
        lease = document.lease
        cause = document.cause
    }
}

/// An update delivered by a watch.
public enum WatchUpdate: Hashable, Sendable {
    /// The full watched state, which replaces any earlier state. Sent first, and again after a gap in the history.
    case state([ConcordNode], revision: UInt64)
    /// All watched changes made by one revision, in order. A ZooKeeper multi may change one path several times.
    case changes([NodeChange], revision: UInt64)
}
