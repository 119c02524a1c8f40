internal import ConcordDrivers
internal import ConcordModel
internal import ConcordRaft
internal import ConcordState

/// What a stopped member of the old cluster knows of the time after the source of a restore.
struct OldData {
    let reached: (revision: UInt64, epoch: UInt64)
    /// `nil` if the member knows nothing later than the source.
    let access: AccessTable?

    init(in directory: String, after source: RestoreSource) throws(OfflineFailure) {
        let old = try StoppedDirectory.content(of: directory)
        guard old.cluster == source.cluster else {
            throw OfflineFailure(
                exit: .configuration,
                message: "\(directory) is of the cluster \(old.cluster), and the backup of \(source.cluster). Nothing "
                    + "was created")
        }
        reached = (old.state.revision.rawValue, old.position.term.rawValue)
        access = old.state.revision > source.state.revision ? old.state.access : nil
    }
}
