import ConcordBytes
import ConcordRaft

// Scans the segments of a log in order and distinguishes torn writes from damage.
//
// Each group is written together with a trailing zero block, and is synced before the next group starts. Only the last
// group can therefore be torn, and each of its sectors may independently be old or new. A valid group is followed by
// one of three things:
//
// - A zero block, which is the clean end of the log. Parts of a group may follow if its first block never reached the
//   disk, but that group was never synced or acknowledged.
// - A valid group that continues the checksum chain. It is part of the log.
// - An invalid group. If a later group was started, the invalid one had been synced and is *damaged*. Otherwise it is
//   the last group. If one of its sectors is missing (see `GroupLayout`), it is *unfinished* and was never
//   acknowledged. If not, it may have been synced and corrupted later.
//
// A disk that zeroes sectors makes a synced last group look unfinished, or the log look shorter. Only the recorded end
// (`LogEnd`) reveals that, and `LogLoss` compares the scan with it.
//
// To find later groups, the scan checks every remaining block for a header. A valid header proves that its group was
// started, even if the records are unreadable. There are no false positives: a header has a checksum, it names its
// segment (which rules out stale data in a recycled file), payload bytes never start a block, and truncation zeroes the
// headers of the groups it removes.
//
// Headers also show what was lost. If a header's number and checksum continue the last valid group, nothing is missing,
// whatever lies between them. If groups are missing, the log is unknown from their lowest index on. Nothing is lost if
// the missing groups are *superseded* by one of these:
//
// - A later valid group that starts at or below that index.
// - A snapshot, if a valid group starts no later than the entry after it. This also covers compacted segments.
// - A later base record, which is written only after a snapshot at its index is durable.
struct LogScan {
    /// A byte offset within a segment.
    struct SegmentPosition: Equatable, Sendable {
        var segment: UInt64
        var offset: Int
    }

    /// The last group that was read.
    struct Tail: Equatable, Sendable {
        var number: UInt64 = 0
        var firstIndex = LogIndex.zero
        var checksum: UInt32 = 0
        /// The last entry of the log after this group.
        var last = LastEntry(term: .zero, index: .zero)
        var place = SegmentPosition(segment: 0, offset: 0)
        var bytes = 0
    }

    private(set) var log: ScannedLog
    private(set) var groups = GroupIndex()
    private(set) var retained: RetainedSegments
    private(set) var tail = Tail()
    /// The last valid group. The next group is chained to it, because everything after it is zeroed.
    private(set) var lastGood = Tail()
    private(set) var end: SegmentPosition
    /// The end of the last block that is not zero.
    var usedEnd = SegmentPosition(segment: 0, offset: 0)
    private(set) var notes: [RecoveryNote] = []
    /// The last index that the snapshot covers, or zero without a snapshot.
    private let snapshotIndex: LogIndex
    /// The number in the last valid header, even if the group's records were invalid.
    private var lastSeenGroupNumber: UInt64 = 0
    /// The entries of the last group known to have been synced. `nil` if there is none or its header is unreadable.
    private var lastDurable: UnverifiableGroup.Claim?
    /// The `durableBefore` field of the last valid header.
    private var durableBefore = LogIndex.zero
    private var lastSegmentBytes = 0
    /// The location of the last base record.
    private var baseRecordPosition = SegmentPosition(segment: 0, offset: 0)
    private var suspect: Suspect?
    private var damage: Damage?

    /// An invalid group. It counts as damage if a later group was started, and may otherwise be a torn write.
    private struct Suspect {
        var segment: UInt64
        var group: UnverifiableGroup
        var completeness: GroupCompleteness
    }

    /// A damaged part of the log, whose entries are lost unless something supersedes them.
    struct Damage: Sendable {
        var file: String
        var offset: Int
        var what: String
        /// The entries from here on are unknown.
        var firstIndex: LogIndex
        /// Whether the gap comes from the compaction of earlier segments rather than from damage.
        var isRelease = false

        /// The error to report if this damage prevents startup.
        var startError: StorageError {
            .damaged(
                file: file, offset: offset,
                what: "\(what), and groups were written after it; entries from \(firstIndex.rawValue) on are lost")
        }
    }

