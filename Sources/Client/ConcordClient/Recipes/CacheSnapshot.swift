/// The contents of a ``Cache``: a subtree exactly as it was at one revision.
public struct CacheSnapshot: Sendable {
    /// A cached node.
    public struct Entry: Hashable, Sendable {
        /// The absolute path.
        public let path: String
        /// `nil` if the node has no value.
        public let value: ConcordValue?
        /// The revision of the node's last modification, for use in `Condition.revision`.
        public let revision: UInt64
        /// Starts at 1 and increases with each write.
        public let version: UInt64
        /// The id of the lease that owns an ephemeral node.
        public let lease: String?

        fileprivate var bytesCount: Int { CacheSnapshot.bytesCount(path: path, value: value) }
    }

    /// The revision that the snapshot shows.
    public private(set) var revision: UInt64 = 0
    /// The number of nodes, including the root of the subtree.
    public private(set) var count = 0
    /// An estimate of the memory in use.
    public private(set) var bytesCount = 0
    /// The entries by parent and path. Keys are bytes, because `String` equates paths that differ in normalization.
    private var directories: [[UInt8]: [[UInt8]: Entry]] = [:]

    /// The node at an absolute path, or `nil` if it is missing or outside the subtree.
    public subscript(path: String) -> Entry? {
        directories[Self.parent(of: path)]?[[UInt8](path.utf8)]
    }

    /// Returns the children of a node, sorted bytewise by path.
    public func children(of path: String) -> [Entry] {
        Self.sorted(directories[[UInt8](path.utf8), default: [:]].values)
    }

    /// All nodes, sorted bytewise by path.
    public var entries: [Entry] { Self.sorted(directories.values.flatMap(\.values)) }

    /// The fixed part stands for the entry itself and its slot in a table.
    static func bytesCount(path: String, value: ConcordValue?) -> Int {
        2 * path.utf8.count + (value?.bytes.count ?? 0) + 128
    }

    mutating func apply(_ update: WatchUpdate) {
        switch update {
        case .state(let nodes, let revision):
            self = CacheSnapshot()
            self.revision = revision
            for node in nodes {
                let entry = Entry(
                    path: node.path, value: node.value, revision: node.revision, version: node.version,
                    lease: node.lease)
                set(node.path, to: entry)
            }
        case .changes(let changes, let revision):
            self.revision = revision
            for change in changes {
                let entry = Entry(
                    path: change.path, value: change.value, revision: revision, version: change.version,
                    lease: change.lease)
                set(change.path, to: change.kind == .put ? entry : nil)
            }
        }
    }

    private mutating func set(_ path: String, to entry: Entry?) {
        let parent = Self.parent(of: path)
        let old = self[path]
        count += (entry == nil ? 0 : 1) - (old == nil ? 0 : 1)
        bytesCount += (entry?.bytesCount ?? 0) - (old?.bytesCount ?? 0)
        directories[parent, default: [:]][[UInt8](path.utf8)] = entry
        if directories[parent]?.isEmpty == true { directories[parent] = nil }
    }

    /// The parent of the root is the empty key.
    private static func parent(of path: String) -> [UInt8] {
        let bytes = [UInt8](path.utf8)
        guard bytes.count > 1, let slash = bytes.lastIndex(of: UInt8(ascii: "/")) else { return [] }
        return Array(bytes[..<max(1, slash)])
    }

    private static func sorted(_ entries: some Sequence<Entry>) -> [Entry] {
        entries.sorted { $0.path.utf8.lexicographicallyPrecedes($1.path.utf8) }
    }
}
