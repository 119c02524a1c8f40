import ConcordModel
import ConcordRaft

/// The probes that this member has in flight, for its own rounds or for its leader's.
///
/// Invariants:
/// - There are at most `HealthLimits.probesInFlightMax`.
/// - Each leaves once: with its result, or as void when that is long overdue.
/// - Ids differ between boots, so a voter's late report matches no later round.
struct ProbeTable: Sendable {
    enum Purpose: Sendable {
        case round(check: UInt64)
        case confirmation(round: ProbeID, leader: MemberID)
        /// A round of an earlier leadership.
        case abandoned
    }

    private struct Flight: Sendable {
        var purpose: Purpose
        var overdueAt: UInt64
        /// The probe is void once `stalledMilliseconds` exceeds this.
        var stalledMax: UInt64
    }

    private var flights: [ProbeID: Flight] = [:]
    private var lastID: UInt64
    private var now: UInt64 = 0
    /// The total length of this process's stalls with probes in flight.
    private var stalledMilliseconds: UInt64 = 0
    private(set) var nextSweep: UInt64 = 0
    private var reports: [(leader: MemberID, report: ProbeReport)] = []
    private var counts = ProbeMetrics()

    init(boot: UInt64) {
        lastID = boot << 40
    }

    var isIdle: Bool { flights.isEmpty && reports.isEmpty }
    var room: Int { HealthLimits.probesInFlightMax - flights.count }

    var metrics: ProbeMetrics {
        var metrics = counts
        metrics.inFlight = flights.count
        return metrics
    }

    mutating func countChanges(_ count: Int) { counts.changes += UInt64(count) }

    mutating func advance(to time: UInt64) {
        if time >= now + ReplicaLimits.probeStallMilliseconds, !flights.isEmpty { stalledMilliseconds += time - now }
        now = time
    }

    mutating func begin(_ probe: Probe, for purpose: Purpose) -> ProbeID {
        precondition(room > 0, "a probe was started beyond the limit")
        lastID &+= 1
        // A stall that takes little of the timeout is no excuse, or a busy machine would never finish a long probe.
        flights[ProbeID(lastID)] = Flight(
            purpose: purpose, overdueAt: now + probe.timeoutMilliseconds + ReplicaLimits.probeOverdueMilliseconds,
            stalledMax: stalledMilliseconds + probe.timeoutMilliseconds / 4)
        return ProbeID(lastID)
    }

    /// - Returns: the probe's purpose, and its result unless a stall voids that. `nil` if it is no longer in flight.
    mutating func end(_ id: ProbeID, _ result: ProbeResult) -> (Purpose, ProbeResult)? {
        guard let flight = flights.removeValue(forKey: id) else { return nil }
        guard stalledMilliseconds <= flight.stalledMax, let finding = Finding(result) else {
            counts.voidResults += 1
            return (flight.purpose, .void)
        }
        counts.results[Int(finding.status.rawValue)] += 1
        return (flight.purpose, result)
    }

    /// Returns the probes that are long overdue, or `nil` if it is too early to look again.
    mutating func sweep() -> [ProbeID]? {
        guard now >= nextSweep else { return nil }
        nextSweep = now - now % ReplicaLimits.probeSweepMilliseconds + ReplicaLimits.probeSweepMilliseconds
        return flights.compactMap { $1.overdueAt <= now ? $0 : nil }.sorted { $0.rawValue < $1.rawValue }
    }

    /// The probes keep their places, because the prober still works on them.
    mutating func abandonRounds() {
        for (id, flight) in flights {
            if case .round = flight.purpose { flights[id]?.purpose = .abandoned }
        }
    }

    // MARK: A voter's reports

    mutating func report(_ result: ProbeResult, of round: ProbeID, to leader: MemberID) {
        reports.append((leader, ProbeReport(round: round, result: result)))
    }

    /// Returns this turn's reports for the leader, and drops those for earlier leaders.
    mutating func takeReports(for leader: MemberID?) -> [ProbeReport] {
        defer { reports = [] }
        return reports.compactMap { $0.leader == leader ? $0.report : nil }
    }
}
