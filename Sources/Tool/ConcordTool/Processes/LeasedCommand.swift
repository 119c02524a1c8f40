import CConcordProcess
import ConcordAPI
import ConcordCalendar
import ConcordClient
import ConcordCommandLine
import Foundation

/// What a child command holds while it runs.
enum CommandClaim {
    case lock
    /// The lock of a job, outside its schedule. A calendar has the zone in which the run is named.
    case unscheduled(ZoneRules?)
    /// A lock that is taken only if a run is due.
    case run(JobRequest)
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
        let node = try Tool.lockPath(path, kind: parsed.command == ["elect"] ? "election" : parsed.command[0])
        guard parsed.command == ["semaphore"] || !locks.tokens.contains(where: { $0.lock == node }) else {
            throw ConcordError(
                .invalidArgument, detail: "an enclosing command already holds \(path), so waiting would deadlock")
        }
        // The first run may be days away, and a mistyped command would use it up.
        if case .run = claim, parsed[ToolDeclaration.repeats], let error = CommandCalls.error(finding: words[0]) {
            _ = fail("\(words[0]): \(CommandCalls.text(ofError: error))")
            return CommandProcess.Ending.notFound(error).code
        }
        let process = try CommandProcess(leavesDaemons: parsed[ToolDeclaration.leavesDaemons])
        let work = Task { await hold(claim, node, words, process) }
        process.onSignal { _ in
            if process.interruption != nil { work.cancel() }
            return false
        }
        let outcome = await work.value
        let refusal = await client.endUnusedLeases(within: .milliseconds(500))
        if let refusal, (try? outcome.get()) != nil || process.interruption != nil {
            note("\(path) may stay taken until its TTL ends, because its release was refused: \(refusal.translated)")
        }
        if let signal = process.interruption { concord_die_of(signal, 0) }
        switch outcome {
        case .success where process.isOverdue:
            let limit = DecimalText.text(parsed[ToolDeclaration.maxTime] ?? .zero)
            _ = fail("the command was stopped, because it was still running after \(limit)")
            return Tool.overdue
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
            if case .run = claim {
                if console.errorIsTerminal { note(error.detail) }
            } else if parsed[ToolDeclaration.lockWait] != .zero {
                _ = fail(error.translated.description)
            }
            return Int32(parsed[ToolDeclaration.skipCode])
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
        var wait = parsed[ToolDeclaration.lockWait]
        var deadline = wait.map { clock.now + $0 }
        let notice = Task { [wait] in
            // Cron would mail the notice from every machine that stands by.
            if case .run = claim, !console.errorIsTerminal || parsed[ToolDeclaration.cron] != nil { return }
            guard wait != .zero, (try? await Task.sleep(for: .seconds(1))) != nil else { return }
            await announceWait(for: claim, path)
        }
        defer { notice.cancel() }
        var (hasLed, isRefused) = (false, false)
        var refusals = RefusalSpell()
        while true {
            var held: ConcordLease?
            do {
                let left = deadline.map { max(.zero, $0 - clock.now) }
                return .success(
                    try await attempt(claim, path, triesOnce: wait == .zero, left, process) { lease, locks in
                        try await yieldIfSecond(claim, path, lease)
                        notice.cancel()
                        held = lease
                        hasLed = true
                        isRefused = false
                        return try await supervise(words, process, lease, locks)
                    })
            } catch is SecondClaim {
                let detail = "\(path.text) is in use as a \(parsed.command == ["semaphore"] ? "lock" : "semaphore")"
                let left = deadline.map { $0 - clock.now } ?? ConcordClient.secondClaimPause
                guard left > .zero else { return .failure(ConcordError(.lockTimeout, detail: detail)) }
                if !notice.isCancelled { note("waiting for its turn, because \(detail)") }
                notice.cancel()
                guard (try? await Task.sleep(for: min(left, ConcordClient.secondClaimPause))) != nil else {
                    return .failure(ConcordError(.cancelled, detail: "the wait was interrupted"))
                }
            } catch let error as ConcordError {
                if process.hasStarted {
                    guard error.code == .leaseExpired else { return .failure(error) }
                    let cause = held?.lossCause ?? error.detail
                    guard case .leadership = claim, process.prepareRestart() else {
                        return .failure(lost(claim, path, cause))
                    }
                    _ = fail(
                        "no longer the leader of \(path.text); stopped the command and campaigning again: \(cause)")
                    (wait, deadline) = (nil, nil)
                }
                let awaitsToken = error.isTurnedAway && refusals.mayWaitAfterAnother()
                let mayPass =
                    switch claim {
                    case .leadership: error.mayPassInCampaign(hasLed: hasLed)
                    // The library has outlasted outages for as long as the period allows, and may have used it up.
                    case .run: awaitsToken && !error.outcomeUnknown && !process.hasStarted
                    case .lock, .unscheduled, .permit: awaitsToken || error.isTransient
                    }
                guard mayPass, client.hasHadLease, process.interruption == nil, deadline.map({ clock.now < $0 }) ?? true
                else { return .failure(error) }
                if case .leadership = claim, error.isRefusal, !exchange(&isRefused, with: true) {
                    _ = fail("cannot campaign for \(path.text), and will keep trying: \(error)")
                }
                try? await Task.sleep(for: .milliseconds(500))
            } catch {
                return .failure(ConcordError(.invalidArgument, detail: "\(error)"))
            }
        }
    }

