package import ConcordRaft
package import ConcordStorage

package enum LogJob: Sendable {
    case write([LogWrite])
    case read(from: LogIndex)
    case memberRecord(MemberRecord)
    /// Allows the log to be discarded up to this index.
    case release(LogIndex)
    /// The segment that `LogResult.needsSegment` asked for exists.
    case prepared(SegmentPreparation)

    /// The size of the payloads to write.
    package var payloadBytes: Int {
        guard case .write(let writes) = self else { return 0 }
        return writes.reduce(0) { $1.entries.reduce($0) { $0 + $1.payload.count } }
    }
}

package enum LogResult: Sendable {
    /// Every write up to this one is durable.
    case durable(WriteSequence)
    case read(from: LogIndex, [Entry])
    case unreadable(from: LogIndex, StorageError)
    case memberRecordDurable
    /// The owner must run this beside the writes, and then add `LogJob.prepared`.
    case needsSegment(SegmentPreparation)

    /// What the replica must learn of it.
    package var input: ReplicaInput? {
        switch self {
        case .durable(let sequence): .logDurable(sequence)
        case .read(let first, let entries): .logRead(from: first, entries)
        case .unreadable(let first, _): .logUnreadable(from: first)
        case .memberRecordDurable: .memberRecordDurable
        case .needsSegment: nil
        }
    }
}

/// Owns the log, the vote and the member record. All writes that were added before a step share one sync (group commit).
///
/// The server drives it on a dedicated thread; the simulator drives it in virtual time. After an error it must not be
/// used again.
package struct LogWorker<Storage: Disk> {
    private var member: MemberStore<Storage>
    private var log: LogStore<Storage>
    /// The jobs other than reads and writes. They go first.
    private var chores: [LogJob] = []
    /// Writes, or what is left of them until the next segment is ready.
    private var writes: [LogWrite] = []
    /// Whether `writes` can get further than at the last attempt. A new vote needs no segment.
    private var mayWrite = false
    private var mayNeedSegment = true
    /// They go last, so that they see the writes that were added before them.
    private var reads: [LogIndex] = []

    package init(_ directory: DataDirectory<Storage>) {
        member = directory.member
        log = directory.log
    }

    package mutating func add(_ job: LogJob) {
        switch job {
        case .write(let new):
            writes += new
            mayWrite = true
        case .read(let index): reads.append(index)
        case .memberRecord, .release, .prepared: chores.append(job)
        }
    }

    /// Whether `step()` has work to do.
    package var isBusy: Bool { !chores.isEmpty || mayWrite || mayNeedSegment || !reads.isEmpty }

    /// Whether the next step writes to the log.
    package var writesNext: Bool { chores.isEmpty && mayWrite }

    /// The last group that is durable.
    package var end: LogEnd { log.end }

    /// Does the next piece of work.
    package mutating func step() throws(StorageError) -> LogResult? {
        if !chores.isEmpty { return try run(chores.removeFirst()) }
        if mayWrite { return try write().map { .durable($0) } }
        if exchange(&mayNeedSegment, with: false) { return log.nextPreparation().map { .needsSegment($0) } }
        guard !reads.isEmpty else { return nil }
        let first = reads.removeFirst()
        do {
            return .read(from: first, try log.entries(from: first))
        } catch {
            return .unreadable(from: first, error)
        }
    }

    private mutating func run(_ chore: LogJob) throws(StorageError) -> LogResult? {
        switch chore {
        case .memberRecord(let record):
            try member.write(record)
            return .memberRecordDurable
        case .release(let index): try log.release(upTo: index)
        case .prepared(let preparation):
            log.prepared(preparation)
            mayWrite = !writes.isEmpty
        case .write, .read: preconditionFailure("a read or a write was queued as a chore")
        }
        return nil
    }

    /// - Returns: the last write that is durable as a whole.
    private mutating func write() throws(StorageError) -> WriteSequence? {
        mayWrite = false
        mayNeedSegment = true
        let batch = exchange(&writes, with: [])
        guard let deferred = try log.write(batch) else { return batch.last?.sequence }
        writes = [deferred.rest]
        return deferred.finished
    }
}

extension LogWorker: Sendable where Storage: Sendable {}

extension ReplicaEffects {
    /// Passes on this turn's work for the `LogWorker`.
    @inline(__always) package func forEachLogJob(_ body: (LogJob) -> Void) {
        if !logWrites.isEmpty { body(.write(logWrites)) }
        for index in logReads { body(.read(from: index)) }
        for record in memberRecords { body(.memberRecord(record)) }
        if let index = releasedLog { body(.release(index)) }
    }
}
