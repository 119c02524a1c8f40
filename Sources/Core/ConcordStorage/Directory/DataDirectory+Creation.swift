import ConcordRaft

extension DataDirectory {
    /// Creates a data directory from a snapshot. The directory must be empty.
    ///
    /// The snapshot is written first and the member record last. A member refuses to start with a snapshot but no
    /// record, so a partly created directory is never mistaken for a complete or an empty one.
    ///
    /// - Parameter record: must include the cluster id and the initial configuration.
    /// - Parameter piece: returns the next piece of the snapshot's content, or `nil` at the end.
    /// - Returns: the snapshot, read back from disk and fully verified.
    package static func make(
        _ disk: Storage, record: MemberRecord, snapshot header: SnapshotHeader,
        segmentBytes: Int = StorageLimits.segmentBytesDefault, piece: () -> [UInt8]?
    ) throws(StorageError) -> StoredSnapshot {
        precondition(
            record.clusterID == header.cluster && record.initialConfiguration != nil,
            "the member record must have a configuration and the snapshot's cluster id")
        var disk = disk
        var writer = try SnapshotWriter(header, on: disk)
        while let piece = piece() { try writer.append(piece) }
        let written = try writer.finish()
        let (store, notes) = try SnapshotStore.open(disk)
        guard notes.isEmpty, store.kept == [written] else {
            throw .damaged(file: written.fileName, offset: 0, what: "it differs from the data just written")
        }
        try VoteFile.create(on: &disk)
        try SegmentPreparation(sequence: 1, bytes: segmentBytes).run(on: &disk)
        // Opening the log raises the term to the snapshot's and makes the log continue after the snapshot.
        _ = try LogStore.openExisting(
            disk, snapshot: header.base, unusable: nil, initial: nil, own: record.id, segmentBytes: segmentBytes)
        _ = try MemberStore.create(disk, record: record)
        return written
    }
}
