import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Applies committed entries to the state machine.

extension Replica {
    mutating func applyBacklog() {
        var commands = 0
        var bytes = 0
        while backlogHead < backlog.count, commands < start.appliedCommandsPerTurn,
            bytes < ReplicaLimits.appliedBytesPerTurn, effects.halt == nil, !mustNotifyWatchers
        {
            guard let changes = apply(backlog[backlogHead]) else { break }
            bytes += backlog[backlogHead].payload.count
            commands += changes
            backlogHead += 1
            if effects.halt == nil { rememberHash() }
        }
        if backlogHead == backlog.count {
            backlog.removeAll(keepingCapacity: backlog.count < 1024)
            backlogHead = 0
        }
    }

    /// - Returns: the entry's cost, which is the largest of its estimated work and its event and revision counts. `nil` if
    ///   the entry was not applied, because this member is halting or watchers must first read this turn's changes.
    private mutating func apply(_ entry: Entry) -> Int? {
        precondition(entry.index == appliedIndex.next, "an entry was applied out of order")
        var commands: [Command] = []
        if entry.kind == .commands {
            guard let decoded = decodeCommands(entry) else { return nil }
            commands = decoded
            if tracksChanges, state.revision > polls.notifiedRevision, commands.contains(where: \.operation.isBulk) {
                return nil
            }
        }
        state.beginEntry(epoch: Epoch(entry.term.rawValue), clock: entry.clock)
        appliedIndex = entry.index
        let bytes = UInt64(entry.payload.count + Entry.overheadBytes)
        snapshots.logBytes += bytes
        heldLogBytes += bytes
        switch entry.kind {
        case .noop: return 1
        case .configuration:
            applyConfiguration(entry)
            return 1
        case .commands:
            let (eventsBefore, revisionBefore) = (state.eventsMade, state.revision.rawValue)
            var work = commands.count
            for command in commands {
                let outcome = state.apply(command)
                work += command.operation.extraWork
                if case .transaction = command.operation { work += outcome.readWork }
                if command.operation.isLeaderOnly { leaderOperationApplied() }
                if case .lease(let operation) = command.operation { leasesChanged(operation, outcome) }
                if let origin = command.origin, origin.member == record.id.rawValue, origin.boot == record.boot {
                    answerWrite(origin.sequence, outcome)
                }
                settleClaims()
            }
            return max(work, Int(state.eventsMade - eventsBefore), Int(state.revision.rawValue - revisionBefore))
        }
    }

    /// Decodes an entry's commands. If this build cannot interpret them, halts the member and returns `nil`.
    private mutating func decodeCommands(_ entry: Entry) -> [Command]? {
        guard let commands = try? CommandBatch.decode(entry.payload) else {
            effects.halt = .unreadableEntry(entry.index)
            return nil
        }
        let needed = commands.map(\.requiredFeatureLevel).max() ?? 0
        guard needed <= start.featureLevel else {
            effects.halt = .buildTooOld(featureLevel: needed)
            return nil
        }
        return commands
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
