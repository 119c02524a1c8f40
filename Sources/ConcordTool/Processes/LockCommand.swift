import CConcordProcess
import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension ToolDeclaration {
    static let lockPath = Argument(
        "PATH", .text.named("PATH"), help: "The lock's path, such as /a/b. No node has to exist there.")
    static let command = Argument(
        "-- COMMAND…", .text, help: "The command and its arguments, passed on unchanged.")
    static let lockWait = OptionalFlag(
        "wait", short: "w", .duration(),
        help: "How long to wait for the lock; 0s tries once. Waits indefinitely by default.")
    static let ttl = Flag(
        "ttl", .duration(in: .seconds(1)...(.seconds(86_400))), default: "10s",
        help: "The lease's time to live. It limits how long the command survives a cluster outage, and how long the "
            + "lock stays held if this machine crashes. Use minutes for long jobs.")
    static let hold = OptionalFlag(
        "hold", .duration(in: .seconds(1)...(.seconds(86_400))),
        help: "Hold the lock for at least this long, even if the command exits sooner.")

    static let lock = CommandDeclaration(
        "lock", summary: "Runs a command while holding a lock.",
        discussion: """
            Exits with the command's exit code, or 128 + n if signal n killed it. Other exit codes: 124 timed out \
            waiting for the lock; 125 the lock was lost or concord itself failed; 126 the command is not executable; \
            127 the command was not found.

            Signals sent to concord are forwarded once to the command's process group. Under systemd, set \
            KillMode=mixed to avoid duplicates. If the lock is lost, the group gets SIGTERM, then SIGKILL before \
            anyone else can acquire the lock. A command suspended with Ctrl-Z loses the lock after the TTL. The lock \
            is released when the command exits, so run daemons in the foreground.

            The command receives the lock's path in CONCORD_LOCK and its fencing token in CONCORD_FENCING_TOKEN. \
            'concord put' and 'concord rm' send the token automatically.

            To reboot machines ten minutes apart: concord lock --hold 10m /reboots -- systemctl reboot
            """,
        arguments: [lockPath, command], flags: [lockWait, ttl, hold],
        examples: [
            .init("lock /deploy -- ./deploy.sh", "One deployment at a time"),
            .init("lock --wait 0s --hold 50s /report -- ./report.sh", "From cron on several hosts: one run a minute"),
            .init("lock --ttl 5m /backup -- ./backup.sh", "A long job that survives minutes without the cluster"),
        ])
}

extension Tool {
    /// Runs the command in `words` while holding the lock.
    /// - Returns: the exit code of this process.
    func lock(_ words: [String]) async throws(ConcordError) -> Int32 {
        let path = parsed[ToolDeclaration.lockPath]
        guard let node = try? NodePath(path), node.text != "/" else {
            throw ConcordError(.invalidPath, detail: "'\(path)' is not a valid lock path, such as /deploy", path: path)
        }
        guard !locks.tokens.contains(where: { $0.lock == node }) else {
            throw ConcordError(
                .invalidArgument, detail: "an enclosing command already holds \(path), so waiting would deadlock")
        }
        let process = try CommandProcess()
        let work = Task { await hold(node, words, process) }
        process.onSignal { _ in
            if process.interruption != nil { work.cancel() }
            return false
        }
        let outcome = await work.value
        if case .failure(let error) = outcome, error.code == .leaseExpired, process.interruption == nil { throw error }
        await transport.endLeases(at: client.endpoints, within: .milliseconds(500))
        if let signal = process.interruption { concord_die_of(signal, 0) }
        switch outcome {
        case .success(let ending):
            if case .killed(let signal) = ending, [SIGINT, SIGQUIT].contains(signal),
                concord_command_had_terminal() != 0
            {
                // Re-raise the signal for the whole job, so that Ctrl-C also interrupts a calling script.
                concord_die_of(signal, 1)
            }
            if let launchError = launchError(about: ending, words[0]) { _ = fail(launchError) }
            return ending.code
        case .failure(let error) where error.code == .lockTimeout:
            if parsed[ToolDeclaration.lockWait] != .zero { _ = fail(error.translated.description) }
            return Tool.lockTimeout
        case .failure(let error): throw error
        }
    }

