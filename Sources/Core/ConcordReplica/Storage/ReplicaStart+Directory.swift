import ConcordModel
package import ConcordRaft
package import ConcordState
package import ConcordStorage

// What a replica takes from its data directory when it starts.

extension RestoredSnapshot {
    /// Loads the newest snapshot of a store.
    /// - Parameter loaded: its state, if the caller has read that already.
    /// - Parameter featureLevel: the highest feature level this build supports.
    package static func newest<Storage: Disk>(
        in store: SnapshotStore<Storage>, on disk: Storage, loaded: StateMachine? = nil,
        featureLevel: UInt16 = ModelLimits.featureLevel
    ) throws(RestoreError) -> RestoredSnapshot? {
        guard let newest = store.kept.first else { return nil }
        let older = store.kept.first { $0.identity.index < newest.identity.index }
        // A diverged state is never served and may not even decode, so do not load it.
        if let state = store.stateDivergence == nil ? loaded : StateMachine() {
            return RestoredSnapshot(snapshot: newest, state: state, older: older)
        }
        let state = try StateMachine.restored(from: newest, on: disk, featureLevel: featureLevel)
        return RestoredSnapshot(snapshot: newest, state: state, older: older)
    }
}

extension ReplicaStart {
    /// Takes everything that is stored from a directory that has just been opened. All other settings have their defaults.
    package init<Storage: Disk>(
        _ directory: DataDirectory<Storage>, snapshot: RestoredSnapshot?, listed: [ListedMember], peerAddress: String,
        clientURL: String, build: String, seed: UInt64, now: UInt64
    ) {
        self.init(
            record: directory.member.record, hardState: directory.recovered.hardState,
            released: directory.recovered.released, entries: directory.recovered.entries, snapshot: snapshot,
            stateDivergence: directory.snapshots.stateDivergence, listed: listed, peerAddress: peerAddress,
            clientURL: clientURL, build: build, raft: RaftSettings(), seed: seed, now: now)
        startupWriteMilliseconds = directory.recordWriteMilliseconds
    }

    /// A new member with an empty directory, at the addresses `NAME:2` and `http://NAME:1`, for clusters in memory.
    /// - Parameter listed: the names of all members; without any, it waits to be added to a cluster.
    package init(inMemory name: String, id: MemberID, listed: [String], seed: UInt64, now: UInt64) {
        self.init(
            record: MemberRecord(id: id, name: name, boot: 1), hardState: HardState(term: .zero, votedFor: nil),
            entries: [], listed: listed.map { ListedMember(name: $0, peerAddress: "\($0):2") }, joins: listed.isEmpty,
            peerAddress: "\(name):2", clientURL: "http://\(name):1", build: "simulated", raft: RaftSettings(),
            seed: seed, now: now)
    }
}
