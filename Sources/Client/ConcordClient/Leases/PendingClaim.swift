import ConcordAPI

/// Requests a lock until it is granted, the deadline passes or the task is cancelled.
///
/// The queue position belongs to the lease, not to the connection, so the request is safe to resend. To recover from a
/// lost reply, it is resent periodically and whenever a keep-alive reports a change to the lease's resources. A
/// waiter keeps its place through any outage that its lease survives.
struct PendingClaim: Sendable {
    let executor: RequestExecutor
    let path: String
    /// The value that the holder publishes to other clients.
    let value: ConcordValue?
    let lease: KeptLease
    /// The end of the wait; `nil` waits indefinitely. A deadline in the past still allows one attempt.
    let deadline: Duration?
    /// Whether to give up immediately if the lock is held.
    let triesOnce: Bool

    private enum Answer {
        case granted(FencingToken)
        /// Another lease holds the lock.
        case refused(ConcordError)
        case failed(ConcordError)
        /// The request must be resent, with backoff if there was an error.
        case again(ConcordError?)
    }

    private var now: Duration { executor.environment.now() }

    /// - Returns: the fencing token, or `nil` if `triesOnce` is set and the lock is held.
    func run() async throws(ConcordError) -> FencingToken? {
        var pace = RetryPace(executor.ring)
        let firstAsked = now
        var refusedSince: Duration?
        while true {
            if Task.isCancelled { throw ConcordError(.cancelled, detail: "the task was cancelled") }
            guard !lease.isLost else { throw lost }
            let asked = now
            let answer = await ask(pace.member)
            // A refusal comes at once, so a request that has waited was accepted.
            if now - asked >= ClientLimits.refusalPause * 2 { refusedSince = nil }
            switch answer {
            case .granted(let token):
                // The process may have been paused since the grant.
                guard !lease.isLost else { throw lost }
                return token
            case .refused(let error):
                if triesOnce { return nil }
                if isOver { throw error }
                // The member ended the wait early. Back off to avoid a busy loop.
                await executor.environment.sleep(.milliseconds(ClientLimits.backoffMilliseconds))
            case .failed(let error):
                // The lease keeps its place and may hold the lock by now, so a token that comes late is worth a wait.
                let since = refusedSince ?? now
                guard error.isTurnedAway, !triesOnce, !isOver, now - since < ClientLimits.refusedClaimMax else {
                    throw error
                }
                refusedSince = since
                lease.preventReuse()
                await executor.environment.sleep(ClientLimits.refusalPause)
                if isOver { throw error }
            case .again(nil):
                // Switch members so that the next request uses a different connection.
                pace.turn(executor.ring)
            case .again(.some(let error)):
                guard !triesOnce || now - firstAsked < executor.options.timeout, !isOver else { throw error }
                executor.events.retrying(
                    "the request for the lock \(path)", at: executor.ring[pace.member], after: error.description)
                let pause = pace.pause(executor.ring, executor.environment)
                if pause > .zero { await executor.environment.sleep(pause) }
                // An outage must not look as if somebody else had held the lock.
                if isOver { throw error }
            }
            if isOver { throw timedOut }
        }
    }

    private var isOver: Bool { deadline.map { now >= $0 } ?? false }

    private var timedOut: ConcordError {
        ConcordError(.lockTimeout, detail: "\(path) was not free in time", path: path)
    }

    private var lost: ConcordError {
        let cause = lease.lossCause.map { " (\($0))" } ?? ""
        return ConcordError(.leaseExpired, detail: "the lease was lost while waiting for \(path)\(cause)", path: path)
    }

    // MARK: One request

