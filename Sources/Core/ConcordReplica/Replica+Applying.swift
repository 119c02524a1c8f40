import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Applies committed entries to the state machine.

/// The committed entries that wait to be applied.
struct ApplyBacklog: Sendable {
    private var entries: [Entry] = []
    private var head = 0
    private(set) var bytes = 0

    var count: Int { entries.count - head }
    var isEmpty: Bool { head == entries.count }
    var first: Entry? { isEmpty ? nil : entries[head] }

    var invariants: Invariants {
        ["the backlog's bytes are counted": bytes == entries[head...].reduce(0) { $0 + $1.bytes }]
    }

    subscript(position: Int) -> Entry? { position < count ? entries[head + position] : nil }

    mutating func append(moving committed: inout [Entry]) {
        committed.drain { entry in
            bytes += entry.bytes
            entries.append(entry)
        }
    }

    mutating func removeFirst() {
        bytes -= entries[head].bytes
        if entries.count == 1, entries.capacity <= 1024 { return _ = entries.removeLast() }
        entries[head].evict()
        head += 1
        guard head >= entries.count - head else { return }
        entries.discardFirst(head)
        head = 0
        if entries.isEmpty, entries.capacity > 1024 { entries = [] }
    }
}

extension Replica {
    mutating func applyBacklog() {
        guard entryJob == nil else { return }
        defer { noteStateChanged() }
        var commands = 0
        var bytes = 0
        while let entry = backlog.first, commands < start.appliedCommandsPerTurn,
            bytes < ReplicaLimits.appliedBytesPerTurn, !isHalting, !polls.tracksChanges || !watchersMustRead()
        {
            var estimate = 0
            let evictedBefore = state.eventCounts().evicted
            guard let changes = apply(entry, estimate: &estimate) else { break }
            bytes += entry.payload.count
            // With a full history, each plain write evicts one event.
            if start.jobThreshold != nil {
                estimate = max(estimate, changes + Int(state.eventCounts().evicted - evictedBefore))
            }
            commands += max(changes, estimate / 2)
            finishFirstEntry(changes: changes)
        }
    }

    @inline(never) private mutating func watchersMustRead() -> Bool { mustNotifyWatchers }

    /// - Parameter estimate: set to the entry's estimated work if there are jobs.
    /// - Returns: the entry's cost, which is the largest of its commands' work and its event and revision counts. `nil`
    ///   if the entry was not applied, because this member is halting, watchers must first read this turn's changes, or
    ///   a job applies it.
    private mutating func apply(_ entry: Entry, estimate: inout Int) -> Int? {
        precondition(entry.index == appliedIndex.next, "an entry was applied out of order")
        if entry.kind == .commands {
            guard decodeCommands(entry) else { return nil }
            if polls.tracksChanges, state.revision > polls.notifiedRevision, decoded.hasBulk { return dropDecoded() }
            if let threshold = start.jobThreshold {
                estimate = estimatedWork(of: entry, limit: threshold)
                guard estimate <= threshold else { return applyOnCopy(entry, estimate: &estimate, limit: threshold) }
            }
        }
        state.beginEntry(epoch: Epoch(entry.term.rawValue), clock: entry.clock)
        advanceAppliedIndex(to: entry)
        switch entry.kind {
        case .noop: return 1
        case .configuration:
            applyConfiguration(entry)
            return 1
        case .commands:
            let (eventsBefore, revisionBefore) = (state.eventCounts().made, state.revision.rawValue)
            var work = decoded.count + decoded.extraWork
            var commands = exchange(&decoded.commands, with: [])
            for position in commands.indices { work += apply(&commands[position]) }
            commands.discardFirst(commands.count)
            decoded.commands = commands
            state.endEntry()
            let events = state.eventCounts().made - eventsBefore
            return max(work, Int(max(events, state.revision.rawValue - revisionBefore)))
        }
    }

    /// Leaves the entry's commands in `decoded.commands` if the estimate exceeds the limit, as it does for any entry
    /// that searches.
    @inline(never) private mutating func estimatedWork(of entry: Entry, limit: Int) -> Int {
        let count = decoded.count
        if let bytes = decoded.writtenBytes, let work = state.estimatedWork(ofWrites: count, bytes: bytes, limit: limit)
        {
            return work
        }
        for position in decoded.commands.indices where decoded.commands[position].operation.searches { return .max }
        return state.estimatedWork(of: decoded.commands, limit: limit)
    }

