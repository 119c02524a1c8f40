import ConcordBytes
package import ConcordModel
import ConcordState

/// Tests retries on a single state machine, in situations that a short cluster run rarely reaches: duplicates that
/// arrive long after the response or after a restart, hours of cluster time, full tables and changing retention.
///
/// Members and callers behave only as the real ones can. `RetryModel` defines the allowed outcomes.
package struct RetryTrial {
    private struct LogEntry {
        let epoch: Epoch
        let clock: UInt64
        let commands: [Command]
    }

    private var random: SeededRandom
    private var members = (1...3).map { RetryTrialMember(id: $0) }
    private var callers = RetryTrialCallers()
    /// Forwarded writes that are in flight to a current or future leader.
    private var copies: [Command] = []
    private var epoch: UInt64 = 1
    private var clock: UInt64 = 0
    private var log: [LogEntry] = []
    private var state = StateMachine()
    private var model = RetryModel()

    // Coverage counters.
    package private(set) var replaysCount = 0
    package private(set) var refusals: Set<RefusalCode> = []
    package private(set) var fullTables: Set<Setting> = []

    package init(seed: UInt64) {
        random = SeededRandom(seed: seed)
    }

    /// The state hash after the run.
    package var stateHash: UInt128 { state.stateHash }

    /// - Returns: the first violation, or an empty array. Later violations would only follow from the first.
    package mutating func run() -> [String] {
        for entry in 1...RetryTrial.entriesCount {
            letTimePass()
            for _ in 0...random.below(4) { letSomethingHappen() }
            if let problem = applyEntry() {
                return ["retry trial, entry \(entry) at clock \(clock): \(problem)"]
            }
        }
        return problemOfReplay().map { ["retry trial: \($0)"] } ?? []
    }

    private static let entriesCount = 120
    private static let copiesMax = 48
    private static let waitingMax = 8
}

// MARK: - Random events

extension RetryTrial {
    private mutating func letTimePass() {
        switch random.below(100) {
        case 0..<70: clock += random.below(40)
        case 70..<88: clock += random.below(2000)
        case 88..<97: clock += random.below(540_000)
        default: clock += random.below(3_600_000)
        }
    }

    private mutating func letSomethingHappen() {
        let index = Int(random.below(UInt64(members.count)))
        switch random.below(100) {
        case 0..<50:
            guard members[index].waiting.count < RetryTrial.waitingMax else { return }
            let write = callers.next(&random)
            members[index].accept(write.operation, write.retry)
            send(members[index].forwardedCommands(from: members[index].waiting.count - 1))
        case 50..<64:
            // The member resends all pending writes, as it does after a silent leader or a lost connection.
            send(members[index].forwardedCommands(from: 0))
        case 64..<68:
            epoch += 1
            for member in members { send(member.forwardedCommands(from: 0)) }
        case 68..<90:
            for (command, outcome) in members[index].answer() { callers.answered(command.retry, outcome) }
        case 90..<94: members[index].giveUp(random.next())
        case 94..<97: callers.giveUp(&random)
        default: members[index].restart()
        }
    }

    private mutating func send(_ commands: [Command]) {
        copies.append(contentsOf: commands)
        while copies.count > RetryTrial.copiesMax { _ = takeCopy() }
    }

    private mutating func takeCopy() -> Command {
        copies.remove(at: Int(random.below(UInt64(copies.count))))
    }
}

// MARK: - Applying

extension RetryTrial {
    /// Applies one entry from its encoded bytes, as a member does. An entry without commands only advances the clock.
    private mutating func applyEntry() -> String? {
        var batch = CommandBatch()
        for _ in 0...random.below(4) where !copies.isEmpty {
            batch.append(random.chance(percent: 50) ? copies.removeLast() : takeCopy())
        }
        guard let commands = try? CommandBatch.decode(batch.payload()) else { return "the entry cannot be read" }
        log.append(LogEntry(epoch: Epoch(epoch), clock: clock, commands: commands))
        state.beginEntry(epoch: Epoch(epoch), clock: clock)
        model.begin(clock: clock)
        for command in commands {
            let outcome = state.apply(command)
            if let problem = model.check(command, outcome) { return problem }
            tally(outcome)
            guard let origin = command.origin else { continue }
            for index in members.indices { members[index].applied(origin, outcome) }
        }
        return model.check(state)
    }

    private mutating func tally(_ outcome: Outcome) {
        if outcome.replayed { replaysCount += 1 }
        guard case .refused(let refusal) = outcome.verdict else { return }
        refusals.insert(refusal.code)
        if let setting = refusal.setting { fullTables.insert(setting) }
    }

    /// Checks that replaying the log, as a restarted member does, produces the same state.
    private func problemOfReplay() -> String? {
        var replayed = StateMachine()
        for entry in log {
            replayed.beginEntry(epoch: entry.epoch, clock: entry.clock)
            for command in entry.commands { _ = replayed.apply(command) }
        }
        if replayed.stateHash != state.stateHash { return "the same entries led to two states" }
        return state.recomputedHash() == state.stateHash ? nil : "the state hash does not match the records"
    }
}
