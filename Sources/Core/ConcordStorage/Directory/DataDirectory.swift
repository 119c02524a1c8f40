package import ConcordRaft

/// A member's data directory: the member record, vote file, log and snapshots.
///
/// Creation is crash-safe, because the vote file and the first segment are durable before the member record appears. A
/// directory without a record is incomplete and is created again under a new id, which is safe because no peer has seen
/// the old one. In a directory with a record, a missing file counts as damage.
package struct DataDirectory<Storage: Disk> {
    package var member: MemberStore<Storage>
    package var log: LogStore<Storage>
    package var recovered: RecoveredLog
    package var snapshots: SnapshotStore<Storage>
    /// The newest usable snapshot when the directory was opened. `recovered` continues from it.
    package var snapshot: StoredSnapshot?
    /// How long it took to write the member record when the directory was opened.
    package var recordWriteMilliseconds: UInt64

    /// Opens a directory and increments its boot counter, or initialises it if it has no member record.
    /// - Parameter id: 128 random bits, used only for a new member.
    /// - Parameter name: used only for a new member. An existing member keeps its recorded name.
    /// - Parameter payloadBytes: if set, the recovered entries are evicted, except for this many bytes of those after
    ///   the snapshot. `LogStore.entries(from:)` reads them back.
    /// - Parameter verified: returns the snapshot in a file if the caller has verified it, which saves reading it again.
    /// - Parameter clock: returns the monotonic time in milliseconds.
    package static func open(
        _ disk: Storage, newMember id: MemberID, name: String,
        segmentBytes: Int = StorageLimits.segmentBytesDefault, payloadBytes: Int? = nil,
        verified: (_ file: String) -> StoredSnapshot? = { _ in nil }, clock: () -> UInt64 = { 0 }
    ) throws(StorageError) -> DataDirectory {
        guard var member = try MemberStore.open(disk) else {
            let (log, recovered) = try LogStore.open(disk, snapshot: nil, segmentBytes: segmentBytes)
            let (snapshots, _) = try SnapshotStore.open(disk)
            let began = clock()
            let member = try MemberStore.create(disk, record: MemberRecord(id: id, name: name, boot: 1))
            return DataDirectory(
                member: member, log: log, recovered: recovered, snapshots: snapshots,
                recordWriteMilliseconds: clock() - began)
        }
        var (snapshots, notes) = try SnapshotStore.read(disk, verified: verified)
        if let cluster = member.record.clusterID { notes += snapshots.excludeSnapshots(notOf: cluster) }
        let snapshot = snapshots.kept.first
        var (log, recovered) = try LogStore.open(
            disk, snapshot: snapshot?.header.base, unusable: snapshots.newestUnusable,
            initial: member.record.initialConfiguration, own: member.record.id, segmentBytes: segmentBytes,
            payloadBytes: payloadBytes)
        recovered.notes = notes + recovered.notes
        try snapshots.removeLeftovers()
        let began = clock()
        try member.incrementBoot()
        return DataDirectory(
            member: member, log: log, recovered: recovered, snapshots: snapshots, snapshot: snapshot,
            recordWriteMilliseconds: clock() - began)
    }
}

extension DataDirectory {
    /// Whether a member opens the file of this name for writing.
    package static func writes(_ name: String) -> Bool {
        [MemberRecord.fileName, VoteFile.name, StateDivergedMark.fileName].contains(name)
            || SegmentName.sequence(of: name) != nil || SnapshotName.position(of: name) != nil
    }

    /// Whether a listing has the files that a running member never lacks.
    package static func hasEssentialFiles(_ names: [String]) -> Bool {
        names.contains(MemberRecord.fileName) && names.contains(VoteFile.name)
            && names.contains { $0.hasPrefix("log-") }
    }
}

extension DataDirectory: Sendable where Storage: Sendable {}
