package import ConcordRaft

/// The snapshots of a data directory.
package struct SnapshotStore<Storage: Disk> {
    /// The usable snapshots, newest first.
    package private(set) var kept: [StoredSnapshot]
    /// The names of unusable snapshot files, which are left in place.
    private var unusable: [String]
    /// Set while this member's state is marked as diverged. The member needs a peer's snapshot at this index or later.
    package private(set) var stateDivergence: LogIndex?
    private var disk: Storage
    private var leftovers: [String]
    /// Cleared permanently by the first failure.
    private var isUsable = true

    /// Verifies a directory's snapshots and removes temporary files. A corrupt snapshot is reported, ignored and left
    /// in place. A snapshot in a newer format is an error.
    package static func open(_ disk: Storage) throws(StorageError) -> (SnapshotStore, [RecoveryNote]) {
        var (store, notes) = try read(disk)
        try store.removeLeftovers()
        return (store, notes)
    }

    /// Like `open`, but does not remove anything.
    /// - Parameter verified: see `DataDirectory.open`.
    static func read(
        _ disk: Storage, verified: (String) -> StoredSnapshot? = { _ in nil }
    ) throws(StorageError) -> (SnapshotStore, [RecoveryNote]) {
        var disk = disk
        let names = try onDisk { () throws(DiskError) in
            // A killed process may have left a rename that is visible but not yet durable.
            try disk.synchronizeDirectory()
            return try disk.list()
        }
        let leftovers = names.filter {
            SnapshotName.isLeftover($0) || $0 == StateDivergedMark.fileName + temporarySuffix
        }
        var store = SnapshotStore(disk: disk, leftovers: leftovers)
        var notes: [RecoveryNote] = []
        for name in names {
            guard let position = SnapshotName.position(of: name) else { continue }
            do throws(StorageError) {
                let snapshot = if let known = verified(name) { known } else { try verify(name, on: disk) }
                guard snapshot.identity.index == position.index, snapshot.identity.term == position.term else {
                    throw .damaged(file: name, offset: 0, what: "its content does not match its name")
                }
                store.add(snapshot)
            } catch {
                guard case .damaged(_, let offset, let what) = error else { throw error }
                store.unusable.append(name)
                notes.append(.snapshotUnusable(file: name, offset: offset, what: what))
            }
        }
        if names.contains(StateDivergedMark.fileName) {
            let bytes = try onDisk { () throws(DiskError) in try StateDivergedMark.read(on: &disk) }
            let index = try StateDivergedMark.index(of: bytes) ?? store.kept.first?.identity.index ?? .zero
            store.stateDivergence = index
            notes.append(.stateDiverged(upTo: index))
        }
        return (store, notes)
    }

    /// Returns the name of the newest snapshot file, without opening the directory or changing it.
    /// - Returns: `nil` if there is no such file, or if the state is marked as diverged.
    package static func newestFile(on disk: Storage) -> String? {
        var disk = disk
        guard let names = try? disk.list(), !names.contains(StateDivergedMark.fileName) else { return nil }
        return names.last { SnapshotName.position(of: $0) != nil }
    }

    /// Reads a whole file, and passes on each piece once it is verified.
    package static func verify(
        _ name: String, on disk: Storage, _ take: ([UInt8]) -> Void = { _ in }
    ) throws(StorageError) -> StoredSnapshot {
        try SnapshotPartReader<Storage>.verify(name, on: disk, take)
    }

    private init(disk: Storage, leftovers: [String]) {
        kept = []
        unusable = []
        self.disk = disk
        self.leftovers = leftovers
    }

    /// The newest unusable file, if it is newer than every usable snapshot. File names sort by log position.
    var newestUnusable: String? {
        guard let newest = unusable.max() else { return nil }
        return newest > kept.first?.fileName ?? "" ? newest : nil
    }

    /// Marks snapshots from other clusters as unusable.
    mutating func excludeSnapshots(notOf cluster: ClusterID) -> [RecoveryNote] {
        let foreign = kept.filter { $0.header.cluster != cluster }
        kept.removeAll { $0.header.cluster != cluster }
        unusable += foreign.map(\.fileName)
        return foreign.map {
            .snapshotUnusable(
                file: $0.fileName, offset: SnapshotFormat.preambleBytes,
                what: "it belongs to cluster \($0.header.cluster)")
        }
    }

    mutating func removeLeftovers() throws(StorageError) {
        try onDisk { () throws(DiskError) in
            for name in leftovers { try disk.remove(name) }
        }
        leftovers = []
    }

    /// Adds a completed snapshot, replacing any with the same file name.
    package mutating func add(_ snapshot: StoredSnapshot) {
        kept.removeAll { $0.fileName == snapshot.fileName }
        unusable.removeAll { $0 == snapshot.fileName }
        let place = kept.firstIndex { SnapshotStore.isNewer(snapshot, than: $0) } ?? kept.endIndex
        kept.insert(snapshot, at: place)
    }

    private static func isNewer(_ snapshot: StoredSnapshot, than other: StoredSnapshot) -> Bool {
        let (own, others) = (snapshot.identity, other.identity)
        return own.index > others.index || own.index == others.index && own.term > others.term
    }

    /// Durably deletes old snapshots, oldest first, except those in `pinned`. The newest `StorageLimits.snapshotsKept`
    /// remain, so that there is a fallback if one becomes corrupt.
    package mutating func prune(pinned: Set<SnapshotIdentity>) throws(StorageError) {
        precondition(isUsable, "a snapshot store was used after a failure")
        isUsable = false
        let superfluous = kept.dropFirst(StorageLimits.snapshotsKept).filter { !pinned.contains($0.identity) }
        for snapshot in superfluous.reversed() {
            try onDisk { () throws(DiskError) in
                try disk.remove(snapshot.fileName)
                try disk.synchronizeDirectory()
            }
            kept.removeAll { $0.identity == snapshot.identity }
        }
        isUsable = true
    }

    /// Stops using a snapshot that has become corrupt. Its file is left in place.
    package mutating func markUnusable(_ identity: SnapshotIdentity) {
        unusable += kept.filter { $0.identity == identity }.map(\.fileName)
        kept.removeAll { $0.identity == identity }
    }

    /// Durably records that this member's state has diverged, so its snapshots may be wrong too.
    package mutating func markStateDiverged(upTo index: LogIndex) throws(StorageError) {
        precondition(isUsable, "a snapshot store was used after a failure")
        isUsable = false
        try onDisk { () throws(DiskError) in try StateDivergedMark.write(index, on: &disk) }
        stateDivergence = index
        isUsable = true
    }

    /// Durably deletes all snapshots except the one received from a peer, then removes the divergence marker.
    package mutating func keepOnly(_ identity: SnapshotIdentity) throws(StorageError) {
        precondition(isUsable, "a snapshot store was used after a failure")
        precondition(
            kept.contains { $0.identity == identity }, "the snapshot to keep does not exist")
        isUsable = false
        for snapshot in kept where snapshot.identity != identity {
            try onDisk { () throws(DiskError) in try disk.remove(snapshot.fileName) }
        }
        try onDisk { () throws(DiskError) in
            try disk.synchronizeDirectory()
            if try disk.list().contains(StateDivergedMark.fileName) {
                try disk.remove(StateDivergedMark.fileName)
                try disk.synchronizeDirectory()
            }
        }
        kept.removeAll { $0.identity != identity }
        stateDivergence = nil
        isUsable = true
    }
}

extension SnapshotStore: Sendable where Storage: Sendable {}
