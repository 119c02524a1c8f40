import ConcordModel

/// The compact stored form of an outcome. The rest is rebuilt from the retried operation and the history.
struct StoredOutcome: Equatable, Sendable {
    enum Verdict: Equatable, Sendable {
        case applied(OperationResult.Status)
        case refused(RefusalCode)

        var byte: UInt8 {
            switch self {
            case .applied(let status): status.rawValue
            case .refused(let code): 0x80 | code.rawValue
            }
        }

        init?(byte: UInt8) {
            if byte & 0x80 != 0 {
                guard let code = RefusalCode(rawValue: byte & 0x7F) else { return nil }
                self = .refused(code)
            } else {
                guard let status = OperationResult.Status(rawValue: byte) else { return nil }
                self = .applied(status)
            }
        }
    }

    /// The result of one of the operations nested in a command.
    struct StepResult: Equatable, Sendable {
        let number: Int64?
        let status: OperationResult.Status
        let step: UInt16
    }

    let revision: UInt64
    let verdict: Verdict
    /// The numeric field of the result or refusal.
    let number: UInt64?
    let setting: Setting?
    /// Whether the outcome was already a replay of a client retry when it was stored under an origin.
    let wasReplay: Bool
    /// The results after the command's own. Most commands have none, and an empty array allocates nothing.
    var stepResults: [StepResult] = []

    var stepResultsBytes: UInt64 { UInt64(stepResults.count) * StateLimits.stepResultBytes }

    init(revision: UInt64, verdict: Verdict, number: UInt64?, setting: Setting?, wasReplay: Bool) {
        (self.revision, self.verdict, self.number, self.setting) = (revision, verdict, number, setting)
        self.wasReplay = wasReplay
    }

    init(_ outcome: Outcome) {
        revision = outcome.revision.rawValue
        wasReplay = outcome.replayed
        switch outcome.verdict {
        case .applied(let results):
            precondition(!results.isEmpty, "an applied command has no result")
            verdict = .applied(results[0].status)
            number = results[0].number.map { UInt64(bitPattern: $0) }
            setting = nil
            guard results.count > 1 else { return }
            stepResults = results.dropFirst().map { result in
                guard let step = result.step else { preconditionFailure("a further result names no step") }
                return StepResult(number: result.number, status: result.status, step: step)
            }
        case .refused(let refusal):
            verdict = .refused(refusal.code)
            number = refusal.number
            setting = refusal.setting
            if let step = refusal.step { stepResults = [StepResult(number: nil, status: .stepRefused, step: step)] }
        }
    }
}

// MARK: - Building and replaying outcomes

extension Operation {
    /// Returns the key reported in a result: the requested key, or the generated one for a sequential create.
    @inline(__always) func namedKey(status: OperationResult.Status, number: Int64?) -> Key {
        if case .put(let put) = self { return put.joined }
        if case .createSequential(let create) = self, status == .created {
            return Tree.sequentialKey(create, number: number ?? 0)
        }
        return target ?? .root
    }

    func namedKey(refusal code: RefusalCode) -> Key? {
        if code == .parentNotFound, case .createSequential = self { return target }
        return code == .parentNotFound ? target?.parent : target
    }

    /// The most results that follow the command's own.
    var stepsCount: Int {
        switch self {
        case .transaction(let transaction): transaction.stepsCount
        case .lock(.schedule(.start)): 1
        case .lock(.schedule(.startOccurrence)): RunAnswer.stepsMax
        default: 0
        }
    }

    /// Returns the key reported in a refusal, which for a transaction is that of the refused step.
    fileprivate func namedKey(refusal code: RefusalCode, step: UInt16?) -> Key? {
        if let step, case .zooKeeper(.importNodes(let nodes, _)) = self, step < nodes.count {
            return Operation.put(PutOperation(key: nodes[Int(step)].key, value: nil)).namedKey(refusal: code)
        }
        if let step, case .undo(let undo) = self, step < undo.steps.count { return undo.steps[Int(step)].key }
        guard let step, case .transaction(let transaction) = self else { return namedKey(refusal: code) }
        switch transaction.step(at: step) {
        case .write(let operation, _): return operation.namedKey(refusal: code)
        case .get(let key): return key
        case .list(let listing): return listing.key
        case nil: return nil
        }
    }

    /// The key the operation acts on; `nil` if it has none.
    private var target: Key? {
        switch self {
        case .put(let put): put.key
        case .createSequential(let create): create.parent
        case .increment(let increment): increment.key
        case .delete(let delete): delete.key
        case .lock(.acquire(let request)): request.lock
        case .lock(.release(let lock, _, _)): lock
        case .lock(.schedule(let operation)): operation.lock
        case .pathGuard(let change): change.path
        case .service(let change): change.instance?.key
        case .topic(let change): change.topic
        case .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access, .lease,
            .lock(.expireWaits), .transaction, .expireNodes, .zooKeeper, .etcd, .consul, .capacity, .undo, .sighting,
            .move:
            nil
        }
    }
}

