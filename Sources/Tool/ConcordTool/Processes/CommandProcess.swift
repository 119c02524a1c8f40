import CConcordProcess
import ConcordClient
import Foundation
import Synchronization

/// Runs the child command and forwards signals to it. A process may have only one instance.
///
/// The child counts as running until its last descendant has ended, unless it exits and may leave daemons.
final class CommandProcess: Sendable {
    enum Ending: Sendable {
        case exited(code: Int32)
        case killed(signal: Int32)
        /// `exec` failed with this `errno`.
        case notFound(Int32)
        /// `fork` or `pipe` failed with this `errno`.
        case notStarted(Int32)

        /// The exit code, following shell conventions.
        var code: Int32 {
            switch self {
            case .exited(let code): code
            case .killed(let signal): 128 + signal
            case .notFound(let error): error == ENOENT ? 127 : 126
            case .notStarted: Tool.wrapperFailure
            }
        }
    }

    /// How much longer the child may safely run.
    struct Allowance: Sendable {
        /// The part of the remaining time that is reserved for shutdown, between SIGTERM and SIGKILL.
        var grace: Duration
        var left: @Sendable () -> Duration

        /// When the watchdog kills the child, unless this process extends the time. The clock is read first, so that a
        /// pause between the two readings can only make the deadline earlier.
        fileprivate func deadline() -> Int64? {
            let now = concord_clock_ms()
            let left = left()
            return left > grace ? now + (left - grace).milliseconds : nil
        }
    }

    private struct State {
        var isRunning = false
        var ending: Ending?
        var waiters: [CheckedContinuation<Ending?, Never>] = []
        /// The first termination signal received before the child started.
        var interruption: Int32?
        var allowance: Allowance?
        /// Whether the allowance has been cut to the grace period.
        var isLimited = false
        /// Whether SIGTERM has been sent to the child.
        var isTerminated = false
        var isOverdue = false
        /// Whether a signal has asked this process to stop. SIGHUP to a running child usually means "reload" instead.
        var isStopRequested = false
        /// The first such signal that came while the child was running.
        var stopSignal: Int32?
        var onSignal: @Sendable (Int32) -> Bool = { _ in false }
    }

    private let state = Mutex(State())

    /// Installs the process-wide signal handlers.
    init(leavesDaemons: Bool = true) throws(ConcordError) {
        if !leavesDaemons { concord_command_await_descendants() }
        let result = concord_command_catch_signals()
        guard result == 0 else {
            throw ConcordError(
                .invalidArgument, detail: "signals cannot be caught: \(CommandCalls.text(ofError: -result))")
        }
        let thread = Foundation.Thread { [self] in
            while true { turn() }
        }
        thread.name = "command"
        thread.start()
    }

    /// Calls `handler` for each termination signal, including one that has already arrived. If the handler returns
    /// true, the signal is not forwarded to the child.
    func onSignal(_ handler: @escaping @Sendable (Int32) -> Bool) {
        let interruption = state.withLock { state in
            state.onSignal = handler
            return state.interruption
        }
        if let interruption { _ = handler(interruption) }
    }

    /// A termination signal received before the child started. Once this is set, the child is never started.
    var interruption: Int32? { state.withLock { $0.interruption } }

    /// Whether SIGTERM has been sent to the child, either forwarded or by `terminate`.
    var isTerminated: Bool { state.withLock { $0.isTerminated } }

    /// Whether the child was still running at its time limit.
    var isOverdue: Bool { state.withLock { $0.isOverdue } }

    /// The signal that has asked the child to stop, if any.
    var stopSignal: Int32? { state.withLock { $0.stopSignal } }

    /// Whether the child has exited of its own accord, and only its descendants keep the job running.
    var lingers: Bool { state.withLock { _ in concord_command_lingers() != 0 } }

    var hasStarted: Bool { state.withLock { $0.isRunning || $0.ending != nil } }

    /// Starts the child, unless a termination signal has already arrived.
    /// - Parameter variables: added to the inherited environment.
    func start(_ words: [String], variables: [(name: String, value: String)], allowance: Allowance? = nil) {
        // Call `left` outside the mutex: if the lease has expired, it may call `terminate`.
        let deadline = allowance.map { $0.deadline() }
        state.withLock { state in
            guard state.interruption == nil else { return }
            if let deadline {
                guard let deadline else { return state.ending = .notStarted(ETIMEDOUT) }
                concord_command_allow(deadline)
            }
            for word in words { CommandCalls.add(argument: word) }
            for (name, value) in variables { CommandCalls.add(variable: name, value) }
            let result = concord_command_start()
            if result <= -10_000 {
                state.ending = .notFound(-result - 10_000)
            } else if result < 0 {
                state.ending = .notStarted(-result)
            } else {
                state.isRunning = true
                state.allowance = allowance
            }
        }
        concord_command_wake()
    }

