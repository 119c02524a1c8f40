import ConcordClient

/// The writes that turn a subtree into an earlier one.
struct UndoPlan {
    enum Change {
        case create(ConcordNode)
        case update(ConcordNode, to: ConcordNode)
        case delete(ConcordNode)

        /// The node as it will be; `nil` for a deletion.
        var wanted: ConcordNode? {
            switch self {
            case .create(let node), .update(_, let node): node
            case .delete: nil
            }
        }

        var path: String {
            switch self {
            case .create(let node), .update(let node, _), .delete(let node): node.path
            }
        }

        var shrinks: Bool {
            guard case .update(let now, let then) = self else { return false }
            return then.value?.bytes.count ?? 0 < now.value?.bytes.count ?? 0
        }

        var action: String {
            switch self {
            case .create: "create"
            case .update: "update"
            case .delete: "delete"
            }
        }

        /// Holds only while the node is as the preview showed it.
        var condition: Condition {
            switch self {
            case .create: .absent
            case .update(let node, _), .delete(let node): .revision(node.revision)
            }
        }
    }

    /// A node that differs, and stays as it is.
    struct Omission: Encodable {
        enum Reason: String, Encodable {
            case wasEphemeral = "was_ephemeral"
            case isEphemeral = "is_ephemeral"
            case aboveEphemeral = "above_ephemeral"
            case blocked
        }

        var path: String
        var reason: Reason

        var text: String {
            switch reason {
            case .wasEphemeral: "it was ephemeral"
            case .isEphemeral: "it is ephemeral"
            case .aboveEphemeral: "an ephemeral node is below it"
            case .blocked: "an ephemeral node has taken its place or an ancestor's"
            }
        }
    }

    /// Parents are created before their children, and deleted after them.
    private(set) var changes: [Change] = []
    private(set) var omissions: [Omission] = []
    /// The same changes with those first that make room, so that a quota which holds the result holds each step too.
    private(set) var writes: [Change] = []

    /// - Parameter keepsNew: whether nodes that exist only in `present` stay.
    init(from present: Subtree, to past: Subtree, keepsNew: Bool) {
        let live = Set(present.nodes.filter(\.value.isEphemeral).keys)
        let aboveLive = Set(live.flatMap(UndoPlan.ancestors))
        var deletions: [Change] = []
        let keys = Set(present.nodes.keys).union(past.nodes.keys).sorted { $0.lexicographicallyPrecedes($1) }
        // The root cannot be written.
        for key in keys where key.count > 1 {
            switch (present.nodes[key], past.nodes[key]) {
            case (nil, nil): break
            case (let now?, let then?) where now.kind == then.kind && now.ttl == then.ttl && now.value == then.value:
                break
            case (_, let then?) where then.isEphemeral: omit(then, .wasEphemeral)
            case (_, let then?)
            where !live.isEmpty && (UndoPlan.ancestors(of: key) + [key]).contains(where: live.contains):
                omit(then, .blocked)
            case (let now?, let then?): changes.append(.update(now, to: then))
            case (nil, let then?): changes.append(.create(then))
            case (_?, nil) where keepsNew: break
            case (let now?, nil) where now.isEphemeral: omit(now, .isEphemeral)
            case (let now?, nil) where aboveLive.contains(key): omit(now, .aboveEphemeral)
            case (let now?, nil): deletions.append(.delete(now))
            }
        }
        // A container that is to stay keeps one of its children until the end, or the cluster would remove it.
        var needy = Set(keys.filter { past.nodes[$0]?.ttl != nil || present.nodes[$0]?.ttl != nil })
        var deletedEarly: Set<[UInt8]> = []
        var (early, late) = ([Change](), [Change]())
        for deletion in deletions {
            let key = Array(deletion.path.utf8)
            if let parent = UndoPlan.ancestors(of: key).last, !deletedEarly.contains(parent),
                needy.remove(parent) != nil
            {
                late.append(deletion)
            } else {
                early.append(deletion)
                deletedEarly.insert(key)
            }
        }
        writes = early.reversed() + changes.filter(\.shrinks)
        writes += changes.filter { !$0.shrinks } + late.reversed()
        changes += deletions.reversed()
    }

    /// Whether a node that should come back cannot.
    var isPartial: Bool { omissions.contains { $0.reason == .blocked } }

    /// A parent that is created anew with children that look sequential. Its counter cannot be set.
    var renumberedParent: String? {
        let created = changes.filter { if case .create = $0 { true } else { false } }.map(\.path)
        let numbered = created.filter { $0.utf8.suffix(10).count { (0x30...0x39).contains($0) } == 10 }
        return numbered.lazy.map(Tool.parent(of:)).first(where: Set(created).contains)
    }

    private mutating func omit(_ node: ConcordNode, _ reason: Omission.Reason) {
        omissions.append(Omission(path: node.path, reason: reason))
    }

    private static func ancestors(of key: [UInt8]) -> [[UInt8]] {
        key.indices.dropFirst().filter { key[$0] == UInt8(ascii: "/") }.map { Array(key[..<$0]) }
    }
}
