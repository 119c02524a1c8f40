/// The storage of `RaftLog`: the recent entries as they are, and the older ones packed.
struct LogEntries: Sendable {
    private var packed: [PackedEntries] = []
    private var recent: [Entry] = []
    private var firstRecent: LogIndex
    /// The size of the payloads in memory.
    private(set) var cachedBytes = 0

    init(from index: LogIndex) { firstRecent = index }

    /// Setting an entry may change only whether it is evicted.
    subscript(index: LogIndex) -> Entry {
        @inline(__always) get { index < firstRecent ? packed[pack(of: index)][index] : recent[offset(of: index)] }
        set {
            cachedBytes += newValue.payload.count - self[index].payload.count
            if index < firstRecent {
                packed[pack(of: index)][index] = newValue
            } else {
                recent[offset(of: index)] = newValue
            }
        }
    }

    @inline(__always) func position(at index: LogIndex) -> LogPosition {
        index < firstRecent ? packed[pack(of: index)][index].position : recent[offset(of: index)].position
    }

    /// Returns the entries in `range`, up to the first one that is not wanted.
    @inline(__always) func prefix(of range: ClosedRange<LogIndex>, while isWanted: (Entry) -> Bool) -> ArraySlice<Entry>
    {
        if range.lowerBound >= firstRecent {
            let (start, last) = (offset(of: range.lowerBound), offset(of: range.upperBound))
            var end = start
            while end <= last, isWanted(recent[end]) { end += 1 }
            return recent[start..<end]
        }
        var found: ArraySlice<Entry> = []
        for index in range.lowerBound.rawValue...range.upperBound.rawValue {
            let entry = self[LogIndex(index)]
            guard isWanted(entry) else { break }
            found.append(entry)
        }
        return found
    }

    mutating func append(_ entry: Entry) {
        recent.append(entry)
        cachedBytes += entry.payload.count
    }

    /// Packs the entries up to `index`, once they are enough to pay for moving the others.
    mutating func pack(upTo index: LogIndex) {
        guard index >= firstRecent, offset(of: index) >= recent.count / 8 else { return }
        for entry in recent[...offset(of: index)] {
            if packed.isEmpty || !packed[packed.count - 1].append(entry) { packed.append(PackedEntries(entry)) }
        }
        removeRecent(before: index.next)
    }

    mutating func remove(from index: LogIndex) {
        if index < firstRecent {
            keepPacked(.zero..<index)
            firstRecent = index
        }
        for entry in recent[offset(of: index)...] { cachedBytes -= entry.payload.count }
        recent.removeSubrange(offset(of: index)...)
    }

    mutating func remove(before index: LogIndex) {
        keepPacked(index..<LogIndex(.max))
        guard index > firstRecent else { return }
        for entry in recent[..<offset(of: index)] { cachedBytes -= entry.payload.count }
        removeRecent(before: index)
    }

    private mutating func removeRecent(before index: LogIndex) {
        recent.removeFirst(offset(of: index))
        firstRecent = index
        // Give back what a start or a backlog has taken.
        if recent.capacity > 4 * recent.count { recent = recent.map(\.self) }
    }

    private mutating func keepPacked(_ range: Range<LogIndex>) {
        for number in packed.indices {
            cachedBytes -= packed[number].cachedBytes
            packed[number].keep(range)
            cachedBytes += packed[number].cachedBytes
        }
        packed.removeAll { $0.firstIndex == $0.endIndex }
    }

    private func offset(of index: LogIndex) -> Int { Int(index.rawValue - firstRecent.rawValue) }

    private func pack(of index: LogIndex) -> Int {
        var (low, high) = (0, packed.count)
        while high - low > 1 {
            let middle = (low + high) / 2
            if packed[middle].firstIndex <= index { low = middle } else { high = middle }
        }
        return low
    }
}

extension Entry {
    fileprivate var position: LogPosition { LogPosition(index: index, term: term, clock: clock) }
}
