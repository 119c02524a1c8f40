package import ConcordLinux
package import ConcordReplica
package import ConcordStorage

/// The thread that owns the data directory. It drains its queue in batches, so the writes of several event loop turns
/// share one fdatasync. A helper thread preallocates log segments.
///
/// The first failed write or fsync terminates the process. Durability is unknown after such a failure, and a retry
/// could falsely succeed because the kernel has already cleared the error (Rebello et al., USENIX ATC 2020).
package final class StorageThread: Sendable {
    package enum Completion: Sendable {
        case log(LogResult, nanoseconds: UInt64)
        /// Reports whether the disk is too full to preallocate the next log segment.
        case diskSpace(isFull: Bool)
    }

    private let jobs: Mailbox<LogJob>
    private let completions: Mailbox<Completion>

    package init(
        _ directory: DataDirectory<FileDisk>, lock: DirectoryLock, helperDisk: FileDisk, waking wakeup: Wakeup,
        log: Logger
    ) throws(SystemError) {
        let jobs = Mailbox<LogJob>(waking: try Wakeup())
        let completions = Mailbox<Completion>(waking: wakeup)
        let preparations = Mailbox<SegmentPreparation>(waking: try Wakeup())
        // This wakeup is never signalled. It is only used to sleep.
        let pause = try Wakeup()
        self.jobs = jobs
        self.completions = completions
        _ = try Thread.start(name: "segments") {
            var disk = helperDisk
            while true {
                for preparation in preparations.waitAndTakeAll() {
                    var isFull = false
                    while !StorageThread.prepare(preparation, on: &disk, log) {
                        if !isFull { completions.post(.diskSpace(isFull: true)) }
                        isFull = true
                        _ = pause.wait(milliseconds: ServerLimits.fullDiskRetryMilliseconds)
                    }
                    jobs.post(.prepared(preparation))
                    if isFull { completions.post(.diskSpace(isFull: false)) }
                }
            }
        }
        _ = try Thread.start(name: "storage") { [worker = LogWorker(directory)] in
            var worker = worker
            // Hold the lock until the process exits, since writes are possible until then.
            withExtendedLifetime(lock) {
                var lookout = Lookout()
                while true {
                    while worker.isBusy { StorageThread.step(&worker, preparations, completions, log) }
                    _ = lookout.look { jobs.hasValues }
                    for job in jobs.waitAndTakeAll() { worker.add(job) }
                    lookout.noteWork(at: SystemClock.monotonicNanoseconds())
                }
            }
        }
    }

    package func add(_ job: LogJob) {
        jobs.post(job)
    }

    package func takeCompletions() -> [Completion] {
        completions.takeAll()
    }

    private static func step(
        _ worker: inout LogWorker<FileDisk>, _ preparations: Mailbox<SegmentPreparation>,
        _ completions: Mailbox<Completion>, _ log: Logger
    ) {
        let start = SystemClock.monotonicNanoseconds()
        exitOnFailure(log) { () throws(StorageError) in
            guard let result = try worker.step() else { return }
            if case .needsSegment(let preparation) = result { return preparations.post(preparation) }
            completions.post(.log(result, nanoseconds: SystemClock.monotonicNanoseconds() - start))
        }
    }

    /// - Returns: false if the disk is full. The partial segment is then removed, and existing data is unaffected.
    private static func prepare(_ preparation: SegmentPreparation, on disk: inout FileDisk, _ log: Logger) -> Bool {
        var isPrepared = true
        exitOnFailure(log) { () throws(StorageError) in
            do throws(StorageError) {
                try preparation.run(on: &disk)
            } catch {
                guard case .full = error else { throw error }
                try preparation.discard(on: &disk)
                isPrepared = false
            }
        }
        return isPrepared
    }

    static func exitOnFailure(_ log: Logger, _ body: () throws(StorageError) -> Void) {
        do throws(StorageError) {
            try body()
        } catch {
            log.error("storage_failed", [("reason", "\(error)")])
            log.flush(milliseconds: 500)
            ProcessEnvironment.exitNow(code: ServerExit.storageFailed.rawValue)
        }
    }
}

/// Holds the data directory's lock for the lifetime of this object. Two processes writing one log would corrupt it.
package final class DirectoryLock: Sendable {
    package static let name = "lock"

    package let file: File

    package init(file: consuming File) {
        self.file = file
    }
}
