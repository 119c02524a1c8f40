import ConcordModel
import ConcordState

/// The order in which the worker encodes events.
enum WatchUrgency: Comparable, CaseIterable {
    /// The next entry may compact them.
    case captured
    /// The client has kept up with large revisions so far.
    case keptUp
    /// Every user has one such batch at a time, so that it need not wait for the many of another.
    case firstOfUser
    case ordinary
}

/// The groups that wait for the worker to encode the same revisions.
final class WatchRound<Encoder: WatchEncoder> {
    typealias Order = (group: WatchGroup<Encoder>, batch: WatchBatch)

    let after: Revision
    let through: Revision
    /// Keeps the revisions from being compacted.
    let copy: StateCopy<StateMachine>
    /// The orders of each urgency that has any, in parts of at most `WatchLimits.groupsPerTurnMax`.
    private var orders: [WatchUrgency: [[Order]]] = [:]
    /// The batches that are not encoded yet, by the number of their group.
    private var awaited: [Int: WatchBatch] = [:]

    init(_ copy: StateCopy<StateMachine>, after: Revision, through: Revision) {
        self.copy = copy
        self.after = after
        self.through = through
    }

    /// That of the most urgent order; `nil` if none is left.
    var urgency: WatchUrgency? { orders.keys.min() }

    func batch(for group: WatchGroup<Encoder>, _ urgency: WatchUrgency) -> WatchBatch {
        if let batch = awaited[group.number], batch.serves(urgency) { return batch }
        let batch = WatchBatch(after: after, through: through)
        batch.urgency = urgency
        awaited[group.number] = batch
        var parts = orders.removeValue(forKey: urgency) ?? []
        if parts.last?.count ?? .max >= WatchLimits.groupsPerTurnMax { parts.append([]) }
        parts[parts.count - 1].append((group, batch))
        orders[urgency] = parts
        return batch
    }

    /// Removes the orders for one job, with the most urgent first. The others share its scan if there is room.
    func takeOrders() -> [Order] {
        var taken: [Order] = []
        while let urgency, var parts = orders[urgency], taken.count + parts[0].count <= WatchLimits.groupsPerTurnMax {
            taken += parts.removeFirst()
            orders[urgency] = parts.isEmpty ? nil : parts
        }
        return taken
    }

    /// Ends a job, which has encoded `done` and left `rest`.
    func finish(_ done: ArraySlice<Order>, leaving rest: [Order]) {
        for order in done where awaited[order.group.number] === order.batch { awaited[order.group.number] = nil }
        for urgency in WatchUrgency.allCases {
            let part = rest.filter { $0.batch.urgency == urgency }
            if !part.isEmpty { orders[urgency, default: []].insert(part, at: 0) }
        }
    }
}
