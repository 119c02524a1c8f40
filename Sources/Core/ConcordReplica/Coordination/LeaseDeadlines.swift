import ConcordModel

/// The leader's lease expiry deadlines. They are not replicated: a new leader gives a lease its full TTL, or what is
/// left until its logged deadline, so a leader change can only extend a lease.
struct LeaseDeadlines: Sendable {
    private var clock: LeaseClock
    /// Every request that arrived by this lease time has been read.
    private var inputReadUntil: UInt64 = 0
    private var lastPollTime: UInt64 = 0
    private var deadlines: [LeaseID: UInt64] = [:]
    /// At least one entry per lease, earliest first. A renewed lease is requeued lazily, when its entry reaches the front.
    private var queue = DeadlineHeap()

    /// - Parameter stepMax: the longest time between two turns that is no stall.
    init(stepMax: UInt64) {
        clock = LeaseClock(stepMax: stepMax)
    }

    var count: Int { deadlines.count }
    var time: UInt64 { clock.time }

    mutating func advance(to now: UInt64) { clock.advance(to: now) }

    /// Records that all input that arrived before the last socket poll has been passed to the replica.
    mutating func pollCompleted() {
        inputReadUntil = lastPollTime
        lastPollTime = time
    }

    /// Starts tracking a lease, or resets it to its full TTL.
    /// - Parameter left: the most time that a lease gets which is not tracked yet.
    mutating func renew(_ lease: LeaseID, ttlMilliseconds: UInt64, atMost left: UInt64 = .max) {
        let deadline = time + min(LeaseOperation.lifetime(ofTTL: ttlMilliseconds), left)
        if deadlines.updateValue(deadline, forKey: lease) == nil { queue.insert(deadline, lease.rawValue) }
    }

    /// Moves a lease's deadline forward if it has more time left. The lease must not be renewed afterwards.
    mutating func shorten(_ lease: LeaseID, toMilliseconds: UInt64) {
        let deadline = time + LeaseOperation.lifetime(ofTTL: min(toMilliseconds, ModelLimits.leaseTTLMillisecondsMax))
        guard let present = deadlines[lease], deadline < present else { return }
        deadlines[lease] = deadline
        queue.insert(deadline, lease.rawValue)
    }

    /// Takes overdue leases from the queue, earliest first, looking at no more than a turn's worth of entries.
    mutating func takeOverdue() -> [LeaseID] {
        var found: [LeaseID] = []
        var seen: Set<LeaseID> = []
        for _ in 0..<ReplicaLimits.deadlinesPerTurn {
            guard let (queued, id) = queue.first, queued <= inputReadUntil else { break }
            let lease = LeaseID(id)
            queue.removeFirst()
            guard let deadline = deadlines[lease] else { continue }
            if deadline > inputReadUntil {
                queue.insert(deadline, lease.rawValue)
            } else if seen.insert(lease).inserted {
                // A shortened lease has several entries, and only one is kept.
                found.append(lease)
            }
        }
        return found
    }

    /// Queues a lease from `takeOverdue` again.
    /// - Parameter behindOthers: whether the other overdue leases come first, which it would otherwise hide.
    mutating func putBack(_ lease: LeaseID, behindOthers: Bool) {
        guard let deadline = deadlines[lease] else { return }
        queue.insert(behindOthers ? inputReadUntil + 1 : deadline, lease.rawValue)
    }

    /// Stops tracking a lease that expired or was revoked.
    mutating func remove(_ lease: LeaseID) {
        deadlines[lease] = nil
        // A revoked lease's entry stays queued until its deadline, so rebuild the heap when most entries are stale.
        if queue.count > 2 * deadlines.count + 1024 {
            queue = DeadlineHeap(deadlines.map { ($0.value, $0.key.rawValue) })
        }
    }

    func remaining(_ lease: LeaseID) -> UInt64? {
        deadlines[lease].map { $0 - min($0, time) }
    }

    /// The lease time until the earliest possible expiry.
    var untilNext: UInt64? {
        queue.first.map { $0.0 - min($0.0, time) }
    }
}