    /// Keeps a lock and a semaphore on one path from running side by side, unless one encloses the other.
    /// - Throws: `SecondClaim`, so that the claim is given up. The earlier holder's command may need it to finish.
    private func yieldIfSecond(_ claim: CommandClaim, _ path: NodePath, _ lease: ConcordLease) async throws {
        // A run has been recorded, so it can neither wait nor give up. One with a name has given way before that.
        if case .run = claim { return }
        guard !locks.tokens.contains(where: { $0.lock == path }), !locks.permits.contains(path) else { return }
        if try await client.isSecond(lease) { throw SecondClaim() }
    }

    /// - Parameter body: gets the lease, and the locks that the child holds.
    private func attempt(
        _ claim: CommandClaim, _ path: NodePath, triesOnce: Bool, _ wait: Duration?, _ process: CommandProcess,
        _ body: (ConcordLease, LockEnvironment) async throws -> CommandProcess.Ending
    ) async throws -> CommandProcess.Ending {
        func entering(_ lock: ConcordLock, within outer: LockEnvironment? = nil) -> LockEnvironment {
            var locks = outer ?? locks
            locks.enter(FencingTokenText(token: UInt64(lock.token.rawValue), lock: (try? NodePath(lock.path)) ?? path))
            if case .unscheduled(let zone) = claim { locks.addPresentTime(in: zone) }
            return locks
        }
        var value: ConcordValue?
        switch claim {
        case .lock, .unscheduled: break
        case .run(let job):
            return try await runScheduled(job, process) { run in
                var locks = entering(run.lock)
                locks.period = run.period.start.ISO8601Format()
                locks.occurrence = run.occurrence
                guard job.path != path.text else { return try await body(run.lock.lease, locks) }
                // The shared lock keeps out all runs, so the watchdog follows its lease.
                return try await client.withSharedLock(path.text, of: run) {
                    try await body($0.lease, entering($0, within: locks))
                }
            }
        case .leadership(let candidate): value = ConcordValue(candidate)
        case .permit(let limit):
            var locks = locks
            locks.permits.append(path)
            return try await client.withPermit(path.text, limit: limit, ttl: leaseTTL, wait: wait) { [locks] in
                try await body($0, locks)
            }
        }
        func run(_ lock: ConcordLock) async throws -> CommandProcess.Ending {
            try await body(lock.lease, entering(lock))
        }
        guard triesOnce else {
            return try await client.withLock(path.text, value: value, ttl: leaseTTL, wait: wait) { try await run($0) }
        }
        let ending = try await client.tryLock(path.text, value: value, ttl: leaseTTL) { try await run($0) }
        guard let ending else {
            throw ConcordError(.lockTimeout, detail: "\(path.text) is held by somebody else")
        }
        return ending
    }

    /// With `--hold`, not even a crash of this machine may free the lock early. The lease is a little longer,
    /// so that it still covers the hold when a free lock is granted, and needs no renewal.
    private var leaseTTL: Duration {
        let ttl = commandTTL
        guard let hold = parsed[ToolDeclaration.hold], hold > ttl else { return ttl }
        return min(hold + .milliseconds(ToolLimits.holdSlackMilliseconds), ToolDeclaration.leaseTTLs.upperBound)
    }

