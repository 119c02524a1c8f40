internal import CConcordLinux
internal import Glibc
internal import Synchronization

/// A subprocess started by this process.
package final class ChildProcess: Sendable {
    package enum ExitStatus: Equatable, Sendable {
        case exited(code: Int32)
        case killed(signal: Int32)
    }

    /// The descriptors to use as the child's standard streams. `nil` selects `/dev/null`.
    package struct StandardIO: Sendable {
        package var input: Int32?
        package var output: Int32?
        package var error: Int32?
        /// Whether the child stays in this process group. It can then ask for a password on the terminal, and gets Ctrl-C.
        package var sharesTerminal: Bool

        package init(input: Int32? = nil, output: Int32? = nil, error: Int32? = nil, sharesTerminal: Bool = false) {
            self.input = input
            self.output = output
            self.error = error
            self.sharesTerminal = sharesTerminal
        }
    }

    package let identifier: Int32
    /// A pidfd that becomes readable when the child exits, for use in an event loop.
    package let descriptor: Descriptor
    private let exitStatus = Mutex<ExitStatus?>(nil)

    /// Starts the executable at `path`. The child is killed when this process exits for any reason.
    /// - Parameter environment: entries of the form `NAME=value`.
    package init(
        path: String, arguments: [String], environment: [String] = ProcessEnvironment.entries,
        standard: StandardIO = StandardIO()
    ) throws(SystemError) {
        let path = path
        let answer: Result<Int32, SystemError> = ChildProcess.onSpawner {
            ChildProcess.awaited.withLock { awaited in
                let started = ChildProcess.spawn(
                    path: path, arguments: [path] + arguments, environment: environment, standard: standard)
                if case .success(let identifier) = started { awaited.insert(identifier) }
                return started
            }
        }
        identifier = try answer.get()
        let number = concord_pidfd(identifier)
        if number < 0 {
            // Without a pidfd the child cannot be awaited, so kill it.
            _ = concord_kill(identifier, SIGKILL)
            ChildProcess.awaited.withLock { [identifier] in _ = $0.remove(identifier) }
        }
        descriptor = Descriptor(owning: try checked(number, "watch the process \(identifier)"))
    }

    package func send(_ signal: ProcessSignal) {
        exitStatus.withLock { exitStatus in
            // Once the child is reaped, its process id may be reused.
            if exitStatus == nil { _ = concord_kill(identifier, signal.number) }
        }
    }

    /// Returns the exit status, or `nil` if the child is still running.
    package func poll() -> ExitStatus? {
        exitStatus.withLock { exitStatus in
            if let exitStatus { return exitStatus }
            var (exited, code): (Int32, Int32) = (0, 0)
            let result = ChildProcess.awaited.withLock { awaited in
                // Safe: both variables outlive the call.
                let result = unsafe concord_reap(identifier, 0, &exited, &code)
                if result > 0 { awaited.remove(identifier) }
                return result
            }
            precondition(result >= 0, "the child was reaped elsewhere")
            if result > 0 { exitStatus = exited != 0 ? .exited(code: code) : .killed(signal: code) }
            return exitStatus
        }
    }

    /// Waits for the child to exit. Returns `nil` on timeout.
    package func wait(milliseconds: Int32) -> ExitStatus? {
        if let exitStatus = poll() { return exitStatus }
        _ = try? descriptor.waitReadable(milliseconds: milliseconds)
        return poll()
    }

    /// Kills the child and waits until it is gone.
    package func killAndWait() {
        send(.kill)
        while wait(milliseconds: 1000) == nil {}
    }

    /// Also kills what the child has started, unless that has left its process group.
    package func killGroupAndWait() {
        exitStatus.withLock { if $0 == nil { _ = concord_kill(-identifier, SIGKILL) } }
        killAndWait()
    }

    /// Keeps children from inheriting `CAP_NET_BIND_SERVICE` as an ambient capability, while this process still has it.
    /// Each thread has its own capabilities, so call this before starting any.
    package static func withholdLowPorts() { concord_withhold_low_ports() }

    /// The children whose exit status their owner has yet to take.
    private static let awaited = Mutex<Set<Int32>>([])

    /// The first process of a container inherits every orphan, which stays a zombie until that process waits for it.
    /// This does so from now on, on a thread that inherits the caller's blocked signals. In other processes it does nothing.
    package static func reapOrphans() { _ = reaper }

    private static let reaper: Void = {
        guard getpid() == 1 else { return }
        try? Thread.start(name: "reaper") {
            while true {
                if !reapOrphan() { usleep(100_000) }
            }
        }.detach()
    }()

    /// Waits until a child has ended. Returns false if there is no child, or if this one has an owner.
    private static func reapOrphan() -> Bool {
        // Safe: the variable outlives the call, which fills in the fields of SIGCHLD.
        var ended = unsafe siginfo_t()
        guard unsafe waitid(P_ALL, 0, &ended, WEXITED | WNOWAIT) == 0 else { return false }
        let identifier = unsafe ended._sifields._sigchld.si_pid
        return awaited.withLock { !$0.contains(identifier) && waitpid(identifier, nil, WNOHANG) > 0 }
    }

    // PR_SET_PDEATHSIG kills a child when the *thread* that started it exits, so all children are started from one
    // thread that never exits.
    private typealias Job = @Sendable () -> Void

    private static let spawner: Mailbox<Job>? = {
        guard let wakeup = try? Wakeup() else { return nil }
        let jobs = Mailbox<Job>(waking: wakeup)
        let thread = try? Thread.start(name: "spawner") {
            while true {
                for job in jobs.waitAndTakeAll() { job() }
            }
        }
        return thread == nil ? nil : jobs
    }()

    private static func onSpawner(
        _ body: @escaping @Sendable () -> Result<Int32, SystemError>
    ) -> Result<Int32, SystemError> {
        guard let spawner, let wakeup = try? Wakeup() else {
            return .failure(SystemError(operation: "start a program", text: "no thread or descriptor is left"))
        }
        let answers = Mailbox<Result<Int32, SystemError>>(waking: wakeup)
        spawner.post { answers.post(body()) }
        return answers.waitAndTakeAll()[0]
    }

    private static func spawn(
        path: String, arguments: [String], environment: [String], standard: StandardIO
    ) -> Result<Int32, SystemError> {
        var identifier: Int32 = -1
        // Safe: the copied strings are freed after the call, the arrays end with a null pointer, and the variable
        // outlives the call.
        var argumentPointers = unsafe arguments.map { unsafe strdup($0) }
        var environmentPointers = unsafe environment.map { unsafe strdup($0) }
        unsafe argumentPointers.append(nil)
        unsafe environmentPointers.append(nil)
        defer {
            unsafe argumentPointers.forEach { unsafe free($0) }
            unsafe environmentPointers.forEach { unsafe free($0) }
        }
        let result = unsafe concord_spawn(
            path, argumentPointers, environmentPointers, standard.input ?? -1, standard.output ?? -1,
            standard.error ?? -1, 1, standard.sharesTerminal ? 1 : 0, &identifier)
        return result < 0
            ? .failure(SystemError(code: -result, operation: "start \(path)")) : .success(identifier)
    }
}
