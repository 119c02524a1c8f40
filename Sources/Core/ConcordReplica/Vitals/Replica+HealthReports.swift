import ConcordModel
import ConcordRaft
import ConcordStorage

// The members tell each other of their faults and links. See docs/internals/decisions/0065.

/// What a member has last reported of itself, with the durations brought up to date.
package struct MemberHealth: Sendable {
    package var faults: [MemberFault]
    package var checkedMilliseconds: UInt64
    /// For how long it has not heard each peer.
    package var silences: [(peer: String, milliseconds: UInt64)]
    /// Its wall clock, less this member's monotonic clock. Only differences between members mean anything.
    package var clockOffset: Int64
    /// Whether its reports have come for long enough that it and its peers should have found each other.
    package var isSettled: Bool
}

/// The latest report of each member, this one included, and the recent failures of leaders.
struct HealthBoard: Sendable {
    struct Entry: Sendable {
        var report: HealthReport
        var heardAt: UInt64
        /// Since when its reports have come without a gap.
        var heardSince: UInt64
    }

    private var entries: [MemberID: Entry] = [:]
    /// When each failure is forgotten. It is set once, so that passing it back and forth cannot prolong it.
    private var losses: [Term: UInt64] = [:]
    /// Whether a report has come since the leader last held the clocks against the tokens.
    var hasNewClocks = false

    subscript(member: MemberID) -> Entry? { entries[member] }

    func current(of member: MemberID, now: UInt64) -> Entry? {
        entries[member].flatMap { now < $0.heardAt + ReplicaLimits.vitalsValidMilliseconds ? $0 : nil }
    }

    mutating func record(_ report: HealthReport, of member: MemberID, now: UInt64) {
        entries[member] = Entry(
            report: report, heardAt: now, heardSince: current(of: member, now: now)?.heardSince ?? now)
        hasNewClocks = true
        for loss in report.lostLeaders { note(loss, now: now) }
    }

    mutating func note(_ loss: HealthReport.LostLeader, now: UInt64) {
        let memory = ReplicaLimits.lostLeaderMilliseconds
        guard loss.ageMilliseconds < memory, losses[loss.term] == nil else { return }
        losses[loss.term] = now + memory - loss.ageMilliseconds
        if losses.count > ReplicaLimits.lostLeadersMax, let oldest = losses.keys.min() { losses[oldest] = nil }
    }

    func lostLeaders(now: UInt64) -> [HealthReport.LostLeader] {
        let memory = ReplicaLimits.lostLeaderMilliseconds
        return losses.filter { now < $0.value }.sorted { $0.key < $1.key }.map {
            HealthReport.LostLeader(term: $0.key, ageMilliseconds: memory - min(memory, $0.value - now))
        }
    }

    mutating func keep(where isMember: (MemberID) -> Bool) { entries = entries.filter { isMember($0.key) } }
}

extension Replica {
    mutating func examined(_ examined: HealthReport) {
        var own = examined
        let others = peers.members.map(\.id).filter { $0 != record.id }
        own.silences = others.prefix(RaftLimits.membersMax).map { peer in
            .init(of: peer, milliseconds: heardAt(peer).map { now - $0 } ?? HealthReport.millisecondsMax)
        }
        own.lostLeaders = healthReports.lostLeaders(now: now)
        healthReports.keep { [peers, id = record.id] in $0 == id || peers.isMember($0) }
        healthReports.record(own, of: record.id, now: now)
        for peer in others { send(.health(own), to: peer) }
    }

    mutating func receive(_ report: HealthReport, from sender: MemberID) {
        if peers.isMember(sender) { healthReports.record(report, of: sender, now: now) }
    }

    /// Counts the loss of the present leader, unless somebody meant it.
    mutating func noteLeaderChange(to status: RaftStatus) {
        guard raftStatus.leader != nil, raftStatus.leader != status.leader, let loss = leaderLoss, !isObserver,
            [.leaderSilent, .leaderStopped, .quorumSilent, .diskHangs].contains(loss)
        else { return }
        healthReports.note(.init(term: raftStatus.term, ageMilliseconds: 0), now: now)
    }

    /// What this member has last reported. It need not be in a cluster yet.
    package var ownFaults: [MemberFault] { healthReports[record.id]?.report.faults ?? [] }

    /// The leaders that have failed within `ReplicaLimits.lostLeaderMilliseconds`.
    package var lostLeadersCount: Int { healthReports.lostLeaders(now: now).count }

    /// When the last of a peer's periodic messages came. A disk that hangs may hold up the vitals, but not the reports.
    func heardAt(_ peer: MemberID) -> UInt64? {
        [vitals[peer]?.heardAt, healthReports[peer]?.heardAt].compactMap { $0 }.max()
    }

    /// The latest time since 1970 that most voters' clocks have reached, and on which they agree.
    func agreedWallMilliseconds(in configuration: Configuration) -> UInt64? {
        func clock(of member: MemberID) -> UInt64? {
            healthReports.current(of: member, now: now).map { $0.report.wallMilliseconds + now - $0.heardAt }
        }
        return configuration.members.compactMap { clock(of: $0.id) }.sorted(by: >).first { time in
            let agreeing = time...time + AccessLimits.clockToleranceMilliseconds
            return configuration.hasQuorum { clock(of: $0).map(agreeing.contains) ?? false }
        }
    }

    func health(of member: MemberID) -> MemberHealth? {
        guard let entry = healthReports.current(of: member, now: now) else { return nil }
        let (report, age) = (entry.report, now - entry.heardAt)
        return MemberHealth(
            faults: report.faults, checkedMilliseconds: report.checkedMilliseconds + age,
            silences: report.silences.compactMap { silence in
                peers.members.first { $0.id == silence.peer }.map { ($0.name, silence.milliseconds + age) }
            },
            clockOffset: Int64(report.wallMilliseconds) - Int64(clamping: entry.heardAt),
            isSettled: now >= entry.heardSince + ReplicaLimits.vitalsValidMilliseconds)
    }
}
