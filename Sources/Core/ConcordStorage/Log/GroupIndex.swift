import ConcordRaft

/// Where the groups of entries are on disk, so that evicted entries can be read back.
struct GroupIndex: Sendable {
    /// Groups that are adjacent on disk.
    struct Stretch: Sendable {
        var firstIndex: LogIndex
        var segment: UInt64
        var offset: UInt32
        var bytes: UInt32

        var end: Int { Int(offset) + Int(bytes) }
    }

    /// Stretches grow to this size, so that the index is small however small the groups are.
    private static let stretchBytesMax = 128 << 10

    /// In log order. Entries are valid up to the first entry of the next stretch.
    private var stretches: [Stretch] = []

    mutating func add(from firstIndex: LogIndex, segment: UInt64, offset: Int, bytes: Int) {
        while let last = stretches.last, last.firstIndex >= firstIndex { stretches.removeLast() }
        if let last = stretches.last, last.segment == segment, last.end == offset,
            Int(last.bytes) + bytes <= Self.stretchBytesMax
        {
            stretches[stretches.count - 1].bytes += UInt32(bytes)
        } else {
            stretches.append(
                Stretch(firstIndex: firstIndex, segment: segment, offset: UInt32(offset), bytes: UInt32(bytes)))
        }
    }

    mutating func removeGroups(before segment: UInt64) {
        stretches.removeFirst(stretches.prefix { $0.segment < segment }.count)
    }

    /// Returns the stretch that holds `index`, and those after it in the same segment that end within `bytes`.
    /// - Returns: also the index from which the last stretch's entries have been replaced, if any.
    func run(from index: LogIndex, bytes: Int) -> (stretches: ArraySlice<Stretch>, end: LogIndex?) {
        var (low, high) = (0, stretches.count)
        while low < high {
            let middle = (low + high) / 2
            if stretches[middle].firstIndex <= index { low = middle + 1 } else { high = middle }
        }
        guard low > 0 else { return ([], nil) }
        let first = stretches[low - 1]
        let end = low + stretches[low...].prefix { $0.segment == first.segment && $0.end <= first.end + bytes }.count
        return (stretches[(low - 1)..<end], end < stretches.count ? stretches[end].firstIndex : nil)
    }
}

extension GroupIndex.Stretch {
    /// Verifies each group, and returns the entries that no later one replaces.
    /// - Parameter start: the offset in the segment at which `bytes` were read.
    func entries(in bytes: [UInt8], readAt start: Int) throws(StorageError) -> [Entry] {
        var (found, offset): ([Entry], Int) = ([], Int(offset))
        var number: UInt64?
        while offset < end {
            guard end - start <= bytes.count,
                case .header(let header, let checksum) = GroupHeader.probe(at: bytes, offset: offset - start),
                header.segment == segment,
                (firstIndex...(found.last?.index.next ?? firstIndex)).contains(header.firstIndex),
                number == nil || number == header.number,
                case .good(.entries(let entries), _, let size) = LogGroup.read(
                    bytes, at: offset - start, header: header, checksum: checksum)
            else {
                throw .damaged(file: SegmentName.of(segment), offset: offset, what: "the group has changed on the disk")
            }
            found.replaceSubrange(Int(header.firstIndex.rawValue - firstIndex.rawValue)..., with: entries)
            (offset, number) = (offset + size, header.number + 1)
        }
        return found
    }
}
