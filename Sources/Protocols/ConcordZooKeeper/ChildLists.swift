import ConcordBytes
import ConcordModel
import ConcordState

/// The names of a node's children, encoded as a reply has them.
struct ChildList: Sendable {
    let key: Key
    let bytes: [UInt8]
    /// The node's stat when the list was made.
    private let stat: ZNodeStat

    /// Returns `nil` if the list is longer than `bytesMax`.
    init?(of key: Key, _ stat: ZNodeStat, in state: StateMachine, bytesMax: Int) {
        var writer = ByteWriter(capacity: min(4 + 24 * Int(stat.childrenCount), bytesMax))
        writer.writeInt(Int32(clamping: stat.childrenCount))
        state.forEachChildName(of: key) { name in
            guard writer.count <= bytesMax else { return }
            writer.write(atMost: 4 + name.range.count) {
                $0.write(UInt32(name.range.count).byteSwapped)
                $0.writeRaw(name.storage, in: name.range)
            }
        }
        guard writer.count <= bytesMax else { return nil }
        self.key = key
        self.stat = stat
        bytes = writer.bytes
    }

    /// Whether a node has these children.
    func isCurrent(for key: Key, _ other: ZNodeStat) -> Bool {
        self.key == key && stat.createRevision == other.createRevision && stat.childRevision == other.childRevision
            && stat.childVersion == other.childVersion && stat.childrenCount == other.childrenCount
    }
}

/// The lists that were made recently. After a change, all clients that watch a node list it again.
struct ChildLists {
    private var lists: [Key: ChildList] = [:]
    private var bytes = 0

    /// Returns the last list of the node whose children the request lists, which may be out of date.
    subscript(request: Request) -> ChildList? {
        guard !lists.isEmpty, case .read(let code, let path, _) = request, code.listsChildren else { return nil }
        return lists[Key(znodePath: path)]
    }

    mutating func keep(_ list: ChildList, bytesMax: Int) {
        func size(_ list: ChildList) -> Int {
            list.bytes.capacity + list.key.count + ZooKeeperLimits.keptListOverheadBytes
        }
        guard list.bytes.count >= ZooKeeperLimits.keptListBytesMin, size(list) <= bytesMax else { return }
        bytes -= lists.removeValue(forKey: list.key).map(size) ?? 0
        if bytes + size(list) > bytesMax { self = ChildLists() }
        lists[list.key] = list
        bytes += size(list)
    }
}
