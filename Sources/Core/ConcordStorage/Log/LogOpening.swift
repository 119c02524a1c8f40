import ConcordBytes
package import ConcordRaft

extension LogStore {
    /// Opens the log of a data directory, or creates it if there is no member record.
    ///
    /// All returned data is durable. A killed process may have left unsynced writes in the page cache, so they are
    /// synced first.
    ///
    /// - Parameter snapshot: the metadata of the newest usable snapshot. If the log does not contain the snapshot's
    ///   last entry, it is reset to continue after that entry.
    package static func open(
        _ disk: Storage, snapshot: SnapshotMetadata?, segmentBytes: Int = StorageLimits.segmentBytesDefault
    ) throws(StorageError) -> (LogStore, RecoveredLog) {
        try open(disk, snapshot: snapshot, unusable: nil, initial: nil, own: nil, segmentBytes: segmentBytes)
    }

    /// - Parameter unusable: the file name of a newer but unusable snapshot. The log may have been reset for that
    ///   snapshot, so opening fails unless the log contains the last entry of `snapshot`.
    /// - Parameter initial: the configuration at the start of the log, if any.
    /// - Parameter id: this member's id, or `nil` if the directory has no member record yet.
    /// - Parameter payloadBytes: see `DataDirectory.open`.
    static func open(
        _ disk: Storage, snapshot: SnapshotMetadata?, unusable: String?, initial: Configuration?, own id: MemberID?,
        segmentBytes: Int, payloadBytes: Int? = nil
    ) throws(StorageError) -> (LogStore, RecoveredLog) {
        precondition(
            segmentBytes >= StorageLimits.segmentBytesMin && segmentBytes <= StorageLimits.segmentBytesMax / 2,
            "a segment's length is out of range")
        let blocks = (segmentBytes + StorageLimits.blockBytes - 1) / StorageLimits.blockBytes
        let segmentBytes = blocks * StorageLimits.blockBytes
        var disk = disk
        let names = try onDisk { () throws(DiskError) in try disk.list() }
        if !names.contains(MemberRecord.fileName) {
            try initialize(&disk, names: names, segmentBytes: segmentBytes)
        }
        return try openExisting(
            disk, snapshot: snapshot, unusable: unusable, initial: initial, own: id, segmentBytes: segmentBytes,
            payloadBytes: payloadBytes)
    }

    /// Creates the vote file and first segment, replacing any left by an interrupted attempt. Throws without changing
    /// anything if the directory contains data from a member that has run.
    private static func initialize(
        _ disk: inout Storage, names: [String], segmentBytes: Int
    ) throws(StorageError) {
        let segments = names.filter { SegmentName.sequence(of: $0) != nil }
        let snapshot = names.first { SnapshotName.position(of: $0) != nil || SnapshotName.isLeftover($0) }
        if let snapshot { throw .memberRecordMissing(file: snapshot) }
        if names.contains(VoteFile.name), try VoteFile.isUsed(on: &disk) {
            throw .memberRecordMissing(file: VoteFile.name)
        }
        for name in segments {
            let start = try onDisk { () throws(DiskError) in
                let file = try disk.open(name, creating: false)
                defer { disk.close(file) }
                return try disk.read(file, at: 0, count: StorageLimits.blockBytes)
            }
            guard start.allSatisfy({ $0 == 0 }) else { throw .memberRecordMissing(file: name) }
        }
        try onDisk { () throws(DiskError) in
            for name in segments { try disk.remove(name) }
            if names.contains(VoteFile.name) { try disk.remove(VoteFile.name) }
        }
        try VoteFile.create(on: &disk)
        try SegmentPreparation(sequence: 1, bytes: segmentBytes).run(on: &disk)
    }

