package import ConcordRaft
package import ConcordStorage

/// Records what has rotted on one disk, to decide whether that justifies a refusal to start.
package struct BitRotRecord {
    /// Every file that has ever rotted. Damage that one start tolerates may combine with later damage.
    private var files: Set<String> = []
    /// The log may not lead from a snapshot at or below this index to the next snapshot.
    private var logGap: LogIndex?

    package init() {}

    package mutating func recordRot(in file: String) {
        if !file.hasSuffix(".new") { files.insert(file) }
    }

    /// Records that a snapshot up to `index` may hold entries that the log on disk lacks.
    package mutating func recordLogGap(upTo index: LogIndex) {
        logGap = max(logGap ?? .zero, index)
    }

    /// - Parameter snapshots: the indices of the snapshot files on the disk.
    package func explains(_ refusal: StorageError, snapshots: [LogIndex]) -> Bool {
        switch refusal {
        case .disk, .full, .memberRecordMissing: return false
        // A power cut may have torn the other slot.
        case .bothVoteSlotsBad: return files.contains("vote")
        case .newerFormat(let file, _, _), .unreadableRecord(let file, _): return files.contains(file)
        case .damaged(let file, _, _):
            guard file.hasPrefix("log-") || file.hasPrefix("snapshot-") else { return files.contains(file) }
            return files.contains { $0.hasPrefix("log-") } || mayLackFallback(snapshots)
        }
    }

    /// With an intact log, the previous snapshot or the start of the log must stand in for one rotten snapshot.
    private func mayLackFallback(_ snapshots: [LogIndex]) -> Bool {
        let rotten = files.compactMap { SnapshotName.position(of: $0)?.index }
        guard rotten.count == 1, let logGap else { return rotten.count > 1 }
        let fallback = snapshots.filter { $0 != rotten[0] }.max() ?? .zero
        return fallback < rotten[0] && fallback <= logGap
    }
}
