import ConcordBytes
import ConcordModel

/// A quota as it is stored, with a leaky bucket for the bytes that are written under it.
struct QuotaRecord: Equatable, Sendable {
    var quota: Quota
    var writtenBytes: UInt64 = 0
    /// When `writtenBytes` held, on the cluster clock.
    var writtenAt: UInt64 = 0

    func writtenBytes(at clock: UInt64) -> UInt64 {
        let leaked = UInt128(clock - min(clock, writtenAt)) * UInt128(quota.writtenBytesPerMinuteMax) / 60_000
        return writtenBytes - UInt64(min(leaked, UInt128(writtenBytes)))
    }

    func isInDebt(at clock: UInt64) -> Bool {
        quota.writtenBytesPerMinuteMax > 0 && writtenBytes(at: clock) >= quota.writtenBytesPerMinuteMax
    }

    var debtMax: UInt64 { quota.writtenBytesPerMinuteMax * StateLimits.writtenMinutesMax }

    var digest: UInt128 {
        var stream = SipHashStream()
        stream.add(StateHash.quotaTag)
        stream.add(quota.bytesMax)
        stream.add(quota.keysMax)
        stream.add(quota.writtenBytesPerMinuteMax)
        stream.add(writtenBytes)
        stream.add(writtenAt)
        stream.add(quota.prefix.stored, from: 0, count: quota.prefix.stored.count)
        return stream.finish()
    }
}

/// What a write does to one node, in the bytes that count towards `stateBytesMax`.
struct NodeGrowth {
    let key: Key
    let keys: Int64
    let bytes: Int64
    /// False for a write that gives something up, which no debt may hold back.
    var isPaced = true

    /// - Parameter old: the size of the body that is replaced.
    init(_ key: Key, from old: Int?, to new: Int?) {
        func counted(_ size: Int?) -> Int64 { size.map { Int64($0) + Int64(StateLimits.nodeBytes) } ?? 0 }
        self.key = key
        keys = (new == nil ? 0 : 1) - (old == nil ? 0 : 1)
        bytes = counted(new) - counted(old)
    }
}

/// The quotas, which may be nested, and what their prefixes hold.
///
/// Invariants:
/// - `records` is sorted by prefix, and `counters` has an element for each.
/// - The counters equal a count of the tree. They are derived, so neither hashed nor stored.
struct QuotaTable: Sendable {
    private struct Counters {
        var keys: Int64
        var bytes: Int64
        /// The position of the nearest quota around this one.
        var parent: Int?
        /// Counts the paced writes from an arbitrary start, so only a difference has a meaning.
        var writesCount: UInt64 = 0
    }

    private(set) var records: [QuotaRecord] = []
    private var counters: [Counters] = []
    private(set) var digest: UInt128 = 0

    func uses(at clock: UInt64) -> [QuotaUse] {
        zip(records, counters).map {
            QuotaUse($0.quota, bytes: UInt64($1.bytes), keys: UInt64($1.keys), writtenBytes: $0.writtenBytes(at: clock))
        }
    }

    func position(of prefix: KeyPrefix) -> Int? { records.firstIndex { $0.quota.prefix == prefix } }

    /// - Parameter usage: what the prefix holds now.
    mutating func insert(_ record: QuotaRecord, usage: Usage) {
        let position = count(upTo: record.quota.prefix.stored)
        records.insert(record, at: position)
        counters.insert(Counters(keys: Int64(usage.keys), bytes: Int64(usage.bytes)), at: position)
        digest &+= record.digest
        linkParents()
    }

    @discardableResult mutating func remove(at position: Int) -> Usage {
        digest &-= records.remove(at: position).digest
        let removed = counters.remove(at: position)
        linkParents()
        return Usage(keys: UInt64(removed.keys), bytes: UInt64(removed.bytes))
    }

    // MARK: Writes

