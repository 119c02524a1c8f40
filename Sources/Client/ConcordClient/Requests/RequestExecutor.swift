import ConcordAPI

/// Executes calls, retrying across members until the call's timeout. Retries of a write keep its sequence number.
struct RequestExecutor: Sendable {
    struct Call: Sendable {
        /// The request without the `timeout` parameter and `Concord-Client` header, which are added per attempt.
        var request: TransportRequest
        var isWrite: Bool
        /// Whether the endpoint accepts a `timeout` parameter.
        var takesTimeout = true
        /// The request is neither idempotent nor deduplicated, so it is retried only if it definitely had no effect.
        var happensOnce = false
        /// Whether to retry while the cluster's feature level is too low.
        var awaitsUpgrade = true
        /// The lease that the request names. By default, the request belongs to the innermost enclosing scope.
        var lease: KeptLease?

        /// Administration and releases must not wait until the cluster has room for a retry record.
        func goesWithoutID(after error: ConcordError) -> Bool {
            guard isWrite, error.code == .overloaded, error.detail.hasSuffix(Problem.fullRetryTableDetail) else {
                return false
            }
            let releases = request.method == "DELETE" ? ["/v1/leases/", "/v1/locks/", "/v1/services/"] : []
            return (["/v1/auth/", "/v1/cluster/", "/v1/quotas"] + releases).contains { request.target.hasPrefix($0) }
        }
    }

    let ring: EndpointRing
    let transport: any ConcordTransport
    let session: ClientSession
    let options: ConcordClient.Options
    let environment: ClientEnvironment
    let known: KnownCluster
    let events: EventReporter

    /// The state of a call between attempts.
    private struct Progress {
        let deadline: Duration
        var pace: RetryPace
        var writeID: ClientSession.WriteID?
        /// Whether an attempt of the write was sent and its outcome is unknown.
        var mayHaveBeenApplied = false
        /// Whether a member returned a definitive reply.
        var hasFinalReply = false
        var renewals = 0
        var lastError: ConcordError? {
            didSet { silentMember = nil }
        }
        /// The member of `lastError`, if that says only that it has not answered.
        var silentMember: Int?
        /// Why the latest attempt has failed. `lastError` keeps an earlier error if that says more.
        var attemptFailure = ""
        /// For each member, why an attempt has last failed, other than by a timeout.
        var causes: [Int: String] = [:]
    }

    private enum Step {
        case answer(TransportReply)
        case fail(ConcordError)
        case retry(after: Duration)
    }

    /// Returns the first successful reply, or throws the first error that is not retried.
    ///
    /// If an enclosing lease may have expired, nothing is sent and no success is reported.
    func run(_ call: Call) async throws(ConcordError) -> TransportReply {
        try LeaseScope.requireValid()
        var call = call
        let lease = call.lease ?? LeaseScope.enclosing(in: ring.configured).last?.lease.kept
        if let lease { call.request = call.request.meant(for: lease.cluster) }
        var progress = Progress(deadline: environment.now() + options.timeout, pace: RetryPace(ring))
        if call.isWrite {
            progress.writeID = try await session.beginWrite(by: progress.deadline)
        }
        var result = await retryUntilAnswered(call, &progress)
        if let writeID = progress.writeID {
            session.endWrite(writeID, answered: progress.hasFinalReply)
        }
        if case .failure(let error) = result, !error.outcomeUnknown, call.goesWithoutID(after: error) {
            call.happensOnce = true
            progress.writeID = nil
            result = await retryUntilAnswered(call, &progress)
        }
        // Callers such as `getIfPresent` report this error as a successful read.
        if case .failure(let error) = result, error.code == .notFound { try LeaseScope.requireValid() }
        if case .failure(let error) = result, error.code == .otherCluster, let lease, let cause = error.leaseLossCause {
            lease.lose(because: cause)
            throw lease.expired().withUnknownOutcome(error.outcomeUnknown)
        }
        let reply = try result.get()
        try LeaseScope.requireValid(afterWrite: call.isWrite)
        return reply
    }

