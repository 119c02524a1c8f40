import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

/// Predicts the outcome of every committed command, and remembers the state at each revision to check the tenants'
/// answers against.
struct TenantModel {
    struct State {
        var tree = TenantTree()
        var topics = TenantTopics()
        var rights = TenantRights()
        /// The cluster clock when the revision was created.
        var clock: UInt64 = 0
    }

    private var present = State()
    /// Indexed by revision.
    private var states = [State()]
    private var events: [ModelEvent] = []
    private var outcomes: [[UInt8]: Outcome] = [:]
    private var origins: Set<[UInt128]> = []
    private(set) var reached: Set<Sometimes> = []

    // MARK: The log

    /// Returns a description of the violation, if there is one.
    /// - Parameter state: the product's state after the command.
    mutating func apply(_ committed: CommittedCommand, _ state: StateMachine) -> String? {
        let (command, outcome) = (committed.command, committed.outcome)
        present.clock = state.clock
        if [.superseded, .otherTerm].contains(outcome.refusalCode) { return nil }
        if let origin = command.origin {
            guard origins.insert([origin.member, UInt128(origin.boot), UInt128(origin.sequence)]).inserted else {
                return outcome.replayed ? nil : "a member's resend was applied again"
            }
            let isAllowed = present.rights.allows(
                .write(command.operation, .none), to: Principal(bytes: command.principal), clock: state.clock,
                present.tree)
            guard isAllowed != outcome.isDenied else {
                return isAllowed ? "a caller with the right was denied" : "a caller without the right was served"
            }
            if !isAllowed { reached.insert(.deniedInApply) }
        }
        if outcome.isDenied || outcome.refusalCode == .featureLevelTooLow { return nil }
        if case .key(let key) = command.retry {
            if outcomes[key] != nil {
                if case .transaction = command.operation { reached.insert(.transactionReplayed) }
                return check(outcome, ofKey: key)
            }
            outcomes[key] = outcome
        }
        if let violation = perform(command, outcome) { return violation }
        if state.revision.rawValue == states.count { states.append(present) }
        guard state.revision.rawValue + 1 == states.count else { return "a command created several revisions" }
        guard state.nodesCount + 1 == present.tree.nodes.count else { return "the tree has \(state.nodesCount) nodes" }
        return nil
    }

    private mutating func perform(_ command: Command, _ outcome: Outcome) -> String? {
        let (revision, isApplied) = (Revision(UInt64(states.count)), outcome.refusalCode == nil)
        var expected = ModelOutcome(outcome)
        switch command.operation {
        case .transaction(let transaction):
            expected = present.tree.run(transaction, at: revision, &events)
            if case .refused(step: (1...)?) = expected { reached.insert(.transactionRolledBack) }
        case .put, .createSequential, .increment, .delete:
            let result = present.tree.run(Transaction(success: [.write(command.operation)]), at: revision, &events)
            if isApplied == (result == .refused(step: 0)) { expected = result }
        case .topic(let operation):
            expected = present.topics.perform(operation, at: revision, clock: present.clock)
            if operation == .expire { reached.insert(.messageExpired) }
        case .access(let operation) where isApplied:
            guard present.rights.follow(operation, clock: present.clock) else { return "a dead token was revived" }
            if operation == .expire, outcome.revision == revision { reached.insert(.tokenExpired) }
            if case .revokeToken = operation { reached.insert(.tokenRevoked) }
        case .lease(.grant) where isApplied:
            present.rights.leaseOwners[LeaseID(revision.rawValue)] = present.rights.identity(
                of: Principal(bytes: command.principal), clock: present.clock)
        case .lease(.revoke(let lease)) where isApplied: present.rights.leaseOwners[lease] = nil
        default: break
        }
        if !isApplied, outcome.revision == revision { return "a refused command created a revision" }
        if events.last?.revision == revision, outcome.revision != revision { return "a change created no revision" }
        return expected == ModelOutcome(outcome) ? nil : "the outcome should be \(expected)"
    }