    /// - Parameter firstSegment: the lowest segment number. If it is above 1, earlier segments were compacted.
    /// - Parameter snapshotIndex: the last index that a durable snapshot covers, or zero without a snapshot.
    /// - Parameter payloadBytes: see `ScannedLog.init`.
    init(firstSegment: UInt64, snapshotIndex: LogIndex, payloadBytes: Int?) {
        log = ScannedLog(snapshotIndex: snapshotIndex, payloadBytes: payloadBytes)
        self.snapshotIndex = snapshotIndex
        retained = RetainedSegments(first: firstSegment)
        end = SegmentPosition(segment: firstSegment, offset: 0)
        guard firstSegment > 1 else { return }
        damage = Damage(
            file: SegmentName.of(firstSegment), offset: 0, what: "the log was compacted up to here",
            firstIndex: LogIndex(1), isRelease: true)
    }

    /// The last group of the log and its segment, if that group is invalid.
    var lastGroup: (segment: UInt64, group: UnverifiableGroup, completeness: GroupCompleteness)? {
        suspect.map { ($0.segment, $0.group, $0.completeness) }
    }

    /// The damage, if any, that definitely destroyed durable entries. `log` ends before those entries.
    var lost: Damage? {
        damage.flatMap { $0.isRelease ? nil : $0 }
    }

    /// Whether the log consists only of an invalid last group, because everything before it was compacted.
    var isAllReleased: Bool { damage?.isRelease == true }

    /// The entries of the last group that may have been synced, if known. They show where the log ended before a loss.
    var lastClaim: UnverifiableGroup.Claim? {
        guard let suspect, suspect.completeness != .unfinished else { return lastDurable }
        return suspect.group.claim
    }

    /// The number of the group that `lastClaim` describes.
    var lastClaimNumber: UInt64 {
        guard let suspect else { return lastSeenGroupNumber }
        let number = suspect.group.claim == nil ? lastSeenGroupNumber + 1 : lastSeenGroupNumber
        return suspect.completeness == .unfinished ? number - 1 : number
    }

    /// Scans the next segment. The caller must pass every segment, in sequence order.
    mutating func read(segment sequence: UInt64, bytes: [UInt8]) throws(StorageError) {
        let file = SegmentName.of(sequence)
        guard !bytes.isEmpty, bytes.count % StorageLimits.blockBytes == 0 else {
            throw .damaged(file: file, offset: bytes.count, what: "the file is truncated: it ends within a block")
        }
        // The log continues here only if it filled the previous segment. Comparing offsets is not enough, because the
        // log may have ended in an earlier segment at an offset equal to the previous segment's size.
        if end == SegmentPosition(segment: sequence - 1, offset: lastSegmentBytes) {
            end = SegmentPosition(segment: sequence, offset: 0)
        }
        lastSegmentBytes = bytes.count
        var offset = 0
        /// The offset at which the next group is expected. The length of an invalid group comes from its header, if the
        /// header is valid.
        var boundary = 0
        while offset < bytes.count {
            switch GroupHeader.probe(at: bytes, offset: offset) {
            case .newer(let version):
                throw .newerFormat(file: file, found: Int(version), known: Int(GroupLayout.newest.version))
            case .header(let header, let checksum) where header.segment == sequence:
                guard header.segmentBytes <= UInt64(bytes.count) else {
                    throw .damaged(
                        file: file, offset: bytes.count,
                        what: "the file is truncated: it had \(header.segmentBytes) bytes and has \(bytes.count)")
                }
                try checkContinuity(at: header, file: file, offset: offset)
                let reading = LogGroup.read(bytes, at: offset, header: header, checksum: checksum)
                let completeness = LogGroup.completeness(bytes, at: offset, header: header)
                let length = try take(
                    reading, header: header, place: SegmentPosition(segment: sequence, offset: offset),
                    completeness: completeness)
                boundary = offset + (length ?? LogGroup.bytesOnDisk(header, atMost: bytes.count - offset))
                offset += length ?? StorageLimits.blockBytes
                continue
            case .header(let header, _) where offset == 0:
                throw .damaged(
                    file: file, offset: 0, what: "it holds groups of segment \(header.segment): the file is misplaced")
            case .header, .none:
                if offset == boundary, !isZero(bytes, blockAt: offset) {
                    suspectGroup(
                        segment: sequence, offset: offset, what: "the group header is invalid", claim: nil,
                        completeness: GroupLayout.completeness(bytes, headerAt: offset))
                }
            }
            offset += StorageLimits.blockBytes
        }
    }

