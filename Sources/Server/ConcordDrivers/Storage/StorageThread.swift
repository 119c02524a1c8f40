package import ConcordLinux
package import ConcordRaft
package import ConcordStorage

/// The thread that owns the data directory. It drains its queue in batches, so the writes of several event loop turns
/// share one fdatasync (group commit). A helper thread preallocates log segments.
///
/// The first failed write or fsync terminates the process. Durability is unknown after such a failure, and a retry
/// could falsely succeed because the kernel has already cleared the error (Rebello et al., USENIX ATC 2020).
package final class StorageThread: Sendable {
    package enum Completion: Sendable {
        case logDurable(WriteSequence, nanoseconds: UInt64)
        case logRead(from: LogIndex, [Entry])
        case logUnreadable(from: LogIndex, StorageError)
        case memberRecordDurable
        /// Reports whether the disk is too full to preallocate the next log segment.
        case diskSpace(isFull: Bool)
    }

    private enum Job: Sendable {
        case log([LogWrite])
        case read(from: LogIndex)
        case memberRecord(MemberRecord)
        case prepared(SegmentPreparation)
        case release(LogIndex)
    }

    private let jobs: Mailbox<Job>
    private let completions: Mailbox<Completion>

    package init(
        _ directory: DataDirectory<FileDisk>, lock: DirectoryLock, helperDisk: FileDisk, waking wakeup: Wakeup,
        log: Logger
    ) throws(SystemError) {
        let jobs = Mailbox<Job>(waking: try Wakeup())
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
        // The thread never ends, so it must not keep the entries that were read at startup.
        var directory = directory
        directory.recovered.entries = []
        _ = try Thread.start(name: "storage") { [directory] in
            var writer = Writer(directory, log: log, preparations: preparations, completions: completions)
            // Hold the lock until the process exits, since writes are possible until then.
            withExtendedLifetime(lock) {
                var lookout = Lookout()
                while true {
                    _ = lookout.look { jobs.hasValues }
                    let taken = jobs.waitAndTakeAll()
                    lookout.noteWork(at: SystemClock.monotonicNanoseconds())
                    writer.run(taken)
                }
            }
        }
    }

    package func write(_ writes: [LogWrite]) {
        jobs.post(.log(writes))
    }

    package func write(_ record: MemberRecord) {
        jobs.post(.memberRecord(record))
    }

    package func read(from index: LogIndex) {
        jobs.post(.read(from: index))
    }

    /// Allows the log to be discarded up to this index.
    package func release(upTo index: LogIndex) {
        jobs.post(.release(index))
    }

    package func takeCompletions() -> [Completion] {
        completions.takeAll()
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

    private struct Writer {
        private var directory: DataDirectory<FileDisk>
        private let log: Logger
        private let preparations: Mailbox<SegmentPreparation>
        private let completions: Mailbox<Completion>
        /// Writes, or their unwritten remainder, that are waiting for the next segment.
        private var pending: [LogWrite] = []

        init(
            _ directory: DataDirectory<FileDisk>, log: Logger, preparations: Mailbox<SegmentPreparation>,
            completions: Mailbox<Completion>
        ) {
            self.directory = directory
            self.log = log
            self.preparations = preparations
            self.completions = completions
            prepareNext()
        }

        mutating func run(_ jobs: [Job]) {
            var reads: [LogIndex] = []
            for job in jobs {
                switch job {
                case .read(let index):
                    reads.append(index)
                case .log(let writes):
                    pending.append(contentsOf: writes)
                case .memberRecord(let record):
                    StorageThread.exitOnFailure(log) { () throws(StorageError) in try directory.member.write(record) }
                    completions.post(.memberRecordDurable)
                case .prepared(let preparation):
                    directory.log.prepared(preparation)
                case .release(let index):
                    StorageThread.exitOnFailure(log) { () throws(StorageError) in try directory.log.release(upTo: index)
                    }
                }
            }
            writePending()
            prepareNext()
            for index in reads {
                do throws(StorageError) {
                    completions.post(.logRead(from: index, try directory.log.entries(from: index)))
                } catch {
                    completions.post(.logUnreadable(from: index, error))
                }
            }
        }

        private mutating func writePending() {
            guard let last = pending.last else { return }
            let writes = pending
            pending = []
            var finished: WriteSequence? = last.sequence
            let start = SystemClock.monotonicNanoseconds()
            StorageThread.exitOnFailure(log) { () throws(StorageError) in
                guard let unwritten = try directory.log.write(writes) else { return }
                pending = [unwritten.rest]
                finished = unwritten.finished
            }
            guard let finished else { return }
            completions.post(.logDurable(finished, nanoseconds: SystemClock.monotonicNanoseconds() - start))
        }

        private mutating func prepareNext() {
            if let preparation = directory.log.nextPreparation() { preparations.post(preparation) }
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
