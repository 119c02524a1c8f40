/// Checks a lock with fencing tokens: it has one holder at a time, tokens increase with each grant, and only a release
/// with the holder's token frees it.
///
/// A holder that may have lost the lock through lease expiry is recorded as a `release` of unknown outcome.
enum TokenLockChecker {
    static func check(
        _ operations: [RecordedOperation], limits: CheckLimits
    ) throws(InvalidOperation) -> Verdict {
        let history = try TokenLockHistory(operations)
        if let stray = history.releaseOfNothing {
            return .violation(HistoryViolation("A process released the lock without having requested it.", [stray]))
        }
        let search = LinearizabilitySearch(
            TokenLock(), initial: TokenLock.State(), calls: history.calls, limits: limits)
        switch search.run() {
        case .linearizable: return .valid
        case .unknown(let reason): return .unknown(reason)
        case .contradiction(let stuck):
            return .violation(
                HistoryViolation(
                    "No order of these operations respects real time and gives the lock to one holder at a time with "
                        + "rising tokens.", history.minimalCounterexample(stuck: stuck, limits: limits)))
        }
    }
}

private struct TokenLock: SequentialObject {
    struct State: Hashable {
        enum Holder: Hashable {
            case of(Int64)
            /// Held through an unanswered acquire. The value is the number of the requesting process.
            case ofUnknownToken(Int)
        }

        var holder: Holder?
        /// The last token granted, or its lowest possible value if it is unknown.
        var last: Int64?

        /// The lowest token that the next grant can have; `nil` when there is none.
        var next: Int64? {
            guard let last else { return .min }
            return last < .max ? last + 1 : nil
        }
    }

    enum Action: Hashable {
        case acquire(Int64)
        case acquireUnanswered(by: Int)
        case release(Int64)
        /// A release without a token, by a process whose acquire was not answered.
        case releaseOwn(by: Int)
    }

    func step(_ state: State, _ action: Action) -> State? {
        switch action {
        case .acquire(let token):
            guard state.holder == nil, let next = state.next, next <= token else { return nil }
            return State(holder: .of(token), last: token)
        case .acquireUnanswered(let process):
            guard state.holder == nil, let next = state.next else { return nil }
            return State(holder: .ofUnknownToken(process), last: next)
        case .release(let token):
            switch state.holder {
            case .of(token): return State(holder: nil, last: state.last)
            case .ofUnknownToken where state.last.map { $0 <= token } ?? true: return State(holder: nil, last: token)
            case .of, .ofUnknownToken, nil: return nil
            }
        case .releaseOwn(let process):
            return state.holder == .ofUnknownToken(process) ? State(holder: nil, last: state.last) : nil
        }
    }
}

private struct TokenLockHistory {
    private(set) var calls: [LinearizabilitySearch<TokenLock>.Call] = []
    private var operations: [RecordedOperation] = []
    /// The tokens that acquires returned.
    private var granted: Set<Int64> = []
    /// The first release without a token by a process that had never tried to acquire the lock.
    private(set) var releaseOfNothing: RecordedOperation?

    /// Drops unanswered acquires unless some release has an unknown or missing token. Without such a release, they
    /// could only block other acquires and never help to explain the history.
    init(_ recorded: [RecordedOperation]) throws(InvalidOperation) {
        var held: [HistoryValue: Int64] = [:]
        var unanswered: [(operation: RecordedOperation, process: Int)] = []
        var asked: [HistoryValue: Int] = [:]
        for operation in recorded where operation.outcome != .fail {
            let action: TokenLock.Action
            switch operation.function {
            case "acquire":
                let process = asked[operation.process] ?? asked.count
                asked[operation.process] = process
                guard operation.outcome == .ok else {
                    held[operation.process] = nil
                    unanswered.append((operation, process))
                    continue
                }
                guard let token = operation.result.int ?? operation.result["token"]?.int else {
                    throw InvalidOperation(operation, "a grant must return an integer token")
                }
                held[operation.process] = token
                granted.insert(token)
                action = .acquire(token)
            case "release":
                let given = operation.argument.int ?? operation.argument["token"]?.int
                if let token = given ?? held[operation.process] {
                    action = .release(token)
                } else {
                    // An unanswered release of an unanswered acquire can be dropped along with that acquire.
                    guard operation.outcome == .ok else { continue }
                    guard let process = asked[operation.process] else {
                        releaseOfNothing = releaseOfNothing ?? operation
                        continue
                    }
                    action = .releaseOwn(by: process)
                }
            default: throw InvalidOperation(operation, "the model lock supports only acquire and release")
            }
            add(action, operation)
        }
        guard calls.indices.contains(where: isReleaseOfAnUnknownToken) else { return }
        for acquire in unanswered { add(.acquireUnanswered(by: acquire.process), acquire.operation) }
    }

    private mutating func add(_ action: TokenLock.Action, _ operation: RecordedOperation) {
        let returned = operation.outcome == .ok ? operation.returned : .max
        calls.append(.init(action, invoked: operation.invoked, returned: returned))
        operations.append(operation)
    }

    private func isReleaseOfAnUnknownToken(_ call: Int) -> Bool {
        guard operations[call].outcome == .ok else { return false }
        switch calls[call].action {
        case .release(let token): return !granted.contains(token)
        case .releaseOwn: return true
        case .acquire, .acquireUnanswered: return false
        }
    }

    /// Shrinks by removing each grant together with its releases, which does not affect the other operations.
    func minimalCounterexample(stuck: Int, limits: CheckLimits) -> [RecordedOperation] {
        let end = calls[stuck].returned
        let parts = calls.indices.filter { calls[$0].invoked < end }
        var ofToken: [Int64: [Int]] = [:]
        for part in parts {
            if let token = token(of: part) { ofToken[token, default: []].append(part) }
        }
        let unanswered = parts.filter { if case .acquireUnanswered = calls[$0].action { true } else { false } }
        let dependencies = calls.indices.map { part in
            let others = token(of: part).flatMap { ofToken[$0] }?.filter { $0 != part } ?? []
            return isReleaseOfAnUnknownToken(part) ? others + unanswered : others
        }
        let shrinker = CounterexampleShrinker(dependencies: dependencies) { kept in
            let search = LinearizabilitySearch(
                TokenLock(), initial: TokenLock.State(), calls: kept.map { calls[$0].seen(at: end) },
                limits: limits.with(configurationsMax: 200_000))
            if case .contradiction = search.run() { return true }
            return false
        }
        return shrinker.shrink(parts, seed: stuck, limits: limits).map { operations[$0] }
    }

    private func token(of call: Int) -> Int64? {
        switch calls[call].action {
        case .acquire(let token), .release(let token): token
        case .acquireUnanswered, .releaseOwn: nil
        }
    }
}
