import ConcordModel
import ConcordState

/// The order in which the worker encodes events.
enum WatchUrgency: Comparable {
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
    let urgency: WatchUrgency
    /// Keeps the revisions from being compacted. It is `nil` once the round has been given up.
    var state: StateMachine?
    /// In parts of `WatchLimits.groupsPerTurnMax`, each for one job.
    var orders: [[Order]] = []
    /// The batches that are not encoded yet, by the number of their group.
    var awaited: [Int: WatchBatch] = [:]

    init(_ state: StateMachine, after: Revision, through: Revision, _ urgency: WatchUrgency) {
        self.after = after
        self.through = through
        self.urgency = urgency
        self.state = state
    }

    func batch(for group: WatchGroup<Encoder>) -> WatchBatch {
        if let batch = awaited[group.number] { return batch }
        let batch = WatchBatch(after: after, through: through)
        batch.urgency = urgency
        awaited[group.number] = batch
        if orders.last?.count ?? .max >= WatchLimits.groupsPerTurnMax { orders.append([]) }
        orders[orders.count - 1].append((group, batch))
        return batch
    }
}