    /// Finishes the scan, and throws if the snapshot does not cover the compacted part of the log.
    func finish() throws(StorageError) {
        if let damage, damage.isRelease {
            guard retained.isEmpty, durableBefore <= snapshotIndex else {
                throw .damaged(
                    file: damage.file, offset: damage.offset,
                    what: "the log begins after entry \(snapshotIndex.next.rawValue), and no readable snapshot "
                        + "covers the gap")
            }
            // A group must remain: compaction keeps the last group's segment, and recovery overwrites an invalid sole
            // group instead of zeroing it.
            guard let lastGroup, lastGroup.segment == end.segment, lastGroup.group.offset == end.offset else {
                throw .damaged(file: damage.file, offset: damage.offset, what: "no group of the log is left")
            }
        }
        guard log.base.index <= snapshotIndex else {
            throw .damaged(
                file: SegmentName.of(baseRecordPosition.segment), offset: baseRecordPosition.offset,
                what: "the log continues after a snapshot at entry \(log.base.index.rawValue), and no readable "
                    + "snapshot covers that entry")
        }
    }

    /// Checks for missing groups between the previous group and `header`.
    ///
    /// A duplicate group number is damage: the disk wrote one block to two places. Truncating one copy would leave the
    /// other to conflict with later writes.
    private mutating func checkContinuity(at header: GroupHeader, file: String, offset: Int) throws(StorageError) {
        guard header.number > lastSeenGroupNumber else {
            throw .damaged(
                file: file, offset: offset,
                what: "the block is misplaced: group \(header.number) follows group \(lastSeenGroupNumber)")
        }
        let isFirst = lastSeenGroupNumber == 0
        if let suspect { lastDurable = suspect.group.claim }
        // The group before this one was synced, but has left no header.
        if header.number > lastSeenGroupNumber + 1 { lastDurable = nil }
        lastSeenGroupNumber = header.number
        durableBefore = header.durableBefore
        defer {
            suspect = nil
            tail.number = header.number - 1
            tail.checksum = header.checksumBefore
        }
        // This group's predecessor was in a compacted segment, so it is not missing.
        if isFirst, retained.first > 1, suspect == nil { return }
        if header.number == tail.number + 1, header.checksumBefore == tail.checksum { return }
        // If exactly one group is missing, this header has its first index. Otherwise any entry may be affected.
        let firstMissing = header.number == tail.number + 2 ? header.previousFirstIndex : LogIndex(1)
        recordLoss(
            from: firstMissing, file: suspect?.group.file ?? SegmentName.of(end.segment),
            offset: suspect?.group.offset ?? end.offset, what: suspect?.group.what ?? "a group is missing")
    }

