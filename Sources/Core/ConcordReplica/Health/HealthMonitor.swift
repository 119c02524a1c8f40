import ConcordModel
import ConcordRaft
import ConcordState

/// Keeps the leader's rounds in step with the state, and collects the changes to propose. It lasts for one term.
///
/// Invariants:
/// - An instance that changed at or before `followed` has been read since, unless `missedThrough` covers the change.
///   In that case a scan is running or due, and each check is read again before its next round.
/// - An instance is read from the state just before its changes are proposed, and at most one entry of changes is
///   proposed but not applied. So no change is proposed twice.
/// - `pending` and `pendingSet` hold the same instances.
struct HealthMonitor: Sendable {
    let term: Term
    var rounds = HealthRounds()
    private var deadlines = InstanceDeadlines()
    private(set) var silent = SilentInstances()
    let beganAt: UInt64

    private var followed: Revision
    private var missedThrough = Revision.zero
    /// The running scan of all instances: where it continues, and the revision at which it began.
    private var scan: (after: ServiceInstanceKey?, began: Revision)?

    /// The instances that may need a change, oldest first.
    private var pending: [ServiceInstanceKey] = []
    private var pendingSet: Set<ServiceInstanceKey> = []
    private var lastProposal = LogIndex.zero

    init(term: Term, revision: Revision, now: UInt64) {
        self.term = term
        beganAt = now
        followed = revision
        scan = (nil, revision)
    }

    // MARK: Following the state

    func isBehind(_ revision: Revision) -> Bool { scan != nil || followed < revision }

    /// Reads about `limit` changed instances, and as many for a running scan.
    mutating func follow(_ state: StateMachine, limit: Int, now: UInt64) {
        if followed < state.revision {
            if let (instances, through) = state.changedInstances(after: followed, limit: limit) {
                for instance in instances { read(instance, from: state, now: now) }
                followed = through
            } else {
                // A running scan goes on, because under steady load a restarted one would never finish.
                missedThrough = state.revision
                followed = state.revision
                scan = scan ?? (nil, state.revision)
            }
        }
        guard let (after, began) = scan else { return }
        let (found, next) = state.checkedInstances(after: after, limit: limit)
        for (instance, health) in found { adopt(health, of: instance, at: state.revision, now: now) }
        if next != nil {
            scan = (next, began)
        } else {
            scan = began < missedThrough ? (nil, state.revision) : nil
        }
    }

    @discardableResult
    private mutating func read(_ instance: ServiceInstanceKey, from state: StateMachine, now: UInt64)
        -> InstanceHealth?
    {
        let health = state.health(of: instance)
        adopt(health, of: instance, at: state.revision, now: now)
        return health
    }

    private mutating func adopt(
        _ health: InstanceHealth?, of instance: ServiceInstanceKey, at revision: Revision, now: UInt64
    ) {
        rounds.update(instance, health, at: revision, now: now)
        silent.update(instance, health)
        deadlines.set(instance, to: min(health?.removalDueAt ?? .max, health?.graceEndsAt ?? .max))
    }

    /// Starts up to `limit` rounds that are due, most overdue first.
    mutating func startRounds(_ state: StateMachine, limit: Int, now: UInt64) -> [(UInt64, Probe)] {
        var started: [(UInt64, Probe)] = []
        for _ in 0..<limit {
            guard let check = rounds.takeDue(now: now) else { break }
            // A scan does not find the instances that are gone.
            if let stale = rounds.instance(of: check, ifSeenBefore: missedThrough) {
                read(stale, from: state, now: now)
            }
            if let probe = rounds.begin(check, now: now) { started.append((check, probe)) }
        }
        return started
    }

    // MARK: Proposing

    /// When the next change is due on the cluster clock; `.max` if none is, or an entry is still in flight.
    func nextChange(applied: LogIndex) -> UInt64 {
        applied < lastProposal ? .max : pending.isEmpty ? deadlines.next : 0
    }

    /// Queues the instances whose rounds or deadlines call for a change.
    mutating func collect(clock: UInt64, limit: Int) {
        let due = deadlines.takeDue(clock: clock, limit: pending.count < HealthLimits.probedChecksMax ? limit : 0)
        enqueue(rounds.takeChanged() + due)
    }

    mutating func review(_ census: AgentCensus, clock: UInt64, now: UInt64) {
        enqueue(silent.review(census, clock: clock, now: now))
    }

    private mutating func enqueue(_ instances: [ServiceInstanceKey]) {
        for instance in instances where pendingSet.insert(instance).inserted { pending.append(instance) }
    }

    /// Returns the changes of the first `limit` pending instances, which stay pending until `proposed` is called.
    mutating func changes(_ state: StateMachine, clock: UInt64, limit: Int, now: UInt64) -> [HealthChange] {
        var changes: [HealthChange] = []
        for instance in pending.prefix(limit) {
            guard let health = read(instance, from: state, now: now) else { continue }
            // A recovery comes first, because it saves the instance from removal.
            changes += rounds.changes(of: instance)
            if !health.isGone, rounds.confirms(instance) || silent.isConfirmed(instance) {
                changes.append(HealthChange(instance, .confirm))
            }
            if health.removalDueAt ?? .max <= clock { changes.append(HealthChange(instance, .remove)) }
            if health.graceEndsAt ?? .max <= clock { changes.append(HealthChange(instance, .endGrace)) }
        }
        return changes
    }

    /// - Parameter index: `nil` if the instances needed no change after all.
    mutating func proposed(limit: Int, at index: LogIndex?) {
        pendingSet.subtract(pending.prefix(limit))
        pending.removeFirst(min(limit, pending.count))
        lastProposal = index ?? lastProposal
    }
}

/// The times on the cluster clock at which instances are removed or their panic grace ends.
///
/// Invariant: `instances` has one entry for each of `deadlines`, under its id. Other entries of `queue` are stale.
private struct InstanceDeadlines: Sendable {
    private var deadlines: [ServiceInstanceKey: (time: UInt64, id: UInt64)] = [:]
    private var instances: [UInt64: ServiceInstanceKey] = [:]
    private var queue = DeadlineHeap()
    private var lastID: UInt64 = 0

    var next: UInt64 { queue.first?.0 ?? .max }

    /// - Parameter time: `.max` for none.
    mutating func set(_ instance: ServiceInstanceKey, to time: UInt64) {
        guard deadlines[instance]?.time ?? .max != time else { return }
        if let earlier = deadlines.removeValue(forKey: instance) { instances[earlier.id] = nil }
        if queue.count > 2 * instances.count + 1024 { queue.keep { [instances] in instances[$1] != nil } }
        guard time < .max else { return }
        lastID += 1
        deadlines[instance] = (time, lastID)
        instances[lastID] = instance
        queue.insert(time, lastID)
    }

    mutating func takeDue(clock: UInt64, limit: Int) -> [ServiceInstanceKey] {
        var due: [ServiceInstanceKey] = []
        for _ in 0..<limit {
            guard let (time, id) = queue.first, time <= clock else { break }
            queue.removeFirst()
            guard let instance = instances.removeValue(forKey: id) else { continue }
            deadlines[instance] = nil
            due.append(instance)
        }
        return due
    }
}
