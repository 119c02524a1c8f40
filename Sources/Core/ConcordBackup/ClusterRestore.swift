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
    case notEmpty(file: String)
    case storage(StorageError)
}

/// Restores a backup as the data directory of a new single-member cluster, which other members can then join.
package struct ClusterRestore: Sendable {
    /// The new member's id: 128 random bits.
    package var member: MemberID
    package var name: String
    package var peerAddress: String
    package var revisionRaise: UInt64
    package var epochRaise: UInt64

    package init(
        member: MemberID, name: String, peerAddress: String, revisionRaise: UInt64 = BackupLimits.revisionRaise,
        epochRaise: UInt64 = BackupLimits.epochRaise
    ) {
        self.member = member
        self.name = name
        self.peerAddress = peerAddress
        self.revisionRaise = revisionRaise
        self.epochRaise = epochRaise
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
            state, at: content.header.base.position, on: disk, ignoredFiles: ignoredFiles, segmentBytes: segmentBytes)
    }

    /// - Parameter position: the position of the last entry applied to `state`.
    package func make(
        _ state: consuming StateMachine, at position: LogPosition, on disk: some Disk, ignoredFiles: Set<String> = [],
        segmentBytes: Int = StorageLimits.segmentBytesDefault
    ) throws(ClusterRestoreError) -> BackupSummary {
        var state = state
        let revision = try raised("revision", state.revision.rawValue, by: revisionRaise)
        // The state's epoch is the term of the last applied entry, so both are raised to the same value.
        let epoch = try raised("epoch", max(state.epoch.rawValue, position.term.rawValue), by: epochRaise)
        let clock = max(position.clock, state.clock)
        guard clock < BackupLimits.numberMax else { throw .clockTooLarge(clock) }
        try checkEmpty(disk, ignoredFiles)
        let configuration = Configuration(members: [.init(id: member, name: name, peerAddress: peerAddress)])
        state.resetForNewCluster(
            revision: Revision(revision), epoch: Epoch(epoch), members: configuration.members.map(\.applied))
        let cluster = Formation.clusterID(configuration)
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

    private func raised(_ name: String, _ value: UInt64, by raise: UInt64) throws(ClusterRestoreError) -> UInt64 {
        guard value < BackupLimits.numberMax, raise < BackupLimits.numberMax - value else {
            throw .numberTooLarge(name: name, value: value, raise: raise)
        }
        return value + raise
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
        case .notEmpty(let file): "the directory is not empty: it holds \(file)"
        case .storage(let error): "\(error)"
        }
    }
}
