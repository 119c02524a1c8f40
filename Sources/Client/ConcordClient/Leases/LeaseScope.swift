import Synchronization

/// The lease, and optionally the lock, that a task runs under. Every call checks the lease before sending and after
/// receiving the reply, so a process that was paused learns of a lost lease before it continues.
struct LeaseScope: Sendable {
    let lease: ConcordLease
    let lock: ConcordLock?
    /// The endpoints of the cluster that granted the lease.
    let endpoints: [ConcordEndpoint]
    /// Whether the call has named the lock, and so must not go on without it.
    var isExplicit = false

    @TaskLocal fileprivate static var entered: [LeaseScope] = []

    /// The scopes enclosing the current task, outermost first. A task that outlives one is free of it, unless it was lost.
    static var current: [LeaseScope] { entered.filter { $0.isExplicit || !$0.lease.isReleased } }

    /// Throws `leaseExpired` unless the leases of all enclosing scopes are known to be alive.
    /// - Parameter afterWrite: a write may have taken effect, so the error must report an unknown outcome.
    static func requireValid(afterWrite: Bool = false) throws(ConcordError) {
        for scope in current where scope.lease.hasEnded {
            throw scope.lease.expired().withUnknownOutcome(afterWrite)
        }
    }

    /// Returns the locks that the current task holds in the cluster at `endpoints`.
    static func locks(in endpoints: [ConcordEndpoint]) -> [ConcordLock] {
        enclosing(in: endpoints).compactMap(\.lock)
    }

    /// Returns the enclosing scopes of the cluster at `endpoints`, outermost first.
    static func enclosing(in endpoints: [ConcordEndpoint]) -> [LeaseScope] {
        current.filter { $0.endpoints.contains(where: endpoints.contains) }
    }
}

extension LeaseScope {
    /// Runs `body` on the caller's actor, then calls `release`. `body` gets its own task so that it can be cancelled
    /// without cancelling the caller.
    /// - Parameter release: returns the cause if it finds that the scope had lost what it held.
    func run<Result>(
        isolation: isolated (any Actor)?, _ body: () async throws -> sending Result,
        finally release: @Sendable () async -> String?
    ) async throws -> sending Result {
        let handover = try await withoutActuallyEscaping(body) { body in
            let task = Task {
                // The task inherits the actor's isolation only if it captures `isolation`.
                defer { _ = isolation }
                return try await LeaseScope.$entered.withValue(LeaseScope.current + [self]) {
                    TransferBox(try await body())
                }
            }
            lease.kept.onLoss { task.cancel() }
            let outcome = await withTaskCancellationHandler {
                await task.result
            } onCancel: {
                task.cancel()
            }
            let isLost = lease.close()
            let lateCause = await release()
            if let lateCause {
                lease.isReleased = false
                if lease.lossCause == nil { lease.kept.reportLoss(of: lock?.path, because: lateCause) }
                lease.kept.lose(because: lateCause)
            }
            guard isLost || lateCause != nil else { return try outcome.get() }
            let bodyOutcome: ConcordError.BodyOutcome =
                switch outcome {
                case .success: .returned
                case .failure(let error): .threw(error)
                }
            throw lease.expired(bodyOutcome)
        }
        // The process may have been paused during the release.
        if let outer = LeaseScope.current.first(where: \.lease.hasEnded) { throw outer.lease.expired(.returned) }
        return handover.take()
    }
}

extension ConcordLock {
    /// Runs a call within the scope of this lock, from whichever task.
    func fencing<Value: Sendable>(_ call: (ConcordClient) async throws(ConcordError) -> Value)
        async throws(ConcordError) -> Value
    {
        try lease.requireValid()
        let scope = LeaseScope(lease: lease, lock: self, endpoints: lease.client.endpoints, isExplicit: true)
        let result = await LeaseScope.$entered.withValue(LeaseScope.current.filter { $0.lease !== lease } + [scope]) {
            () async -> Result<Value, ConcordError> in
            do throws(ConcordError) { return .success(try await call(lease.client)) } catch { return .failure(error) }
        }
        return try result.get()
    }
}

/// A single-use box that transfers a non-`Sendable` value out of the task that created it.
final class TransferBox<Value>: Sendable {
    private let value: Mutex<Value?>

    init(_ value: sending Value) {
        self.value = Mutex(value)
    }

    func take() -> sending Value {
        let taken = value.withLock { value in
            let taken = value
            value = nil
            return taken
        }
        guard let taken else { preconditionFailure("a result is taken only once") }
        return taken
    }
}

extension ConcordClient {
    /// Runs `body` as if no scope enclosed the current task, so that the tasks it starts inherit no lease.
    package static func outsideScopes<Value>(_ body: () -> Value) -> Value {
        LeaseScope.$entered.withValue([], operation: body)
    }
}
