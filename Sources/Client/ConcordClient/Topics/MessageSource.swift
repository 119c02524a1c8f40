import ConcordAPI

/// Delivers a topic's messages in order. After a disconnect it resumes at the next offset, on any member.
struct MessageSource: ElementSource {
    private let executor: RequestExecutor
    private let topic: String
    /// An offset as soon as the first line has arrived.
    private var position: TopicStart
    /// The cluster whose offset that is.
    private var cluster: String?
    private var stream: LineStream?
    private var pace: RetryPace
    private var hasBegun = false
    /// Whether the current stream has sent its opening line, which even a member that ends it at once does.
    private var hasOpened = false
    private var freshness: Freshness

    init(
        _ executor: RequestExecutor, topic: String, from start: TopicStart, of cluster: String?, _ freshness: Freshness
    ) {
        self.freshness = freshness
        self.executor = executor
        self.topic = topic
        position = start
        if case .offset = start { self.cluster = cluster }
        pace = RetryPace(executor.ring)
    }

    mutating func next() async throws(ConcordError) -> TopicMessage {
        let deadline = executor.environment.now() + executor.options.timeout
        while true {
            if Task.isCancelled { throw ConcordError(.cancelled, detail: "the task was cancelled") }
            freshness.report()
            let interruption: ConcordError
            switch try await openStream().next() {
            case .ended(let result):
                interruption = try reason(result)
                if interruption.code == .otherCluster { try await changeCluster() }
            case .line(let line):
                // A page of a proxy is not a message.
                switch hasBegun
                    ? (try? TopicLine(line)) ?? .end(reason: "a line cannot be decoded") : try TopicLine(line)
                {
                case .message(let offset, let revision, let value):
                    if revision >= stream?.startRevision ?? 0 { freshness.noteCurrent() }
                    advance(to: offset &+ 1)
                    return TopicMessage(offset: offset, revision: revision, value: ConcordValue(value))
                case .progress(let next, _):
                    // The opening line comes before the messages that were missed.
                    if hasOpened || !hasBegun { freshness.noteCurrent() }
                    advance(to: next)
                    continue
                case .unknown: continue
                case .noLeader: interruption = ConcordError(.noLeader, detail: "the member knows of no leader")
                // If the cause is permanent, the next request is refused with the full explanation.
                case .end(let reason): interruption = ConcordError(.timeout, detail: "the stream ended: \(reason)")
                }
            }
            stream = nil
            hasOpened = false
            freshness.noteStale()
            let wereAllAsked = pace.failures + 1 >= executor.ring.count
            if !hasBegun, wereAllAsked, executor.environment.now() >= deadline { throw interruption }
            try await executor.pause(&pace, retrying: "a subscription", after: interruption)
        }
    }

    private mutating func advance(to offset: UInt64) {
        if hasOpened { pace.reset() }
        cluster = stream?.cluster ?? cluster
        position = .offset(offset)
        hasBegun = true
        hasOpened = true
    }

    /// Continues in a restored cluster, and throws in any other. A restore leaves a gap in a topic's offsets after the
    /// messages that it has kept, so the subscriber gets those, and then `compacted`.
    private mutating func changeCluster() async throws(ConcordError) {
        var target = RequestTarget("/v1/topics")
        target.add("prefix", topic)
        target.add("limit", "1")
        let reply: TransportReply
        do throws(ConcordError) {
            let request = TransportRequest(method: "GET", target: target.text)
            reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: false))
        } catch {
            guard error.isOutage || error.isRefusal else { throw error }
            return
        }
        let entry = try reply.decode(TopicListDocument.self).topics.first { $0.name == topic }
        let hasGap = entry.map { $0.nextOffset - min($0.nextOffset, $0.firstOffset) > $0.messages } ?? false
        guard hasGap || reply.cluster == cluster else {
            throw ConcordError(
                .compacted, detail: "the offset \(position.text) of \(topic) is of a cluster that has been replaced",
                offset: entry?.firstOffset ?? 1, position: reply.position)
        }
        cluster = reply.cluster
    }

    private mutating func openStream() throws(ConcordError) -> LineStream {
        if let stream { return stream }
        guard executor.transport.streamsReplies else {
            throw ConcordError(.invalidArgument, detail: "subscriptions need a transport that streams replies")
        }
        var target = try RequestTarget(topic: topic)
        target.add("from", position.text)
        target.add("follow")
        let silence = freshness.pace(&target)
        let request = TransportRequest(method: "GET", target: target.text).meant(for: cluster)
        let opened = LineStream(executor, request, to: executor.ring[pace.member], patience: silence)
        stream = opened
        return opened
    }

    /// Returns the error that ended a stream if it is retryable, and throws it otherwise.
    private func reason(_ result: Result<TransportReply, TransportFailure>) throws(ConcordError) -> ConcordError {
        switch result {
        case .failure(.closed): throw ConcordError(.closed, detail: "the client was shut down")
        case .failure(.notSent(let reason)): return ConcordError(.unreachable, detail: reason)
        case .failure(let failure): return ConcordError(.timeout, detail: "the stream was interrupted: \(failure)")
        case .success(let reply) where reply.status == 200:
            return ConcordError(.timeout, detail: "a member ended the stream")
        case .success(let reply):
            let problem = ReplyProblem(reply, isRead: true)
            guard problem.mayBeRetried || problem.error.code == .otherCluster || hasBegun && problem.error.mayPassInView
            else {
                throw problem.error
            }
            return problem.error
        }
    }
}
