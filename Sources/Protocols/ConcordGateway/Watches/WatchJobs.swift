import ConcordBytes
import ConcordModel
import ConcordState

/// Encodes on the worker thread what could be too large for a turn: the state of a lock or a service, and large
/// revisions.
///
/// One job of each kind runs at a time. It serves thousands of groups that wait for the same thing, so a list is parsed once
/// for all filters, and a revision is scanned once for all subjects.
final class WatchJobs<Encoder: WatchEncoder> {
    private typealias Order = WatchRound<Encoder>.Order

    /// The groups whose batches were completed since the hub last looked.
    var completed: [WatchGroup<Encoder>] = []
    private let gateway: Gateway
    /// Locks and services have a budget of their own, so that they never wait for large revisions.
    private let budgets = (states: BatchBudget(), events: BatchBudget())
    private var stateOrders: [Order] = []
    private var rounds: [WatchRound<Encoder>] = []
    private var isEncodingStates = false
    private var isEncodingEvents = false

    init(_ gateway: Gateway) { self.gateway = gateway }

    var isIdle: Bool { stateOrders.isEmpty && rounds.isEmpty && !isEncodingStates }

    /// Whether `start` would begin a job.
    var hasWork: Bool { mayEncodeStates || mayEncodeEvents }
    private var mayEncodeStates: Bool { !stateOrders.isEmpty && !isEncodingStates && !isUsedUp(budgets.states) }
    private var mayEncodeEvents: Bool { !rounds.isEmpty && !isEncodingEvents && !isUsedUp(budgets.events) }

    /// A budget that keeps a job from starting until watchers take or leave their batches.
    var blockingBudget: BatchBudget? {
        if !stateOrders.isEmpty, isUsedUp(budgets.states) { return budgets.states }
        return !rounds.isEmpty && isUsedUp(budgets.events) ? budgets.events : nil
    }

    private func isUsedUp(_ budget: BatchBudget) -> Bool { budget.usedBytes > gateway.limits.batchBytesMax }

    /// Returns a batch that gets the state as it is when its job starts.
    func encodeState(for group: WatchGroup<Encoder>) -> WatchBatch {
        let batch = WatchBatch(after: .zero, through: nil)
        stateOrders.append((group, batch))
        return batch
    }

    func encodeEvents(
        for group: WatchGroup<Encoder>, after: Revision, through: Revision, _ state: StateMachine,
        _ urgency: WatchUrgency
    ) -> WatchBatch {
        let known = rounds.lastIndex { $0.after == after && $0.through == through }
        if known == nil {
            rounds.append(WatchRound(gateway.copy(state, of: state, .whole, for: nil), after: after, through: through))
        }
        return rounds[known ?? rounds.count - 1].batch(for: group, urgency)
    }

    func start(_ state: StateMachine) {
        if mayEncodeStates { startStates(state) }
        if mayEncodeEvents { startEvents(state) }
    }

    private func startStates(_ state: StateMachine) {
        // The groups of one subject must be neighbours. Those that have waited longest still come first.
        var places: [WatchSubject: Int] = [:]
        for order in stateOrders where places[order.group.subject] == nil { places[order.group.subject] = places.count }
        let orders = stateOrders.sorted { places[$0.group.subject] ?? 0 < places[$1.group.subject] ?? 0 }
        for order in orders { order.batch.through = state.revision }
        stateOrders = []
        isEncodingStates = true
        let bytesMax = gateway.limits.batchStepBytes
        let encoders = orders.map { $0.group.encoder }
        gateway.offload {
            var parsed: (query: Query, state: Encoder.State)?
            return WatchJobs.encode(encoders, bytesMax: bytesMax) { encoder in
                guard case .state(let query) = encoder.content else { return [] }
                if parsed?.query != query { parsed = (query, Encoder.parse(state.answer(query))) }
                return parsed.map { [WatchPart(from: state.revision, encoder.encode($0.state, at: state.revision))] }
                    ?? []
            }
        } then: { [self] results in
            isEncodingStates = false
            let rest = complete(orders, with: results, charging: budgets.states)
            for order in rest { order.batch.through = nil }
            stateOrders = rest + stateOrders
        }
    }

    private func startEvents(_ present: StateMachine) {
        let urgencies = rounds.map { $0.urgency ?? .ordinary }
        guard let place = urgencies.min().flatMap(urgencies.firstIndex) else { return }
        let round = rounds[place]
        let (after, through) = (round.after, round.through)
        let state = round.copy.content ?? (after.next >= present.historyFloor ? present : nil)
        let orders = round.takeOrders()
        let encoders = orders.map { $0.group.encoder }
        isEncodingEvents = true
        let (bytesMax, isLost) = (gateway.limits.batchStepBytes, state == nil)
        gateway.offload {
            guard let state else { return encoders.map { _ in [] } }
            let events = state.events(of: Set(encoders.map { $0.subject }), after: after, through: through)
            return WatchJobs.encode(encoders, bytesMax: bytesMax) { $0.encode(events[$0.subject] ?? []) }
        } then: { [self] (results: [[WatchPart]]) in
            isEncodingEvents = false
            for order in orders.prefix(results.count) { order.batch.isLost = isLost }
            let rest = complete(orders, with: results, charging: budgets.events)
            rounds[place].finish(orders.prefix(results.count), leaving: rest)
            if rounds[place].urgency == nil { rounds.remove(at: place).copy.end() }
        }
    }

    /// Encodes for one group after another until the output is large enough.
    private static func encode(_ encoders: [Encoder], bytesMax: Int, _ encode: (Encoder) -> [WatchPart])
        -> [[WatchPart]]
    {
        var (results, bytes) = ([[WatchPart]](), 0)
        for encoder in encoders where bytes < bytesMax {
            let parts = encode(encoder)
            bytes += parts.reduce(0) { $0 + $1.bytes.count }
            results.append(parts)
        }
        return results
    }

    /// - Returns: the orders that the job has left, and that somebody may still wait for.
    private func complete(_ orders: [Order], with results: [[WatchPart]], charging budget: BatchBudget) -> [Order] {
        for (order, parts) in zip(orders, results) {
            order.batch.parts = parts
            order.batch.charge(to: budget)
            completed.append(order.group)
        }
        return orders.dropFirst(results.count).filter { !$0.group.streams.isEmpty }
    }
}
