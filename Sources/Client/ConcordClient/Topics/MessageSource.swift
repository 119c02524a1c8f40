import ConcordAPI

/// Delivers a topic's messages in order. After a disconnect it resumes at the next offset, on any member.
struct MessageSource: ElementSource {
    private let executor: RequestExecutor
    private let topic: String
    /// An offset as soon as the first line has arrived.
    private var position: TopicStart
    private var stream: WatchStream?
    private var pace: RetryPace
    private var hasBegun = false
    /// Whether the current stream has sent its opening line, which even a member that ends it at once does.
    private var hasOpened = false

    init(_ executor: RequestExecutor, topic: String, from start: TopicStart) {
        self.executor = executor
        self.topic = topic
        position = start
        pace = RetryPace(executor.ring)
    }

    mutating func next() async throws(ConcordError) -> TopicMessage {
        let deadline = executor.environment.now() + executor.options.timeout
        while true {
            if Task.isCancelled { throw ConcordError(.cancelled, detail: "the task was cancelled") }
            let interruption: ConcordError
            switch try await openStream().next() {
            case .ended(let result): interruption = try reason(result)
            case .line(let line):
                switch try TopicLine(line) {
                case .message(let offset, let revision, let value):
                    advance(to: offset &+ 1)
                    return TopicMessage(offset: offset, revision: revision, value: ConcordValue(value))
                case .progress(let next, _):
                    advance(to: next)
                    continue
                case .unknown: continue
                case .noLeader: interruption = ConcordError(.noLeader, detail: "the member knows of no leader")
                // If the cause is permanent, the next request is refused with the full explanation.
                case .end(let reason): interruption = ConcordError(.timeout, detail: "the stream ended: \(reason)")
                }
            }
            (stream, hasOpened) = (nil, false)
            let wereAllAsked = pace.failures + 1 >= executor.ring.endpoints.count
            if !hasBegun, wereAllAsked, executor.environment.now() >= deadline { throw interruption }
            try await executor.pause(&pace)
        }
    }

    private mutating func advance(to offset: UInt64) {
        if hasOpened { pace.reset() }
        (position, hasBegun, hasOpened) = (.offset(offset), true, true)
    }

    private mutating func openStream() throws(ConcordError) -> WatchStream {
        if let stream { return stream }
        guard executor.transport.streamsReplies else {
            throw ConcordError(.invalidArgument, detail: "subscriptions need a transport that streams replies")
        }
        var target = try RequestTarget(topic: topic)
        target.add("from", position.text)
        target.add("follow")
        let opened = WatchStream(
            executor, TransportRequest(method: "GET", target: target.text), to: executor.ring.endpoints[pace.member])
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
            let problem = ReplyProblem(reply)
            // A 404 comes from a build without topics, during a rolling upgrade.
            guard problem.mayBeRetried || problem.error.code == .notFound else { throw problem.error }
            return problem.error
        }
    }
}
