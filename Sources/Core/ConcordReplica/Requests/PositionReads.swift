/// The reads of the cluster that wait for the leader's positions, by the id of their `positionsRequest`.
struct PositionReads: Sendable {
    private var asked: [UInt64: (at: UInt64, read: PendingRead)] = [:]
    private var lastID: UInt64

    init(boot: UInt64) { lastID = boot << 32 }

    var count: Int { asked.count }
    var requests: [RequestID] { asked.values.map(\.read.request) }

    mutating func add(_ read: PendingRead, now: UInt64) -> UInt64 {
        lastID += 1
        asked[lastID] = (now, read)
        return lastID
    }

    mutating func remove(_ id: UInt64) -> PendingRead? { asked.removeValue(forKey: id)?.read }

    /// Returns the oldest first.
    mutating func remove(where isDue: (_ askedAt: UInt64, PendingRead) -> Bool) -> [PendingRead] {
        asked.filter { isDue($1.at, $1.read) }.keys.sorted().compactMap { remove($0) }
    }
}