    private func lost(_ claim: CommandClaim, _ path: NodePath, _ cause: String) -> ConcordError {
        let subject =
            switch claim {
            case .lock, .unscheduled, .run: "the lock"
            case .leadership: "the leadership of"
            case .permit: "the permit of"
            }
        let end = if case .run = claim { "the run's result was recorded" } else { "the command finished" }
        return ConcordError(.leaseExpired, detail: "\(subject) \(path.text) was lost before \(end): \(cause)")
    }

    /// Starts the child, and ends it before `lease` can expire.
    private func supervise(
        _ words: [String], _ process: CommandProcess, _ lease: ConcordLease, _ locks: LockEnvironment
    ) async throws(ConcordError) -> CommandProcess.Ending {
        let ttl = commandTTL
        if let hold = parsed[ToolDeclaration.hold] { try await lease.keep(for: hold, pace: ttl) }
        // The child is told of the members that are known by now.
        await otherMembers?.refreshBriefly()
        var locks = locks
        locks.adoptInherited(ifOf: lease.cluster)
        // The tokens of an enclosing command stay those of its own cluster.
        locks.cluster = locks.cluster ?? lease.cluster
        let endpoints = (client.endpoints + client.otherMembers).map(\.description).joined(separator: ",")
        // The scope is cancelled with a fifth of the TTL left. The child gets half of that to shut down.
        let allowance = CommandProcess.Allowance(grace: ttl / 10) { lease.remaining }
        process.start(
            words, variables: locks.variables + credentialVariables + [(name: "CONCORD_ENDPOINTS", value: endpoints)],
            allowance: allowance)
        let timer = parsed[ToolDeclaration.maxTime].map { limit in
            Task {
                try await Task.sleep(for: limit)
                process.terminate(isOverdue: true)
            }
        }
        defer { timer?.cancel() }
        let notice = Task { try await announceLingering(of: process) }
        defer { notice.cancel() }
        let ending = await withTaskCancellationHandler {
            await process.waitForEnd()
        } onCancel: {
            process.terminate()
        }
        if process.interruption != nil || launchError(about: ending, words[0]) != nil { try await lease.keep(for: nil) }
        return ending
    }

    /// A daemon would hold the lock for ever without a word. Cron mails the notice, so there it comes only after a while.
    private func announceLingering(of process: CommandProcess) async throws {
        let pause = Duration.seconds(console.errorIsTerminal ? 1 : 30)
        repeat { try await Task.sleep(for: pause) } while !process.lingers
        try await Task.sleep(for: pause)
        note("the command has exited; waiting for the processes that it has started, unless you give --leave-daemons")
    }

    /// Tells who is in the way, as far as the cluster and the caller's rights reveal it within a moment.
    private func announceWait(for claim: CommandClaim, _ path: NodePath) async {
        let lookup = Task {
            guard case .permit(let limit) = claim else {
                return try await readLock(path).holder.map { [$0.text] } ?? []
            }
            return try await permitHolders(of: path, count: min(limit, 3))
        }
        let timer = Task {
            try await Task.sleep(for: .seconds(1))
            lookup.cancel()
        }
        defer { timer.cancel() }
        let holders = (try? await lookup.value) ?? []
        guard !Task.isCancelled else { return }
        let suffix = holders.isEmpty ? "" : ", held by " + holders.joined(separator: "; ")
        console.writeError("concord \(parsed.command[0]): waiting for \(Tool.sanitized(path.text + suffix))\n")
    }

    private func permitHolders(of path: NodePath, count: Int) async throws(ConcordError) -> [String] {
        var holders: [String] = []
        for id in try await client.listPage(path.text, ListOptions(pageSize: count)).nodes.compactMap(\.lease) {
            let lease = try? await request(LeaseStatusDocument.self, "GET", "/v1/leases/\(id)")
            holders.append(lease?.process?.text ?? "lease \(id)")
        }
        return holders
    }
}

/// A lock was granted beside an older permit of the same path, or a permit beside an older lock.
private struct SecondClaim: Error {}

/// Refusals that follow each other closely. A later spell starts afresh.
private struct RefusalSpell {
    private var times: (first: ContinuousClock.Instant, last: ContinuousClock.Instant)?

    /// Records a refusal, and returns whether the spell is still short enough to wait for its end.
    mutating func mayWaitAfterAnother() -> Bool {
        let now = ContinuousClock.now
        let first = times.flatMap { now - $0.last < ConcordClient.refusedClaimMax ? $0.first : nil } ?? now
        times = (first, now)
        return now - first < ConcordClient.refusedClaimMax
    }
}
