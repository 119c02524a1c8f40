// The steps that several recipes share: queueing, waiting and time limits.

extension ConcordLease {
    /// Joins the queue of waiters below `parent` with an ephemeral sequential node. Names with the same prefix sort in
    /// order of arrival.
    func join(_ parent: String, prefix: String, _ value: ConcordValue = "") async throws(ConcordError) -> ConcordNode {
        let result: WriteResult
        do {
            result = try await createSequential(in: parent, prefix: prefix, value, createsParents: true)
        } catch {
            // A lease from the pool may have been revoked or evicted since its last renewal.
            if let cause = error.leaseLossCause { kept.lose(because: cause) }
            throw error
        }
        guard let node = result.node else {
            throw ConcordError(.invalidReply, detail: "the reply lacks the path of the waiter's node", path: parent)
        }
        return node
    }

    /// Ends the scope as soon as its node is gone.
    func depend(on node: ConcordNode) {
        kept.hold(Holding(kind: .node, path: node.path, revision: node.createRevision))
    }
}

extension ConcordClient {
    /// Waits in a queue under a lease, then runs `body` under the same lease. If the lease is lost while waiting, rejoins
    /// the queue with a new one.
    func withTurn<Grant, Result>(
        ttl: Duration, wait: Duration?, isolation: isolated (any Actor)?,
        waiting: (ConcordLease, _ deadline: Duration?) async throws -> Grant,
        _ body: (Grant) async throws -> sending Result
    ) async throws -> sending Result {
        var patience = WaitPatience(ttl: ttl, wait: wait, executor.environment)
        while true {
            var waiter: KeptLease?
            let deadline = patience.deadline
            do {
                return try await withLease(ttl: ttl, until: deadline, isolation: isolation) { lease in
                    waiter = lease.kept
                    let grant = try await waiting(lease, deadline)
                    waiter = nil
                    return try await body(grant)
                }
            } catch let error as ConcordError {
                guard let waiter, waiter.lossCause != nil || error.isOutage && deadline != nil, patience.startsOver()
                else { throw error }
                try LeaseScope.requireValid()
                if Task.isCancelled { throw ConcordError.taskCancelled }
            }
        }
    }

    /// Returns the first `count` children of `path` by name. A missing node has no children.
    func oldestChildren(
        of path: String, count: Int = .max, values: Bool = false
    ) async throws(ConcordError) -> (nodes: [ConcordNode], revision: UInt64) {
        let options = ListOptions(values: values, pageSize: min(count, ClientLimits.pageNodesMax))
        do {
            var page = try await listPage(path, options)
            var nodes = page.nodes
            while nodes.count < count, let cursor = page.next {
                page = try await listPage(path, options, cursor: cursor)
                nodes += page.nodes
            }
            return (Array(nodes.prefix(count)), page.revision)
        } catch  where error.code == .notFound {
            return ([], error.position?.revision ?? 0)
        }
    }

    /// Waits, through any outage, for a change after `revision`. It may wake without one, so the caller must read again.
    /// - Returns: false if the deadline passed first.
    func waitForChange(
        of path: String, _ scope: WatchScope, after revision: UInt64, until deadline: Duration?
    ) async throws -> Bool {
        var target = try RequestTarget(node: path)
        if scope != .node {
            target.add("children")
            target.add("limit", "1")
        }
        if scope == .subtree { target.add("recursive") }
        let woke: Void? = try await executor.environment.run(until: deadline) { [executor, target] in
            var source = LatestSource(executor, target, missing: true) { _ in true }
            try await source.pollOnce(after: revision)
        }
        try LeaseScope.requireValid()
        return woke != nil
    }

    /// Repeats `step` until the deadline, so that a waiter keeps its place through any outage that its lease survives.
    /// It also restarts a listing whose revision was compacted between two pages.
    func retrying<Value: Sendable>(until deadline: Duration?, _ step: () async throws -> Value) async throws -> Value {
        while true {
            do {
                return try await step()
            } catch let error as ConcordError where error.isTransient || error.code == .compacted {
                let hasTime = deadline.map { executor.environment.now() < $0 } ?? true
                guard hasTime, error.code != .leaseExpired else { throw error }
                try await backOff()
            }
        }
    }

    /// Sleeps for a random time up to `limit`, so that competing clients do not retry in step.
    func backOff(upTo limit: Duration = .milliseconds(ClientLimits.backoffMillisecondsMax)) async throws(ConcordError) {
        let environment = executor.environment
        await environment.sleep(limit * (environment.random() % 1000 + 1) / 1000)
        if Task.isCancelled { throw .taskCancelled }
    }
}

extension ClientEnvironment {
    /// Runs `work`, and cancels it at the deadline.
    /// - Returns: `nil` if the deadline passed first.
    func run<Result: Sendable>(
        until deadline: Duration?, _ work: @escaping @Sendable () async throws -> Result
    ) async throws -> Result? {
        guard let deadline else { return try await work() }
        guard now() < deadline else { return nil }
        return try await withThrowingTaskGroup(of: Result?.self) { group in
            group.addTask { try await work() }
            group.addTask {
                await sleep(max(.zero, deadline - now()))
                if Task.isCancelled { throw ConcordError.taskCancelled }
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
    }
}

extension ConcordNode {
    /// The last component of the path.
    public var name: String {
        String(decoding: path.utf8.split(separator: UInt8(ascii: "/")).last ?? "".utf8[...], as: UTF8.self)
    }
}

extension ConcordError {
    /// Whether the cluster was unavailable or a lease was lost, so that starting over may succeed. Check
    /// ``outcomeUnknown`` before repeating a write.
    public var isTransient: Bool {
        [.unreachable, .timeout, .noLeader, .overloaded, .leaseExpired].contains(code)
            || [502, 503, 504].contains(status)
    }

    /// Whether a member has refused the credentials, or something else has answered in its place. At a first call that is
    /// a mistake. What has worked before keeps trying, since a new token or a repaired proxy may be on its way.
    package var isRefusal: Bool {
        [.unauthenticated, .forbidden, .invalidReply].contains(code) || code.rawValue.hasPrefix("http_")
    }

    /// Whether the cluster was unavailable.
    var isOutage: Bool { isTransient && code != .leaseExpired }

    static let taskCancelled = ConcordError(.cancelled, detail: "the task was cancelled")

    static func placeDeleted(_ place: ConcordNode) -> ConcordError {
        ConcordError(.leaseExpired, detail: "the waiter's node \(place.path) was deleted", path: place.path)
    }
}
