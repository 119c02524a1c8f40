package import ConcordModel
package import ConcordState

/// A reference model of the retry guarantees in docs/reference/specification.md. It uses plain dictionaries,
/// independent of the product's idempotency tables, to decide which outcomes each command may have.
///
/// A record must exist during its retention. After that it may or may not exist, until an outcome reveals which.
package struct RetryModel {
    /// A member's origin record: the outcomes above `done`, for its latest boot only.
    private struct Member {
        var boot: UInt64
        var done: UInt64 = 0
        var outcomes: [UInt64: Outcome] = [:]
    }

    private enum Answer {
        /// The command is new, so it is executed against the tree.
        case first
        /// The stored outcome is replayed without a second effect.
        case again(Outcome)
        case refused(RefusalCode, Setting? = nil)
    }

    private struct Possibility {
        let answer: Answer
        /// Whether this outcome implies that the record of the command's client or key was dropped.
        var isForgotten = false
    }

    var clock: UInt64 = 0
    private var values: [Setting: UInt64] = [:]
    private var tree = RetryTrialTree()
    private var members: [UInt128: Member] = [:]
    var clients: [UInt128: RememberedClient] = [:]
    var keys: [[UInt8]: RememberedKey] = [:]

    package init() {}

    func setting(_ setting: Setting) -> UInt64 { values[setting] ?? setting.defaultValue }

    package mutating func begin(clock: UInt64) {
        self.clock = clock
        age()
    }

    /// Checks a command's outcome and returns the violation, if any.
    package mutating func check(_ command: Command, _ outcome: Outcome) -> String? {
        guard let origin = command.origin else { return "\(command) has no origin" }
        var possible: [Possibility] = []
        let known = answer(to: origin)
        if let known { possible = [Possibility(answer: known)] } else { possible = possibilities(for: command) }
        var after = tree
        let result = after.apply(command.operation)
        guard let found = possible.first(where: { agrees(outcome, with: $0.answer, result, after.revision) }) else {
            let expected = possible.map { text(of: $0.answer, result, after.revision) }
            return "\(command) must be \(expected.joined(separator: " or ")), and is \(outcome)"
        }
        if known != nil { return nil }
        members[origin.member]?.outcomes[origin.sequence] = outcome
        var isFirst = false
        if case .first = found.answer { isFirst = true }
        remember(command, outcome, isFirst: isFirst, isForgotten: found.isForgotten)
        if isFirst { take(after, command.operation, result) }
        return nil
    }

    /// Compares the state's nodes with the model and returns the difference, if any.
    package func check(_ state: StateMachine) -> String? {
        if state.revision != tree.revision {
            return "revision \(state.revision.rawValue) after \(tree.revision.rawValue) changes"
        }
        for key in RetryTrialTree.keys {
            var value: [UInt8]?
            if case .node(let node) = state.answer(.node(NodeQuery(key: key))) { value = node.value }
            if value != tree.values[key] { return "\(key.text) differs from the model" }
        }
        return nil
    }

    private mutating func take(_ after: RetryTrialTree, _ operation: Operation, _ result: RetryTrialTree.Result) {
        tree = after
        guard case .changeSettings(let changes) = operation else { return }
        for change in changes { values[change.setting] = change.value }
        age()
    }
}

// MARK: - Allowed outcomes

extension RetryModel {
    /// - Returns: the outcome that the origin record dictates, or `nil` if the command is new.
    private mutating func answer(to origin: Origin) -> Answer? {
        var member = members[origin.member] ?? Member(boot: origin.boot)
        if origin.boot < member.boot { return .refused(.superseded) }
        if origin.boot > member.boot { member = Member(boot: origin.boot) }
        if origin.sequence <= member.done { return .refused(.superseded) }
        member.done = max(member.done, origin.done)
        member.outcomes = member.outcomes.filter { $0.key > member.done }
        members[origin.member] = member
        return member.outcomes[origin.sequence].map { .again($0) }
    }

