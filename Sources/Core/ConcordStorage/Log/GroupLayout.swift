import ConcordBytes

/// Whether a group that fails verification was fully written, according to its sector markers.
enum GroupCompleteness {
    /// A sector never reached the disk, so the group was never synced or acknowledged.
    case unfinished
    /// The group may be either torn or corrupted. Format version 1 has no sector markers to tell them apart.
    case unknown
    /// Every sector appears to have been written, so the group was corrupted later. If the header is invalid, only the
    /// first sector is checked.
    case whole
}

/// How a group's *stream* (its header and records) is laid out in blocks. See docs/formats.md, "Blocks".
///
/// Disks write whole sectors, and segments start out zeroed. From version 2 on, every sector of a group begins and ends
/// with a nonzero byte. A zero there means that the write was torn, so the group was never synced or acknowledged. A
/// group that has all of its sectors but fails verification was corrupted later.
struct GroupLayout: Equatable, Sendable {
    let version: UInt16

    static let newest = GroupLayout(unchecked: 2)

    /// Returns `nil` for an unknown version.
    init?(version: UInt16) {
        guard version == 1 || version == GroupLayout.newest.version else { return nil }
        self.version = version
    }

    private init(unchecked version: UInt16) {
        self.version = version
    }

    /// The smallest unit that disks write atomically.
    static let sectorBytes = 512
    private static let sectorsPerBlock = StorageLimits.blockBytes / sectorBytes
    /// The first and last byte of each sector, except where a block marker comes first. A single bit flip cannot turn
    /// it into zero.
    private static let sectorMarker: UInt8 = 0xFF

    private var hasSectorMarkers: Bool { version > 1 }

    /// The bytes of a block that remain after subtracting the markers.
    var streamBytesPerBlock: Int {
        StorageLimits.blockBytes - GroupHeader.Mark.bytes - (hasSectorMarkers ? 2 * GroupLayout.sectorsPerBlock - 1 : 0)
    }

    func blocks(streamBytes: Int) -> Int {
        (streamBytes + streamBytesPerBlock - 1) / streamBytesPerBlock
    }

    // MARK: Writing

    /// Lays out `stream` in blocks of the newest version. `stream` must start with the first block's marker.
    static func blocks(of stream: [UInt8], trailingZeroBlocks: Int) -> [UInt8] {
        let count = newest.blocks(streamBytes: stream.count - GroupHeader.Mark.bytes) + trailingZeroBlocks
        var blocks = [UInt8](repeating: 0, count: count * StorageLimits.blockBytes)
        var position = 0
        var sector = 0
        while position < stream.count {
            blocks.overwrite(at: sector * sectorBytes) { space in
                var room = sectorBytes - 1
                if sector > 0, sector % sectorsPerBlock == 0 {
                    space.write(GroupHeader.Mark.continuation)
                    space.write(UInt32(sector / sectorsPerBlock))
                    room -= GroupHeader.Mark.bytes
                } else if sector > 0 {
                    space.write(sectorMarker)
                    room -= 1
                }
                space.writeRaw(stream, in: position..<min(stream.count, position + room))
                position += room
            }
            sector += 1
            blocks[sector * sectorBytes - 1] = sectorMarker
        }
        return blocks
    }

    // MARK: Reading

    /// Extracts the stream from `blocks` blocks at `offset`, which must lie within `segment`. Returns `nil` if a block
    /// marker is wrong.
    func stream(_ segment: [UInt8], at offset: Int, blocks: Int) -> [UInt8]? {
        var stream = ByteWriter(capacity: blocks * streamBytesPerBlock)
        for block in 0..<blocks {
            let start = offset + block * StorageLimits.blockBytes
            let tag = block == 0 ? GroupHeader.Mark.head : GroupHeader.Mark.continuation
            guard let mark = GroupHeader.Mark.read(segment, at: start), mark == (tag, UInt32(block)) else { return nil }
            guard hasSectorMarkers else {
                stream.writeRaw(segment[start + GroupHeader.Mark.bytes..<start + StorageLimits.blockBytes])
                continue
            }
            for sector in 0..<GroupLayout.sectorsPerBlock {
                let first = start + sector * GroupLayout.sectorBytes
                let skipped = sector == 0 ? GroupHeader.Mark.bytes : 1
                stream.writeRaw(segment, in: first + skipped..<first + GroupLayout.sectorBytes - 1)
            }
        }
        return stream.bytes
    }

    /// Returns whether a group with a valid header was fully written.
    func completeness(_ segment: [UInt8], at offset: Int, streamBytes: Int) -> GroupCompleteness {
        guard hasSectorMarkers else { return .unknown }
        let blocks = streamBytes / streamBytesPerBlock
        var rest = streamBytes % streamBytesPerBlock
        var sectors = blocks * GroupLayout.sectorsPerBlock
        var share = GroupLayout.sectorBytes - GroupHeader.Mark.bytes - 1
        while rest > 0 {
            sectors += 1
            rest -= share
            share = GroupLayout.sectorBytes - 2
        }
        let isUnfinished = (0..<sectors).contains {
            GroupLayout.isMissing(segment, sectorAt: offset + $0 * GroupLayout.sectorBytes)
        }
        return isUnfinished ? .unfinished : .whole
    }

    /// Classifies a group with an invalid header by its first sector. Version 1 has no sector markers, so a missing
    /// marker proves nothing if the header is nonzero and does not specify version 2.
    static func completeness(_ segment: [UInt8], headerAt offset: Int) -> GroupCompleteness {
        guard isMissing(segment, sectorAt: offset) else { return .whole }
        let header = offset + GroupHeader.Mark.bytes..<min(segment.count, offset + GroupHeader.bytes)
        guard segment[offset] != 0, !header.isEmpty else { return .unfinished }
        let isUnfinished = segment[header.lowerBound] == newest.version || segment[header].allSatisfy { $0 == 0 }
        return isUnfinished ? .unfinished : .unknown
    }

    private static func isMissing(_ segment: [UInt8], sectorAt offset: Int) -> Bool {
        let last = offset + sectorBytes - 1
        return !segment.indices.contains(last) || segment[offset] == 0 || segment[last] == 0
    }
}
