import ConcordRaft

/// Where the groups of entries are on disk, so that evicted entries can be read back.
struct GroupIndex: Sendable {
    struct Group: Sendable {
        var firstIndex: LogIndex
        var segment: UInt64
        var offset: UInt32
        var bytes: UInt32

        var end: Int { Int(offset) + Int(bytes) }
    }

    /// In log order. A group's entries are valid up to the first entry of the next group.
    private var groups: [Group] = []

    mutating func add(from firstIndex: LogIndex, segment: UInt64, offset: Int, bytes: Int) {
        while let last = groups.last, last.firstIndex >= firstIndex { groups.removeLast() }
        groups.append(Group(firstIndex: firstIndex, segment: segment, offset: UInt32(offset), bytes: UInt32(bytes)))
    }

    mutating func removeGroups(before segment: UInt64) {
        groups.removeFirst(groups.prefix { $0.segment < segment }.count)
    }

    /// Returns the group that holds `index`, and those after it in the same segment that end within `bytes`.
    /// - Returns: also the index from which the last group's entries have been replaced, if any.
    func run(from index: LogIndex, bytes: Int) -> (groups: ArraySlice<Group>, end: LogIndex?) {
        var (low, high) = (0, groups.count)
        while low < high {
            let middle = (low + high) / 2
            if groups[middle].firstIndex <= index { low = middle + 1 } else { high = middle }
        }
        guard low > 0 else { return ([], nil) }
        let first = groups[low - 1]
        let end = low + groups[low...].prefix { $0.segment == first.segment && $0.end <= first.end + bytes }.count
        return (groups[(low - 1)..<end], end < groups.count ? groups[end].firstIndex : nil)
    }
}

extension GroupIndex.Group {
    /// Verifies the group and returns its entries.
    /// - Parameter start: the offset in the segment at which `bytes` were read.
    func entries(in bytes: [UInt8], readAt start: Int) throws(StorageError) -> ArraySlice<Entry> {
        let offset = Int(offset) - start
        guard offset + Int(self.bytes) <= bytes.count,
            case .header(let header, let checksum) = GroupHeader.probe(at: bytes, offset: offset),
            header.segment == segment, header.firstIndex == firstIndex,
            case .good(.entries(let entries), _, _) = LogGroup.read(
                bytes, at: offset, header: header, checksum: checksum)
        else {
            throw .damaged(
                file: SegmentName.of(segment), offset: Int(self.offset), what: "the group has changed on the disk")
        }
        return entries
    }
}