    private func ask(_ member: Int) async -> Answer {
        let known = lease.revision
        let begun = now
        let waitMax = Duration.milliseconds(ClientLimits.lockWaitMilliseconds)
        let wait = triesOnce ? .zero : max(.milliseconds(1), min(waitMax, deadline.map { $0 - now } ?? waitMax))
        let request: TransportRequest
        do throws(ConcordError) {
            request = try makeRequest(wait)
        } catch {
            return .failed(error)
        }
        let grace = executor.options.attemptTimeout + .milliseconds(ClientLimits.replyGraceMilliseconds)
        // Regardless of `attemptTimeout`, the request must be resent before its wait expires on the server.
        let patience = triesOnce ? grace : min(wait + grace, .milliseconds(ClientLimits.lockRequestMilliseconds))
        let attempt = Task { () -> Result<TransportReply, TransportFailure> in
            do throws(TransportFailure) {
                let endpoint = executor.ring[member]
                return .success(try await executor.send(request, to: endpoint, timeout: patience))
            } catch {
                return .failure(error)
            }
        }
        lease.onChange(since: known) { attempt.cancel() }
        let result = await withTaskCancellationHandler {
            await attempt.value
        } onCancel: {
            attempt.cancel()
        }
        lease.removeHandlers()
        if !triesOnce, now - begun >= .milliseconds(ClientLimits.lockWaitedMilliseconds), isCutShort(result) {
            lease.preventReuse()
            return .again(nil)
        }
        switch result {
        case .success(let reply): return answer(reply)
        case .failure(let failure):
            return answer(failure, of: executor.ring[member], isLongWait: wait + grace > patience)
        }
    }

    /// Whether a proxy or a stopping member has ended the request.
    private func isCutShort(_ result: Result<TransportReply, TransportFailure>) -> Bool {
        switch result {
        case .success(let reply): reply.status == 504
        case .failure(.interrupted): true
        case .failure: false
        }
    }

    private func makeRequest(_ wait: Duration) throws(ConcordError) -> TransportRequest {
        var target = try RequestTarget("/v1/locks", path: path)
        target.add("timeout", "\(Int64(max(1, executor.options.attemptTimeout / .milliseconds(1))))ms")
        let document = LockRequest(
            lease: lease.id, waitMilliseconds: UInt64((wait / .milliseconds(1)).rounded(.up)), value: value?.bytes)
        var request = TransportRequest.json("POST", target.text, JSONDocument.encode(document))
        request.waitsForChange = wait > .zero
        return request.meant(for: lease.cluster)
    }

    private func answer(_ reply: TransportReply) -> Answer {
        if reply.status == 200 {
            do throws(ConcordError) {
                let grant = try reply.decode(LockGrantDocument.self)
                guard grant.lease == lease.id, let token = Int64(exactly: grant.token) else {
                    throw ConcordError(.invalidReply, status: 200, detail: "the grant of \(path) is for another lease")
                }
                return .granted(FencingToken(rawValue: token))
            } catch {
                lease.preventReuse()
                return .failed(error)
            }
        }
        let problem = ReplyProblem(reply, isRead: false)
        if let cause = problem.error.leaseLossCause {
            lease.lose(because: cause)
            return .failed(lost)
        }
        switch problem.error.code {
        case .lockHeld, .lockTimeout: return .refused(problem.error)
        default:
            if problem.error.outcomeUnknown { lease.preventReuse() }
            return problem.mayBeRetried ? .again(problem.error) : .failed(problem.error)
        }
    }

    /// - Parameter isLongWait: no reply was due yet, so a timeout causes a routine resend and is not an error.
    private func answer(_ failure: TransportFailure, of member: ConcordEndpoint, isLongWait: Bool) -> Answer {
        switch failure {
        case .notSent(let reason): return .again(ConcordError(.unreachable, detail: "\(member): \(reason)"))
        case .closed: return .failed(ConcordError(.closed, detail: "the client was shut down"))
        case .cancelled:
            lease.preventReuse()
            return .again(nil)
        case .interrupted(let reason):
            lease.preventReuse()
            return .again(ConcordError(.timeout, detail: "\(member): \(reason)"))
        case .timedOut:
            lease.preventReuse()
            return .again(isLongWait ? nil : ConcordError(.timeout, detail: "\(member) did not answer in time"))
        }
    }
}

/// Decides whether a waiter that has lost its lease joins the queue again.
struct WaitPatience {
    let deadline: Duration?
    private let ttl: Duration
    private let now: @Sendable () -> Duration
    private var begun: Duration
    private var earlyLosses = 0

    init(ttl: Duration, wait: Duration?, _ environment: ClientEnvironment) {
        self.ttl = ttl
        now = environment.now
        begun = environment.now()
        deadline = wait.map { environment.now() + $0 }
    }

    /// Returns false once the wait is over, or several leases have been lost soon after their grant.
    mutating func startsOver() -> Bool {
        if now() - begun < ttl / 2 { earlyLosses += 1 }
        begun = now()
        return earlyLosses < ClientLimits.leaseRenewalsMax && deadline.map { begun < $0 } ?? true
    }
}