    static func openExisting(
        _ disk: Storage, snapshot: SnapshotMetadata?, unusable: String?, initial: Configuration?, own id: MemberID?,
        segmentBytes: Int, payloadBytes: Int? = nil
    ) throws(StorageError) -> (LogStore, RecoveredLog) {
        var disk = disk
        let names = try onDisk { () throws(DiskError) in
            try disk.synchronizeDirectory()
            return try disk.list()
        }
        guard names.contains(VoteFile.name) else {
            throw .damaged(file: VoteFile.name, offset: 0, what: "the file is missing")
        }
        let sequences = try segments(of: names, mayBeReleased: snapshot != nil)
        let snapshotIndex = snapshot?.position.index ?? .zero
        let (scan, segments) = try scan(&disk, sequences, snapshotIndex: snapshotIndex, payloadBytes: payloadBytes)
        let found = try ReconciledLog(scan, snapshot: snapshot?.position)
        if found.isSuperseded, let unusable {
            throw .damaged(
                file: unusable, offset: 0,
                what: "it cannot be used, and the log does not continue from the previous snapshot")
        }
        let recorded = try LogEndRecord.read(of: id, among: names, on: &disk)
        let loss = LogLoss(scan, found, recorded: recorded, snapshotIndex: snapshotIndex)
        if let loss { try loss.checkRecoverableFromPeers(found, base: snapshot?.configuration ?? initial, own: id) }
        // The log has passed all checks, so the files may now be modified.
        var (votes, repairedSlot) = try VoteFile.open(on: &disk)
        // Record the loss first, because truncation erases the evidence.
        if let loss { try votes.write(try loss.hardState(after: votes.value), on: &disk) }
        try clear(segments, behind: scan.end, isReplaced: scan.isAllReleased, on: &disk)
        try onDisk { () throws(DiskError) in
            for name in names where SegmentName.isLeftover(name) { try disk.remove(name) }
        }
        let file = try onDisk { () throws(DiskError) in
            try disk.open(SegmentName.of(scan.end.segment), creating: false)
        }
        let size = segments[Int(scan.end.segment - sequences.lowerBound)].bytes
        let segment = OpenSegment(file: file, sequence: scan.end.segment, bytes: size, offset: scan.end.offset)
        var store = LogStore(
            disk: disk, votes: votes, segment: segment, scan: scan,
            floor: found.isSuperseded ? scan.log.base.index : found.released.index, segmentBytes: segmentBytes,
            lastSegment: sequences.upperBound)
        if let base = snapshot?.position {
            try store.raiseTerm(to: base.term)
            if found.isSuperseded { _ = try store.writeBase(base) }
        }
        if let lost = scan.lost, !found.isSuperseded {
            _ = try store.writeEnd(before: lost.firstIndex, term: loss?.last.term ?? .zero)
        }
        try store.prepareNextUnlessDiskIsFull()
        let recovered = RecoveredLog(
            hardState: store.hardState, released: found.released, entries: found.entries,
            notes: notes(scan, found, loss, repairedSlot: repairedSlot))
        return (store, recovered)
    }

    private static func notes(
        _ scan: LogScan, _ found: ReconciledLog, _ loss: LogLoss?, repairedSlot: Int?
    ) -> [RecoveryNote] {
        var notes = scan.notes
        if let lost = scan.lost, loss == nil {
            notes.append(.supersededDamage(file: lost.file, offset: lost.offset, what: lost.what))
        } else if let lost = scan.lost {
            notes.append(.damageCut(file: lost.file, offset: lost.offset, what: lost.what, from: lost.firstIndex))
        }
        if let end = loss?.missingEnd {
            notes.append(.recordedEndLost(file: end.file, offset: end.offset, what: end.lossDescription))
        } else if let last = scan.lastGroup {
            let isUnfinished = last.completeness == .unfinished
            notes.append(isUnfinished ? .unfinishedGroupCut(last.group) : .corruptGroupTruncated(last.group))
        }
        if let repairedSlot { notes.append(.voteSlotRepaired(slot: repairedSlot)) }
        if found.isSuperseded { notes.append(.logReset(base: found.released.index)) }
        return notes
    }

    /// Returns the sequence numbers of the segments, and throws if there is a gap.
    /// - Parameter mayBeReleased: whether a snapshot exists, so that the numbers need not start at 1.
    static func segments(
        of names: [String], mayBeReleased: Bool
    ) throws(StorageError) -> ClosedRange<UInt64> {
        let found = names.compactMap(SegmentName.sequence).sorted()
        if let strange = found.first(where: { $0 == 0 || $0 >= StorageLimits.indexMax }) {
            throw .damaged(file: SegmentName.of(strange), offset: 0, what: "the segment number is out of range")
        }
        let first = mayBeReleased ? found.first ?? 1 : 1
        var last = first - 1
        for sequence in found {
            guard sequence == last + 1 else { break }
            last = sequence
        }
        guard last >= first, found.count == Int(last - first) + 1 else {
            let isReleased = !mayBeReleased && (found.first ?? 1) > 1
            throw .damaged(
                file: SegmentName.of(last + 1), offset: 0,
                what: isReleased ? "the file is missing, and no snapshot covers it" : "the file is missing")
        }
        return first...last
    }

