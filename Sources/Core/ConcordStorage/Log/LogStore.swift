import ConcordBytes
package import ConcordRaft

/// Stores a member's hard state and log entries on disk.
///
/// Entries are written to pre-zeroed segment files in *groups*, with one write and one fdatasync per group
/// (docs/formats.md, "Log segments"). The hard state has its own file ("Vote slots"). The store keeps no entries in
/// memory: `open` and `entries(from:)` return them. Old segments can be released once a snapshot covers them.
package struct LogStore<Storage: Disk> {
    private var disk: Storage
    private var votes: VoteFile
    private var segment: OpenSegment
    private var tail: LogScan.Tail
    private var lastIndex: LogIndex
    /// Entries up to this index are covered by a snapshot and are never overwritten.
    private var floor: LogIndex
    private var retained: RetainedSegments
    private var groups: GroupIndex
    private let segmentBytes: Int
    /// The highest segment number on disk: either the active segment or the preallocated next one.
    private var lastSegment: UInt64
    /// Whether `nextPreparation` has returned a job that has not been reported to `prepared` yet.
    private var isPreparationPending = false
    /// Whether segments are preallocated in the background instead of by `write`.
    private var hasBackgroundPreparer = false
    /// Cleared permanently by the first failure.
    private var isUsable = true

    /// The active segment, which receives new groups.
    struct OpenSegment: Sendable {
        var file: DiskFile
        var sequence: UInt64
        var bytes: Int
        /// Where the next group begins.
        var offset: Int

        var room: Int { bytes - offset }
    }

    /// Creates a store from the result of `scan`. The next group is written to `segment`.
    init(
        disk: Storage, votes: VoteFile, segment: OpenSegment, scan: LogScan, floor: LogIndex, segmentBytes: Int,
        lastSegment: UInt64
    ) {
        self.disk = disk
        self.votes = votes
        self.segment = segment
        tail = scan.lastGood
        lastIndex = scan.log.lastIndex
        self.floor = floor
        retained = scan.retained
        groups = scan.groups
        self.segmentBytes = segmentBytes
        self.lastSegment = lastSegment
    }

    // MARK: Writing

    /// Persists a batch of writes: first the latest hard state, then the latest base, then the entries. Entries that a
    /// later write in the batch replaces or discards are skipped, which is safe because they were never acknowledged.
    ///
    /// The store must not be used after an error. Only reopening it shows what is durable.
    /// - Returns: the part that must wait for the next segment, or `nil` if everything is durable.
    @discardableResult
    package mutating func write(_ writes: [LogWrite]) throws(StorageError) -> DeferredLogWrite? {
        precondition(isUsable, "a log was used after a failed write")
        isUsable = false
        var hardState: HardState?
        var base: LogPosition?
        var pending: [Entry] = []
        for write in writes {
            if let newer = write.hardState { hardState = newer }
            if let newer = write.base {
                precondition(newer.index > base?.index ?? floor, "a new base must be after the compacted prefix")
                base = newer
                pending = []
            }
            append(write.entries, to: &pending, behind: base)
        }
        if let hardState, hardState != votes.value {
            try votes.write(hardState, on: &disk)
        }
        if let newer = base, try writeBase(newer) { base = nil }
        var rest = pending[...]
        while base == nil, !rest.isEmpty {
            let count = try writeEntries(from: rest)
            guard count > 0 else { break }
            rest = rest.dropFirst(count)
        }
        isUsable = true
        return DeferredLogWrite(of: writes, base: base, entries: rest)
    }

    /// Adds `entries` to `pending`, replacing any pending entries from their first index on.
    private func append(_ entries: [Entry], to pending: inout [Entry], behind base: LogPosition?) {
        guard let first = entries.first?.index else { return }
        if let pendingFirst = pending.first?.index, first > pendingFirst {
            let kept = first.rawValue - pendingFirst.rawValue
            precondition(kept <= UInt64(pending.count), "entries to be written leave a gap after the pending ones")
            pending.removeLast(pending.count - Int(kept))
        } else {
            precondition(
                first > base?.index ?? floor && first <= (base?.index ?? lastIndex).next,
                "entries to be written leave a gap in the log or overlap a snapshot")
            pending.removeAll()
        }
        for (offset, entry) in entries.enumerated() {
            precondition(
                entry.index.rawValue == first.rawValue + UInt64(offset), "entries to be written are not contiguous")
            precondition(
                entry.payload.count <= RaftLimits.payloadBytesMax, "an entry to be written is too large to be read")
        }
        pending.append(contentsOf: entries)
    }

    /// Durably writes as many entries as fit in one group.
    /// - Returns: the number of entries written, or 0 if the next segment is not ready.
    private mutating func writeEntries(from entries: ArraySlice<Entry>) throws(StorageError) -> Int {
        var count = 0
        var recordBytes = 0
        for entry in entries {
            let more = recordBytes + LogGroup.recordBytes(of: entry)
            guard count == 0 || LogGroup.bytesOnDisk(recordBytes: more) <= segmentBytes else { break }
            (count, recordBytes) = (count + 1, more)
        }
        let group = entries.prefix(count)
        guard let first = group.first, let last = group.last else { return 0 }
        let isWritten = try writeGroup(
            .entries(group), count: count, recordBytes: recordBytes, first: first.index, last: last.index,
            lastTerm: last.term)
        return isWritten ? count : 0
    }

    /// Durably discards all entries, so that the log continues after `base`. A durable snapshot must cover `base`.
    /// - Returns: false if the next segment is not ready.
    mutating func writeBase(_ base: LogPosition) throws(StorageError) -> Bool {
        let isWritten = try writeGroup(
            .base(base), count: 1, recordBytes: LogGroup.baseRecordBytes, first: base.index, last: base.index,
            lastTerm: base.term)
        if isWritten { floor = base.index }
        return isWritten
    }

    /// Durably discards the entries from `index` on, including unreadable ones.
    /// - Parameter term: the term of the entry before `index`.
    /// - Returns: false if the next segment is not ready.
    mutating func writeEnd(before index: LogIndex, term: Term) throws(StorageError) -> Bool {
        precondition(index > floor, "cannot truncate compacted entries")
        return try writeGroup(
            .end(before: index), count: 1, recordBytes: LogGroup.endRecordBytes, first: index,
            last: LogIndex(index.rawValue - 1), lastTerm: term)
    }

    private mutating func writeGroup(
        _ content: LogGroup.Content, count: Int, recordBytes: Int, first: LogIndex, last: LogIndex, lastTerm: Term
    ) throws(StorageError) -> Bool {
        let groupBytes = LogGroup.bytesOnDisk(recordBytes: recordBytes)
        guard try ensureSpace(for: groupBytes) else { return false }
        let header = GroupHeader(
            segment: segment.sequence, segmentBytes: UInt64(segment.bytes), number: tail.number + 1,
            streamBytes: UInt64(GroupHeader.streamBytes + recordBytes), recordCount: UInt32(count),
            firstIndex: first, lastTerm: lastTerm, durableBefore: lastIndex,
            previousFirstIndex: tail.firstIndex, checksumBefore: tail.checksum)
        let (blocks, checksum) = LogGroup.encode(
            content, header: header, hasTrailingZeroBlock: groupBytes < segment.room)
        try onDisk { () throws(DiskError) in
            try disk.write(blocks, to: segment.file, at: segment.offset)
            try disk.synchronize(segment.file)
        }
        if case .entries = content {
            groups.add(from: first, segment: segment.sequence, offset: segment.offset, bytes: groupBytes)
        }
        tail = LogScan.Tail(
            number: header.number, firstIndex: first, checksum: checksum, last: LastEntry(term: lastTerm, index: last),
            place: LogScan.SegmentPosition(segment: segment.sequence, offset: segment.offset), bytes: groupBytes)
        segment.offset += groupBytes
        lastIndex = last
        let isBase = if case .base = content { true } else { false }
        retained.recordGroup(upTo: last, in: segment.sequence, isBase: isBase)
        return true
    }

    /// Deletes the leading segments that have no entries after `index` or that precede a base record. Each deletion is
    /// synced before the next, so a crash cannot leave a gap between segments.
    /// - Parameter index: at most the index of a durable snapshot that will be kept.
    package mutating func release(upTo index: LogIndex) throws(StorageError) {
        precondition(isUsable, "a log was used after a failed write")
        isUsable = false
        while retained.isFirstReleasable(upTo: index) {
            try onDisk { () throws(DiskError) in
                try disk.remove(SegmentName.of(retained.first))
                try disk.synchronizeDirectory()
            }
            retained.removeFirst()
        }
        groups.removeGroups(before: retained.first)
        isUsable = true
    }

    /// Durably raises the term to that of a snapshot. This member cannot have voted in that term yet.
    mutating func raiseTerm(to term: Term) throws(StorageError) {
        guard votes.value.term < term else { return }
        try votes.write(HardState(term: term, votedFor: nil, possibleLogLoss: votes.value.possibleLogLoss), on: &disk)
    }

    var hardState: HardState { votes.value }

    /// The last group that is durable, for a `LogEndFile`.
    package var end: LogEnd { LogEnd(group: tail, term: votes.value.term) }

    // MARK: Reading

    /// Reads consecutive entries from `index` on, at least to the end of its group. Every checksum is verified.
    /// - Returns: no entries if `index` is not in the log.
    package mutating func entries(from index: LogIndex) throws(StorageError) -> [Entry] {
        precondition(isUsable, "a log was used after a failed write")
        let (run, replaced) = groups.run(from: index, bytes: StorageLimits.logReadBytes)
        guard index > floor, index <= lastIndex, let first = run.first, let last = run.last else { return [] }
        let start = Int(first.offset)
        let bytes = try onDisk { () throws(DiskError) in
            let isActive = first.segment == segment.sequence
            let file = isActive ? segment.file : try disk.open(SegmentName.of(first.segment), creating: false)
            defer { if !isActive { disk.close(file) } }
            return try disk.read(file, at: start, count: last.end - start)
        }
        var entries: [Entry] = []
        for position in run.indices {
            let next = position + 1 < run.endIndex ? run[position + 1].firstIndex : replaced ?? lastIndex.next
            let wanted = index..<min(next, lastIndex.next)
            entries += try run[position].entries(in: bytes, readAt: start).filter { wanted.contains($0.index) }
        }
        return entries
    }

    // MARK: Segments

    /// Moves to the next segment if `bytes` do not fit in this one, enlarging it if necessary. If a group fills its
    /// segment exactly, the next segment's first block serves as its trailing zero block, so that segment must exist
    /// first.
    /// - Returns: false if the next segment is needed but is still being prepared.
    private mutating func ensureSpace(for bytes: Int) throws(StorageError) -> Bool {
        if segment.room < bytes {
            guard try hasNext() else { return false }
            try enterNext(minimumBytes: bytes)
        }
        if segment.room > bytes { return true }
        return try hasNext()
    }

    /// Returns whether the next segment exists. Without a background preparer, creates it first.
    private mutating func hasNext() throws(StorageError) -> Bool {
        if !hasBackgroundPreparer { try prepareNext() }
        return lastSegment > segment.sequence
    }

    mutating func prepareNext() throws(StorageError) {
        guard lastSegment == segment.sequence else { return }
        precondition(!isPreparationPending, "the next segment is already being prepared")
        let preparation = SegmentPreparation(sequence: segment.sequence + 1, bytes: segmentBytes)
        try preparation.run(on: &disk)
        lastSegment = preparation.sequence
    }

    /// Like `prepareNext`, but tolerates a full disk at startup, because the active segment is still usable.
    mutating func prepareNextUnlessDiskIsFull() throws(StorageError) {
        do throws(StorageError) {
            try prepareNext()
        } catch {
            guard case .full = error else { throw error }
            try SegmentPreparation(sequence: segment.sequence + 1, bytes: segmentBytes).discard(on: &disk)
        }
    }

    private mutating func enterNext(minimumBytes bytes: Int) throws(StorageError) {
        let sequence = segment.sequence + 1
        disk.close(segment.file)
        var (file, size) = try openSegment(sequence)
        if size < bytes {
            // Replace the segment atomically. If it were extended in place, a crash could leave it partly extended,
            // which would look like a truncated file.
            disk.close(file)
            let requiredBytes = bytes + StorageLimits.blockBytes
            try SegmentPreparation(sequence: sequence, bytes: requiredBytes).run(on: &disk)
            (file, size) = try openSegment(sequence)
        }
        segment = OpenSegment(file: file, sequence: sequence, bytes: size, offset: 0)
    }

    private mutating func openSegment(_ sequence: UInt64) throws(StorageError) -> (DiskFile, bytes: Int) {
        try onDisk { () throws(DiskError) in
            let file = try disk.open(SegmentName.of(sequence), creating: false)
            return (file, try disk.size(of: file))
        }
    }

    /// Returns a job that preallocates the next segment in the background, or `nil` if none is due. Each job is
    /// returned once. Writes that need the segment are deferred until `prepared` is called. If this method is never
    /// called, `write` creates segments on demand.
    package mutating func nextPreparation() -> SegmentPreparation? {
        hasBackgroundPreparer = true
        guard lastSegment == segment.sequence, !isPreparationPending else { return nil }
        isPreparationPending = true
        return SegmentPreparation(sequence: segment.sequence + 1, bytes: segmentBytes)
    }

    /// Records that a job from `nextPreparation` has succeeded.
    package mutating func prepared(_ preparation: SegmentPreparation) {
        precondition(
            isPreparationPending && preparation.sequence == segment.sequence + 1,
            "the prepared segment was not requested")
        isPreparationPending = false
        lastSegment = preparation.sequence
    }
}

extension LogStore: Sendable where Storage: Sendable {}
