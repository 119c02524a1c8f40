import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Finds what an operation does without any limit, and judges by that whether the limits must let it pass.
extension StateScenario {
    private struct Effect {
        let operation: Operation
        let outcome: Outcome
        let after: StateMachine
        /// The names of the keys that it changes, and of those that it does not delete.
        let changed: [[UInt8]]
        let written: [[UInt8]]
    }

    /// A limit, as a refusal names it. That of the state has no prefix.
    private struct Bound: Equatable {
        var prefix: Key?
        var setting: Setting?
        var limit: UInt64?
    }

    /// Tries an operation under the present limits, under a quota in debt, and under limits that it just meets or misses.
    func checkAdmission(of operation: Operation) throws {
        guard let effect = try effect(of: operation) else { return }
        try checkVerdict(on: effect)
        try aside {
            try liftLimits()
            let prefixes = StateScenario.prefixes.filter { prefix in
                effect.changed.contains { StateContents.covers(Array(prefix.utf8), $0) }
            }
            let limited: [String?] = prefixes.filter { _ in chance(60) } + (chance(70) ? [nil] : [])
            var tight: [Operation] = []
            for prefix in limited {
                let (old, new) = (size(of: prefix, in: state), size(of: prefix, in: effect.after))
                let (bytes, keys) = (new.bytes > old.bytes ? new.bytes : 1, new.keys > old.keys ? new.keys : 1)
                try must(limit(prefix, bytes: bytes, keys: keys))
                if bytes > 1 { tight.append(limit(prefix, bytes: bytes - 1, keys: keys)) }
                if keys > 1 { tight.append(limit(prefix, bytes: bytes, keys: keys - 1)) }
            }
            try checkVerdict(on: effect)
            guard !tight.isEmpty else { return }
            try must(draw(tight))
            try checkVerdict(on: effect)
        }
        guard !effect.changed.isEmpty, chance(40) else { return }
        try aside {
            try liftLimits()
            let writes: [(String, Operation)] = [
                ("/", put("/z")), ("etcd:", etcd(.put(EtcdPut([1], [])))), ("services:/", register(instance("z"))),
                ("consul:", .consul(.transaction([ConsulStep(.set, [1])]))),
            ]
            for (space, write) in writes where effect.changed.contains(where: { $0.starts(with: space.utf8) }) {
                try must(.setQuota(of: space, pace: 1))
                apply(write)
            }
            if let effect = try self.effect(of: operation) { try checkVerdict(on: effect) }
        }
    }

    private func limit(_ prefix: String?, bytes: UInt64, keys: UInt64) -> Operation {
        prefix.map { .setQuota(of: $0, bytes: bytes, keys: keys) }
            ?? .changeSettings([SettingValue(.stateBytesMax, bytes), SettingValue(.stateNodesMax, keys)])
    }

    private func liftLimits() throws {
        for use in state.quotas { try must(.capacity(.setQuota(Quota(use.quota.prefix)))) }
        if state.room != .unlimited { try must(.capacity(.setRoom(.unlimited))) }
    }

    /// `checkUsage` compares these figures with the image.
    private func size(of prefix: String?, in state: StateMachine) -> Usage {
        let answer = state.answer(.capacity(.usage(prefix.map { KeyPrefix($0) }, limit: 0)))
        return if case .capacity(.usage(let total, _)) = answer { total } else { Usage() }
    }

    /// Returns `nil` if the operation fails anyway, or if a container that goes at once hides what it needed.
    private func effect(of operation: Operation) throws -> Effect? {
        if case .capacity = operation { return nil }
        return try aside {
            try liftLimits()
            let (before, outcome) = (state.revision, apply(operation))
            guard refusal(outcome) == nil, state.revision == outcome.revision else { return nil }
            if case .failed = outcome.znodeResults.first { return nil }
            let events = state.events(after: before, limit: .max)
            return Effect(
                operation: operation, outcome: outcome, after: state,
                changed: events.compactMap { StateContents.name(of: $0.key) },
                written: events.compactMap { $0.kind == .put ? StateContents.name(of: $0.key) : nil })
        }
    }

    private func checkVerdict(on effect: Effect) throws {
        let (exceeded, isSure) = bounds(exceededBy: effect)
        let (outcome, after) = aside { (apply(effect.operation), state) }
        var about: String { "\(outcome) for \(effect.operation) under \(state.quotas) and \(limitsInForce)" }
        let refusal = refusal(outcome)
        var code = refusal?.code
        if case .failed(_, let error) = outcome.znodeResults.first {
            code = error == .overQuota ? .overQuota : error == .quotaExceeded ? .noSpace : .conflict
        }
        guard let code else {
            try require(exceeded.isEmpty, "\(about) exceeds \(exceeded)")
            return try checkAdmitted(effect, outcome, after, about)
        }
        try require([.overQuota, .noSpace].contains(code) && (!exceeded.isEmpty || !isSure), "\(about), which fits")
        let traces = [state, after].map { [$0.revision.rawValue, $0.stateBytes, $0.nodesCount, $0.eventsMade] }
        try require(traces[0] == traces[1] && state.quotas == after.quotas, "\(about) leaves a trace")
        guard isSure, !hasSteps(effect.operation) else { return }
        let named = Bound(prefix: refusal?.lock, setting: refusal?.setting, limit: refusal?.number)
        let isNamed = exceeded.contains { ($0.prefix == nil) == (code == .noSpace) && (refusal == nil || $0 == named) }
        try require(isNamed, "\(about) names none of \(exceeded)")
    }

