import ConcordModel
import ConcordRaft
import ConcordState

/// Work that is too long for a turn. A job has its own copy of the state, so jobs may run on any thread and in any
/// order. See docs/internals/decisions/0047-long-work-runs-on-a-copy.md.
package struct ReplicaJob: Sendable {
    enum Work: Sendable {
        case entry(id: UInt64, EntryWork)
        case read(id: UInt64, Query, StateMachine)
        case release(any Sendable)
        case releaseState(StateMachine)
    }

    private let work: Handover<Work>

    init(_ work: consuming Work) {
        self.work = Handover(work)
    }

    /// Creates a job that only frees a value, such as a copy of the state that may have become the last one. The caller
    /// must drop its own references before the job runs.
    package init(releasing value: consuming some Sendable) {
        self.init(.release(value))
    }

    /// Does the work and frees what the job held. Further calls do nothing.
    /// - Parameter pause: called between the pieces in which a replaced state is freed.
    /// - Returns: the result for `ReplicaInput.jobFinished`, or `nil` if there is nothing to report.
    package func run(pause: () -> Void = {}) -> ReplicaJobResult? {
        var pieces: [any Sendable] = []
        let result = perform(leaving: &pieces)
        while pieces.popLast() != nil { pause() }
        return result
    }

    @inline(never) private func perform(leaving pieces: inout [any Sendable]) -> ReplicaJobResult? {
        switch work.take() {
        case .entry(let id, let work): return ReplicaJobResult(id: id, .applied(work.runAsJob()))
        case .read(let id, let query, let state):
            let source = state.enforcesACLs ? state : nil
            return ReplicaJobResult(id: id, .answer(state.answer(query), state.revision, state.epoch, source))
        case .releaseState(let state): pieces = state.pieces
        case .release, nil: break
        }
        return nil
    }
}

package struct ReplicaJobResult: Sendable {
    enum Product: Sendable {
        case applied(AppliedEntry)
        /// The state comes along if its ACLs decide what each reader sees of the answer.
        case answer(QueryResult, Revision, Epoch, StateMachine?)
    }

    let id: UInt64
    let product: Handover<Product>
    /// What an entry has taken, by which the simulator lets time pass.
    package let stepsTaken: Int

    fileprivate init(id: UInt64, _ product: consuming Product) {
        self.id = id
        stepsTaken = if case .applied(let applied) = copy product { applied.stepsTaken } else { 0 }
        self.product = Handover(product)
    }
}

/// An entry to apply to a copy of the state.
struct EntryWork: Sendable {
    var state: StateMachine
    var epoch: Epoch
    var clock: UInt64
    var commands: [Command]
    /// The member and boot whose writes need an answer.
    var own: (member: MemberID, boot: UInt64)
    /// The most changes to locks and topics that the replica will handle one by one.
    var listedChangesMax: Int

    /// Returns `nil` if the entry's searches take more steps.
    func run(turnSteps: Int) -> AppliedEntry? {
        var applied = AppliedEntry(state: state)
        applied.state.turnStepsLeft = turnSteps
        run(&applied, countsWrites: false)
        guard applied.state.turnStepsLeft >= 0 else { return nil }
        applied.state.turnStepsLeft = StepBudget.unlimited
        return applied
    }

    fileprivate func runAsJob() -> AppliedEntry {
        var applied = AppliedEntry(state: state)
        // The replica has reported these from its own state.
        applied.state.dropUnreportedChanges()
        // Any limit has the searches counted.
        applied.state.turnStepsLeft = StepBudget.unlimited - 1
        run(&applied, countsWrites: true)
        applied.state.turnStepsLeft = StepBudget.unlimited
        applied.listsChanges = applied.state.unreportedChangesCount <= listedChangesMax
        if !applied.listsChanges { applied.state.dropUnreportedChanges() }
        return applied
    }

    /// - Parameter countsWrites: whether the commands' steps include their writes, which are few in a trial.
    private func run(_ applied: inout AppliedEntry, countsWrites: Bool) {
        applied.state.beginEntry(epoch: epoch, clock: clock)
        for command in commands where applied.state.turnStepsLeft >= 0 {
            let isOwn = command.isFrom(own.member, boot: own.boot)
            let before = (steps: applied.state.turnStepsLeft, events: applied.state.eventCounts().made)
            let counted = countsWrites ? applied.state.estimatedChanges(of: command, limit: listedChangesMax) : 0
            if let outcome = isOwn ? applied.state.apply(command) : applied.state.applyUnanswered(command) {
                applied.outcomes.append((command, outcome))
            }
            let changes = countsWrites ? max(counted, Int(applied.state.eventCounts().made - before.events)) : 0
            let steps = before.steps - applied.state.turnStepsLeft + changes * StateLimits.stepsPerNode
            applied.stepsTaken += steps
            guard steps >= ReplicaLimits.costlySteps, command.origin != nil else { continue }
            let guess = state.guessedSteps(of: command.operation, limit: ReplicaLimits.costlySteps)
            applied.costs.append((WriteHabit(of: EncodedCommand(command), guessedSteps: guess), steps))
        }
        applied.state.endEntry()
        applied.changesCount = max(commands.count, Int(applied.state.eventsMade - state.eventsMade))
    }
}

struct AppliedEntry: Sendable {
    var state: StateMachine
    /// In log order, and without the plain writes of other members.
    var outcomes: [(command: Command, outcome: Outcome)] = []
    var changesCount = 0
    var stepsTaken = 0
    /// The clients' commands that were costly.
    var costs: [(habit: WriteHabit, steps: Int)] = []
    /// False if the changed locks and topics were too many to list, so that any of them may have changed.
    var listsChanges = true
}

extension StateMachine {
    fileprivate mutating func dropUnreportedChanges() {
        _ = takeSettledClaims()
        _ = takeChangedLocks()
        _ = takeChangedTopics()
    }
}