extension OperationResult.Status {
    /// Whether a result with this status carries no node.
    fileprivate var isWithoutNode: Bool {
        switch self {
        case .created, .replaced, .deleted: false
        case .settingsChanged, .memberChangeBegun, .memberChangeCancelled, .memberInfoChanged, .leaseGranted,
            .leaseEnded, .lockGranted, .lockHeldAlready, .lockQueued, .lockReleased, .guardChanged, .accessChanged,
            .comparisonsHeld,
            .comparisonFailed, .found, .missing, .listed, .stepRefused, .published, .topicCreated, .topicChanged,
            .topicDeleted, .sessionResumed, .sessionWritten, .nodesImported, .nodesExpired, .healthChanged,
            .etcdChanged, .consulChanged, .runStarted, .runSkipped, .runBlocked, .scheduleChanged, .runEarly,
            .runDetail:
            true
        }
    }
}

extension RefusalCode {
    /// Whether the refusal includes the current node, as a failed condition does.
    var showsNode: Bool { self == .revisionMismatch || self == .alreadyExists }
}

extension StateMachine {
    /// Builds the outcome of a refusal from the current state.
    func outcome(_ refused: RefusalError, of operation: Operation, step: UInt16? = nil) -> Outcome {
        var refusal = Refusal(
            refused.code, key: operation.namedKey(refusal: refused.code, step: step), number: refused.number,
            setting: refused.setting)
        if refused.code.showsNode, let key = refusal.key {
            refusal.node = tree.currentVersion(key.bytes, key.bytes.count)?.node(key: key, withValue: true)
        }
        refusal.lock = refused.lock
        if let pool = refused.pool { refusal.share = senderShare(of: pool) }
        refusal.step = step
        if refused.code == .lockHeld, let lock = refusal.key { refusal.holder = lockView(lock).holder }
        return Outcome(revision: revision, verdict: .refused(refusal))
    }

    /// Rebuilds the original outcome for a retry, reading its nodes from the history at the original revision.
    func replay(_ stored: StoredOutcome, of operation: Operation) -> Outcome {
        var budget = StepBudget()
        let revision = stored.revision
        var outcome = Outcome(revision: Revision(revision), verdict: .applied([]), replayed: true)
        switch stored.verdict {
        case .applied(let status):
            let number = stored.number.map { Int64(bitPattern: $0) }
            let key = operation.namedKey(status: status, number: number)
            var result = OperationResult(status: status, key: key, node: nil, number: number)
            var steps: [OperationResult] = []
            if case .transaction(let transaction) = operation {
                (steps, outcome.valuesOmitted) = replaySteps(stored, of: transaction)
            } else if case .lock(.schedule) = operation {
                steps = stored.stepResults.map {
                    var detail = OperationResult(status: $0.status, key: .root, node: nil, number: $0.number)
                    detail.step = $0.step
                    return detail
                }
            } else if !status.isWithoutNode {
                (result.node, outcome.valuesOmitted) =
                    status == .deleted
                    ? deletedNode(key, at: revision, &budget)
                    : node(key, at: revision, withValue: operation.returnsValue, &budget)
            }
            outcome.verdict = .applied([result] + steps)
        case .refused(let code):
            let step = stored.stepResults.first?.step
            var refusal = Refusal(
                code, key: operation.namedKey(refusal: code, step: step), number: stored.number, setting: stored.setting
            )
            refusal.step = step
            if code.showsNode, let key = refusal.key {
                (refusal.node, outcome.valuesOmitted) = node(key, at: revision, withValue: true, &budget)
            }
            // Locks have no history. A later holder, which may be the caller itself, did not cause the refusal.
            if code == .lockHeld, let holder = refusal.key.flatMap({ lockView($0).holder }),
                holder.token <= outcome.revision
            {
                refusal.holder = holder
            }
            outcome.verdict = .refused(refusal)
        }
        return outcome
    }

    /// Returns the node as of `revision`. It is omitted if that revision is compacted or too expensive to reach.
    private func node(_ key: Key, at revision: UInt64, withValue: Bool, _ budget: inout StepBudget) -> (
        node: Node?, isOmitted: Bool
    ) {
        guard isRetained(revision) else { return (nil, true) }
        do throws(StepBudgetExceeded) {
            let version = try tree.version(of: key.bytes, key.bytes.count, at: revision, &budget)
            return (version?.node(key: key, withValue: withValue), false)
        } catch {
            return (nil, true)
        }
    }

    /// Returns the node deleted at `revision`, or `nil` if a batched delete removed only its descendants.
    private func deletedNode(_ key: Key, at revision: UInt64, _ budget: inout StepBudget) -> (
        node: Node?, isOmitted: Bool
    ) {
        guard revision >= tree.history.floor else { return (nil, true) }
        do throws(StepBudgetExceeded) {
            if try tree.version(of: key.bytes, key.bytes.count, at: revision, &budget) != nil { return (nil, false) }
            let version = try tree.version(of: key.bytes, key.bytes.count, at: revision - 1, &budget)
            return (version?.node(key: key, withValue: false), false)
        } catch {
            return (nil, true)
        }
    }
}
