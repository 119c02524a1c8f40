/// Tracks the latest state of a resource by long polling or, for a key, by reading it when a shared stream says so.
/// Intermediate states may be skipped.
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
    /// The entity tag of the last reply, which spares the frequent polls of an observed view their bodies.
    private var tag: String?
    private var pace: RetryPace
    private var key: FollowedKey<Element>?
    private var freshness: Freshness

    init(
        _ executor: RequestExecutor, _ target: RequestTarget, missing: Element? = nil, key: FollowedKey<Element>? = nil,
        _ freshness: Freshness = Freshness(),
        decode: @escaping @Sendable (TransportReply) throws(ConcordError) -> Element
    ) {
        self.executor = executor
        self.target = target
        self.missing = missing
        self.key = key
        self.freshness = freshness
        self.decode = decode
        self.pace = RetryPace(executor.ring)
    }

    mutating func next() async throws(ConcordError) -> Element {
        guard let last else { return try await first() }
        let longest = Duration.milliseconds(ClientLimits.backoffMillisecondsMax)
        var pause = Duration.milliseconds(ClientLimits.backoffMilliseconds)
        while true {
            freshness.report()
            let begun = executor.environment.now()
            if known != nil, pace.failures == 0 { try await awaitNews(since: last) }
            guard let element = try await poll() else { continue }
            if element != last {
                self.last = element
                return element
            }
            freshness.report()
            // Avoid a busy loop if the member keeps replying immediately although nothing has changed.
            guard executor.environment.now() - begun < longest else { continue }
            await executor.environment.sleep(pause)
            pause = min(pause * 2, longest)
        }
    }

    /// Waits until a key that is followed on a shared stream should be read, which the next poll then does at once.
    private mutating func awaitNews(since element: Element) async throws(ConcordError) {
        let environment = executor.environment
        let cluster = cluster
        guard let news = await key?.news(since: element, of: cluster, environment) else { return }
        if Task.isCancelled { throw .taskCancelled }
        if news == .interruption { freshness.noteStale() }
        if news != .noStream { known = nil }
        pace = RetryPace(executor.ring)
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
            let streams = key?.streams
            await streams?.beginRead()
            defer { streams?.endRead() }
            let reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: false))
            element = try decode(reply)
            known = reply.position.revision
            tag = reply.header("ETag")
        } catch {
            guard error.code == .notFound, let missing else { throw error }
            element = missing
            known = error.position?.revision ?? 0
        }
        cluster = executor.known.id
        // The read may have left a dead member, to which the first poll must not return.
        pace = RetryPace(executor.ring)
        last = element
        freshness.noteCurrent()
        return element
    }

    /// Returns a long poll, or a plain read if no revision is known, and the time in which its answer is due.
    private func makePoll() -> (request: TransportRequest, timeout: Duration) {
        let wait = freshness.isObserved ? ClientLimits.viewPulseMilliseconds : ClientLimits.pollMilliseconds
        let grace = executor.options.attemptTimeout + .milliseconds(ClientLimits.replyGraceMilliseconds)
        var target = target
        if let known {
            target.add("wait", "\(wait)ms")
            target.add("after", "\(known)")
        }
        var request = TransportRequest(method: "GET", target: target.text)
        guard known != nil else { return (request, grace) }
        request.waitsForChange = true
        if freshness.isObserved, let tag { request.headers.append((name: "If-None-Match", value: tag)) }
        return (request.meant(for: cluster), .milliseconds(wait) + grace)
    }

    /// Sends one poll. After a retryable failure, backs off and returns `nil`.
    private mutating func poll() async throws(ConcordError) -> Element? {
        let (request, timeout) = makePoll()
        let reply: TransportReply
        do throws(TransportFailure) {
            let streams = request.waitsForChange ? nil : key?.streams
            await streams?.beginRead()
            defer { streams?.endRead() }
            reply = try await executor.send(request, to: executor.ring[pace.member], timeout: timeout)
        } catch {
            if error == .closed { throw ConcordError(.closed, detail: "the client was shut down") }
            freshness.noteStale()
            try await executor.pause(&pace, retrying: "a long poll", after: error.reason)
            return nil
        }
        if reply.status == 304, let last {
            noteSuccess(reply)
            return last
        }
        if reply.status == 200 {
            let element: Element
            do throws(ConcordError) {
                element = try decode(reply)
            } catch {
                guard error.isRefusal else { throw error }
                freshness.noteStale()
                try await executor.pause(&pace, retrying: "a long poll", after: error)
                return nil
            }
            noteSuccess(reply)
            return element
        }
        let problem = ReplyProblem(reply, isRead: true)
        if problem.error.code == .notFound, let missing {
            noteSuccess(reply)
            return missing
        }
        if problem.error.code == .otherCluster, known != nil {
            known = nil
            return nil
        }
        guard problem.mayBeRetried || problem.error.mayPassInView else { throw problem.error }
        freshness.noteStale()
        try await executor.pause(
            &pace, retrying: "a long poll", after: problem.error, atLeast: problem.retryAfter)
        return nil
    }

    private mutating func noteSuccess(_ reply: TransportReply) {
        cluster = reply.cluster ?? cluster
        known = reply.position.revision
        tag = reply.header("ETag")
        freshness.noteCurrent()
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
