package import ConcordModel

// The two ends of a `TreeCopier`. Their keys are relative to the top of the copy, which is `Key.root`.

/// The parts of a `Stat` that change with every change of a node.
package struct NodeStamp: Equatable, Sendable {
    /// The zxids of the creation and of the last write of the value.
    package var created, modified: Int64
    package var aclVersion: Int32
    /// The zxid of the last creation or deletion of a child.
    package var listed: Int64
    /// The session of an ephemeral node.
    package var owner: Int64 = 0

    package init(created: Int64, modified: Int64, aclVersion: Int32, listed: Int64) {
        self.created = created
        self.modified = modified
        self.aclVersion = aclVersion
        self.listed = listed
    }

    /// Whether the node itself is the same, whatever has become of its children.
    func hasContents(of other: NodeStamp?) -> Bool {
        created == other?.created && modified == other?.modified && aclVersion == other?.aclVersion
    }
}

/// A persistent node.
package struct FoundNode: Sendable {
    package var contents: ImportedNode
    package var stamp: NodeStamp
    package var childrenCount: Int
    /// `nil` if they were not asked for. They were read after the stamp.
    package var children: [Key]?

    package init(_ contents: ImportedNode, stamp: NodeStamp, childrenCount: Int, children: [Key]?) {
        self.contents = contents
        self.stamp = stamp
        self.childrenCount = childrenCount
        self.children = children
    }
}

package enum NodeReading: Sendable {
    case node(FoundNode)
    case ephemeral(NodeStamp)
    case missing
    case unreadable(String)
}

package struct NodeVisit: Sendable {
    package let key: Key
    package let listsChildren: Bool

    package init(_ key: Key, listsChildren: Bool) {
        self.key = key
        self.listsChildren = listsChildren
    }
}

/// A watch's notification.
package struct NodeNotice: Sendable {
    package enum Kind: Int32, Sendable { case created = 1, deleted, changed }

    package let kind: Kind
    package let key: Key

    package init(_ kind: Kind, _ key: Key) {
        self.kind = kind
        self.key = key
    }
}

/// What a source has told since it was last asked. It never tells of ACLs, and need not tell anything.
package struct TreeNews: Sendable {
    /// The source's zxid, at some moment of the call.
    package var head: UInt64
    package var notices: [NodeNotice]
    /// Whether its watch was interrupted.
    package var hasGap: Bool

    package init(head: UInt64, notices: [NodeNotice], hasGap: Bool) {
        self.head = head
        self.notices = notices
        self.hasGap = hasGap
    }
}

/// The tree that is copied. It can only be read as it is now.
package protocol TreeSource {
    func news() throws(CopyFailure) -> TreeNews
    func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading]
    /// Returns `nil` for a node that is missing or cannot be read.
    func stamps(of keys: [Key]) throws(CopyFailure) -> [NodeStamp?]
    /// The nodes by which a later run can recognize the tree.
    var landmarks: [Landmark] { get }
    /// Whether this is the tree of an earlier run's landmarks.
    func recognizes(_ marks: [Landmark]) throws(CopyFailure) -> Bool
}

package struct MirroredWrite: Sendable {
    /// Its sequence counter is at least that of `held`.
    package let wanted: ImportedNode
    package let held: ImportedNode?
}

/// The tree that is written to. A write that has failed may have taken effect in part, or may yet do so.
package protocol TreeTarget {
    /// How far one write may raise a sequence counter.
    var sequenceStepMax: UInt64 { get }
    /// Whether it may hold nodes from before the copy, which exist nowhere else.
    var hasAdoptedNodes: Bool { get }

    /// Claims the target, or takes over from an earlier run.
    /// - Parameter children: those of the source's top.
    func begin(at position: UInt64, children: [Key]) throws(CopyFailure)
    /// Keeps the claim, and sees to it that later writes get higher zxids than the source has reached.
    func tend(now: UInt64, position: UInt64) throws(CopyFailure)
    /// Throws if another client has written one of the nodes.
    func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading]
    /// Tells of the changes since the last call, including the copy's own, unless nobody else can write.
    func news() throws(CopyFailure) -> TreeNews
    /// Returns why the target cannot hold this node.
    func misfit(_ node: ImportedNode) -> String?
    /// Whether `held` is all that this target can keep of `wanted`, apart from the sequence counter.
    func isCopy(_ held: ImportedNode, of wanted: ImportedNode) -> Bool
    /// - Parameter writes: each parent before its children.
    func write(_ writes: [MirroredWrite]) throws(CopyFailure)
    /// - Parameter keys: each parent after its children.
    func delete(_ keys: [Key]) throws(CopyFailure)
    /// Hands the target over to its clients. It may be called again after a failure.
    func finish(at position: UInt64) throws(CopyFailure)
    /// The source's landmarks as an earlier run has left them, unless `begin` checks them itself.
    var keptLandmarks: [Landmark] { get }
    /// Stores them with the next write.
    func keep(_ landmarks: [Landmark])
}

extension TreeTarget {
    package var keptLandmarks: [Landmark] { [] }
    package func keep(_ landmarks: [Landmark]) {}
}

extension Key {
    /// This key of a copy as a key of the tree in which the copy's top is `top`.
    package func placed(at top: Key) -> Key { top.isRoot ? self : Key(top.bytes + bytes) }
}

extension TreeSource {
    /// Reads the whole tree, and returns the nodes that were written, or whose children were, at a zxid that is selected.
    package func nodes(writtenAt isSelected: (UInt64) -> Bool) throws(CopyFailure) -> [Key] {
        var (unread, found) = ([Key.root][...], [Key]())
        while !unread.isEmpty {
            let keys = Array(unread.prefix(CopyLimits.nodesPerVisit))
            unread = unread.dropFirst(keys.count)
            for (key, reading) in zip(keys, try read(keys.map { NodeVisit($0, listsChildren: true) })) {
                if reading.isWritten(at: isSelected) { found.append(key) }
                if case .node(let node) = reading { unread += node.children ?? [] }
            }
        }
        return found.sorted()
    }
}

extension NodeReading {
    func isWritten(at isSelected: (UInt64) -> Bool) -> Bool {
        switch self {
        case .node(let node): [node.stamp.modified, node.stamp.listed].contains { isSelected(UInt64(clamping: $0)) }
        case .ephemeral(let stamp): isSelected(UInt64(clamping: stamp.modified))
        case .missing, .unreadable: false
        }
    }
}