    private func check(_ outcome: Outcome, ofKey key: [UInt8]) -> String? {
        guard let first = outcomes[key] else { return "a write that is not in the log was answered" }
        let withNodes = !outcome.valuesOmitted
        let isSame = ModelOutcome(first, withNodes: withNodes) == ModelOutcome(outcome, withNodes: withNodes)
        return isSame && first.revision == outcome.revision ? nil : "the first outcome was \(first)"
    }

    // MARK: What the tenants saw

    /// Returns a description of the violation, if there is one.
    func check(_ seen: TenantObservation) -> String? {
        guard seen.revision.rawValue < states.count else { return "the revision is not committed" }
        guard seen.revision >= seen.revisionMin else { return "revision \(seen.revisionMin.rawValue) was known before" }
        if case .outcome(let outcome) = seen.answer, case .write(_, .key(let key), _) = seen.body {
            return check(outcome, ofKey: key)
        }
        // The member list is authorized at its read barrier, and answered once the leader has added its positions.
        if case .cluster = seen.body, case .served = seen.answer {
            let wasAllowed = states[Int(seen.revisionMin.rawValue)...Int(seen.revision.rawValue)].contains {
                $0.rights.allows(.cluster, to: seen.principal, clock: max($0.clock, seen.clock.lowerBound), $0.tree)
            }
            if wasAllowed { return nil }
        }
        let state = states[Int(seen.revision.rawValue)]
        // The member decided at some time in this range, during which a token may have expired.
        let decisions = [seen.clock.lowerBound, seen.clock.upperBound].map {
            state.rights.allows(seen.body, to: seen.principal, clock: max($0, state.clock), state.tree)
        }
        if case .denied = seen.answer { return decisions.contains(false) ? nil : "a caller with the right was denied" }
        guard decisions.contains(true) else { return "a caller without the right was served" }
        switch (seen.answer, seen.body) {
        case (.result(let result), .read(let query, _, _)), (.result(let result), .poll(let query, _, _, _, _)):
            return matches(result, query, state, at: seen.revision) ? nil : "the state at this revision is different"
        case (.events(let delivered, let key, let after, let through), _):
            let expected = events.filter {
                $0.revision > after && $0.revision <= through && ($0.key == key || $0.key.isBelow(key))
            }
            let sorted = delivered.map(ModelEvent.init).sorted { ($0.revision, $0.key) < ($1.revision, $1.key) }
            return sorted == expected ? nil : "the events should be \(expected)"
        default: return nil
        }
    }

    private func matches(_ result: QueryResult, _ query: Query, _ state: State, at revision: Revision) -> Bool {
        switch (query, result) {
        case (.node(let query), .node(let node)): return state.tree.nodes[query.key] == ModelNode(node)
        case (.node(let query), .notFound): return state.tree.nodes[query.key] == nil
        case (.list(let query), .page(let page)):
            return state.tree.descendants(of: query.key) == page.nodes.map(ModelNode.init)
        case (.list(let query), .notFound): return state.tree.nodes[query.key] == nil
        case (.history(let query), .history(let page)):
            let all = events.filter {
                $0.key == query.key && $0.revision >= page.oldestRevision && $0.revision <= revision
            }
            return page.events.map(ModelEvent.init) == all.suffix(query.limit).reversed()
                && page.next == all.dropLast(query.limit).last?.revision
        case (.history(let query), .notFound): return state.tree.nodes[query.key] == nil
        case (.topic(.messages(let read)), .topic(let answer)): return state.topics.answer(read) == answer
        // These are sent only to test the rights.
        case (.coordination, .coordination), (.access, .access), (.settings, .settings): return true
        default: return false
        }
    }
}

extension Outcome {
    var refusalCode: RefusalCode? {
        if case .refused(let refusal) = verdict { refusal.code } else { nil }
    }

    var isDenied: Bool { refusalCode == .forbidden || refusalCode == .unauthenticated }
}
