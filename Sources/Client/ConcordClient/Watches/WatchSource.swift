import ConcordAPI

/// Delivers a watch's changes in order. After a disconnect it resumes from the last fully received revision.
struct WatchSource: ElementSource {
    private let executor: RequestExecutor
    private let path: String
    private let scope: WatchScopeName
    /// Whether a gap in the history is an error. Otherwise the watch restarts with the full state.
    private let throwsAtGap: Bool

    /// The last fully received revision; `nil` until the full state has arrived.
    private var known: UInt64?
    /// The cluster whose revision that is.
    private var cluster: String?
    private var stream: LineStream?
    private var pace: RetryPace
    private var nodes: [ConcordNode] = []
    private var changes: [NodeChange] = []
    private var hasBegun = false
    /// The limit on `nodes`, measured like `CacheSnapshot.bytesCount`.
    var stateBytesMax = Int.max
    private var stateBytes = 0
    /// How long an outage may delay the first message; `nil` for no limit.
    var patience: Duration?
    private var freshness: Freshness

    init(
        _ executor: RequestExecutor, path: String, scope: WatchScope, after revision: UInt64?,
        of cluster: String? = nil,
        _ freshness: Freshness
    ) {
        self.executor = executor
        self.path = path
        self.freshness = freshness
        self.scope =
            switch scope {
            case .node: .node
            case .children: .children
            case .subtree: .subtree
            }
        self.known = revision
        self.cluster = revision == nil ? nil : cluster
        self.throwsAtGap = revision != nil
        self.pace = RetryPace(executor.ring)
        self.patience = executor.options.timeout
    }

    mutating func next() async throws(ConcordError) -> WatchUpdate {
        let start = executor.environment.now()
        while true {
            if Task.isCancelled { throw ConcordError(.cancelled, detail: "the task was cancelled") }
            freshness.report()
            let stream = try openStream()
            switch await stream.next() {
            case .line(let line):
                guard let document = JSONDocument.decodeReply(WatchDocument.self, from: line) else {
                    let error = ConcordError(.invalidReply, detail: "cannot decode a watch message")
                    guard hasBegun else { throw error }
                    try await reconnect(after: error, start)
                    continue
                }
                guard document.message != .noLeader else {
                    // This member may be partitioned from the leader, so try another.
                    try await reconnect(
                        after: ConcordError(.noLeader, detail: "the member knows of no leader"), start)
                    continue
                }
                hasBegun = true
                cluster = stream.cluster ?? cluster
                if let update = try await handle(document.message) { return update }
            case .ended(let result):
                try await reconnect(after: try reason(result), start)
            }
        }
    }

    /// Moves on to the next member. An outage is an error only if the watch has not received any message yet.
    private mutating func reconnect(after error: ConcordError, _ start: Duration) async throws(ConcordError) {
        stream = nil
        let wereAllAsked = pace.failures + 1 >= executor.ring.count
        if !hasBegun, wereAllAsked, let patience, executor.environment.now() - start >= patience { throw error }
        freshness.noteStale()
        try await executor.pause(&pace, retrying: "the watch of \(path)", after: error)
    }

    private mutating func openStream() throws(ConcordError) -> LineStream {
        if let stream { return stream }
        guard executor.transport.streamsReplies else {
            throw ConcordError(.invalidArgument, detail: "watches need a transport that streams replies")
        }
        var target = RequestTarget("/v1/watch")
        do {
            target.add("path", try NodePath(path).text)
        } catch {
            throw ConcordError(.invalidPath, detail: error.detail, path: path)
        }
        target.add("scope", scope.rawValue)
        let silence = freshness.pace(&target)
        if let known { target.add("after", "\(known)") } else { target.add("initial") }
        nodes = []
        stateBytes = 0
        changes = []
        let request = TransportRequest(method: "GET", target: target.text).meant(for: known == nil ? nil : cluster)
        let opened = LineStream(executor, request, to: executor.ring[pace.member], patience: silence)
        stream = opened
        return opened
    }

    /// - Returns: the update that this message completes, if any.
    private mutating func handle(_ message: WatchDocument.Message) async throws(ConcordError) -> WatchUpdate? {
        switch message {
        case .initial(let document):
            let node = ConcordNode(document)
            stateBytes += CacheSnapshot.bytesCount(path: node.path, value: node.value)
            guard stateBytes <= stateBytesMax else { throw .cacheExceeds(stateBytesMax) }
            nodes.append(node)
        case .synced(let revision):
            guard known == nil else { break }
            noteSuccess()
            freshness.noteCurrent()
            known = revision
            defer { nodes = [] }
            return .state(nodes, revision: revision)
        case .events(let events):
            noteSuccess()
            guard events.revision > known ?? 0 else { break }
            changes += events.events.map(NodeChange.init)
            guard events.isLast else { break }
            if events.revision >= stream?.startRevision ?? 0 { freshness.noteCurrent() }
            known = events.revision
            defer { changes = [] }
            return .changes(changes, revision: events.revision)
        case .progress(let revision):
            noteSuccess()
            guard let known else { break }
            self.known = max(known, revision)
            freshness.noteCurrent()
        case .end(let reason, let revision):
            stream = nil
            freshness.noteStale()
            // After `forbidden`, a newer token may have the right.
            if reason == "stopping" || reason == "forbidden" {
                if let known { self.known = max(known, revision) }
                try await executor.pause(&pace, retrying: "the watch of \(path)", after: "the stream ended: \(reason)")
            } else {
                try restartAfterGap(
                    ConcordError(.compacted, detail: "the watch of \(path) has a gap: \(reason)", path: path))
            }
        case .noLeader, .unknown:
            break
        }
        return nil
    }

    private mutating func noteSuccess() {
        pace.reset()
        executor.events.served(by: executor.ring[pace.member])
    }

    /// Restarts the watch from the full state after a gap, or throws if the caller asked for changes only.
    private mutating func restartAfterGap(_ error: ConcordError) throws(ConcordError) {
        guard !throwsAtGap else { throw error }
        known = nil
    }

    /// Returns the error that ended a stream if it is retryable, and throws it otherwise.
    private mutating func reason(
        _ result: Result<TransportReply, TransportFailure>
    ) throws(ConcordError) -> ConcordError {
        switch result {
        case .failure(.closed): throw ConcordError(.closed, detail: "the client was shut down")
        case .failure(.notSent(let reason)): return ConcordError(.unreachable, detail: reason)
        case .failure(let failure): return ConcordError(.timeout, detail: "the watch was interrupted: \(failure)")
        case .success(let reply) where reply.status == 200:
            return ConcordError(.timeout, detail: "a member ended the watch")
        case .success(let reply):
            let problem = ReplyProblem(reply, isRead: true)
            if problem.error.code == .compacted {
                try restartAfterGap(problem.error)
            } else if problem.error.code == .otherCluster {
                let detail = "the watch of \(path) has a gap: the cluster was rebuilt or restored"
                try restartAfterGap(ConcordError(.compacted, detail: detail, path: path))
            } else if !problem.mayBeRetried, !(hasBegun && problem.error.mayPassInView) {
                throw problem.error
            }
            return problem.error
        }
    }
}
