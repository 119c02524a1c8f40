import ConcordCopy
import ConcordModel

/// A tree with ZooKeeper's rules for stamps, counters and notifications.
final class ModelTree {
    struct Node {
        var contents: ImportedNode
        var stamp: NodeStamp
        var isEphemeral = false
        var version: Int32 = 0
    }

    /// Nobody may read a node that has this ACL.
    static let secret = ACL([ACL.Entry(.write, .anyone)]) ?? .open

    private(set) var nodes: [Key: Node]
    var zxid: Int64 = 0
    var notices: [NodeNotice] = []
    /// The nodes that have been read in full.
    var readsCount = 0
    private var isInMulti = false

    init() {
        let stamp = NodeStamp(created: 0, modified: 0, aclVersion: 0, listed: 0)
        nodes = [.root: Node(contents: ImportedNode(key: .root, value: nil), stamp: stamp)]
    }

    /// The nodes that a copy must have.
    var copiable: [Key: ImportedNode] {
        let secrets = nodes.filter { $0.value.contents.acl == Self.secret }.keys
        return nodes.filter { key, node in !node.isEphemeral && !secrets.contains { key == $0 || key.isBelow($0) } }
            .mapValues(\.contents)
    }

    func children(of key: Key) -> [Key] { nodes.keys.filter { $0.parent == key }.sorted() }

    @discardableResult func create(_ contents: ImportedNode, isEphemeral: Bool = false, owner: Int64 = 0) -> Bool {
        guard nodes[contents.key] == nil, let parent = contents.key.parent, nodes[parent]?.isEphemeral == false else {
            return false
        }
        advance()
        var stamp = NodeStamp(created: zxid, modified: zxid, aclVersion: 0, listed: zxid)
        stamp.owner = owner
        nodes[contents.key] = Node(contents: contents, stamp: stamp, isEphemeral: isEphemeral)
        nodes[parent]?.contents.nextSequence += 1
        nodes[parent]?.stamp.listed = zxid
        // Newer servers keep such a node from a watcher that may not read it.
        if contents.acl != Self.secret { notices.append(NodeNotice(.created, contents.key)) }
        return true
    }

    @discardableResult func delete(_ key: Key) -> Bool {
        guard let parent = key.parent, children(of: key).isEmpty, nodes.removeValue(forKey: key) != nil else {
            return false
        }
        advance()
        nodes[parent]?.stamp.listed = zxid
        notices.append(NodeNotice(.deleted, key))
        return true
    }

    func set(_ key: Key, value: [UInt8]?) {
        advance()
        nodes[key]?.contents.value = value
        nodes[key]?.stamp.modified = zxid
        nodes[key]?.version += 1
        if nodes[key] != nil { notices.append(NodeNotice(.changed, key)) }
    }

    func set(_ key: Key, acl: ACL) {
        advance()
        nodes[key]?.contents.acl = acl
        nodes[key]?.stamp.aclVersion += 1
    }

    func raiseSequence(of key: Key, by count: UInt64) {
        advance()
        nodes[key]?.contents.nextSequence += count
        nodes[key]?.stamp.listed = zxid
    }

    /// Makes changes at one zxid, and takes them back unless the body returns true.
    func multi(_ body: () -> Bool) {
        let before = (nodes, notices)
        advance()
        isInMulti = true
        if !body() { (nodes, notices) = before }
        isInMulti = false
    }

    private func advance() { if !isInMulti { zxid += 1 } }

    func read(_ visit: NodeVisit) -> NodeReading {
        readsCount += 1
        guard let node = nodes[visit.key] else { return .missing }
        guard !node.isEphemeral else { return .ephemeral(node.stamp) }
        guard node.contents.acl != Self.secret else { return .unreadable("secret") }
        let children = children(of: visit.key)
        return .node(
            FoundNode(
                node.contents, stamp: node.stamp, childrenCount: children.count,
                children: visit.listsChildren ? children : nil))
    }
}
