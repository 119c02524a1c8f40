internal import ConcordDrivers
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordState

/// What a stopped member of the old cluster, or of an earlier restore, knows of the time after the source of a restore.
struct OldData {
    /// The source's cluster, or the member's if that has taken over from it.
    let cluster: ClusterID
    let reached: (revision: UInt64, epoch: UInt64)
    let state: StateMachine

    init(in directory: String, after source: RestoreSource) throws(OfflineFailure) {
        let old = try StoppedDirectory.content(of: directory)
        guard old.cluster.lineage.isRelative(of: source.cluster.lineage) else {
            throw OfflineFailure(
                exit: .configuration,
                message: "\(directory) is of the cluster \(old.cluster), and the backup of \(source.cluster). Nothing "
                    + "was created")
        }
        cluster = old.cluster.succeeds(source.cluster) ? old.cluster : source.cluster
        reached = (old.state.revision.rawValue, old.position.term.rawValue)
        state = old.state
    }
}
