import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Starts jobs and takes their results. Nothing here happens unless `ReplicaStart.jobThreshold` is set.

/// The job that applies the first entry of the backlog. While it runs, the replica's state does not change.
struct EntryJob: Sendable {
    var id: UInt64
    /// What the first `scannedCount` entries of the backlog may do to leases.
    var leaseChanges = PendingLeaseChanges()
    var scannedCount = 0
}

extension Replica {
    mutating func jobFinished(_ result: ReplicaJobResult) {
        switch result.product.take() {
        case .applied(let applied):
            guard entryJob?.id == result.id, let entry = backlog.first, effects.halt == nil else {
                return release(applied)
            }
            install(applied, of: entry)
        case .answer(let answer, let revision, let epoch, let source):
            for read in reads.finishJob(result.id) {
                let shown = source?.show(answer, to: read, clock: accessClock) ?? .answer(answer)
                effects.replies.append(ReplicaReply(id: read.request, result: shown, revision: revision, epoch: epoch))
            }
            if let source { release(source) }
        case nil: break
        }
    }

    /// Has a job free the value, because that takes long if it is the last owner of many records.
    mutating func release(_ value: consuming some Sendable) {
        if start.jobThreshold != nil { effects.jobs.append(ReplicaJob(releasing: value)) }
    }

    /// Replaces the state, which ends the claim of a running job to produce the next one.
    mutating func replaceState(with newState: StateMachine) {
        entryJob = nil
        if start.jobThreshold != nil { effects.jobs.append(ReplicaJob(.releaseState(state))) }
        state = newState
        noteStateChanged()
        noteLeaderURL()
    }

    private mutating func nextJobID() -> UInt64 {
        lastJobID += 1
        return lastJobID
    }

    // MARK: Entries

    func work(of entry: Entry, _ commands: [Command], threshold: Int) -> EntryWork {
        EntryWork(
            state: state, epoch: Epoch(entry.term.rawValue), clock: entry.clock, commands: commands,
            own: (record.id, record.boot), listedChangesMax: threshold)
    }

    mutating func startJob(_ work: EntryWork) {
        let id = nextJobID()
        entryJob = EntryJob(id: id)
        effects.jobs.append(ReplicaJob(.entry(id: id, work)))
    }

    /// Tells of an entry whose state has become the replica's.
    mutating func report(_ applied: AppliedEntry, of entry: Entry) {
        advanceAppliedIndex(to: entry)
        for (habit, steps) in applied.costs { writes.charge(habit, steps: steps, now: now) }
        for (command, outcome) in applied.outcomes {
            report(outcome, of: command, isOwn: command.isFrom(record.id, boot: record.boot))
        }
    }

    /// As after a snapshot, lock waiters see only the state after the whole entry.
    private mutating func install(_ applied: AppliedEntry, of entry: Entry) {
        replaceState(with: applied.state)
        report(applied, of: entry)
        if applied.listsChanges {
            settleClaims()
        } else {
            settleAllClaims()
            polls.stateWasReplaced()
        }
        finishFirstEntry(changes: applied.changesCount)
    }

    // MARK: Renewals

    /// Removes and returns the renewals that wait only for entries that cannot affect them. Their answers are the same
    /// before and after those entries, except for the revision of the reply.
    mutating func takeUnaffectedRenewals() -> [PendingRead] {
        guard var job = entryJob, tracksLeases, let needed = reads.lastIndexAwaitedByRenewals(after: appliedIndex)
        else { return [] }
        entryJob = nil
        var work = 0
        while work < start.appliedCommandsPerTurn, let entry = backlog[job.scannedCount], entry.index <= needed {
            // An entry that cannot be read will halt this member, and nothing may pass it.
            guard let commands = entry.kind == .commands ? try? CommandBatch.decode(entry.payload) : [] else { break }
            for command in commands { work += job.leaseChanges.add(command.operation, pendingOn: state) }
            work += 1 + entry.payload.count / Int(ReplicaLimits.replayBytesPerChange)
            job.scannedCount += 1
        }
        entryJob = job
        if work >= start.appliedCommandsPerTurn { reads.askForTurn() }
        let scanned = LogIndex(appliedIndex.rawValue + UInt64(job.scannedCount))
        return reads.takeRenewals(after: appliedIndex, through: scanned) { [state] lease in
            job.leaseChanges.mayChange(lease, in: state)
        }
    }

    // MARK: Reads

    /// Answers a query here, whatever it takes.
    func answer(_ query: Query, stepsTaken: inout Int) -> QueryResult {
        var budget = StepBudget()
        let answer = state.answer(query, &budget)
        // Without jobs, only the steps that count towards a query's limit end a turn.
        stepsTaken +=
            start.jobThreshold == nil
            ? StateLimits.stepsPerAnswerMax - budget.stepsLeft
            : StepBudget.unlimited - budget.turnStepsLeft + answer.responseSteps
        return answer
    }

    /// Answers a query from the applied state, now or, if it outgrows the turn, through a job.
    mutating func answer(_ query: Query, for read: PendingRead, stepsTaken: inout Int) {
        guard let threshold = start.jobThreshold else {
            return reply(to: read, query, answer(query, stepsTaken: &stepsTaken))
        }
        if !read.needsJob, !reads.hasJob(for: query, at: appliedIndex) {
            let steps = threshold * StateLimits.stepsPerNode
            var budget = StepBudget(turnSteps: steps)
            let answer = state.answer(query, &budget)
            stepsTaken += steps - max(budget.turnStepsLeft, 0)
            guard budget.isTurnOver else {
                stepsTaken += answer.responseSteps
                return reply(to: read, query, answer)
            }
        }
        stepsTaken += threshold / StateLimits.stepsPerNode
        var read = read
        read.question = .query(query)
        read.needsJob = true
        let id = nextJobID()
        if reads.assign(read, query, at: appliedIndex, orStartJob: id) {
            effects.jobs.append(ReplicaJob(.read(id: id, query, state)))
        }
    }

    @inline(__always) private mutating func reply(to read: PendingRead, _ query: Query, _ answer: QueryResult) {
        guard state.enforcesACLs else { return reply(read.request, .answer(answer)) }
        var read = read
        read.question = .query(query)
        reply(read.request, state.show(answer, to: read, clock: accessClock))
    }
}

extension StateMachine {
    /// Returns what the ACLs let a reader see of this state's answer.
    @inline(never) fileprivate func show(_ answer: QueryResult, to read: PendingRead, clock: UInt64)
        -> ReplicaReply.Result
    {
        guard case .query(let query) = read.question else { preconditionFailure("only a query has an answer") }
        var answer = answer
        let denial = hideValues(in: &answer, to: query, from: access.identify(read.principal, clock: clock))
        return denial.map { .failed(.denied($0)) } ?? .answer(answer)
    }
}

extension QueryResult {
    /// The work of copying and encoding the answer, which follows in the same turn.
    fileprivate var responseSteps: Int {
        let limit = ReplicaLimits.answerStepsPerTurn * ReplicaLimits.answerBytesPerStep
        return responseBytes(limit: limit) / ReplicaLimits.answerBytesPerStep
    }
}