    /// Returns a copy of this executor whose calls take at most `timeout`.
    func limited(to timeout: Duration) -> RequestExecutor {
        var options = options
        options.timeout = max(.milliseconds(1), min(options.timeout, timeout))
        // One unresponsive member must not use up the whole timeout.
        options.attemptTimeout = min(options.attemptTimeout, max(.milliseconds(1), options.timeout / 3))
        return RequestExecutor(
            ring: ring, transport: transport, session: session, options: options, environment: environment,
            known: known, events: events)
    }

    /// Sends one attempt through the transport.
    /// - Parameter asksAncestors: whether a member of a superseded cluster may answer, as it must to be diagnosed.
    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration, asksAncestors: Bool = false
    ) async throws(TransportFailure) -> TransportReply {
        let request = asksAncestors ? request : known.shunningAncestors(request)
        let reply = try await transport.send(request, to: endpoint, timeout: timeout)
        known.note(reply)
        return reply
    }

    /// Sends the request to one member, without retries.
    func runOnce(_ request: TransportRequest, at endpoint: ConcordEndpoint) async throws(ConcordError) -> TransportReply
    {
        let reply: TransportReply
        do throws(TransportFailure) {
            reply = try await sendAfterLookup(request, to: endpoint)
        } catch {
            switch error {
            case .notSent(let reason): throw ConcordError(.unreachable, detail: "\(endpoint): \(reason)")
            case .interrupted(let reason): throw ConcordError(.invalidReply, detail: "\(endpoint): \(reason)")
            case .timedOut: throw ConcordError(.timeout, detail: "\(endpoint) did not answer in time")
            case .cancelled: throw ConcordError(.cancelled, detail: "the task was cancelled")
            case .closed: throw ConcordError(.closed, detail: "the client was shut down")
            }
        }
        guard reply.status == 200 else { throw ReplyProblem(reply, isRead: request.method == "GET").error }
        try LeaseScope.requireValid()
        return reply
    }

    /// Sends one attempt, whose time does not include a slow lookup of the member's name.
    private func sendAfterLookup(
        _ request: TransportRequest, to endpoint: ConcordEndpoint
    ) async throws(TransportFailure) -> TransportReply {
        let deadline = environment.now() + options.timeout
        var left = options.timeout
        while true {
            do {
                return try await send(
                    request, to: endpoint, timeout: min(options.attemptTimeout, left), asksAncestors: true)
            } catch {
                left = deadline - environment.now()
                guard error == .stillResolving(endpoint), left > .zero else { throw error }
            }
        }
    }

    private func retryUntilAnswered(
        _ call: Call, _ progress: inout Progress
    ) async -> Result<TransportReply, ConcordError> {
        while true {
            guard hasTimeForAttempt(call, progress) else { return .failure(finalError(progress)) }
            let member = progress.pace.member
            switch await attempt(call, &progress) {
            case .answer(let reply):
                events.answered(by: ring[member])
                return .success(reply)
            case .fail(let error):
                if error.position != nil { events.answered(by: ring[member]) }
                return .failure(error)
            case .retry(let backoff):
                guard environment.now() + backoff < progress.deadline else { return .failure(finalError(progress)) }
                events.retrying(
                    "\(call.request.method) \(call.request.target.prefix { $0 != "?" })", at: ring[member],
                    after: progress.attemptFailure)
                if backoff > .zero { await environment.sleep(backoff) }
                // An unstructured task inherits the scope, but is not cancelled when its lease is lost.
                do throws(ConcordError) {
                    try LeaseScope.requireValid(afterWrite: progress.mayHaveBeenApplied)
                } catch {
                    return .failure(error)
                }
                if Task.isCancelled { return .failure(cancelled(progress)) }
            }
        }
    }

    /// The time reserved for the member's own timeout reply to reach the client.
    private var replyGrace: Duration {
        min(
            .milliseconds(ClientLimits.replyGraceMilliseconds),
            options.timeout / ClientLimits.replyGraceDivisor)
    }

    /// Whether there is time for another attempt. A write known not to have taken effect is not retried if the reply
    /// could miss the deadline, because that would turn a definite failure into an unknown outcome.
    private func hasTimeForAttempt(_ call: Call, _ progress: Progress) -> Bool {
        let remaining = progress.deadline - environment.now()
        let isCertain = call.isWrite && !progress.mayHaveBeenApplied && progress.lastError?.status != nil
        return isCertain ? remaining > replyGrace : remaining > .zero
    }

    private func attempt(_ call: Call, _ progress: inout Progress) async -> Step {
        let remaining = progress.deadline - environment.now()
        let replyGrace = replyGrace
        // Reserve time for the reply even on the last attempt, but give the member at least half of the time left.
        let memberTimeout = min(options.attemptTimeout, max(remaining - replyGrace, remaining / 2))
        let transportTimeout = min((memberTimeout + replyGrace) * lookupAllowance(progress), remaining)
        let request = makeRequest(call, progress.writeID, memberTimeout)
        let answersCount = Task.isCancelled ? nil : ring.answersCount
        do throws(TransportFailure) {
            let reply = try await send(
                request, to: ring[progress.pace.member], timeout: transportTimeout)
            ring.noteAnswer()
            return await handle(reply, call, &progress)
        } catch {
            // A caller's deadline may be shorter than an attempt. New calls then avoid a member that has answered none since.
            if error == .cancelled, ring.answersCount == answersCount { _ = ring.next(after: progress.pace.member) }
            return handle(error, call, &progress)
        }
    }

    /// `URLSession` abandons a lookup with its request, so a slow name server would fail every attempt. Until a member
    /// has answered for the first time, each round of attempts at a name therefore gets more time than the last.
    private func lookupAllowance(_ progress: Progress) -> Int {
        guard progress.pace.failures > 0, known.id == nil, progress.lastError?.code == .timeout,
            progress.lastError?.status == nil, ring[progress.pace.member].isName
        else { return 1 }
        return 1 + progress.pace.failures / ring.count
    }

    /// Adds the `timeout` parameter and, for a write, the `Concord-Client` header.
    private func makeRequest(_ call: Call, _ writeID: ClientSession.WriteID?, _ timeout: Duration) -> TransportRequest {
        var request = call.request
        if call.takesTimeout {
            request.target.reserveCapacity(request.target.utf8.count + 24)
            request.target += request.target.utf8.contains(UInt8(ascii: "?")) ? "&timeout=" : "?timeout="
            request.target += String(max(1, timeout.clampedMilliseconds))
            request.target += "ms"
        }
        if let writeID {
            var value = writeID.clientID
            value.reserveCapacity(64)
            value += "; seq="
            value += String(writeID.sequence)
            value += "; done="
            value += String(session.answeredThrough(for: writeID))
            request.headers.append((name: "Concord-Client", value: value))
        }
        return request
    }

    private func handle(_ reply: TransportReply, _ call: Call, _ progress: inout Progress) async -> Step {
        if (200...299).contains(reply.status) || reply.status == 304 {
            // Not every write decodes its reply, so a maintenance page would pass for a success.
            guard !call.isWrite || !reply.isForeignPage else {
                let detail = "HTTP status \(reply.status): the reply is a page that is not from a member"
                return .fail(ConcordError(.invalidReply, status: reply.status, detail: detail, outcomeUnknown: true))
            }
            progress.hasFinalReply = true
            return .answer(reply)
        }
        let problem = ReplyProblem(reply, isRead: call.request.method == "GET")
        progress.attemptFailure = problem.error.description
        if problem.error.code == .clientExpired, let writeID = progress.writeID {
            return await renew(writeID, problem, &progress)
        }
        if !progress.mayHaveBeenApplied, call.goesWithoutID(after: problem.error) { return .fail(problem.error) }
        let isUnclear = call.happensOnce && problem.error.outcomeUnknown
        guard problem.mayBeRetried, !isUnclear, call.awaitsUpgrade || reply.status != 409 else {
            // Only a rejection by the state machine also settles earlier attempts. A member that rejects the request
            // before proposing it knows nothing about them.
            progress.hasFinalReply = problem.isDecidedByState
            let unknown = problem.error.outcomeUnknown || progress.mayHaveBeenApplied && !problem.isDecidedByState
            return .fail(problem.error.withUnknownOutcome(unknown))
        }
        progress.lastError = problem.error
        if problem.error.outcomeUnknown { progress.mayHaveBeenApplied = true }
        let isOverloaded = reply.status == 429
        return .retry(after: backoff(&progress, atLeast: problem.retryAfter, retriesSameMember: isOverloaded))
    }

    /// Handles `client_expired` by retrying under a new client id. Fails instead if an earlier attempt may have been
    /// applied before the old id expired.
    private func renew(
        _ writeID: ClientSession.WriteID, _ problem: ReplyProblem, _ progress: inout Progress
    ) async -> Step {
        guard !progress.mayHaveBeenApplied, progress.renewals < ClientLimits.clientIDRenewalsMax else {
            session.expire(writeID)
            progress.writeID = nil
            return .fail(problem.error.withUnknownOutcome(progress.mayHaveBeenApplied))
        }
        session.expire(writeID)
        progress.writeID = nil
        progress.renewals += 1
        do throws(ConcordError) {
            progress.writeID = try await session.beginWrite(by: progress.deadline)
            return .retry(after: .zero)
        } catch {
            return .fail(error)
        }
    }

    private func handle(_ failure: TransportFailure, _ call: Call, _ progress: inout Progress) -> Step {
        let member = ring[progress.pace.member]
        let isWrite = call.isWrite || call.happensOnce
        progress.attemptFailure = failure.reason
        switch failure {
        case .notSent(let reason):
            progress.causes[progress.pace.member] = reason
            if progress.lastError == nil || progress.lastError?.code == .unreachable {
                progress.lastError = ConcordError(.unreachable, detail: "\(member): \(reason)")
            }
        case .interrupted(let reason):
            progress.causes[progress.pace.member] = reason
            progress.mayHaveBeenApplied = isWrite
            progress.lastError = ConcordError(.timeout, detail: "\(member): \(reason)")
        case .timedOut:
            progress.mayHaveBeenApplied = isWrite
            progress.lastError = ConcordError(.timeout, detail: "\(member) did not answer in time")
            progress.silentMember = progress.pace.member
        case .cancelled:
            progress.mayHaveBeenApplied = isWrite
            return .fail(cancelled(progress))
        case .closed:
            progress.mayHaveBeenApplied = progress.mayHaveBeenApplied || isWrite
            let error = ConcordError(.closed, detail: "the client was shut down")
            return .fail(error.withUnknownOutcome(progress.mayHaveBeenApplied))
        }
        if call.happensOnce, progress.mayHaveBeenApplied { return .fail(finalError(progress)) }
        return .retry(after: backoff(&progress, atLeast: .zero, retriesSameMember: false))
    }

    private func backoff(_ progress: inout Progress, atLeast: Duration, retriesSameMember: Bool) -> Duration {
        let pause = progress.pace.pause(ring, environment, retriesSameMember: retriesSameMember)
        return pause == .zero ? .zero : max(atLeast, pause)
    }

    private func finalError(_ progress: Progress) -> ConcordError {
        var error = progress.lastError ?? ConcordError(.timeout, detail: "the call timed out before its first attempt")
        // The deadline often cuts the last attempt short, which must not hide why the others at that member failed.
        if let member = progress.silentMember, let reason = progress.causes[member] {
            error = ConcordError(.timeout, detail: "\(error.detail), and another attempt failed: \(reason)")
        }
        return error.withUnknownOutcome(progress.mayHaveBeenApplied)
    }

    private func cancelled(_ progress: Progress) -> ConcordError {
        ConcordError(.cancelled, detail: "the task was cancelled").withUnknownOutcome(progress.mayHaveBeenApplied)
    }
}

extension ConcordError {
    package func withUnknownOutcome(_ unknown: Bool) -> ConcordError {
        ConcordError(
            code, status: status, detail: detail, node: node, path: path, offset: offset, outcomeUnknown: unknown,
            position: position, bodyOutcome: bodyOutcome)
    }
}
