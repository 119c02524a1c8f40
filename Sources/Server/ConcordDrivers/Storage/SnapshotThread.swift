package import ConcordLinux
package import ConcordReplica
package import ConcordStorage

/// Writes, reads, receives and restores snapshots without blocking the event loop or log writes.
///
/// As with the log, a failed write terminates the process.
package final class SnapshotThread: Sendable {
    private let jobs: Mailbox<SnapshotJob>
    private let results: Mailbox<SnapshotResult>

    package init(
        _ store: SnapshotStore<FileDisk>, on disk: FileDisk, watch: DirectoryWatch, waking wakeup: Wakeup, log: Logger
    ) throws(SystemError) {
        let jobs = Mailbox<SnapshotJob>(waking: try Wakeup())
        let results = Mailbox<SnapshotResult>(waking: wakeup)
        self.jobs = jobs
        self.results = results
        _ = try Thread.start(name: "snapshots") {
            // Where processors are scarce, requests and heartbeats go first.
            Thread.lowerPriority()
            var worker = SnapshotWorker(store, on: disk)
            while true {
                for job in worker.isBusy ? jobs.takeAll() : jobs.waitAndTakeAll() { worker.add(job) }
                watch.stopOnFailure(log) { () throws(StorageError) in
                    for result in try worker.step() { results.post(result) }
                }
            }
        }
    }

    package func add(_ job: SnapshotJob) {
        jobs.post(job)
    }

    package func takeResults() -> [SnapshotResult] {
        results.takeAll()
    }
}
