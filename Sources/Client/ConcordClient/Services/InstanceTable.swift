import Synchronization

/// The instances known to a balancer, with their current load.
final class InstanceTable: Sendable {
    private typealias ListContinuation = CheckedContinuation<Result<Void, ConcordError>, Never>

    private struct Entry {
        var instance: ServiceInstance
        var callsCount = 0
        /// After a failed call, the instance is avoided until this time.
        var cooldownEnd: Duration?
        /// Weighted round-robin credit. It grows by the weight each turn and drops by the total weight on selection.
        var credit = 0
        /// The turn in which the instance was last selected. Ties go to the least recently used instance.
        var lastTurn: UInt64 = 0
    }

    private struct State {
        var entries: [Entry] = []
        var isReady = false
        var isStale = true
        var turn: UInt64 = 0
        var waiters: [UInt64: ListContinuation] = [:]
        var nextWaiter: UInt64 = 0
    }

    private let policy: BalancingPolicy
    private let state = Mutex(State())

    init(_ policy: BalancingPolicy) {
        self.policy = policy
    }

    // MARK: Instance list

    var isReady: Bool { state.withLock { $0.isReady } }

    var isStale: Bool {
        get { state.withLock { $0.isStale } }
        set { state.withLock { $0.isStale = newValue } }
    }

    /// Replaces the instance list.
    func update(_ list: [ServiceInstance]) {
        let waiters = state.withLock { state in
            let known = Dictionary(state.entries.map { ($0.instance.id, $0) }) { first, _ in first }
            state.entries = list.map { instance in
                var entry = known[instance.id] ?? Entry(instance: instance)
                entry.instance = instance
                return entry
            }
            state.isReady = true
            state.isStale = false
            defer { state.waiters = [:] }
            return state.waiters.sorted { $0.key < $1.key }.map(\.value)
        }
        for waiter in waiters { waiter.resume(returning: .success(())) }
    }

    /// Fails the tasks that are waiting for the first instance list.
    func fail(_ error: ConcordError) {
        let waiters = state.withLock { state in
            state.isStale = true
            defer { state.waiters = [:] }
            return state.waiters.sorted { $0.key < $1.key }.map(\.value)
        }
        for waiter in waiters { waiter.resume(returning: .failure(error)) }
    }

    /// Waits up to the call timeout for the first instance list. Returns immediately after a shutdown.
    func waitForList(_ executor: RequestExecutor) async throws(ConcordError) {
        let environment = executor.environment
        let id = state.withLock { state in
            state.nextWaiter += 1
            return state.nextWaiter
        }
        let deadline = environment.now() + executor.options.timeout
        let late = ConcordError(.timeout, detail: "timed out waiting for the service's instance list")
        let cancelled = ConcordError(.cancelled, detail: "the task was cancelled")
        let timer = Task {
            await environment.sleep(executor.options.timeout)
            if !Task.isCancelled { abandon(id, late) }
        }
        defer { timer.cancel() }
        let result = await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: ListContinuation) in
                let result = state.withLock { state -> Result<Void, ConcordError>? in
                    if state.isReady || executor.ring.isClosed { return .success(()) }
                    if Task.isCancelled { return .failure(cancelled) }
                    if environment.now() >= deadline { return .failure(late) }
                    state.waiters[id] = continuation
                    return nil
                }
                if let result { continuation.resume(returning: result) }
            }
        } onCancel: {
            abandon(id, cancelled)
        }
        try result.get()
    }

    private func abandon(_ id: UInt64, _ error: ConcordError) {
        state.withLock { $0.waiters.removeValue(forKey: id) }?.resume(returning: .failure(error))
    }

    // MARK: Selection

    /// Selects an instance according to the policy. Recently failed instances are used only as a last resort.
    func select(except tried: Set<String>, now: Duration) -> ServiceInstance? {
        state.withLock { state in
            var candidates = state.entries.indices.filter { !tried.contains(state.entries[$0].instance.id) }
            if candidates.isEmpty { candidates = Array(state.entries.indices) }
            let available = candidates.filter { state.entries[$0].cooldownEnd.map { $0 <= now } ?? true }
            if !available.isEmpty { candidates = available }
            if case .sameZone(let zone) = policy {
                let near = candidates.filter { state.entries[$0].instance.zone == zone }
                if !near.isEmpty { candidates = near }
            }
            guard let chosen = choose(candidates, &state) else { return nil }
            state.turn += 1
            state.entries[chosen].lastTurn = state.turn
            state.entries[chosen].callsCount += 1
            return state.entries[chosen].instance
        }
    }

    private func choose(_ candidates: [Int], _ state: inout State) -> Int? {
        guard policy == .roundRobin else {
            return candidates.min { first, second in
                let (first, second) = (state.entries[first], state.entries[second])
                let load = (first.callsCount + 1) * second.instance.weight
                let otherLoad = (second.callsCount + 1) * first.instance.weight
                return load == otherLoad ? first.lastTurn < second.lastTurn : load < otherLoad
            }
        }
        for index in candidates { state.entries[index].credit += state.entries[index].instance.weight }
        guard let chosen = candidates.max(by: { state.entries[$0].credit < state.entries[$1].credit }) else {
            return nil
        }
        state.entries[chosen].credit -= candidates.reduce(0) { $0 + state.entries[$1].instance.weight }
        return chosen
    }

    func giveBack(_ id: String, cooldownUntil cooldownEnd: Duration?) {
        state.withLock { state in
            guard let index = state.entries.firstIndex(where: { $0.instance.id == id }) else { return }
            state.entries[index].callsCount = max(0, state.entries[index].callsCount - 1)
            state.entries[index].cooldownEnd = cooldownEnd
        }
    }

    func hasOther(than tried: Set<String>) -> Bool {
        state.withLock { $0.entries.contains { !tried.contains($0.instance.id) } }
    }
}
