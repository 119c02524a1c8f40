import Synchronization

/// A client-side load balancer that selects an instance of a service for each call.
///
/// It keeps using the last known instances while the cluster is unreachable. It never calls one that the cluster has
/// unlisted, even if that was the last.
public final class ServiceBalancer: Sendable {
    private let service: String
    private let executor: RequestExecutor
    private let table: InstanceTable
    private let follower: Task<Void, Never>

    init(
        _ service: String, _ instances: ConcordSequence<[ServiceInstance]>, _ policy: BalancingPolicy,
        _ executor: RequestExecutor
    ) {
        let table = InstanceTable(policy)
        self.service = service
        self.executor = executor
        self.table = table
        // The task is detached so that it does not inherit the creator's lease scope, which may end first.
        follower = Task.detached { await ServiceBalancer.follow(instances, table, executor) }
    }

    deinit {
        follower.cancel()
    }

    /// Whether changes of the list may be missing: before it is first read, and during an outage or a refusal. A member
    /// that falls silent is noticed within six seconds.
    public var isStale: Bool { table.isStale }

    /// Runs `body` with a selected instance. If `body` throws, that instance is avoided for a while.
    /// - Parameter attempts: the maximum number of instances to try in turn while `body` throws.
    /// - Throws: the last error thrown by `body`; `notFound` if no instance is known; `closed` after `shutdown`; or the
    ///   error that prevented reading the instance list.
    @discardableResult
    public func withInstance<Result>(
        attempts: Int = 1, isolation: isolated (any Actor)? = #isolation,
        _ body: (ServiceInstance) async throws -> sending Result
    ) async throws -> sending Result {
        if !table.isReady { try await table.waitForList(executor) }
        guard !executor.ring.isClosed else { throw ConcordError(.closed, detail: "the client was shut down") }
        var tried: Set<String> = []
        while true {
            guard let instance = table.select(except: tried, now: executor.environment.now()) else {
                throw ConcordError(.notFound, detail: "no instance of \(service) is known")
            }
            tried.insert(instance.id)
            do {
                let result = try await body(instance)
                table.giveBack(instance.id, cooldownUntil: nil)
                return result
            } catch {
                // Cancellation by the caller does not count as a failure of the instance.
                let cooldown = Duration.milliseconds(ClientLimits.instanceRestMilliseconds)
                table.giveBack(
                    instance.id, cooldownUntil: Task.isCancelled ? nil : executor.environment.now() + cooldown)
                guard tried.count < attempts, !Task.isCancelled, table.hasOther(than: tried) else { throw error }
            }
        }
    }

    private static func follow(
        _ instances: ConcordSequence<[ServiceInstance]>, _ table: InstanceTable,
        _ executor: RequestExecutor
    ) async {
        while !Task.isCancelled {
            do throws(ConcordError) {
                for try await list in instances.onStale({ table.isStale = $0 }) { table.update(list) }
            } catch {
                table.fail(error)
                if error.code == .closed { return }
            }
            await executor.environment.sleep(.milliseconds(ClientLimits.backoffMillisecondsMax))
        }
    }
}
