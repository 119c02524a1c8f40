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
    private let directory: String
    /// Whether it has all that the source has, and more; `nil` if it is of another cluster, whose past may differ.
    private let isLater: Bool?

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
        self.directory = directory
        isLater = old.cluster == source.cluster ? old.position.index > source.position.index : nil
    }

    /// Takes from the source's tokens and roles what they have lost here.
    /// - Parameter revokes: the operator's choice, if there is one.
    /// - Returns: the names of those that have lost anything.
    func keepRevocations(in source: inout StateMachine, revokes: Bool?) throws(OfflineFailure) -> [[UInt8]] {
        guard revokes != false, isLater != false else { return [] }
        let names = source.keepRevocations(of: state)
        guard names.isEmpty || revokes ?? isLater == true else {
            throw OfflineFailure(
                exit: .configuration,
                message: "\(directory) and the source are of different restores, so nothing tells whether these were "
                    + "revoked there, or were changed only in the source: "
                    + names.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
                    + ". Give '--old-tokens revoke' to take from them what they lack there, or '--old-tokens revive' "
                    + "to leave them as in the source. Nothing was created")
        }
        return names
    }
}
