import ConcordBytes
import ConcordChecker
import ConcordModel

// Validates the outcomes of writes and converts them to history results.

extension SimulatedClient {
    mutating func check(
        _ outcome: Outcome, of operation: Operation, by member: Int, _ pending: PendingOperation,
        _ all: inout ClientObservations,
        _ random: inout SeededRandom
    ) -> Completion {
        all.tally(pending.kind, ClientObservations.Answer(outcome))
        if outcome.valuesOmitted { all.tally(pending.kind, .valuesOmitted) }
        let wasInSnapshot = all.snapshotInstalledAt[member].map { $0 >= pending.requestedAt } == true
        if outcome.valuesOmitted, !(outcome.replayed || wasInSnapshot) || !all.mayForget {
            return .problem("values were omitted that must be retained")
        }
        switch pending.purpose {
        case .history: break
        case .repetition(let first):
            return outcome.repeats(first) ? .checked : .problem("\(outcome) is not the repetition of \(first)")
        case .misuse:
            guard case .refused(let refusal) = outcome.verdict, refusal.code == .idempotencyConflict,
                !outcome.replayed
            else { return .problem("a key was used for two operations: \(outcome)") }
            return .checked
        }
        if outcome.replayed, !pending.mayHaveHappened {
            return .problem("a write that cannot have run before was reported as a replay: \(outcome)")
        }
        guard outcome.revision >= pending.newest else {
            return .problem("a write got revision \(outcome.revision.rawValue) after \(pending.newest.rawValue)")
        }
        let completion: Completion =
            switch outcome.verdict {
            case .applied(let results): check(results, outcome, of: operation, pending, all)
            case .refused(let refusal): check(refusal, outcome, of: operation, pending, all, &random)
            }
        switch completion {
        case .answered, .checked, .nothing:
            observe(outcome.revision, since: pending.invoked)
            if case .key(let key) = pending.retry, !outcome.isUnstored {
                remember(operation, key: key, outcome: outcome, invokedAt: pending.invokedAt)
            }
        case .givenUp, .tryAgain, .nextPage, .problem: break
        }
        return completion
    }

    // MARK: Applied

    private mutating func check(
        _ results: [OperationResult], _ outcome: Outcome, of operation: Operation, _ pending: PendingOperation,
        _ all: ClientObservations
    ) -> Completion {
        guard results.count == 1, let result = results.first else { return .problem("\(results.count) results") }
        if case .changeSettings = operation {
            return result.status == .settingsChanged && result.node == nil && result.number == nil
                ? .checked : .problem("a change of settings returned \(result)")
        }
        guard let key = operation.resultKey(number: result.number), result.key == key else {
            return .problem("a result for another key: \(result)")
        }
        if result.node == nil, !outcome.valuesOmitted, result.status != .deleted {
            return .problem("a result without its node: \(result)")
        }
        if let broken = operation.limitBroken(key, result, all.settings, since: pending.invoked) {
            return .problem("\(broken.name) was exceeded: \(result)")
        }
        if let node = result.node {
            let wrong = SimulatedClient.wrong(node, showing: false, at: outcome.revision)
            if wrong != nil || node.key != key { return .problem("\(wrong ?? "another key") in a result: \(node)") }
        }
        if case .delete(let delete) = operation { return check(result, outcome, of: delete) }
        if let node = result.node {
            guard node.modifyRevision == outcome.revision, (node.version == 1) == (result.status == .created) else {
                return .problem("\(result.status) with a node that says otherwise: \(node)")
            }
            observe(node)
        }
        return answer(result, outcome, of: operation)
    }

    private mutating func answer(
        _ result: OperationResult, _ outcome: Outcome, of operation: Operation
    ) -> Completion {
        let value: HistoryValue
        switch (operation, result.status, result.number) {
        case (.put, .created, nil), (.put, .replaced, nil):
            value =
                result.node?.history(withValue: false)
                ?? HistoryTerm.map([(HistoryTerm.modified, outcome.revision.history)])
        case (.createSequential, .created, let number?):
            made(result.key)
            value = HistoryTerm.map([(HistoryTerm.key, .text(result.key.text)), (HistoryTerm.number, .int(number))])
        case (.increment, .created, let number?), (.increment, .replaced, let number?):
            value = HistoryTerm.map([(HistoryTerm.number, .int(number))])
        default: return .problem("\(operation) returned \(result)")
        }
        return .answered(value, revision: outcome.revision, shown: nil)
    }

    private func check(_ result: OperationResult, _ outcome: Outcome, of delete: DeleteOperation) -> Completion {
        guard result.status == .deleted, let number = result.number, number >= 1,
            delete.recursive || number == 1, delete.batch == 0 || number <= Int64(delete.batch)
        else { return .problem("a deletion returned \(result)") }
        if result.node == nil, !outcome.valuesOmitted, delete.batch == 0 || number < Int64(delete.batch) {
            return .problem("the result lacks the deleted node: \(result)")
        }
        if let node = result.node, node.modifyRevision >= outcome.revision {
            return .problem("a deleted node that is younger than its deletion: \(node)")
        }
        let shown = result.node.map {
            Shown(key: $0.key, at: Revision(outcome.revision.rawValue - 1), node: $0, withValue: false)
        }
        return .answered(
            HistoryTerm.map([(HistoryTerm.number, .int(number))]), revision: outcome.revision, shown: shown)
    }

