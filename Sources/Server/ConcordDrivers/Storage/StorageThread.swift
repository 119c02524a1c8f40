package import ConcordLinux
package import ConcordReplica
package import ConcordStorage

/// The thread that owns the data directory. It drains its queue in batches, so the writes of several event loop turns
/// share one fdatasync. A helper thread preallocates log segments.
package final class StorageThread: Sendable {
    package enum Completion: Sendable {
        case log(LogResult, nanoseconds: UInt64)
        /// Reports whether the disk is too full to preallocate the next log segment.
        case diskSpace(isFull: Bool)
    }

    private let jobs: Mailbox<LogJob>
    private let completions: Mailbox<Completion>

    package init(
        _ directory: DataDirectory<FileDisk>, lock: DirectoryLock, helperDisk: FileDisk, watch: DirectoryWatch,
        check: SelfCheck, waking wakeup: Wakeup, log: Logger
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
                    while !StorageThread.prepare(preparation, on: &disk, watch, log) {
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
                    while worker.isBusy { StorageThread.step(&worker, preparations, completions, watch, check, log) }
                    _ = lookout.look { jobs.hasValues }
                    var bytes = 0
                    for job in jobs.waitAndTakeAll() {
                        bytes += job.payloadBytes
                        worker.add(job)
                    }
                    lookout.noteWork(at: SystemClock.monotonicNanoseconds(), bytes: bytes)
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
        _ completions: Mailbox<Completion>, _ watch: DirectoryWatch, _ check: SelfCheck, _ log: Logger
    ) {
        let start = SystemClock.monotonicNanoseconds()
        var hasSynced = false
        check.beginOperation(now: start / 1_000_000)
        defer { check.endOperation(hasSynced: hasSynced) }
        watch.stopOnFailure(log) { () throws(StorageError) in
            guard let result = try worker.step() else { return }
            if case .needsSegment(let preparation) = result { return preparations.post(preparation) }
            if case .durable = result { hasSynced = true }
            check.logEnd.note(worker.end)
            completions.post(.log(result, nanoseconds: SystemClock.monotonicNanoseconds() - start))
        }
    }

    /// - Returns: false if the disk is full. The partial segment is then removed, and existing data is unaffected.
    private static func prepare(
        _ preparation: SegmentPreparation, on disk: inout FileDisk, _ watch: DirectoryWatch, _ log: Logger
    ) -> Bool {
        var isPrepared = true
        watch.stopOnFailure(log) { () throws(StorageError) in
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
}

/// Holds the data directory's lock for the lifetime of this object. Two processes writing one log would corrupt it.
package final class DirectoryLock: Sendable {
    package static let name = LogEndRecord.fileName

    package let file: File

    package init(file: consuming File) {
        self.file = file
    }
}
