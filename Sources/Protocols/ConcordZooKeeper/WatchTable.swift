import ConcordBytes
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
    private var tables = [[Key: Set<UInt64>]](repeating: [:], count: 4)
    private var byConnection: [UInt64: [Key: WatchModes]] = [:]
    private var abandoned: [(connection: UInt64, keys: ArraySlice<Key>)] = []
    private var bytes = 0
    private(set) var count = 0

    var hasAbandoned: Bool { !abandoned.isEmpty }
    var connectionsCount: Int { byConnection.count }
    var pathsCount: Int { tables.reduce(0) { $0 + $1.count } }

    func modes(on key: Key, of connection: UInt64) -> WatchModes { byConnection[connection]?[key] ?? [] }

    /// Adds a watch of a single mode.
    mutating func add(_ mode: WatchModes, on key: Key, for connection: UInt64) throws(ZooKeeperError) {
        guard !modes(on: key, of: connection).contains(mode) else { return }
        guard bytes + WatchTable.size(key) <= ZooKeeperLimits.watchedBytesMax else { throw .quotaExceeded }
        byConnection[connection, default: [:]][key, default: []].insert(mode)
        tables[mode.rawValue.trailingZeroBitCount][key, default: []].insert(connection)
        (count, bytes) = (count + 1, bytes + WatchTable.size(key))
    }

    mutating func remove(_ modes: WatchModes, on key: Key, for connection: UInt64) {
        let present = self.modes(on: key, of: connection)
        for index in tables.indices where (present.rawValue & modes.rawValue) >> index & 1 == 1 {
            tables[index][key]?.remove(connection)
            if tables[index][key]?.isEmpty == true { tables[index][key] = nil }
            (count, bytes) = (count - 1, bytes - WatchTable.size(key))
        }
        byConnection[connection]?[key] = present.isSubset(of: modes) ? nil : present.subtracting(modes)
        if byConnection[connection]?.isEmpty == true { byConnection[connection] = nil }
    }

    /// Removes the watches of a closed connection: a few at once, and the rest in later turns.
    mutating func abandon(by connection: UInt64) {
        guard let keys = byConnection[connection].map({ ArraySlice($0.keys) }) else { return }
        guard keys.count <= 16 else { return abandoned.append((connection, keys)) }
        for key in keys { remove(.all, on: key, for: connection) }
    }

    mutating func removeAbandoned() {
        for _ in 0..<ZooKeeperLimits.workPerTurn {
            guard let connection = abandoned.last?.connection else { return }
            if let key = abandoned[abandoned.count - 1].keys.popLast() {
                remove(.all, on: key, for: connection)
            } else {
                abandoned.removeLast()
            }
        }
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