    // MARK: Refused

    private mutating func check(
        _ refusal: Refusal, _ outcome: Outcome, of operation: Operation, _ pending: PendingOperation,
        _ all: ClientObservations,
        _ random: inout SeededRandom
    ) -> Completion {
        var shown: Shown?
        let word: String
        switch refusal.code {
        case .notFound: word = "not_found"
        case .parentNotFound: word = "parent_not_found"
        case .notEmpty: word = "not_empty"
        case .revisionMismatch, .alreadyExists:
            word = refusal.code == .alreadyExists ? "already_exists" : "revision_mismatch"
            guard let key = operation.resultKey(number: nil), refusal.key == key else {
                return .problem("a condition failed at another key: \(refusal)")
            }
            if let node = refusal.node {
                let wrong = SimulatedClient.wrong(node, showing: true, at: outcome.revision)
                if wrong != nil || node.key != key {
                    return .problem("\(wrong ?? "another key") in a refusal: \(node)")
                }
                observe(node)
            }
            if !outcome.valuesOmitted { shown = Shown(key: key, at: nil, node: refusal.node, withValue: true) }
        case .conflict:
            // A conflict with a number is about session sequence numbers, which these clients always get right.
            guard case .increment = operation, refusal.number == nil else { return .problem("\(refusal)") }
            word = "conflict"
        case .limitExceeded, .tooLarge, .noSpace:
            if case .createSequential = operation, refusal.code == .limitExceeded, refusal.setting == nil {
                word = "limit_exceeded"
                break
            }
            return wrong(refusal, of: operation, pending, all).map { .problem($0) } ?? .nothing
        case .overloaded:
            // This refusal is not stored, so an earlier attempt that is still in flight may take effect.
            let wrong = wrong(refusal, of: operation, pending, all)
            return wrong.map { .problem($0) } ?? (pending.mayHaveHappened ? .givenUp : .nothing)
        case .clientExpired:
            guard case .client(let call) = pending.retry, !pending.wasKnown else { return .problem("\(refusal)") }
            // The session's first call never arrived, so the client starts a new session.
            session?.startOver(call.client, random: &random)
            return pending.mayHaveHappened ? .givenUp : .nothing
        case .idempotencyConflict, .superseded, .otherTerm, .invalidRequest, .memberChangeUnderWay, .memberKnown,
            .memberNotFound, .noVoterLeft, .noMemberChange, .memberChangeNotCancellable, .featureLevelTooLow,
            .memberInfoOutdated, .leaseExpired, .leaseNotFound, .lockHeld, .lockNotClaimed, .guarded, .staleToken,
            .ownerNotSpecified, .ownedByNewerLease, .parentIsEphemeral, .readsTooLarge, .tooMuchWork, .messageTooLarge,
            .unauthenticated, .forbidden, .accessRule, .sessionMoved, .serviceRule, .etcdRule, .clocksDisagree,
            .runInFuture, .runInProgress, .overQuota:
            return .problem("\(operation) was refused: \(refusal)")
        }
        return .answered(HistoryTerm.refused(word), revision: outcome.revision, shown: shown)
    }

    /// Checks that the limit named in a refusal was in force and that the request exceeds it. Returns the violation, if
    /// any.
    private func wrong(
        _ refusal: Refusal, of operation: Operation, _ pending: PendingOperation, _ all: ClientObservations
    ) -> String? {
        guard let setting = refusal.setting, let limit = refusal.number,
            all.settings.isPossible(setting, limit, since: pending.invoked)
        else { return "a limit that was not in force: \(refusal)" }
        let isRight =
            switch (refusal.code, setting) {
            case (.tooLarge, .valueBytesMax): UInt64(operation.valueBytesMost) > limit
            case (.tooLarge, .keyBytesMax): UInt64(operation.keyBytesMost) > limit
            case (.limitExceeded, .keyLevelsMax): UInt64(operation.levelsMost) > limit
            case (.limitExceeded, .nodesChangedMax), (.noSpace, .stateNodesMax), (.noSpace, .stateBytesMax): true
            case (.overloaded, .clientsMax), (.overloaded, .clientOpenMax): pending.isLibraryCall
            case (.overloaded, .idempotencyKeysMax): !pending.isLibraryCall && pending.retry != .none
            case (.overloaded, .idempotencyBytesMax): pending.retry != .none
            default: false
            }
        guard all.asked.mayReach(setting, limit) else { return "a limit that nobody can have reached: \(refusal)" }
        return isRight ? nil : "a limit that does not apply: \(refusal) of \(operation)"
    }
}

extension SimulatedClient.PendingOperation {
    var isLibraryCall: Bool {
        if case .client = retry { return true }
        return false
    }
}

extension Outcome {
    /// Whether this is an `overloaded` refusal, which the idempotency tables do not store.
    fileprivate var isUnstored: Bool {
        if case .refused(let refusal) = verdict { return refusal.code == .overloaded }
        return false
    }