    private var limitsInForce: [UInt64] { [state.setting(.stateBytesMax), state.setting(.stateNodesMax)] }

    /// An operation that is let in does what it does without limits, except that it may drop a reason.
    private func checkAdmitted(
        _ effect: Effect, _ outcome: Outcome, _ after: StateMachine, _ about: @autoclosure () -> String
    ) throws {
        switch effect.operation {
        case .service(.setDraining(_, _, true, _)), .consul(.maintain(_, .some, .some)):
            let draining = [after, effect.after].map(\.drainingInstancesCount)
            try require(draining[0] == draining[1], "\(about()) drains nothing")
            let isShared = state.featureLevel >= CapacityLimits.sharesFeatureLevel
            let hasGrown = zip(after.quotas, state.quotas).contains {
                $0.quota.bytesMax > 0 && $0.bytes > max($1.bytes + 8, $0.quota.bytesMax)
            }
            try require(!isShared || !hasGrown, "\(about()) keeps a reason that does not fit")
        // The reason of a status gives way in a full state.
        case .service(.report), .service(.changeHealth), .service(.machine), .lease(.expire):
            try require(outcome == effect.outcome, "\(about()), not \(effect.outcome)")
        default:
            let isSame = outcome == effect.outcome && after.stateBytes == effect.after.stateBytes
            try require(isSame, "\(about()), not \(effect.outcome)")
        }
    }

    // MARK: The rules

    /// - Returns: the limits that must refuse the operation, and whether no other may.
    private func bounds(exceededBy effect: Effect) -> (bounds: [Bound], isSure: Bool) {
        let hasShares = state.featureLevel >= CapacityLimits.sharesFeatureLevel
        var (keepsQuotas, keepsState, isSure) = (true, true, hasShares || !hasSteps(effect.operation))
        switch effect.operation {
        case .service(.setDraining(_, _, true, _)), .consul(.maintain(_, .some, .some)): return ([], hasShares)
        case .lease(.revoke), .lease(.expire), .lease(.evict), .service(.report), .service(.changeHealth),
            .service(.machine(.depart)), .consul(.destroySession), .zooKeeper(.openSession),
            .zooKeeper(.closeSession), .lock(.schedule(.finish)):
            return ([], true)
        // Below its level, the attributes that a node keeps through a transaction need no room.
        case .transaction where !hasShares && hasSteps(effect.operation): return ([], false)
        case .consul(.maintain) where !hasShares, .service(.machine), .consul(.maintain(_, nil, .some)):
            keepsQuotas = false
            keepsState = false
        // These ask for what they may need, which the episode on the reserve measures.
        case .etcd(.importing), .lock(.schedule): keepsState = false
        case .consul(.createSession(let session)): keepsState = session.machine == nil
        case .consul(.register(let registration)): keepsState = registration.nodeDocument == nil
        default: break
        }
        var bounds: [Bound] = []
        func add(_ prefix: KeyPrefix?, bytes: UInt64, keys: UInt64) {
            let (old, new) = (size(of: prefix?.text, in: state), size(of: prefix?.text, in: effect.after))
            let key = prefix.map { Key($0.stored) }
            if new.bytes > max(old.bytes, bytes) {
                bounds.append(Bound(prefix: key, setting: .stateBytesMax, limit: bytes))
            }
            if new.keys > max(old.keys, keys) {
                bounds.append(Bound(prefix: key, setting: .stateNodesMax, limit: keys))
            }
        }
        if keepsState { add(nil, bytes: limitsInForce[0], keys: limitsInForce[1]) }
        for use in state.quotas where keepsQuotas {
            let (quota, pace) = (use.quota, use.quota.writtenBytesPerMinuteMax)
            add(
                quota.prefix, bytes: quota.bytesMax == 0 ? .max : quota.bytesMax,
                keys: quota.keysMax == 0 ? .max : quota.keysMax)
            guard pace > 0, use.writtenBytes >= pace else { continue }
            switch isPaced(effect, under: Array(quota.prefix.text.utf8)) {
            case true?: bounds.append(Bound(prefix: Key(quota.prefix.stored), setting: .historyBytesMax, limit: pace))
            case false?: break
            case nil: isSure = false
            }
        }
        return (bounds, isSure && keepsState)
    }

    /// Whether a debt holds the operation back; `nil` for a transaction that may release a key.
    private func isPaced(_ effect: Effect, under prefix: [UInt8]) -> Bool? {
        let written = effect.written.filter { StateContents.covers(prefix, $0) }
        guard !written.isEmpty, state.featureLevel >= CapacityLimits.sharesFeatureLevel else {
            if case .consul(.register) = effect.operation, !written.isEmpty { return nil }
            return !written.isEmpty
        }
        guard case .consul(.transaction(let steps)) = effect.operation else { return true }
        guard steps.count == 1 else {
            let own = steps.filter { written.contains(Array("consul:".utf8) + $0.key) }
            return steps.contains { $0.verb == .deleteTree } || own.allSatisfy { $0.verb == .unlock } ? nil : true
        }
        let isLarge = 26 + steps[0].key.count + steps[0].value.count > 2048
        return steps[0].verb != .unlock || isLarge && effect.after.stateBytes > state.stateBytes
    }

    /// Such an operation may pass a limit on its way, and end within it.
    private func hasSteps(_ operation: Operation) -> Bool {
        if case .consul(.register) = operation { true } else { operation.isBulk }
    }
}
