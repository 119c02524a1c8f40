import ConcordBytes

/// A write's precondition, evaluated in `apply`.
package enum WriteCondition: Equatable, Sendable {
    case none
    /// `If-Match: *`
    case exists
    /// `If-None-Match: *`
    case absent
    /// `If-Match: "r1", "r2"`: the node exists and its modify revision is one of these.
    case modifiedAt([Revision])
}

/// Creates a node or replaces its value.
package struct PutOperation: Equatable, Sendable {
    /// The storage of the key ends with the value. The state keeps that buffer, so a write is copied once on its way
    /// from the log into the tree.
    package private(set) var joined: Key
    package private(set) var hasValue: Bool
    package var condition: WriteCondition
    /// Creates missing parents as nodes without a value.
    package var createsParents: Bool
    /// Whether the parent must exist. False for a front end with a flat key space.
    package var needsParent: Bool
    package var owner: NodeOwner

    package init(
        key: Key, value: [UInt8]?, condition: WriteCondition = .none, createsParents: Bool = false,
        needsParent: Bool = true,
        owner: NodeOwner = .unspecified
    ) {
        self.init(
            joined: PutOperation.join(key, value), hasValue: value != nil, condition: condition,
            createsParents: createsParents, needsParent: needsParent, owner: owner)
    }

    /// - Parameter joined: a key whose storage ends with the value.
    package init(
        joined: Key, hasValue: Bool, condition: WriteCondition, createsParents: Bool, needsParent: Bool,
        owner: NodeOwner
    ) {
        precondition(
            hasValue || joined.count == joined.storage.count, "bytes follow the key of a write without a value")
        self.joined = joined
        self.hasValue = hasValue
        self.condition = condition
        self.createsParents = createsParents
        self.needsParent = needsParent
        self.owner = owner
    }

    package var key: Key {
        get { joined }
        set { joined = PutOperation.join(newValue, value) }
    }

    /// A copy of the value.
    package var value: [UInt8]? { hasValue ? Array(joined.storage[joined.count...]) : nil }

    package var valueCount: Int { joined.storage.count - joined.count }

    private static func join(_ key: Key, _ value: [UInt8]?) -> Key {
        let storage = [UInt8](atMost: key.count + (value?.count ?? 0)) {
            $0.writeRaw(key.storage, in: 0..<key.count)
            if let value { $0.writeRaw(value) }
        }
        return Key(storage, count: key.count)
    }

    package static func == (left: PutOperation, right: PutOperation) -> Bool {
        left.joined.count == right.joined.count && left.joined.storage == right.joined.storage
            && left.hasValue == right.hasValue && left.condition == right.condition && left.owner == right.owner
            && left.createsParents == right.createsParents && left.needsParent == right.needsParent
    }
}

/// Creates a child of `parent` whose name is `prefix` followed by the parent's next sequence number, zero-padded.
package struct CreateSequentialOperation: Equatable, Sendable {
    package var parent: Key
    package var prefix: [UInt8]
    package var value: [UInt8]?
    /// The number of digits in the sequence number; 20 is enough for any 64-bit value.
    package var width: UInt8
    package var createsParents: Bool
    package var owner: NodeOwner

    package init(
        parent: Key, prefix: [UInt8], value: [UInt8]?, width: UInt8 = 20, createsParents: Bool = false,
        owner: NodeOwner = .unspecified
    ) {
        self.owner = owner
        self.parent = parent
        self.prefix = prefix
        self.value = value
        self.width = width
        self.createsParents = createsParents
    }
}

/// Adds to a node whose value is a decimal 64-bit number.
package struct IncrementOperation: Equatable, Sendable {
    package var key: Key
    package var amount: Int64
    package var condition: WriteCondition

    package init(key: Key, amount: Int64, condition: WriteCondition = .none) {
        self.key = key
        self.amount = amount
        self.condition = condition
    }
}

package struct DeleteOperation: Equatable, Sendable {
    package var key: Key
    package var condition: WriteCondition
    /// Also deletes all descendants in the same revision. Otherwise, deleting a node with children fails.
    package var recursive: Bool
    /// With `recursive`, the maximum number of nodes to delete, leaves first; 0 deletes all in one revision.
    package var batch: UInt32

    package init(key: Key, condition: WriteCondition = .none, recursive: Bool = false, batch: UInt32 = 0) {
        self.key = key
        self.condition = condition
        self.recursive = recursive
        self.batch = batch
    }
}

/// A change to the replicated state. The larger cases are boxed, so that the common ones are cheap to move.
package enum Operation: Equatable, Sendable {
    case put(PutOperation)
    indirect case createSequential(CreateSequentialOperation)
    indirect case increment(IncrementOperation)
    case delete(DeleteOperation)
    /// Replaces the given settings atomically.
    case changeSettings([SettingValue])
    /// Raises the feature level to one that every member supports. Never proposed by a client.
    case raiseFeatureLevel(UInt16)
    /// Starts a membership change, unless one is already in progress.
    indirect case changeMembers(ChangeMembersOperation)
    /// Cancels the membership change, unless its joint configuration is already in the log.
    case cancelMemberChange
    /// Records the information that a member reported about itself. Never proposed by a client.
    indirect case memberInfo(MemberInfoOperation)
    indirect case lease(LeaseOperation)
    indirect case lock(LockOperation)
    indirect case pathGuard(GuardOperation)
    indirect case service(ServiceOperation)
    indirect case transaction(Transaction)
    indirect case topic(TopicOperation)
    indirect case access(AccessOperation)
    /// Removes containers and TTL nodes whose time is up. Never proposed by a client.
    case expireNodes
    indirect case zooKeeper(ZooKeeperOperation)
    indirect case etcd(EtcdOperation)
    indirect case consul(ConsulOperation)
    indirect case capacity(CapacityOperation)
    indirect case undo(UndoOperation)
    indirect case sighting(SightingOperation)
    indirect case move(MoveOperation)
}
