import CConcordProcess
import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

/// What a child command holds while it runs.
enum CommandClaim: Equatable {
    case lock
    /// A lock with a published value. After a loss, the command is started again once the lock is regained.
    case leadership(candidate: String)
    case permit(limit: Int)
}

// `lock`, `elect` and `semaphore` each describe PATH, --ttl and --wait in their own words. Values are looked up by name,
// so the declarations of `lock` read them for all three.
extension Tool {
    /// Runs the command in `words` while holding `claim`.
    /// - Returns: the exit code of this process.
    func run(_ words: [String], holding claim: CommandClaim) async throws(ConcordError) -> Int32 {
        let path = parsed[ToolDeclaration.lockPath]
        guard let node = try? NodePath(path), node.text != "/" else {
            let kind = parsed.command == ["elect"] ? "election" : parsed.command[0]
            throw ConcordError(
                .invalidPath, detail: "'\(path)' is not a valid \(kind) path, such as /deploy", path: path)
        }
        guard parsed.command == ["semaphore"] || !locks.tokens.contains(where: { $0.lock == node }) else {
            throw ConcordError(
                .invalidArgument, detail: "an enclosing command already holds \(path), so waiting would deadlock")
        }
        let process = try CommandProcess()
        let work = Task { await hold(claim, node, words, process) }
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

    /// Acquires the claim and runs the child. Once the cluster has granted a lease, transient errors are retried.
    private func hold(
        _ claim: CommandClaim, _ path: NodePath, _ words: [String], _ process: CommandProcess
    ) async -> Result<CommandProcess.Ending, ConcordError> {
        let clock = ContinuousClock()
        let wait = parsed[ToolDeclaration.lockWait]
        let deadline = wait.map { clock.now + $0 }
        let notice = Task { [console] in
            guard wait != .zero, (try? await Task.sleep(for: .seconds(1))) != nil else { return }
            console.writeError("concord \(parsed.command[0]): waiting for \(path.text)\n")
        }
        defer { notice.cancel() }
        while true {
            do {
                let left = deadline.map { max(.zero, $0 - clock.now) }
                return .success(try await attempt(claim, path, words, process, triesOnce: wait == .zero, left, notice))
            } catch let error as ConcordError {
                if process.hasStarted {
                    guard error.code == .leaseExpired else { return .failure(error) }
                    guard case .leadership = claim, process.prepareRestart() else { return .failure(lost(claim, path)) }
                    _ = fail("no longer the leader of \(path.text); stopped the command and campaigning again")
                }
                guard error.isTransient, transport.hasLeases, process.interruption == nil,
                    deadline.map({ clock.now < $0 }) ?? true
                else { return .failure(error) }
                try? await Task.sleep(for: .milliseconds(500))
            } catch {
                return .failure(ConcordError(.invalidArgument, detail: "\(error)"))
            }
        }
    }

    private func attempt(
        _ claim: CommandClaim, _ path: NodePath, _ words: [String], _ process: CommandProcess, triesOnce: Bool,
        _ wait: Duration?, _ notice: Task<Void, Never>
    ) async throws -> CommandProcess.Ending {
        let ttl = max(parsed[ToolDeclaration.ttl], parsed[ToolDeclaration.hold] ?? .zero)
        var value: ConcordValue?
        switch claim {
        case .lock: break
        case .leadership(let candidate): value = ConcordValue(candidate)
        case .permit(let limit):
            return try await client.withPermit(path.text, limit: limit, ttl: ttl, wait: wait) { lease in
                notice.cancel()
                return await supervise(words, process, lease, ttl, locks)
            }
        }
        guard triesOnce else {
            return try await client.withLock(path.text, value: value, ttl: ttl, wait: wait) { lock in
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

    private func lost(_ claim: CommandClaim, _ path: NodePath) -> ConcordError {
        let subject =
            switch claim {
            case .lock: "the lock"
            case .leadership: "the leadership of"
            case .permit: "the permit of"
            }
        return ConcordError(.leaseExpired, detail: "\(subject) \(path.text) was lost before the command finished")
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
        let ending = await supervise(words, process, lock.lease, ttl, locks)
        if parsed[ToolDeclaration.hold] != nil, lock.lease.remaining > .zero, process.interruption == nil {
            switch ending {
            // Exit without releasing the lock, so that it stays held until the lease expires.
            case .exited, .killed: exit(ending.code)
            case .notFound, .notStarted: break
            }
        }
        return ending
    }

    /// Starts the child, and ends it before `lease` can expire.
    private func supervise(
        _ words: [String], _ process: CommandProcess, _ lease: ConcordLease, _ ttl: Duration, _ locks: LockEnvironment
    ) async -> CommandProcess.Ending {
        let endpoints = client.endpoints.map(\.description).joined(separator: ",")
        // The scope is cancelled with a fifth of the TTL left. The child gets half of that to shut down.
        let allowance = CommandProcess.Allowance(grace: ttl / 10) { lease.remaining }
        process.start(
            words, variables: locks.variables + credentialVariables + [(name: "CONCORD_ENDPOINTS", value: endpoints)],
            allowance: allowance)
        return await withTaskCancellationHandler {
            await process.waitForEnd()
        } onCancel: {
            process.terminate()
        }
    }
}
