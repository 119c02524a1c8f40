import Synchronization

/// Asks `runEach` or `withLeadership` to stop gracefully: a wait ends at once, and work that has begun goes on.
///
/// Cancelling their task would cancel that work too, and a job's run would be recorded as a failure.
public final class ConcordStop: Sendable {
    /// `nil` once the stop is requested.
    private let waiters = Mutex<[OneShot]?>([])

    /// Creates a stop that is not requested yet. Any number of calls can share it.
    public init() {}

    /// Whether ``request()`` has been called.
    public var isRequested: Bool { waiters.withLock { $0 == nil } }

    /// Requests the stop, for good. Any thread may call this, and more than once.
    public func request() {
        for waiter in waiters.withLock({ $0.take() }) ?? [] { waiter.fire() }
    }

    /// Waits until the stop is requested, or the task is cancelled.
    public func wait() async {
        let signal = OneShot()
        guard waiters.withLock({ $0?.append(signal) != nil }) else { return }
        await signal.wait()
        waiters.withLock { $0?.removeAll { $0 === signal } }
    }
}

extension ConcordStop {
    /// Runs `work`, and cancels it when the stop is requested. A result that it gets nevertheless is returned.
    static func cancelling<Value: Sendable>(
        at stop: ConcordStop?, _ work: @escaping @Sendable () async throws(ConcordError) -> Value
    ) async throws(ConcordError) -> Value {
        guard let stop else { return try await work() }
        guard !stop.isRequested else { throw .taskCancelled }
        let result = await withTaskGroup(of: Result<Value, ConcordError>?.self) { group in
            group.addTask {
                do throws(ConcordError) { return .success(try await work()) } catch { return .failure(error) }
            }
            group.addTask {
                await stop.wait()
                return nil
            }
            var result: Result<Value, ConcordError> = .failure(.taskCancelled)
            for await ended in group {
                result = ended ?? result
                group.cancelAll()
            }
            return result
        }
        return try result.get()
    }
}

extension ConcordClient {
    /// Waits briefly for the cluster to take a stopped waiter out of its queue, since the process may exit next.
    /// - Throws: `cancelled` if the task is cancelled too.
    func finishStop() async throws(ConcordError) {
        if Task.isCancelled { throw .taskCancelled }
        await endUnusedLeases(within: .milliseconds(ClientLimits.releaseMilliseconds))
    }
}