    /// Tries the entry within a turn's budget if it writes little, and otherwise leaves it to a job.
    /// - Returns: as `apply`.
    @inline(never) private mutating func applyOnCopy(_ entry: Entry, estimate: inout Int, limit: Int) -> Int? {
        defer { decoded.commands = [] }
        if estimate == .max { estimate = state.estimatedWork(of: decoded.commands, limit: limit) }
        let (work, steps) = (work(of: entry, decoded.commands, threshold: limit), limit * StateLimits.stepsPerNode)
        // A write to a copy also copies the pages that it touches, and the search comes on top.
        guard estimate <= limit / 3, let applied = work.run(turnSteps: steps) else {
            startJob(work)
            return nil
        }
        let revisionsCount = Int(applied.state.revision.rawValue - state.revision.rawValue)
        state = applied.state
        report(applied, of: entry)
        settleClaims()
        let searched = applied.stepsTaken / StateLimits.stepsPerNode
        let copied = applied.outcomes.reduce(0) { $0 + $1.outcome.readWork }
        return max(applied.changesCount, revisionsCount, decoded.count + decoded.extraWork + searched + copied)
    }

    /// Frees the commands of an entry that is not applied now.
    private mutating func dropDecoded() -> Int? {
        decoded.commands = []
        return nil
    }

    mutating func advanceAppliedIndex(to entry: Entry) {
        appliedIndex = entry.index
        let bytes = UInt64(entry.payload.count + Entry.overheadBytes)
        snapshots.applied(bytes: bytes)
    }

    mutating func finishFirstEntry(changes: Int) {
        snapshots.applied(changes: changes)
        backlog.removeFirst()
        if !isHalting { rememberHash() }
    }

    /// - Parameter command: is not changed. Any other way of passing an array's element copies or moves it.
    /// - Returns: the work of the command's reads.
    @inline(never) private mutating func apply(_ command: inout Command) -> Int {
        var work = 0
        let isOwn = command.isFrom(record.id, boot: record.boot)
        if let outcome = isOwn ? state.apply(command) : state.applyUnanswered(command) {
            if case .transaction = command.operation { work += outcome.readWork }
            report(outcome, of: command, isOwn: isOwn)
            settleClaims()
        }
        return work
    }

    /// Tells the client and the replica's own tables what an applied command did.
    @inline(__always) mutating func report(_ outcome: Outcome, of command: Command, isOwn: Bool) {
        if command.operation.isLeaderOnly { leaderOperationApplied() }
        if case .lease(let operation) = command.operation { leasesChanged(operation, outcome) }
        if case .zooKeeper(let operation) = command.operation { sessionsChanged(operation, outcome) }
        if case .etcd(let operation) = command.operation { etcdLeasesChanged(operation, outcome) }
        if case .consul(let operation) = command.operation { sessionsChanged(operation, outcome) }
        if isOwn, let origin = command.origin {
            answerWrite(origin.sequence, wallMilliseconds: command.wallMilliseconds, outcome)
        }
    }

    /// Decodes an entry's commands. If this build cannot interpret them, halts the member and returns false.
    private mutating func decodeCommands(_ entry: Entry) -> Bool {
        guard (try? decoded.decode(entry.payload)) != nil else {
            effects.halt = .unreadableEntry(entry.index)
            return false
        }
        guard decoded.requiredFeatureLevel <= start.featureLevel else {
            effects.halt = .buildTooOld(featureLevel: decoded.requiredFeatureLevel)
            return false
        }
        return true
    }
}

extension Command {
    @inline(__always) func isFrom(_ member: MemberID, boot: UInt64) -> Bool {
        origin?.member == member.rawValue && origin?.boot == boot
    }
}

extension Outcome {
    /// The cost of the values that a transaction has copied, at the same rate as the bytes of entries.
    fileprivate var readWork: Int {
        var bytes = 0
        switch verdict {
        case .refused(let refusal):
            if refusal.code == .readsTooLarge || refusal.code == .tooMuchWork {
                bytes = StateLimits.transactionReadBytesMax
            }
        case .applied(let results):
            for result in results {
                bytes += result.node?.valueCount ?? 0
                for node in result.nodes ?? [] { bytes += node.valueCount }
            }
        }
        return bytes * ReplicaLimits.appliedCommandsPerTurn / ReplicaLimits.appliedBytesPerTurn
    }
}
