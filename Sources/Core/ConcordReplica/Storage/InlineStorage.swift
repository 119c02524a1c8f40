package import ConcordStorage

/// Both workers of a data directory on their caller's thread, for a member whose disk takes no time and never fills up.
package struct InlineStorage<Storage: Disk> {
    private var disk: Storage
    private var log: LogWorker<Storage>
    private var snapshots: SnapshotWorker<Storage>

    /// - Parameter directory: opened on `disk`.
    package init(_ directory: DataDirectory<Storage>, on disk: Storage) {
        self.disk = disk
        log = LogWorker(directory)
        snapshots = SnapshotWorker(directory.snapshots, on: disk)
    }

    package var isBusy: Bool { log.isBusy || snapshots.isBusy }

    /// Queues a turn's disk work. A crash before `finish` loses it.
    package mutating func add(_ effects: ReplicaEffects) {
        effects.forEachLogJob { log.add($0) }
        for job in effects.snapshotJobs { snapshots.add(job) }
    }

    /// - Returns: the inputs that report all queued work as done.
    package mutating func finish() throws(StorageError) -> [ReplicaInput] {
        var completions: [ReplicaInput] = []
        while log.isBusy {
            let result = try log.step()
            if case .needsSegment(let preparation) = result {
                try preparation.run(on: &disk)
                log.add(.prepared(preparation))
            }
            if let input = result?.input { completions.append(input) }
        }
        while snapshots.isBusy { completions += try snapshots.step().map { .snapshot($0) } }
        return completions
    }
}
