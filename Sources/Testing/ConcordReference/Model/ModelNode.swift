/// A node of the tree.
struct ModelNode {
    struct Lifetime: Equatable {
        var isContainer: Bool
        var milliseconds: Int

        init(isContainer: Bool, milliseconds: Int) {
            self.isContainer = isContainer
            self.milliseconds = milliseconds
        }

        init?(isContainer: Bool, ttl: String?) {
            guard isContainer || ttl != nil else { return nil }
            self.init(isContainer: isContainer, milliseconds: ttl?.milliseconds ?? 0)
        }
    }

    /// What only ZooKeeper's clients see.
    struct Attributes {
        var createdAt = 0
        var modifiedAt = 0
        var valueRevision: Int
        var valueVersion = 0
        var aclVersion = 0
        var sequenceBase = 0
        var acl = ACLEntry.open
    }

    var value: [UInt8]?
    var lease: Int?
    var lifetime: Lifetime?
    /// A node gets these with a lifetime, or when a ZooKeeper client or an import writes it.
    var ownAttributes: Attributes?
    let createRevision: Int
    var revision: Int
    var version: Int
    var childRevision: Int
    var childrenCount = 0
    /// The number of children that were ever created.
    var createdCount = 0
    /// The number in the last sequential name.
    var sequence = 0
    /// When the cluster removes it, on the cluster clock; 0 means with the next revision.
    var deadline: Int?

    init(revision: Int, version: Int = 1) {
        createRevision = revision
        self.revision = revision
        self.version = version
        childRevision = revision
    }

    var attributes: Attributes {
        ownAttributes ?? Attributes(valueRevision: revision, valueVersion: max(version, 1) - 1)
    }

    var kind: String {
        lease != nil ? "ephemeral" : lifetime.map { $0.isContainer ? "container" : "ttl" } ?? "persistent"
    }

    func document(at path: String, withValue: Bool) -> JSON {
        let members: JSON = [
            "path": path, "kind": kind, "ttl_ms": lifetime?.milliseconds, "revision": revision,
            "create_revision": createRevision, "version": version, "lease": (lease?.leaseText).orNull,
            "child_revision": childRevision, "children_count": childrenCount,
        ]
        return withValue ? members + JSON(value: value) : members
    }
}

struct NodeEvent {
    let path: String
    let before: ModelNode?
    let after: ModelNode?
    let cause: String
    let wallMilliseconds: Int
    var changesOnlyACL = false

    func document(withValue: Bool) -> JSON {
        let node = after ?? before
        let members: JSON = [
            "type": after == nil ? "delete" : "put", "path": path, "version": node?.version,
            "create_revision": node?.createRevision, "previous_revision": (before?.revision).orNull,
            "lease": (node?.lease?.leaseText).orNull, "cause": cause,
        ]
        return withValue && after != nil ? members + JSON(value: after?.value) : members
    }
}

/// The nodes that a watch, a listing or a long poll covers.
struct Scope {
    let path: String
    /// `node`, `children` or `subtree`.
    let name: String

    func contains(_ other: String) -> Bool {
        name == "node" ? other == path : name == "children" ? other.parent == path : other.isAtOrBelow(path)
    }
}

extension [String: ModelNode] {
    func sorted(in scope: Scope) -> [(key: String, value: ModelNode)] {
        filter { scope.contains($0.key) }.sorted { $0.key < $1.key }
    }

    func listing(of path: String, isRecursive: Bool) -> [(key: String, value: ModelNode)] {
        sorted(in: Scope(path: path, name: isRecursive ? "subtree" : "children")).filter { $0.key != path }
    }
}

// MARK: - The three changes

extension ClusterModel {
    var nodesCount: Int { nodes.count - 1 + instances.count + schedules.count + machines.count }

    var newAttributes: ModelNode.Attributes {
        ModelNode.Attributes(createdAt: wallMilliseconds, modifiedAt: wallMilliseconds, valueRevision: nextRevision)
    }

    /// Returns a node's attributes after a write of its value.
    func writtenAttributes(of node: ModelNode) -> ModelNode.Attributes {
        var attributes = node.attributes
        attributes.modifiedAt = wallMilliseconds
        attributes.valueRevision = nextRevision
        attributes.valueVersion += 1
        return attributes
    }

    /// Creates or replaces a node, whose parent exists.
    /// - Parameter attributes: `nil` for a write through the HTTP API.
    mutating func store(
        _ path: String, _ value: [UInt8]?, lease: Int?, lifetime: ModelNode.Lifetime?,
        attributes: ModelNode.Attributes? = nil,
        changesOnlyACL: Bool = false
    ) {
        let old = nodes[path]
        var node = old ?? ModelNode(revision: nextRevision, version: 0)
        if attributes != nil || lifetime != nil || old?.ownAttributes != nil {
            node.ownAttributes = attributes ?? old.map(writtenAttributes) ?? newAttributes
        }
        node.value = value
        node.lease = lease
        node.lifetime = lifetime
        node.revision = nextRevision
        node.version += 1
        nodes[path] = node
        chargeWrite(of: node, at: path)
        touch(old?.lease)
        touch(lease)
        if old?.lifetime != lifetime || lifetime?.isContainer == false && !changesOnlyACL { restartCountdown(of: path) }
        if old == nil { countChild(path, by: 1) }
        draft.events.append(
            NodeEvent(
                path: path, before: old, after: node, cause: "client", wallMilliseconds: wallMilliseconds,
                changesOnlyACL: changesOnlyACL))
    }

    mutating func remove(_ path: String, cause: String = "client") {
        let old = nodes.removeValue(forKey: path)
        touch(old?.lease)
        countChild(path, by: -1)
        draft.events.append(
            NodeEvent(path: path, before: old, after: nil, cause: cause, wallMilliseconds: wallMilliseconds))
    }

    private mutating func countChild(_ path: String, by step: Int) {
        guard let parent = path.parent, var node = nodes[parent] else { return }
        node.childRevision = nextRevision
        node.childrenCount += step
        node.createdCount += max(step, 0)
        nodes[parent] = node
        restartCountdown(of: parent)
    }

    private mutating func restartCountdown(of path: String) {
        nodes[path]?.deadline = nil
        guard let node = nodes[path], let lifetime = node.lifetime, node.childrenCount == 0,
            !lifetime.isContainer || node.createdCount + node.attributes.sequenceBase > 0
        else { return }
        nodes[path]?.deadline = lifetime.milliseconds == 0 ? 0 : clock + lifetime.milliseconds
    }

    /// Removes containers and TTL nodes in one revision, including the containers that this empties.
    mutating func removeNodes(dueAt time: Int) {
        for _ in 0..<min(500, setting("nodes_changed_max")) {
            let due = nodes.filter { $0.value.deadline ?? .max <= time }
            guard
                let (path, node) = due.min(by: { ($0.value.deadline ?? 0, $0.key) < ($1.value.deadline ?? 0, $1.key) })
            else { break }
            remove(path, cause: node.kind)
        }
        if !draft.events.isEmpty { commit() }
    }
}