    func launchError(about ending: CommandProcess.Ending, _ name: String) -> String? {
        switch ending {
        case .exited, .killed: nil
        case .notFound(let error), .notStarted(let error): "\(name): \(CommandCalls.text(ofError: error))"
        }
    }

    /// Acquires the lock and runs the child. Once the cluster has granted a lease, transient errors are retried.
    private func hold(
        _ path: NodePath, _ words: [String], _ process: CommandProcess
    ) async -> Result<CommandProcess.Ending, ConcordError> {
        let clock = ContinuousClock()
        let wait = parsed[ToolDeclaration.lockWait]
        let deadline = wait.map { clock.now + $0 }
        let notice = Task { [console] in
            guard wait != .zero, (try? await Task.sleep(for: .seconds(1))) != nil else { return }
            console.writeError("concord lock: waiting for \(path.text)\n")
        }
        defer { notice.cancel() }
        while true {
            do {
                let left = deadline.map { max(.zero, $0 - clock.now) }
                return .success(try await attempt(path, words, process, triesOnce: wait == .zero, left, notice))
            } catch let error as ConcordError {
                if process.hasStarted { return .failure(error.code == .leaseExpired ? lost(path) : error) }
                let passing: [ConcordError.Code] = [.unreachable, .timeout, .noLeader, .overloaded, .leaseExpired]
                guard passing.contains(error.code), transport.hasLeases, process.interruption == nil,
                    deadline.map({ clock.now < $0 }) ?? true
                else { return .failure(error) }
                try? await Task.sleep(for: .milliseconds(500))
            } catch {
                return .failure(ConcordError(.invalidArgument, detail: "\(error)"))
            }
        }
    }

    private func attempt(
        _ path: NodePath, _ words: [String], _ process: CommandProcess, triesOnce: Bool, _ wait: Duration?,
        _ notice: Task<Void, Never>
    ) async throws -> CommandProcess.Ending {
        let ttl = max(parsed[ToolDeclaration.ttl], parsed[ToolDeclaration.hold] ?? .zero)
        guard triesOnce else {
            return try await client.withLock(path.text, ttl: ttl, wait: wait) { lock in
                notice.cancel()
                return try await run(words, process, lock, path, ttl)
            }
        }
        let ending = try await client.tryLock(path.text, ttl: ttl) { lock in
            try await run(words, process, lock, path, ttl)
        }
        guard let ending else { throw ConcordError(.lockTimeout, detail: "\(path.text) is held by somebody else") }
        return ending
    }

    private func lost(_ path: NodePath) -> ConcordError {
        ConcordError(.leaseExpired, detail: "the lock \(path.text) was lost before the command finished")
    }

    private func run(
        _ words: [String], _ process: CommandProcess, _ lock: ConcordLock, _ path: NodePath, _ ttl: Duration
    ) async throws(ConcordError) -> CommandProcess.Ending {
        if parsed[ToolDeclaration.hold] != nil {
            // `--hold` counts from when the lock is granted, so renew the lease, which aged while waiting in the queue.
            _ = try await request(LeaseDocument.self, "POST", "/v1/leases/\(lock.lease.id)/keepalive")
            try lock.lease.requireValid()
        }
        var locks = locks
        locks.enter(FencingTokenText(token: UInt64(lock.token.rawValue), lock: path))
        let endpoints = client.endpoints.map(\.description).joined(separator: ",")
        // The lock's scope is cancelled with a fifth of the TTL left. The child gets half of that to shut down.
        let allowance = CommandProcess.Allowance(grace: ttl / 10) { lock.lease.remaining }
        process.start(
            words, variables: locks.variables + options.tls.variables + [(name: "CONCORD_ENDPOINTS", value: endpoints)],
            allowance: allowance)
        let ending = await withTaskCancellationHandler {
            await process.waitForEnd()
        } onCancel: {
            process.terminate()
        }
        if parsed[ToolDeclaration.hold] != nil, lock.lease.remaining > .zero, process.interruption == nil {
            switch ending {
            // Exit without releasing the lock, so that it stays held until the lease expires.
            case .exited, .killed: exit(ending.code)
            case .notFound, .notStarted: break
            }
        }
        return ending
    }
}
