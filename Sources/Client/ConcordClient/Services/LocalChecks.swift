import ConcordModel
import Synchronization

/// Runs the checks of one registration that are closures, and keeps their statuses.
final class LocalChecks: Sendable {
    private let checks: [ServiceCheck]
    private let environment: ClientEnvironment
    private let state = Mutex(State())

    private struct State {
        /// The result that last changed each check's status, by name.
        var results: [String: CheckResult] = [:]
        var onChange: OneShot?
        /// `nil` until `start`.
        var tasks: [Task<Void, Never>]?
    }

    init(_ checks: [ServiceCheck], _ environment: ClientEnvironment) {
        self.checks = checks
        self.environment = environment
    }

    /// Starts the rounds, unless they have been started before.
    func start() {
        state.withLock { state in
            guard state.tasks == nil else { return }
            state.tasks = checks.compactMap { check in
                guard case .local(let test) = check.kind else { return nil }
                return Task { await self.repeatRounds(of: check, test) }
            }
        }
    }

    /// Cancels the rounds. It does not wait for them, because a closure may hang.
    func stop() {
        for task in state.withLock({ $0.tasks }) ?? [] { task.cancel() }
    }

    /// Returns the checks that have a status, and fires `change` when one changes.
    func results(until change: OneShot) -> [(name: String, result: CheckResult)] {
        state.withLock { state in
            state.onChange = change
            return checks.compactMap { check in state.results[check.name].map { (check.name, $0) } }
        }
    }

    /// Returns the check with an initial status that keeps the instance listed or unlisted, as its latest result does.
    func resumed(_ check: ServiceCheck) -> ServiceCheck {
        guard let status = state.withLock({ $0.results[check.name]?.status }) else { return check }
        var check = check
        // A warning is left to the report, which would otherwise be a repetition and lose its reason.
        check.initialStatus = status.isGood ? .passing : .failing
        return check
    }

    private func repeatRounds(of check: ServiceCheck, _ test: @escaping ServiceCheck.Test) async {
        var damper = StatusDamper(fall: check.fall, rise: check.rise)
        var overdue: Attempt?
        while !Task.isCancelled {
            let begun = environment.now()
            let result = await round(test, within: check.timeout + check.timeoutSlack, &overdue)
            if !Task.isCancelled, let result, damper.changes(by: result.status, at: environment.now()) {
                let change = state.withLock { state in
                    state.results[check.name] = result
                    return state.onChange
                }
                change?.fire()
                check.onChange?(result)
            }
            await environment.sleep(max(.zero, begun + check.interval - environment.now()))
        }
    }

    /// - Parameter overdue: an earlier call that outlasted its timeout. The next call starts only after it has ended.
    /// - Returns: `nil` if the round says nothing about the instance.
    private func round(
        _ test: @escaping ServiceCheck.Test, within timeout: Duration, _ overdue: inout Attempt?
    ) async -> CheckResult? {
        let late = CheckResult(.failing, reason: "no result within \(timeout.clampedMilliseconds) ms")
        if let overdue, await !overdue.ends(within: timeout, environment) { return late }
        guard !Task.isCancelled else { return nil }
        let attempt = Attempt()
        let task = Task { attempt.end(await test()) }
        overdue = await attempt.ends(within: timeout, environment) ? nil : attempt
        task.cancel()
        return overdue == nil ? attempt.result : late
    }
}

/// One call of a check's closure. Unlike a task, it can be waited for with a timeout.
private final class Attempt: Sendable {
    private let state = Mutex((hasEnded: false, result: CheckResult?.none, waiter: OneShot?.none))

    var result: CheckResult? { state.withLock { $0.result } }

    func end(_ result: CheckResult?) {
        let waiter = state.withLock { state in
            state.hasEnded = true
            state.result = result
            return state.waiter
        }
        waiter?.fire()
    }

    func ends(within timeout: Duration, _ environment: ClientEnvironment) async -> Bool {
        let waiter = OneShot()
        let hasEnded = state.withLock { state in
            state.waiter = waiter
            return state.hasEnded
        }
        if hasEnded { return true }
        let timer = Task {
            await environment.sleep(timeout)
            waiter.fire()
        }
        await waiter.wait()
        timer.cancel()
        return state.withLock { $0.hasEnded }
    }
}

/// Turns the results of rounds into a status that does not flap, by the rules that the members apply to their probes.
private struct StatusDamper {
    private let fall: Int
    private let firstRise: Int
    private var rise: Int
    private var status: HealthStatus?
    private var recoveredAt: Duration?
    /// The rounds in a row that disagree with `status` about being listed.
    private var opposingCount = 0
    /// The rounds in a row that warn while the status is `passing`, or the reverse.
    private var differingCount = 0

    init(fall: Int, rise: Int) {
        self.fall = fall
        self.firstRise = rise
        self.rise = rise
    }

    /// Counts a round, and returns whether its result becomes the status.
    mutating func changes(by result: HealthStatus, at now: Duration) -> Bool {
        if let status {
            opposingCount = result.isGood == status.isGood ? 0 : opposingCount + 1
            differingCount = result.isGood == status.isGood && result != status ? differingCount + 1 : 0
            let needed = !status.isGood ? rise : result == .passing ? firstRise : fall
            guard max(opposingCount, differingCount) >= needed else { return false }
            if !status.isGood { recoveredAt = now }
            if !result.isGood {
                let isFlapping = recoveredAt.map { now - $0 < .milliseconds(HealthLimits.flappingMilliseconds) }
                rise = isFlapping == true ? min(2 * rise, HealthLimits.rounds.upperBound) : firstRise
            }
        }
        status = result
        opposingCount = 0
        differingCount = 0
        return true
    }
}
