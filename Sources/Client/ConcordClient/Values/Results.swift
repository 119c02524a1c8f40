/// The revision and epoch that a member reported with a reply.
public struct ConcordPosition: Hashable, Sendable {
    /// For a write, the revision it created. For a read, the revision of the state it observed.
    public let revision: UInt64
    /// The Raft term of the member's last applied entry.
    public let epoch: UInt64

    /// Creates a position.
    public init(revision: UInt64, epoch: UInt64) {
        self.revision = revision
        self.epoch = epoch
    }
}

/// A node of the tree at one revision.
public struct ConcordNode: Hashable, Sendable {
    /// The absolute path, such as `/a/b`.
    public let path: String
    /// `nil` if the node has no value (a directory) or the reply omits values.
    public let value: ConcordValue?
    /// Whether `value` is `nil` because a ZooKeeper ACL keeps it from this client.
    public internal(set) var isValueHidden = false
    /// `persistent`, `ephemeral`, `container` or `ttl`.
    public let kind: String
    /// The time of a TTL node or the delay of a container, as it was set; `nil` for the other kinds.
    public let ttl: Duration?
    /// The revision of the node's last modification. `Condition.revision` compares against this.
    public let revision: UInt64
    /// The revision at which the node was created.
    public let createRevision: UInt64
    /// Starts at 1 and increases with each write.
    public let version: UInt64
    /// The revision of the last creation or removal of a child.
    public let childRevision: UInt64
    /// The number of children.
    public let childrenCount: UInt64
    /// The id of the lease that owns an ephemeral node, 16 hex digits.
    public let lease: String?

    /// Creates a node from its fields.
    public init(
        path: String, value: ConcordValue?, kind: String, revision: UInt64, createRevision: UInt64, version: UInt64,
        childRevision: UInt64, childrenCount: UInt64, lease: String?
    ) {
        self.init(
            path: path, value: value, kind: kind, revision: revision, createRevision: createRevision, version: version,
            childRevision: childRevision, childrenCount: childrenCount, lease: lease, ttl: nil)
    }

    /// Creates a node that may be a container or have a TTL.
    public init(
        path: String, value: ConcordValue?, kind: String, revision: UInt64, createRevision: UInt64, version: UInt64,
        childRevision: UInt64, childrenCount: UInt64, lease: String?, ttl: Duration?
    ) {
        self.ttl = ttl
        self.path = path
        self.value = value
        self.kind = kind
        self.revision = revision
        self.createRevision = createRevision
        self.version = version
        self.childRevision = childRevision
        self.childrenCount = childrenCount
        self.lease = lease
    }
}

/// The result of a read.
public struct ReadResult: Hashable, Sendable {
    /// The node, with its value.
    public let node: ConcordNode
    /// The revision and epoch of the state that was read.
    public let position: ConcordPosition
}

/// The result of a write.
public struct WriteResult: Hashable, Sendable {
    /// The node after the write (or before a deletion), without its value. `nil` only if the reply is to a retry and
    /// the revision of the original write has been compacted.
    public let node: ConcordNode?
    /// Whether the write created the node.
    public let created: Bool
    /// For `increment`, the new value.
    public let number: Int64?
    /// For `delete`, the number of nodes deleted.
    public let deletedCount: UInt64?
    /// Whether this is the stored outcome of an earlier attempt that had already taken effect.
    public let replayed: Bool
    /// The revision and epoch of the write.
    public let position: ConcordPosition
}

/// A precondition for a write. If it does not hold, the write changes nothing and fails with `revisionMismatch`,
/// `alreadyExists` or `notFound`.
public enum Condition: Hashable, Sendable {
    /// The write is unconditional.
    case none
    /// The node must not exist.
    case absent
    /// The node must exist, at any revision.
    case present
    /// The node must have been last modified at this revision.
    case revision(UInt64)
    /// The node must have been last modified at one of these 1 to 64 revisions.
    case anyRevision([UInt64])
}

/// How fresh a read must be.
public enum Consistency: Hashable, Sendable {
    /// Reflects every write acknowledged before the read began.
    case linearizable
    /// Reads the responding member's local state, which may be stale.
    case local
    /// Reads the responding member's local state once it has reached at least this revision.
    case atLeast(revision: UInt64)
}
