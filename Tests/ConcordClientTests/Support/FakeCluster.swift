import ConcordAPI
import ConcordClient
import Synchronization

/// An in-memory cluster that implements leases, locks, guards and services, driven by a manual clock.
final class FakeCluster: ConcordTransport {
    struct Request: Sendable {
        let method: String
        /// The request path without the query.
        let path: String
        let query: [String: String]
        let headers: [(name: String, value: String)]
        let body: [UInt8]
        let port: UInt16

        var line: String { "\(method) \(path)" }
    }

    /// A fault injected into a request.
    enum Fault: Sendable {
        /// The request is dropped.
        case lost
        /// The request takes effect, but the reply is dropped.
        case answerLost
        case answer(TransportReply)
    }

    struct State {
        var revision: UInt64 = 100
        var leases: [String: Lease] = [:]
        var locks: [String: [Claim]] = [:]
        var guards: [String: GuardDocument] = [:]
        var instances: [String: InstanceDocument] = [:]
        var requests: [Request] = []
        var inFlight = 0
        var isClosed = false
    }

    struct Lease {
        let ttl: Duration
        var renewed: Duration
        /// The revision of the last change to anything the lease owns.
        var revision: UInt64
    }

    /// An entry in a lock's queue. The first entry is the holder.
    struct Claim {
        let lease: String
        var token: UInt64?
        var waitEnd: Duration
        /// The value published by the lease's first request for the lock.
        let value: [UInt8]?
    }

    let clock: ManualClock
    let state = Mutex(State())
    private let fault = Mutex<(@Sendable (Request) -> Fault?)?>(nil)
    private let changes = Mutex((generation: 0, waiters: [CheckedContinuation<Void, Never>]()))

    init(_ clock: ManualClock) {
        self.clock = clock
        clock.onAdvance { [weak self] in
            guard let self else { return }
            state.withLock { self.expire(&$0) }
            wake()
        }
    }

    func setFault(_ fault: (@Sendable (Request) -> Fault?)?) {
        self.fault.withLock { $0 = fault }
    }

    var lines: [String] { state.withLock { $0.requests.map(\.line) } }

    func count(_ line: String) -> Int {
        lines.count { $0.hasPrefix(line) }
    }

    func holder(of path: String) -> String? {
        state.withLock { $0.locks[path]?.first?.lease }
    }

    func close() {
        state.withLock { $0.isClosed = true }
        wake()
    }

    // MARK: Time

    /// Advances the clock in small steps, letting the client run after each one.
    func pass(_ duration: Duration, step: Duration = .milliseconds(250)) async {
        var left = duration
        while left > .zero {
            clock.advance(min(step, left))
            left -= step
            await settle()
        }
    }

    /// Waits until all other tasks are suspended or, without `OneThread`, until the renewal thread has had its turn.
    func settle() async {
        if OneThread.executor == nil { await clock.waitForReads(30) } else { await OneThread.runOthers() }
    }

    /// Advances the clock until the task finishes.
    func pass<Value: Sendable, Failure: Error>(until task: Task<Value, Failure>) async -> Result<Value, Failure> {
        let end = Task { await task.result }
        let isDone = Latch()
        let watcher = Task {
            _ = await end.value
            isDone.open()
        }
        while !isDone.isOpen { await pass(.milliseconds(250)) }
        await watcher.value
        return await end.value
    }

    /// Waits until something changes or time passes.
    private func waitForChange(since generation: Int) async {
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let hasChanged = changes.withLock { changes in
                    if changes.generation != generation || Task.isCancelled { return true }
                    changes.waiters.append(continuation)
                    return false
                }
                if hasChanged { continuation.resume() }
            }
        } onCancel: {
            wake()
        }
    }

    private func wake() {
        let waiters = changes.withLock { changes in
            changes.generation += 1
            defer { changes.waiters = [] }
            return changes.waiters
        }
        for waiter in waiters { waiter.resume() }
    }

    // MARK: Requests

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        let request = FakeCluster.parse(request, port: endpoint.port)
        state.withLock { $0.requests.append(request) }
        let deadline = clock.now + timeout
        let fault = fault.withLock(\.self)?(request)
        if case .answer(let reply) = fault { return reply }
        if case .lost = fault { return try await wait(until: deadline) { nil } }
        let begun = clock.now
        return try await wait(until: deadline) {
            let reply = self.state.withLock { state in
                self.expire(&state)
                return self.answer(request, begun: begun, &state)
            }
            if case .answerLost = fault { return nil }
            return reply
        }
    }

    /// Polls `answer` until it returns a reply or the deadline passes.
    private func wait(
        until deadline: Duration, _ answer: () -> TransportReply?
    ) async throws(TransportFailure) -> TransportReply {
        while true {
            let generation = changes.withLock { $0.generation }
            if state.withLock({ $0.isClosed }) { throw .closed }
            if Task.isCancelled { throw .cancelled }
            let revision = state.withLock { $0.revision }
            let reply = answer()
            // Other requests may be waiting for the change that this one made.
            if state.withLock({ $0.revision }) != revision { wake() }
            if let reply { return reply }
            guard clock.now < deadline else { throw .timedOut }
            await waitForChange(since: generation)
        }
    }

    private static func parse(_ request: TransportRequest, port: UInt16) -> Request {
        let parts = request.target.split(separator: "?", maxSplits: 1)
        var query: [String: String] = [:]
        for field in parts.count > 1 ? parts[1].split(separator: "&") : [] {
            let pair = field.split(separator: "=", maxSplits: 1).map(String.init)
            query[pair[0]] = pair.count > 1 ? pair[1] : ""
        }
        return Request(
            method: request.method, path: String(parts[0]), query: query, headers: request.headers,
            body: request.body ?? [], port: port)
    }
}

func leaseClient(
    _ cluster: FakeCluster, options: ConcordClient.Options = ConcordClient.Options(),
    accepts: @escaping @Sendable (String, UInt16) async -> Bool = { _, _ in true }
) throws -> ConcordClient {
    try ConcordClient(
        endpoints: three, transport: cluster, options: options, environment: cluster.clock.environment(accepts: accepts)
    )
}
