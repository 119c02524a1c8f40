import ConcordModel
import ConcordState

// Tells dead machines from a partition that has cut the members off. See docs/internals/decisions/0056.

/// The rule for probed hosts and for agents alike: one silent machine is dead, and most of them are a partition.
private func suggestsPartition(silent: Int, heard: Int) -> Bool { silent >= 2 && silent > heard }

/// When the leader last heard from each host that it probes.
struct HostCensus: Sendable {
    /// The start of each host's latest round with an answer, in ascending order; 0 for none.
    private let heardAt: [UInt64]
    private let hosts: [String: UInt64].Keys
    let validUntil: UInt64

    init(heardAt: [String: UInt64], validUntil: UInt64) {
        self.heardAt = heardAt.values.sorted()
        hosts = heardAt.keys
        self.validUntil = validUntil
    }

    /// A host that has not been probed since counts as silent, so the first victim of a partition is not taken for dead.
    /// - Parameter host: counts even if it has never answered.
    func doubtsSilence(of host: String, since start: UInt64) -> Bool {
        let silent = heardAt.count(below: start)
        return suggestsPartition(silent: silent + (hosts.contains(host) ? 0 : 1), heard: heardAt.count - silent)
    }
}

/// Which agents the leader hears from.
struct AgentCensus: Sendable {
    private var heardCount = 0
    /// The machines whose leases have not ended yet, but which have missed renewals.
    private var lateCount = 0
    /// When the others' leases ended, on the cluster clock and in ascending order.
    private var endedAt: [UInt64] = []
    private var longestTTL: UInt64 = 0
    private let watchedMilliseconds: UInt64

    /// - Parameter watchedMilliseconds: for how long this leader has listened. It gave each lease a full TTL then.
    init(_ machines: [StoredMachine], watchedMilliseconds: UInt64, remaining: (LeaseID) -> UInt64?) {
        self.watchedMilliseconds = watchedMilliseconds
        // A planned stop says nothing about the network.
        for stored in machines where stored.departure == nil {
            let ttl = stored.machine.ttlMilliseconds
            longestTTL = max(longestTTL, ttl)
            guard let lease = stored.lease else {
                endedAt.append(stored.changedAt)
                continue
            }
            let isHeard = watchedMilliseconds >= ttl / 2 && remaining(lease) ?? 0 > Self.left(whenLate: ttl)
            if isHeard { heardCount += 1 } else { lateCount += 1 }
        }
        endedAt.sort()
    }

    /// How long the agents may need to return after a partition.
    var returnMilliseconds: UInt64 { longestTTL }

    /// The most that a machine which counts as late has left of its lease.
    var lateMilliseconds: UInt64 { Self.left(whenLate: longestTTL) }

    /// This includes the margin of a lease, which would otherwise pass for a renewal.
    private static func left(whenLate ttl: UInt64) -> UInt64 { LeaseOperation.lifetime(ofTTL: ttl) - ttl / 2 }

    /// Machines that fell silent well before this one say nothing about it. After the grace, any agent is proof enough.
    func doubtsSilence(since start: UInt64, clock: UInt64) -> Bool {
        guard heardCount == 0 || clock < start + HealthLimits.panicGraceMilliseconds else { return false }
        // A lease that has had only this leader's first TTL would have ended with those before its term.
        let began = clock - min(clock, watchedMilliseconds)
        let due = start <= began + longestTTL + longestTTL / 8 ? min(start, began) : start
        let ended = endedAt.count - endedAt.count(below: due - min(due, longestTTL))
        return suggestsPartition(silent: lateCount + ended, heard: heardCount)
    }
}

/// The instances of silent machines that the leader has yet to confirm as gone.
struct SilentInstances: Sendable {
    /// When each one's machine fell silent, on the cluster clock, and until when the leader waits for its return.
    private var waiting: [ServiceInstanceKey: (since: UInt64, notBefore: UInt64)] = [:]
    private var confirmed: Set<ServiceInstanceKey> = []
    private var reviewedAt: UInt64 = 0
    private var hasNews = false
    /// The leases that end at these times of the cluster clock had missed renewals when most machines were silent.
    /// Their agents get as long to return as those whose leases had ended by then.
    private var stragglers: (ends: ClosedRange<UInt64>, notBefore: UInt64)?

    /// Reviews are spaced, because each looks at all machines.
    var nextReview: UInt64 {
        guard !waiting.isEmpty else { return .max }
        return reviewedAt + (hasNews ? ReplicaLimits.roundGridMilliseconds : ReplicaLimits.silenceReviewMilliseconds)
    }

    func isConfirmed(_ instance: ServiceInstanceKey) -> Bool { confirmed.contains(instance) }

    mutating func update(_ instance: ServiceInstanceKey, _ health: InstanceHealth?) {
        guard let since = health?.silentSince, health?.isGone == false else {
            waiting[instance] = nil
            confirmed.remove(instance)
            return
        }
        guard !confirmed.contains(instance), waiting[instance]?.since != since else { return }
        waiting[instance] = (since, 0)
        hasNews = true
    }

    /// - Returns: the instances that are confirmed now.
    mutating func review(_ census: AgentCensus, clock: UInt64, now: UInt64) -> [ServiceInstanceKey] {
        reviewedAt = now
        hasNews = false
        if census.doubtsSilence(since: clock, clock: clock) {
            // The doubt may last until just before the next review.
            let span = census.lateMilliseconds + ReplicaLimits.silenceReviewMilliseconds
            stragglers = (clock...clock + span, now + census.returnMilliseconds)
        }
        var found: [ServiceInstanceKey] = []
        for (instance, silence) in waiting {
            if census.doubtsSilence(since: silence.since, clock: clock) {
                waiting[instance]?.notBefore = now + census.returnMilliseconds
            } else if now >= silence.notBefore, !awaitsStraggler(since: silence.since, now: now) {
                waiting[instance] = nil
                found.append(instance)
            }
        }
        confirmed.formUnion(found)
        return found.map { ($0.key, $0) }.sorted { $0.0 < $1.0 }.map(\.1)
    }

    private func awaitsStraggler(since start: UInt64, now: UInt64) -> Bool {
        stragglers.map { $0.ends.contains(start) && now < $0.notBefore } ?? false
    }
}

extension [UInt64] {
    /// Counts the smaller elements of an ascending array.
    fileprivate func count(below bound: UInt64) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < bound { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