    /// Forgets the child that has exited, so that `start` can be called again.
    /// - Returns: false if a signal has asked this process to stop, or the child has exited of its own accord.
    func prepareRestart() -> Bool {
        state.withLock { state in
            guard !state.isRunning, !state.isStopRequested, !state.isOverdue else { return false }
            if case .exited = state.ending, !state.isTerminated { return false }
            state = State(onSignal: state.onSignal)
            concord_command_reset()
            return true
        }
    }

    /// Forgets the child however it has ended, for the next run of a schedule.
    /// - Returns: false if a signal has asked this process to stop, or the user has interrupted the child.
    func prepareNext() -> Bool {
        state.withLock { state in
            guard !state.isRunning, !state.isStopRequested else { return false }
            if case .killed(SIGINT) = state.ending, concord_command_had_terminal() != 0 { return false }
            state = State(onSignal: state.onSignal)
            concord_command_reset()
            return true
        }
    }

    /// Waits for the child to exit.
    func waitForEnd() async -> Ending {
        while true {
            if let ending = await wait() { return ending }
        }
    }

    /// Waits for the child to exit. Returns `nil` if interrupted by `wakeWaiters`.
    func wait() async -> Ending? {
        await withCheckedContinuation { continuation in
            let ending = state.withLock { state in
                if let interruption = state.interruption { return Ending?.some(.killed(signal: interruption)) }
                if state.ending == nil { state.waiters.append(continuation) }
                return state.ending
            }
            if let ending { continuation.resume(returning: ending) }
        }
    }

    func wakeWaiters() {
        let waiters = state.withLock { state in
            defer { state.waiters = [] }
            return state.waiters
        }
        for waiter in waiters { waiter.resume(returning: nil) }
    }

    /// Sends SIGTERM to all descendants. With an allowance, SIGKILL follows after the grace period. Without one,
    /// SIGTERM is not repeated, because many programs abort a graceful shutdown on a second signal.
    /// - Parameter isOverdue: whether the reason is the time limit.
    func terminate(isOverdue: Bool = false) {
        state.withLock { state in
            guard state.isRunning else { return }
            if isOverdue { state.isOverdue = true }
            if let allowance = state.allowance {
                state.isLimited = true
                concord_command_limit(allowance.grace.milliseconds)
            } else if state.isTerminated {
                return
            }
            state.isTerminated = true
            concord_command_send(SIGTERM)
            concord_command_send(SIGCONT)
        }
    }

    // MARK: Signal thread

    private func turn() {
        let waiting = state.withLock { $0.isRunning ? $0.allowance : nil }
        let pause = waiting.map { Int32(clamping: min(10_000, max(50, $0.grace.milliseconds / 2))) } ?? -1
        let signal = concord_command_next_signal(pause)
        if signal != 0 { take(signal) }
        // Call `left` outside the mutex: if the lease has expired, it may call `terminate`.
        let deadline = state.withLock { $0.isRunning ? $0.allowance : nil }?.deadline()
        let ended = state.withLock { state -> ([CheckedContinuation<Ending?, Never>], Ending)? in
            guard state.isRunning else { return nil }
            guard let ending = CommandCalls.ending() else {
                if let deadline, !state.isLimited { concord_command_allow(deadline) }
                return nil
            }
            state.isRunning = false
            state.ending = ending
            defer { state.waiters = [] }
            return (state.waiters, ending)
        }
        if let (waiters, ending) = ended {
            for waiter in waiters { waiter.resume(returning: ending) }
        }
    }

    private func take(_ signal: Int32) {
        let isEnd = [SIGHUP, SIGINT, SIGQUIT, SIGTERM].contains(signal)
        let (isRunning, onSignal) = state.withLock { state in
            if isEnd, !state.isRunning, state.ending == nil, state.interruption == nil { state.interruption = signal }
            if isEnd, signal != SIGHUP || !state.isRunning { state.isStopRequested = true }
            if isEnd, signal != SIGHUP, state.isRunning { state.stopSignal = state.stopSignal ?? signal }
            return (state.isRunning, state.onSignal)
        }
        if isEnd, onSignal(signal) { return }
        if isRunning {
            state.withLock { state in
                if signal == SIGTERM { state.isTerminated = true }
                concord_command_send(signal)
            }
        } else if signal == SIGTSTP {
            concord_stop_like_terminal()
        }
    }
}

extension Duration {
    /// The duration, truncated to whole milliseconds.
    var milliseconds: Int64 { Int64(self / .milliseconds(1)) }
}

extension Tool {
    /// The exit code when concord itself fails, chosen not to collide with the child's usual exit codes.
    static let wrapperFailure: Int32 = 125
    /// The exit code when the child was stopped because of `--max-time`.
    static let overdue: Int32 = 123

    /// Makes SIGTERM and its like end this process also if it is the first one of a container.
    package static func obeySignalsAsInit() { concord_obey_signals_as_init() }
}
