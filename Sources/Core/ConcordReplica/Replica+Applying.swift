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

    subscript(position: Int) -> Entry? { position < count ? entries[head + position] : nil }

    mutating func append(_ committed: [Entry]) {
        for entry in committed {
            entries.append(entry)
            bytes += entry.bytes
        }
    }

    mutating func removeFirst() {
        bytes -= entries[head].bytes
        entries[head].evict()
        head += 1
        guard head >= entries.count - head else { return }
        entries.removeFirst(head)
        head = 0
        if entries.isEmpty, entries.capacity > 1024 { entries = [] }
    }
}

extension Replica {
    mutating func applyBacklog() {
        guard entryJob == nil else { return }
        var commands = 0
        var bytes = 0
        while let entry = backlog.first, commands < start.appliedCommandsPerTurn,
            bytes < ReplicaLimits.appliedBytesPerTurn, effects.halt == nil, !mustNotifyWatchers
        {
            var estimate = 0
            let evictedBefore = state.eventsEvicted
            guard let changes = apply(entry, estimate: &estimate) else { break }
            bytes += entry.payload.count
            // With a full history, each plain write evicts one event.
            if start.jobThreshold != nil {
                estimate = max(estimate, changes + Int(state.eventsEvicted - evictedBefore))
            }
            commands += max(changes, estimate / 2)
            finishFirstEntry(changes: changes)
        }
    }

    /// - Parameter estimate: set to the entry's estimated work if there are jobs.
    /// - Returns: the entry's cost, which is the largest of its commands' work and its event and revision counts. `nil`
    ///   if the entry was not applied, because this member is halting, watchers must first read this turn's changes, or
    ///   a job applies it.
    private mutating func apply(_ entry: Entry, estimate: inout Int) -> Int? {
        precondition(entry.index == appliedIndex.next, "an entry was applied out of order")
        var commands: [Command] = []
        if entry.kind == .commands {
            guard let decoded = decodeCommands(entry) else { return nil }
            commands = decoded
            if tracksChanges, state.revision > polls.notifiedRevision, commands.contains(where: \.operation.isBulk) {
                return nil
            }
            if let threshold = start.jobThreshold {
                estimate = state.estimatedWork(of: commands, limit: threshold)
                guard estimate <= threshold else {
                    startJob(applying: entry, commands, threshold: threshold)
                    return nil
                }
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
            let (eventsBefore, revisionBefore) = (state.eventsMade, state.revision.rawValue)
            var work = commands.count
            for index in commands.indices { work += apply(commands[index]) }
            return max(work, Int(state.eventsMade - eventsBefore), Int(state.revision.rawValue - revisionBefore))
        }
    }

    mutating func advanceAppliedIndex(to entry: Entry) {
        appliedIndex = entry.index
        let bytes = UInt64(entry.payload.count + Entry.overheadBytes)
        snapshots.logBytes += bytes
        heldLogBytes += bytes
    }

    mutating func finishFirstEntry(changes: Int) {
        snapshots.changesCount += UInt64(changes)
        backlog.removeFirst()
        if effects.halt == nil { rememberHash() }
    }

    /// - Returns: the work that the command took beyond that of a plain write.
    private mutating func apply(_ command: Command) -> Int {
        var work = command.operation.extraWork
        let isOwn = command.isFrom(record.id, boot: record.boot)
        if let outcome = isOwn ? state.apply(command) : state.applyUnanswered(command) {
            if case .transaction = command.operation { work += outcome.readWork }
            report(outcome, of: command, isOwn: isOwn)
        }
        settleClaims()
        return work
    }

    /// Tells the client and the replica's own tables what an applied command did.
    @inline(__always) mutating func report(_ outcome: Outcome, of command: Command, isOwn: Bool) {
        if command.operation.isLeaderOnly { leaderOperationApplied() }
        if case .lease(let operation) = command.operation { leasesChanged(operation, outcome) }
        if case .zooKeeper(let operation) = command.operation { sessionsChanged(operation, outcome) }
        if isOwn, let origin = command.origin { answerWrite(origin.sequence, outcome) }
    }

    /// Decodes an entry's commands. If this build cannot interpret them, halts the member and returns `nil`.
    private mutating func decodeCommands(_ entry: Entry) -> [Command]? {
        guard let commands = try? CommandBatch.decode(entry.payload) else {
            effects.halt = .unreadableEntry(entry.index)
            return nil
        }
        let needed = commands.reduce(0) { max($0, $1.requiredFeatureLevel) }
        guard needed <= start.featureLevel else {
            effects.halt = .buildTooOld(featureLevel: needed)
            return nil
        }
        return commands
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
                bytes += result.node?.value?.count ?? 0
                for node in result.nodes ?? [] { bytes += node.value?.count ?? 0 }
            }
        }
        return bytes * ReplicaLimits.appliedCommandsPerTurn / ReplicaLimits.appliedBytesPerTurn
    }
}