    static func scan(
        _ disk: inout Storage, _ segments: ClosedRange<UInt64>, snapshotIndex: LogIndex, payloadBytes: Int? = nil
    ) throws(StorageError) -> (LogScan, [ScannedSegment]) {
        var scan = LogScan(firstSegment: segments.lowerBound, snapshotIndex: snapshotIndex, payloadBytes: payloadBytes)
        var scanned: [ScannedSegment] = []
        for sequence in segments {
            let name = SegmentName.of(sequence)
            let file = try onDisk { () throws(DiskError) in try disk.open(name, creating: false) }
            defer { disk.close(file) }
            let size = try onDisk { () throws(DiskError) in try disk.size(of: file) }
            guard size <= StorageLimits.segmentBytesMax else {
                throw .damaged(file: name, offset: size, what: "the file exceeds the maximum segment size")
            }
            let bytes = try onDisk { () throws(DiskError) in
                try disk.synchronize(file)
                return try disk.read(file, at: 0, count: size)
            }
            guard bytes.count == size else {
                throw .damaged(file: name, offset: bytes.count, what: "the file is shorter than expected")
            }
            disk.releaseCache(of: file, count: size)
            try scan.read(segment: sequence, bytes: bytes)
            let segment = ScannedSegment(sequence: sequence, contents: bytes)
            if segment.end > 0 { scan.usedEnd = LogScan.SegmentPosition(segment: sequence, offset: segment.end) }
            scanned.append(segment)
        }
        try scan.finish()
        if scan.end.segment == segments.upperBound, scan.end.offset == scanned.last?.bytes {
            throw .damaged(
                file: SegmentName.of(segments.upperBound + 1), offset: 0,
                what: "the file is missing: the segment before it is full")
        }
        guard scan.tail.number < StorageLimits.indexMax, scan.log.lastIndex.rawValue < StorageLimits.indexMax else {
            throw .damaged(
                file: SegmentName.of(scan.end.segment), offset: scan.end.offset,
                what: "the log index or group number has reached the maximum")
        }
        return (scan, scanned)
    }

    struct ScannedSegment {
        var sequence: UInt64
        var bytes: Int
        /// The offset just past the last nonzero block.
        var end: Int

        init(sequence: UInt64, contents: [UInt8]) {
            self.sequence = sequence
            bytes = contents.count
            let used = contents.lastNonzero(in: contents.indices) ?? -1
            end = (used + StorageLimits.blockBytes) / StorageLimits.blockBytes * StorageLimits.blockBytes
        }
    }

    /// Durably zeroes everything after the last valid group. Torn-write detection requires new groups to be written
    /// over zeros (see `GroupLayout`).
    ///
    /// The first block is zeroed last, so that a crash cannot leave part of a group without its header.
    /// - Parameter isReplaced: leaves that first block alone, because the caller is about to overwrite it. If it
    ///   belongs to the log's only group, a crash must not leave the log without any group.
    private static func clear(
        _ segments: [ScannedSegment], behind end: LogScan.SegmentPosition, isReplaced: Bool, on disk: inout Storage
    ) throws(StorageError) {
        for segment in segments.reversed() where segment.sequence >= end.segment {
            let isLast = segment.sequence == end.segment
            let start = isLast ? end.offset : 0
            guard segment.end > start else { continue }
            try onDisk { () throws(DiskError) in
                let file = try disk.open(SegmentName.of(segment.sequence), creating: false)
                defer { disk.close(file) }
                let second = start + StorageLimits.blockBytes
                if segment.end > second {
                    try writeZeros(to: file, in: second..<segment.end, on: &disk)
                    try disk.synchronize(file)
                }
                guard !isReplaced || !isLast else { return }
                try writeZeros(to: file, in: start..<second, on: &disk)
                try disk.synchronize(file)
            }
        }
    }
}