    /// Whether this outcome is a faithful replay of `first`.
    fileprivate func repeats(_ first: Outcome) -> Bool {
        guard replayed, revision == first.revision else { return false }
        switch (verdict, first.verdict) {
        case (.applied(let results), .applied(let others)):
            guard results.count == 1, others.count == 1 else { return false }
            let node = results[0].node
            return results[0].status == others[0].status && results[0].key == others[0].key
                && results[0].number == others[0].number
                && (valuesOmitted || first.valuesOmitted || node == others[0].node)
        case (.refused(let refusal), .refused(let other)):
            return refusal.code == other.code && refusal.key == other.key && refusal.number == other.number
                && refusal.setting == other.setting
                && (valuesOmitted || first.valuesOmitted || refusal.node == other.node)
        case (.applied, .refused), (.refused, .applied): return false
        }
    }
}

extension Operation {
    /// Returns the key that the operation writes, if any. For a sequential create, `number` completes the name.
    fileprivate func resultKey(number: Int64?) -> Key? {
        switch self {
        case .put(let put): return put.key
        case .increment(let increment): return increment.key
        case .delete(let delete): return delete.key
        case .createSequential(let create):
            guard let number else { return nil }
            let digits = Array(String(number).utf8)
            let zeros = [UInt8](repeating: UInt8(ascii: "0"), count: max(0, Int(create.width) - digits.count))
            return Key(create.parent.bytes + [Key.separator] + create.prefix + zeros + digits)
        case .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access,
            .transaction, .topic, .lease, .lock, .pathGuard, .service, .expireNodes, .zooKeeper, .etcd, .consul,
            .capacity:
            return nil
        }
    }

    /// The largest value that the operation can write, in bytes. A counter has at most twenty characters.
    fileprivate var valueBytesMost: Int {
        switch self {
        case .put(let put): put.value?.count ?? 0
        case .createSequential(let create): create.value?.count ?? 0
        case .increment: 20
        case .delete, .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access,
            .transaction, .topic, .lease, .lock, .pathGuard, .service, .expireNodes, .zooKeeper, .etcd, .consul,
            .capacity:
            0
        }
    }

    fileprivate var keyBytesMost: Int { resultKey(number: 0)?.bytes.count ?? 0 }
    fileprivate var levelsMost: Int { resultKey(number: 0)?.levels ?? 0 }

    /// Returns a limit that the result exceeds even at the highest value that the limit may have had since `position`.
    fileprivate func limitBroken(
        _ key: Key, _ result: OperationResult, _ settings: ObservedSettings, since position: Int
    ) -> Setting? {
        func isBroken(_ setting: Setting, _ number: Int) -> Bool {
            UInt64(number) > settings.highest(setting, since: position)
        }
        if case .delete = self {
            return isBroken(.nodesChangedMax, Int(result.number ?? 0)) ? .nodesChangedMax : nil
        }
        let valueBytes: Int =
            switch self {
            case .put, .createSequential: valueBytesMost
            case .increment: String(result.number ?? 0).utf8.count
            case .delete, .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo,
                .access, .transaction, .topic, .lease, .lock, .pathGuard, .service, .expireNodes, .zooKeeper, .etcd,
                .consul, .capacity:
                0
            }
        if isBroken(.valueBytesMax, valueBytes) { return .valueBytesMax }
        if isBroken(.keyBytesMax, key.bytes.count) { return .keyBytesMax }
        return isBroken(.keyLevelsMax, key.levels) ? .keyLevelsMax : nil
    }
}

extension ClientObservations.Answer {
    fileprivate init(_ outcome: Outcome) {
        switch outcome.verdict {
        case .applied: self = outcome.replayed ? .replayed : .ok
        case .refused(let refusal): self = ClientObservations.Answer(refusal.code)
        }
    }

    private init(_ code: RefusalCode) {
        self =
            switch code {
            case .notFound: .notFound
            case .parentNotFound: .parentNotFound
            case .notEmpty: .notEmpty
            case .revisionMismatch: .revisionMismatch
            case .alreadyExists: .alreadyExists
            case .limitExceeded: .limitExceeded
            case .overloaded: .overloadedTables
            case .idempotencyConflict: .idempotencyConflict
            case .clientExpired: .clientExpired
            case .conflict: .conflict
            case .noSpace: .noSpace
            case .tooLarge: .tooLarge
            case .invalidRequest, .superseded, .otherTerm, .memberChangeUnderWay, .memberKnown, .memberNotFound,
                .noVoterLeft, .noMemberChange, .memberChangeNotCancellable, .featureLevelTooLow, .memberInfoOutdated,
                .leaseExpired, .leaseNotFound, .lockHeld, .lockNotClaimed, .guarded, .staleToken, .ownerNotSpecified,
                .ownedByNewerLease, .parentIsEphemeral, .readsTooLarge, .tooMuchWork, .messageTooLarge,
                .unauthenticated, .forbidden, .accessRule, .sessionMoved, .serviceRule, .etcdRule, .clocksDisagree,
                .runInFuture, .runInProgress, .overQuota:
                .impossible
            }
    }
}