    /// Applies a group to the scanned log.
    /// - Returns: the group's size on disk, or `nil` if it is invalid.
    private mutating func take(
        _ reading: LogGroup.ReadResult, header: GroupHeader, place: SegmentPosition, completeness: GroupCompleteness
    ) throws(StorageError) -> Int? {
        let file = SegmentName.of(place.segment)
        switch reading {
        case .unreadable:
            throw .unreadableRecord(file: file, offset: place.offset)
        case .unverifiable(let what):
            suspectGroup(
                segment: place.segment, offset: place.offset, what: what, claim: header.claim,
                completeness: completeness)
            return nil
        case .good(let content, let checksum, let bytesOnDisk):
            guard header.firstIndex > log.base.index else {
                throw .damaged(
                    file: file, offset: place.offset,
                    what: "the group starts at \(header.firstIndex.rawValue), and a base record at "
                        + "\(log.base.index.rawValue) precedes it")
            }
            // An end or base record may follow a longer log than its writer saw. Entries that were cut off after damage
            // become readable again once a newer snapshot covers that damage.
            let (dropsEntries, isEnd) =
                switch content {
                case .entries: (false, false)
                case .base: (true, false)
                case .end: (true, true)
                }
            let isBehind = dropsEntries && header.durableBefore < log.lastIndex
            guard damage != nil || header.durableBefore == log.lastIndex || isBehind else {
                throw .damaged(
                    file: file, offset: place.offset,
                    what: "the group follows index \(header.durableBefore.rawValue), and the log before it ends at "
                        + "\(log.lastIndex.rawValue)")
            }
            switch content {
            case .base(let base):
                supersedeDamage()
                log.reset(to: base)
                baseRecordPosition = place
                retained.recordGroup(upTo: base.index, in: place.segment, isBase: true)
            case .end(let index):
                guard index <= header.durableBefore.next else {
                    throw .damaged(file: file, offset: place.offset, what: "the group truncates past the log's end")
                }
                takeEnd(before: index)
                retained.recordGroup(upTo: LogIndex(index.rawValue - 1), in: place.segment, isBase: false)
            case .entries(let entries):
                guard header.firstIndex <= header.durableBefore.next else {
                    throw .damaged(file: file, offset: place.offset, what: "the group leaves a hole before it")
                }
                take(entries, from: header.firstIndex)
                groups.add(from: header.firstIndex, segment: place.segment, offset: place.offset, bytes: bytesOnDisk)
                retained.recordGroup(upTo: header.lastIndex, in: place.segment, isBase: false)
            }
            if !isEnd { lastDurable = header.claim }
            let lastIndex = isEnd ? LogIndex(header.firstIndex.rawValue - 1) : header.lastIndex
            tail = Tail(
                number: header.number, firstIndex: header.firstIndex, checksum: checksum,
                last: LastEntry(term: header.lastTerm, index: lastIndex), place: place, bytes: bytesOnDisk)
            lastGood = tail
            end = SegmentPosition(segment: place.segment, offset: place.offset + bytesOnDisk)
            return bytesOnDisk
        }
    }

    /// Truncates the log at `index`, unless there is an earlier gap that the snapshot does not cover.
    private mutating func takeEnd(before index: LogIndex) {
        if let lost = damage {
            guard index <= max(lost.firstIndex, snapshotIndex.next) else { return }
            if index > lost.firstIndex { log.begin(at: index) }
            supersedeDamage()
        }
        if index < log.firstIndex { log.begin(at: index) } else { log.truncate(from: index) }
    }

    /// Appends a group's entries, unless there is an earlier gap that neither they nor the snapshot cover.
    private mutating func take(_ entries: ArraySlice<Entry>, from first: LogIndex) {
        if let lost = damage {
            if first > lost.firstIndex {
                guard first <= snapshotIndex.next, snapshotIndex > .zero else { return }
                log.begin(at: first)
            }
            supersedeDamage()
        }
        log.take(entries)
    }

    private mutating func supersedeDamage() {
        if let lost = damage, !lost.isRelease {
            notes.append(.supersededDamage(file: lost.file, offset: lost.offset, what: lost.what))
        }
        damage = nil
    }

    /// Records an invalid group. A second invalid group proves that the first is damaged, because its block stayed zero
    /// until all earlier groups were durable.
    private mutating func suspectGroup(
        segment: UInt64, offset: Int, what: String, claim: UnverifiableGroup.Claim?, completeness: GroupCompleteness
    ) {
        if let earlier = suspect {
            lastDurable = earlier.group.claim
            recordLoss(
                from: earlier.group.claim?.firstIndex ?? LogIndex(1), file: earlier.group.file,
                offset: earlier.group.offset, what: earlier.group.what)
        }
        suspect = Suspect(
            segment: segment,
            group: UnverifiableGroup(file: SegmentName.of(segment), offset: offset, what: what, claim: claim),
            completeness: completeness)
    }

    private mutating func recordLoss(from index: LogIndex, file: String, offset: Int, what: String) {
        let known = damage?.firstIndex ?? log.lastIndex.next
        let first = min(max(index, log.base.index.next), known)
        if let earlier = damage, !earlier.isRelease {
            damage?.firstIndex = first
        } else {
            damage = Damage(file: file, offset: offset, what: what, firstIndex: first)
        }
        log.truncate(from: first)
    }

    private func isZero(_ bytes: [UInt8], blockAt offset: Int) -> Bool {
        bytes.lastNonzero(in: offset..<offset + StorageLimits.blockBytes) == nil
    }
}