    /// Refuses writes that would take a quota beyond a limit. Those that do not grow it are bound only by its pace.
    func check(_ writes: [NodeGrowth], clock: UInt64) throws(RefusalError) {
        var sums: [Int: (keys: Int64, bytes: Int64, isPaced: Bool)] = [:]
        for write in writes {
            for position in positions(covering: write.key) {
                let sum = sums[position] ?? (0, 0, false)
                sums[position] = (sum.keys + write.keys, sum.bytes + write.bytes, sum.isPaced || write.isPaced)
            }
        }
        for (position, sum) in sums.sorted(by: { $0.key < $1.key }) {
            let (quota, used) = (records[position].quota, counters[position])
            func refusal(_ limit: UInt64, _ kind: Setting) -> RefusalError {
                RefusalError(.overQuota, number: limit, setting: kind, lock: Key(quota.prefix.stored))
            }
            if sum.keys > 0, quota.keysMax > 0, used.keys + sum.keys > quota.keysMax {
                throw refusal(quota.keysMax, .stateNodesMax)
            }
            if sum.bytes > 0, quota.bytesMax > 0, used.bytes + sum.bytes > quota.bytesMax {
                throw refusal(quota.bytesMax, .stateBytesMax)
            }
            if sum.isPaced, records[position].isInDebt(at: clock) {
                throw refusal(quota.writtenBytesPerMinuteMax, .historyBytesMax)
            }
        }
    }

    /// The same test for all the changes that have led from `old` to this table, taken as one write.
    func allowsChanges(since old: QuotaTable, clock: UInt64) -> Bool {
        records.indices.allSatisfy { position in
            let (quota, before, after) = (records[position].quota, old.counters[position], counters[position])
            return (quota.keysMax == 0 || after.keys <= max(before.keys, Int64(quota.keysMax)))
                && (quota.bytesMax == 0 || after.bytes <= max(before.bytes, Int64(quota.bytesMax)))
                && (after.writesCount == before.writesCount || !old.records[position].isInDebt(at: clock))
        }
    }

    /// Cuts the debts from before the feature level that caps them.
    mutating func capDebts(at clock: UInt64) {
        for position in records.indices where records[position].writtenBytes(at: clock) > records[position].debtMax {
            setWritten(records[position].debtMax, of: position, clock: clock)
        }
    }

    private mutating func setWritten(_ bytes: UInt64, of position: Int, clock: UInt64) {
        digest &-= records[position].digest
        records[position].writtenBytes = bytes
        records[position].writtenAt = clock
        digest &+= records[position].digest
    }

    /// Counts a change that has been made.
    /// - Parameter change: `nil` if the change makes no event.
    mutating func count(_ old: Body?, becoming new: Body?, _ change: ChangeContext?) {
        let growth = NodeGrowth((new ?? old ?? .empty).sharedKey, from: old?.bytes.count, to: new?.bytes.count)
        for position in positions(covering: growth.key) {
            counters[position].keys += growth.keys
            counters[position].bytes += growth.bytes
            let record = records[position]
            guard let new, let change, record.quota.writtenBytesPerMinuteMax > 0 else { continue }
            counters[position].writesCount &+= 1
            let written = record.writtenBytes(at: change.clock) + UInt64(new.bytes.count) + StateLimits.eventBytes
            let cap = change.hasShares ? record.debtMax : StateImage.numberMax
            setWritten(min(written, cap), of: position, clock: change.clock)
        }
    }

    // MARK: Lookup

    /// The innermost quota comes first.
    private func positions(covering key: Key) -> [Int] {
        let name = key.bytes.first == Key.separator ? key.bytes + [Key.separator] : key.bytes
        var innermost = records.indices.prefix(count(upTo: name)).last
        while let position = innermost, !name.starts(with: records[position].quota.prefix.stored) {
            innermost = counters[position].parent
        }
        return innermost.map { Array(sequence(first: $0) { counters[$0].parent }) } ?? []
    }

    /// The number of prefixes that do not sort after a name.
    private func count(upTo name: [UInt8]) -> Int {
        var (low, high) = (0, records.count)
        while low < high {
            let middle = (low + high) / 2
            let prefix = records[middle].quota.prefix.stored
            if ByteOrder.compare(prefix, prefix.count, name, name.count) <= 0 {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    private mutating func linkParents() {
        for position in records.indices {
            var parent = position > 0 ? position - 1 : nil
            let prefix = records[position].quota.prefix.stored
            while let outer = parent, !prefix.starts(with: records[outer].quota.prefix.stored) {
                parent = counters[outer].parent
            }
            counters[position].parent = parent
        }
    }
}

extension QuotaRecord: StateRecord {
    var rehashed: RehashedRecord { (digest, quota.prefix.stored.count) }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.quota.rawValue)
        quota.encode(into: &writer)
        writer.write(writtenBytes)
        writer.write(writtenAt)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            quota: try Quota(decoding: &reader), writtenBytes: try reader.readNumber(),
            writtenAt: try reader.readNumber())
        guard !quota.isEmpty else { throw .invalid }
    }
}