    private mutating func possibilities(for command: Command) -> [Possibility] {
        switch command.retry {
        case .none: return [Possibility(answer: .first)]
        case .client(let call): return possibilities(for: call, command.operation)
        case .key(let key): return possibilities(for: key, command.operation)
        }
    }

    private mutating func possibilities(for call: ClientRequestID, _ operation: Operation) -> [Possibility] {
        recordCall(call)
        var possible: [Possibility] = []
        if let client = clients[call.client] {
            possible = answers(to: call, of: client, operation).map { Possibility(answer: $0) }
            guard client.mayBeGone else { return possible }
        }
        var without = self
        without.clients[call.client] = nil
        let answers = call.sequence == 1 ? without.answersByCapacity(.newClient) : [.refused(.clientExpired)]
        return possible + answers.map { Possibility(answer: $0, isForgotten: true) }
    }

    private func answers(to call: ClientRequestID, of client: RememberedClient, _ operation: Operation) -> [Answer] {
        if call.sequence <= client.done { return [.refused(.conflict)] }
        if let known = client.outcomes[call.sequence] {
            return [known.operation == operation ? .again(known.outcome) : .refused(.idempotencyConflict)]
        }
        if UInt64(client.outcomes.count) >= setting(.clientOpenMax) { return [.refused(.overloaded, .clientOpenMax)] }
        return answersByCapacity(.call)
    }

    private func possibilities(for key: [UInt8], _ operation: Operation) -> [Possibility] {
        var possible: [Possibility] = []
        if let known = keys[key] {
            let answer: Answer =
                known.operation == operation ? .again(known.outcome) : .refused(.idempotencyConflict)
            possible = [Possibility(answer: answer)]
            guard known.mayBeGone else { return possible }
        }
        var without = self
        without.keys[key] = nil
        return possible + without.answersByCapacity(.key(key)).map { Possibility(answer: $0, isForgotten: true) }
    }

    /// Returns the outcomes that the table limits allow. A command must be refused if the records that must be retained
    /// leave no space, and must be accepted if all unexpired records leave enough.
    private func answersByCapacity(_ need: Need) -> [Answer] {
        var (mustRefuse, refusals): (Bool, [Answer]) = (false, [])
        for (setting, occupied, needed) in capacityDemands(need) {
            if occupied.certain + needed > self.setting(setting) { mustRefuse = true }
            if occupied.possible + needed > self.setting(setting) { refusals.append(.refused(.overloaded, setting)) }
        }
        return mustRefuse ? refusals : [.first] + refusals
    }
}

// MARK: - Comparing outcomes

extension RetryModel {
    private func agrees(
        _ outcome: Outcome, with answer: Answer, _ result: RetryTrialTree.Result, _ revision: Revision
    ) -> Bool {
        switch (answer, outcome.verdict) {
        case (.first, .applied(let results)):
            return !outcome.replayed && outcome.revision == revision && results.count == 1
                && result == .applied(results[0].status, number: results[0].number)
        case (.first, .refused(let refusal)):
            return !outcome.replayed && outcome.revision == revision && result == .refused(refusal.code)
        case (.again(let first), let verdict):
            return outcome.replayed && outcome.revision == first.revision && verdict == first.verdict
        case (.refused(let code, let setting), .refused(let refusal)):
            return !outcome.replayed && outcome.revision == tree.revision && refusal.code == code
                && refusal.setting == setting
        case (.refused, .applied): return false
        }
    }

    private func text(of answer: Answer, _ result: RetryTrialTree.Result, _ revision: Revision) -> String {
        switch answer {
        case .first: "\(result) at \(revision.rawValue)"
        case .again(let outcome): "a replay of \(outcome)"
        case .refused(let code, let setting): "\(code)\(setting.map { " for \($0.name)" } ?? "")"
        }
    }
}
