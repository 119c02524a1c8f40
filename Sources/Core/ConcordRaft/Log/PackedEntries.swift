/// Consecutive entries of one term and kind, which take eight bytes each while they are evicted.
struct PackedEntries: Sendable {
    private struct Slot {
        /// The milliseconds since `clock`.
        var elapsed: UInt32
        var evictedBytes: UInt32
    }

    /// Keeps allocations small, and `payloads` rare.
    private static let countMax = 1000

    private(set) var firstIndex: LogIndex
    private let term: Term
    private let clock: UInt64
    private let kind: EntryKind
    private var slots: [Slot] = []
    /// The payloads in the order of `slots`, up to the last one that is in memory.
    private var payloads: [[UInt8]] = []

    init(_ first: Entry) {
        (firstIndex, term, clock, kind) = (first.index, first.term, first.clock, first.kind)
        _ = append(first)
    }

    var endIndex: LogIndex { LogIndex(firstIndex.rawValue + UInt64(slots.count)) }
    var cachedBytes: Int { payloads.reduce(0) { $0 + $1.count } }

    /// Setting an entry changes only whether it is evicted.
    subscript(index: LogIndex) -> Entry {
        get {
            let offset = offset(of: index)
            var entry = Entry(
                index: index, term: term, clock: clock + UInt64(slots[offset].elapsed), kind: kind,
                payload: offset < payloads.count ? payloads[offset] : [])
            entry.evictedBytes = slots[offset].evictedBytes
            return entry
        }
        set {
            let offset = offset(of: index)
            slots[offset].evictedBytes = newValue.evictedBytes
            guard offset < payloads.count || !newValue.payload.isEmpty else { return }
            while payloads.count <= offset { payloads.append([]) }
            payloads[offset] = newValue.payload
            while payloads.last?.isEmpty == true { payloads.removeLast() }
            if payloads.isEmpty { payloads = [] }
        }
    }

    /// - Returns: false if the entry does not fit.
    mutating func append(_ entry: Entry) -> Bool {
        guard entry.term == term, entry.kind == kind, slots.count < Self.countMax,
            let elapsed = UInt32(exactly: entry.clock - clock)
        else { return false }
        slots.append(Slot(elapsed: elapsed, evictedBytes: 0))
        self[entry.index] = entry
        return true
    }

    mutating func keep(_ range: Range<LogIndex>) {
        let range = range.clamped(to: firstIndex..<endIndex)
        let offsets = offset(of: range.lowerBound)..<offset(of: range.upperBound)
        guard offsets != slots.indices else { return }
        slots = Array(slots[offsets])
        payloads = Array(payloads[offsets.clamped(to: payloads.indices)])
        firstIndex = range.lowerBound
    }

    private func offset(of index: LogIndex) -> Int { Int(index.rawValue - firstIndex.rawValue) }
}
