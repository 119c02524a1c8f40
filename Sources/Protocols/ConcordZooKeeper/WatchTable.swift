import ConcordBytes
import ConcordGateway
import ConcordModel

/// The watches that one connection has on one path.
struct WatchModes: OptionSet {
    let rawValue: UInt8

    static let data = WatchModes(rawValue: 1)
    static let children = WatchModes(rawValue: 2)
    static let persistent = WatchModes(rawValue: 4)
    static let recursive = WatchModes(rawValue: 8)

    static let oneShot: WatchModes = [.data, .children]
    static let all: WatchModes = [.oneShot, .persistent, .recursive]
}

extension WatchModes {
    /// The mode of `addWatch`.
    init(mode: Int32) throws(ByteError) {
        guard mode == 0 || mode == 1 else { throw .invalid }
        self = mode == 0 ? .persistent : .recursive
    }

    /// The type of `checkWatches` and `removeWatches`.
    init(watcherType: Int32) throws(ByteError) {
        guard (1...5).contains(watcherType) else { throw .invalid }
        self = [.children, .data, .all, .persistent, .recursive][Int(watcherType) - 1]
    }
}

/// The watches of all connections, which are named by their keys.
struct WatchTable {
    /// One-shot watches are apart from the others, so that a change visits only the watches that it fires.
    private var tables = [ShardedDictionary<Set<UInt64>>](repeating: ShardedDictionary(), count: 4)
    private var byConnection: [UInt64: ShardedDictionary<WatchModes>] = [:]
    private var abandoned: [UInt64] = []
    /// The shares of the connections in `byConnection`.
    private var shares: [UInt64: ChannelShare] = [:]
    private let gateway: Gateway
    private let bytes: MemberPool
    private(set) var count = 0

    init(_ gateway: Gateway) {
        self.gateway = gateway
        bytes = gateway.pools.add(
            "memory for ZooKeeper's watches", .waits, limit: ZooKeeperLimits.watchedBytesMax, bytesEach: 1)
    }

    var hasAbandoned: Bool { !abandoned.isEmpty }
    var connectionsCount: Int { byConnection.count }
    var pathsCount: Int { tables.reduce(0) { $0 + $1.count } }

    func modes(on key: Key, of connection: UInt64) -> WatchModes { byConnection[connection]?[key] ?? [] }

    /// Adds a watch of a single mode.
    mutating func add(_ mode: WatchModes, on key: Key, for client: ZooKeeperConnection) throws(ZooKeeperError) {
        let connection = client.id
        let present = modes(on: key, of: connection)
        guard !present.contains(mode) else { return }
        guard gateway.admits(WatchTable.size(key), of: bytes, on: client.channel) else { throw .quotaExceeded }
        byConnection[connection, default: ShardedDictionary()][key] = present.union(mode)
        let index = mode.rawValue.trailingZeroBitCount
        tables[index][key].add(connection)
        count += 1
        shares[connection] = client.channel.share
        client.channel.share.take(WatchTable.size(key), of: bytes)
    }

    mutating func remove(_ modes: WatchModes, on key: Key, for connection: UInt64) {
        let present = self.modes(on: key, of: connection)
        unlist(present.intersection(modes), on: key, for: connection)
        byConnection[connection]?[key] = present.isSubset(of: modes) ? nil : present.subtracting(modes)
        forgetIfEmpty(connection)
    }

    private mutating func unlist(_ modes: WatchModes, on key: Key, for connection: UInt64) {
        for index in tables.indices where modes.rawValue >> index & 1 == 1 {
            tables[index][key].drop(connection)
            count -= 1
            shares[connection]?.take(-WatchTable.size(key), of: bytes)
        }
    }

    private mutating func forgetIfEmpty(_ connection: UInt64) {
        guard byConnection[connection]?.isEmpty == true else { return }
        byConnection[connection] = nil
        shares[connection] = nil
    }

    /// Removes the watches of a closed connection: a few at once, and the rest in later turns.
    mutating func abandon(by connection: UInt64) {
        guard let count = byConnection[connection]?.count else { return }
        if count <= 16 { _ = removeSome(of: connection) }
        if byConnection[connection] != nil { abandoned.append(connection) }
    }

    mutating func removeAbandoned() {
        var work = 0
        while work < ZooKeeperLimits.workPerTurn / 2, let connection = abandoned.last {
            work += 1 + removeSome(of: connection)
            if byConnection[connection] == nil { abandoned.removeLast() }
        }
    }

    /// - Returns: the number of paths whose watches were removed.
    private mutating func removeSome(of connection: UInt64) -> Int {
        let some = byConnection[connection]?.takeSome() ?? [:]
        for (key, modes) in some { unlist(modes, on: key, for: connection) }
        forgetIfEmpty(connection)
        return some.count
    }

    /// Returns the connections that have one of `modes` on `key`, and uses up their one-shot watches among these. A
    /// recursive watch is also found on an ancestor.
    mutating func fire(_ modes: WatchModes, on key: Key) -> Set<UInt64> {
        var found: Set<UInt64> = []
        for index in tables.indices where modes.rawValue >> index & 1 == 1 && !tables[index].isEmpty {
            let mode = WatchModes(rawValue: 1 << index)
            var watched: Key? = key
            while let path = watched {
                if let connections = tables[index][path] {
                    found.formUnion(connections)
                    if WatchModes.oneShot.contains(mode) {
                        for connection in connections { remove(mode, on: path, for: connection) }
                    }
                }
                watched = mode == .recursive ? path.parent : nil
            }
        }
        return found
    }

    private static func size(_ key: Key) -> Int { key.bytes.count + ZooKeeperLimits.watchBytes }
}

/// A missing set counts as empty, so that a change looks its key up only once.
extension Optional<Set<UInt64>> {
    fileprivate mutating func add(_ connection: UInt64) {
        if self?.insert(connection) == nil { self = [connection] }
    }

    fileprivate mutating func drop(_ connection: UInt64) {
        self?.remove(connection)
        if self?.isEmpty == true { self = nil }
    }
}
