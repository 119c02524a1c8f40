import ConcordModel
package import ConcordRaft
import ConcordReplica
package import ConcordState
package import ConcordStorage

/// The reason a restore failed.
package enum ClusterRestoreError: Error, Equatable, Sendable {
    /// The raised revision or epoch would exceed the API's number range.
    case numberTooLarge(name: String, value: UInt64, raise: UInt64)
    /// The cluster clock exceeds the API's number range. No cluster runs that long, so the file is not genuine.
    case clockTooLarge(UInt64)
    /// This machine's clock, in milliseconds since 1970, cannot be right.
    case absurdTime(UInt64)
    case notEmpty(file: String)
    case storage(StorageError)
}

/// Restores a backup as the data directory of a new single-member cluster, which other members can then join.
package struct ClusterRestore: Sendable {
    /// The new member's id: 128 random bits.
    package var member: MemberID
    package var name: String
    package var peerAddress: String
    /// Whether the new cluster succeeds its source. Otherwise it is a drill, which is related to no cluster.
    package var takesOver: Bool
    /// The time of the restore, since 1970.
    package var wallMilliseconds: UInt64
    /// The least distances from the source's revision and epoch.
    package var revisionRaise: UInt64 = 0
    package var epochRaise: UInt64 = 0
    /// How far the old cluster is known to have got after the source.
    package var reached: (revision: UInt64, epoch: UInt64) = (0, 0)

    package init(member: MemberID, name: String, peerAddress: String, takesOver: Bool, wallMilliseconds: UInt64) {
        self.member = member
        self.name = name
        self.peerAddress = peerAddress
        self.takesOver = takesOver
        self.wallMilliseconds = wallMilliseconds
    }

    /// - Parameter content: must include the decoded state.
    /// - Parameter disk: a directory that the caller has locked. It must be empty apart from `ignoredFiles`.
    /// - Returns: a summary of the restored snapshot, including the new cluster id.
    package func make(
        _ content: consuming BackupContent, on disk: some Disk, ignoredFiles: Set<String> = [],
        segmentBytes: Int = StorageLimits.segmentBytesDefault
    ) throws(ClusterRestoreError) -> BackupSummary {
        guard let state = content.state.take() else {
            preconditionFailure("a restore requires the backup's decoded state")
        }
        return try make(
            state, of: content.header.cluster, at: content.header.base.position, on: disk, ignoredFiles: ignoredFiles,
            segmentBytes: segmentBytes)
    }

    /// - Parameter position: the position of the last entry applied to `state`.
    package func make(
        _ state: consuming StateMachine, of source: ClusterID, at position: LogPosition, on disk: some Disk,
        ignoredFiles: Set<String> = [],
        segmentBytes: Int = StorageLimits.segmentBytesDefault
    ) throws(ClusterRestoreError) -> BackupSummary {
        var state = state
        // No build below that level can join a successor, and only there are the scheduled runs since the source lost.
        if takesOver { _ = state.apply(Command(operation: .raiseFeatureLevel(ScheduleLimits.takeoversFeatureLevel))) }
        let isSuccessor = source.lineage.takeoverMilliseconds != nil
        let revision = try RestoredCounter.revision.start(
            above: max(state.revision.rawValue, reached.revision), isSuccessor: isSuccessor, raise: revisionRaise,
            wallMilliseconds: wallMilliseconds)
        // The state's epoch is the term of the last applied entry, so both are raised to the same value.
        let epoch = try RestoredCounter.epoch.start(
            above: max(state.epoch.rawValue, position.term.rawValue, reached.epoch), isSuccessor: isSuccessor,
            raise: epochRaise,
            wallMilliseconds: wallMilliseconds)
        let clock = max(position.clock, state.clock)
        guard clock < BackupLimits.numberMax else { throw .clockTooLarge(clock) }
        try checkEmpty(disk, ignoredFiles)
        let configuration = Configuration(members: [.init(id: member, name: name, peerAddress: peerAddress)])
        state.resetForNewCluster(
            revision: Revision(revision), epoch: Epoch(epoch), members: configuration.members.map(\.applied),
            takeoverClock: takesOver ? clock : nil)
        state.resumeTokens(atWallTime: wallMilliseconds)
        let hash = Formation.clusterID(configuration)
        let cluster =
            takesOver ? ClusterID(source.lineage.successor(at: wallMilliseconds, hash: hash.rawValue).id) : hash
        let base = SnapshotMetadata(
            position: LogPosition(index: position.index, term: Term(epoch), clock: clock),
            configuration: configuration)
        let header = SnapshotHeader(cluster: cluster, base: base)
        let record = MemberRecord(
            id: member, name: name, boot: 1, clusterID: cluster, initialConfiguration: configuration)
        var image = StateImageWriter(state)
        let stored: StoredSnapshot
        do throws(StorageError) {
            stored = try DataDirectory.make(disk, record: record, snapshot: header, segmentBytes: segmentBytes) {
                image.next(bytes: BackupLimits.pieceBytes)
            }
        } catch {
            throw .storage(error)
        }
        let made = BackupContent(header: header, identity: stored.identity, state: state)
        do throws(BackupError) {
            return try made.summary()
        } catch {
            preconditionFailure("the restored state's hash does not match its records")
        }
    }

    private func checkEmpty(_ disk: some Disk, _ ignoredFiles: Set<String>) throws(ClusterRestoreError) {
        var disk = disk
        let names: [String]
        do throws(DiskError) { names = try disk.list() } catch { throw .storage(.disk(error)) }
        if let file = names.first(where: { !ignoredFiles.contains($0) }) { throw .notEmpty(file: file) }
    }
}

extension ClusterRestoreError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .numberTooLarge(let name, let value, let raise):
            "the \(name) is \(value), and adding \(raise) would reach the API's limit of 2^53: "
                + "raise it by less"
        case .clockTooLarge(let clock):
            "the cluster's clock is \(clock) ms, which is impossibly large: this is not a valid backup"
        case .absurdTime(let milliseconds):
            "this machine's clock is in about the year \(1970 + milliseconds / 31_556_952_000), and the new fencing "
                + "tokens follow from it: set the clock"
        case .notEmpty(let file): "the directory is not empty: it holds \(file)"
        case .storage(let error): "\(error)"
        }
    }
}
