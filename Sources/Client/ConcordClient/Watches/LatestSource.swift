/// Tracks the latest state of a resource by long polling. Intermediate states may be skipped.
struct LatestSource<Element: Equatable & Sendable>: ElementSource {
    let executor: RequestExecutor
    let target: RequestTarget
    /// Decodes a successful reply. A 404 yields `missing` instead, or throws if `missing` is `nil`.
    let decode: @Sendable (TransportReply) throws(ConcordError) -> Element
    var missing: Element?

    private var last: Element?
    /// The revision of the last reply. The next poll waits for a change after it.
    private var known: UInt64? = 0
    /// The cluster whose revision that is. In another one, the state is read again at once.
    private var cluster: String?
    private var pace: RetryPace

    init(
        _ executor: RequestExecutor, _ target: RequestTarget, missing: Element? = nil,
        decode: @escaping @Sendable (TransportReply) throws(ConcordError) -> Element
    ) {
        self.executor = executor
        self.target = target
        self.missing = missing
        self.decode = decode
        self.pace = RetryPace(executor.ring)
    }

    mutating func next() async throws(ConcordError) -> Element {
        guard last != nil else { return try await first() }
        let longest = Duration.milliseconds(ClientLimits.backoffMillisecondsMax)
        var pause = Duration.milliseconds(ClientLimits.backoffMilliseconds)
        while true {
            let begun = executor.environment.now()
            guard let element = try await poll() else { continue }
            if element != last {
                last = element
                return element
            }
            // Avoid a busy loop if the member keeps replying immediately although nothing has changed.
            guard executor.environment.now() - begun < longest else { continue }
            await executor.environment.sleep(pause)
            pause = min(pause * 2, longest)
        }
    }

    /// Waits until one long poll for a change after `revision` is answered, with or without a change.
    mutating func pollOnce(after revision: UInt64) async throws(ConcordError) {
        known = revision
        cluster = executor.known.id
        while try await poll() == nil {}
    }

    private mutating func first() async throws(ConcordError) -> Element {
        let request = TransportRequest(method: "GET", target: target.text)
        let element: Element
        do throws(ConcordError) {
            let reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: false))
            element = try decode(reply)
            known = reply.position.revision
        } catch {
            guard error.code == .notFound, let missing else { throw error }
            element = missing
            known = error.position?.revision ?? 0
        }
        cluster = executor.known.id
        last = element
        return element
    }

    /// Sends one long poll. After a retryable failure, backs off and returns `nil`.
    private mutating func poll() async throws(ConcordError) -> Element? {
        let wait = Duration.milliseconds(ClientLimits.pollMilliseconds)
        let grace = executor.options.attemptTimeout + .milliseconds(ClientLimits.replyGraceMilliseconds)
        var target = target
        if let known {
            target.add("wait", "\(ClientLimits.pollMilliseconds)ms")
            target.add("after", "\(known)")
        }
        var request = TransportRequest(method: "GET", target: target.text).meant(for: known == nil ? nil : cluster)
        request.waitsForChange = true
        let reply: TransportReply
        do throws(TransportFailure) {
            reply = try await executor.send(
                request, to: executor.ring[pace.member], timeout: wait + grace)
        } catch {
            if error == .closed { throw ConcordError(.closed, detail: "the client was shut down") }
            try await executor.pause(&pace, retrying: "a long poll", after: error.reason)
            return nil
        }
        if reply.status == 200 {
            let element: Element
            do throws(ConcordError) {
                element = try decode(reply)
            } catch {
                guard error.isRefusal else { throw error }
                try await executor.pause(&pace, retrying: "a long poll", after: error)
                return nil
            }
            noteSuccess()
            cluster = reply.cluster ?? cluster
            known = reply.position.revision
            return element
        }
        let problem = ReplyProblem(reply, isRead: true)
        if problem.error.code == .notFound, let missing {
            noteSuccess()
            known = reply.position.revision
            cluster = reply.cluster ?? cluster
            return missing
        }
        if problem.error.code == .otherCluster, known != nil {
            known = nil
            return nil
        }
        guard problem.mayBeRetried || problem.error.isRefusal else { throw problem.error }
        try await executor.pause(
            &pace, retrying: "a long poll", after: problem.error, atLeast: problem.retryAfter)
        return nil
    }

    private mutating func noteSuccess() {
        pace.reset()
        executor.events.served(by: executor.ring[pace.member])
    }
}

extension RequestExecutor {
    /// Moves on to the next member, backing off once all members have been tried.
    func pause(
        _ pace: inout RetryPace, retrying what: String, after reason: String, atLeast: Duration = .zero
    ) async throws(ConcordError) {
        if !Task.isCancelled { events.retrying(what, at: ring[pace.member], after: reason) }
        try await backOff(&pace, atLeast: atLeast)
    }

    func pause(
        _ pace: inout RetryPace, retrying what: String, after error: ConcordError, atLeast: Duration = .zero
    ) async throws(ConcordError) {
        if !Task.isCancelled { events.retrying(what, at: ring[pace.member], after: error) }
        try await backOff(&pace, atLeast: atLeast)
    }

    private func backOff(_ pace: inout RetryPace, atLeast: Duration) async throws(ConcordError) {
        let pause = pace.pause(ring, environment)
        if pause > .zero { await environment.sleep(max(pause, atLeast)) }
        if Task.isCancelled { throw ConcordError(.cancelled, detail: "the task was cancelled") }
    }
}
