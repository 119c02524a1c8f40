import ConcordModel
import ConcordRaft

/// The leader's rounds of the probed checks. None of this is replicated.
///
/// Invariants:
/// - Each definition of a check gets a new id, so a result for an earlier definition finds no check.
/// - A check has one round at a time. It is in exactly one of `queue`, the leader's probes, `unconfirmed` and
///   `confirmations`. Entries of removed checks stay there until their turn comes.
/// - A check's rounds are due at a fixed phase of its interval. A late round does not move the phase.
struct HealthRounds: Sendable {
    private struct Check: Sendable {
        var instance: ServiceInstanceKey
        var name: String
        var definedAt: Revision
        var probe: Probe
        var schedule: ProbeSchedule
        /// The replicated status as of `seenAt`; `nil` before the first result.
        var status: CheckStatus?
        var seenAt = Revision.zero
        var streak = CheckStreak()
        var startedAt: UInt64 = 0
        /// Each check rotates through the voters by itself, so that its next round always asks another one.
        var rotation: UInt64
        /// The voters that have voided a round since the check began to fall. Asking them again would delay its fall.
        var skipped: [MemberID] = []
        var contact = Contact()
    }

    /// What a check's rounds say about the way to its host.
    private struct Contact: Sendable {
        /// The start of the latest round that reached the host; 0 for none.
        var heardAt: UInt64 = 0
        /// The start of the first of the rounds in a row that did not.
        var silentSince: UInt64?
        /// Whether a partition was likely at the last round. If that has just healed, the next round may have begun before.
        var wasDoubted = false
        /// Whether the host is silent through no fault of the members.
        var isConfirmed = false
        /// Whether the replicated state takes the host to be alive, or confirms that it is gone.
        var isExpected = false
        var isGone = false
    }

    private struct Confirmation: Sendable {
        var check: UInt64
        var own: Finding
        var voter = MemberID(0)
        var deadline: UInt64 = 0
    }

    private var checks: [UInt64: Check] = [:]
    private var ids: [ServiceInstanceKey: [UInt64]] = [:]
    private var lastID: UInt64 = 0
    private var queue = DeadlineHeap()
    /// This turn's rounds that need a voter.
    private var unconfirmed: [(round: ProbeID, confirmation: Confirmation)] = []
    private var confirmations: [ProbeID: Confirmation] = [:]
    /// The instances whose rounds have called for a change since the last `takeChanged`.
    private var changed: [ServiceInstanceKey] = []
    private var census: HostCensus?

    var needsVoters: Bool { !unconfirmed.isEmpty }
    var awaitsVoters: Bool { !confirmations.isEmpty }
    var nextStart: UInt64 { queue.first?.0 ?? .max }

    func delay(now: UInt64) -> UInt64 {
        let tick = HealthRounds.onGrid(now)
        return tick - min(tick, nextStart)
    }

    private static func onGrid(_ time: UInt64) -> UInt64 { time - time % ReplicaLimits.roundGridMilliseconds }

    // MARK: Definitions

    /// Adopts an instance's checks as of `revision`. Those with an unchanged definition keep their rounds.
    mutating func update(_ instance: ServiceInstanceKey, _ health: InstanceHealth?, at revision: Revision, now: UInt64)
    {
        let earlier = ids[instance] ?? []
        var kept: [UInt64] = []
        for check in health?.checks ?? [] {
            guard case .probed(let probe, let schedule) = check.definition.source else { continue }
            let status = check.hasResult ? check.status : nil
            let known = earlier.first {
                checks[$0]?.name == check.definition.name && checks[$0]?.definedAt == check.definedAt
            }
            let id = known ?? lastID + 1
            if known == nil {
                lastID = id
                checks[id] = Check(
                    instance: instance, name: check.definition.name, definedAt: check.definedAt, probe: probe,
                    schedule: schedule, status: status, rotation: id)
                queue.insert(status == nil ? HealthRounds.onGrid(now) : start(of: id, schedule, after: now), id)
            } else if let before = checks[id]?.status, before.isGood != check.status.isGood {
                checks[id]?.streak.turned(good: check.status.isGood, check.definition, now: now)
            }
            checks[id]?.status = status
            checks[id]?.seenAt = revision
            checks[id]?.contact.isGone = health?.isGone == true
            checks[id]?.contact.isExpected = check.status.isGood || health?.unreachableSince != nil
            kept.append(id)
        }
        for id in earlier where !kept.contains(id) { checks[id] = nil }
        ids[instance] = kept.isEmpty ? nil : kept
        if queue.count > 2 * checks.count + 1024 { queue.keep { [checks] in checks[$1] != nil } }
    }

    /// Returns the check's first phase after `time`. Multiples of the golden ratio spread any run of ids evenly.
    private func start(of id: UInt64, _ schedule: ProbeSchedule, after time: UInt64) -> UInt64 {
        let (interval, grid) = (schedule.intervalMilliseconds, ReplicaLimits.roundGridMilliseconds)
        let phase = (id &* 0x9E37_79B9_7F4A_7C15).multipliedFullWidth(by: interval).high
        let first = HealthRounds.onGrid(time) + grid
        return HealthRounds.onGrid(first + (phase + interval - first % interval) % interval)
    }

    // MARK: Rounds

    /// Takes the most overdue entry from the queue. The caller must `begin` its round.
    mutating func takeDue(now: UInt64) -> UInt64? {
        guard let (time, id) = queue.first, time <= now else { return nil }
        queue.removeFirst()
        return id
    }

    /// Returns the check's instance if it was last updated before `revision`.
    func instance(of id: UInt64, ifSeenBefore revision: Revision) -> ServiceInstanceKey? {
        checks[id]?.seenAt ?? revision < revision ? checks[id]?.instance : nil
    }

    /// - Returns: `nil` if the check is gone.
    mutating func begin(_ id: UInt64, now: UInt64) -> Probe? {
        checks[id]?.startedAt = now
        return checks[id]?.probe
    }

    /// Takes the result of the leader's own probe.
    mutating func probed(_ id: UInt64, round: ProbeID, _ result: ProbeResult, now: UInt64) {
        guard case .unanswered = result, let own = Finding(result) else { return end(id, Finding(result), now: now) }
        unconfirmed.append((round, Confirmation(check: id, own: own)))
    }

    /// Chooses a voter for each round that needs one.
    /// - Parameter voters: the other voters that the leader hears from, or `nil` if there is no other voter.
    /// - Returns: the requests for each of `voters`.
    mutating func ask(_ voters: [MemberID]?, now: UInt64) -> [[ProbeRequest]] {
        var requests = [[ProbeRequest]](repeating: [], count: voters?.count ?? 0)
        for (round, var confirmation) in unconfirmed {
            let id = confirmation.check
            guard let voters, !voters.isEmpty, let check = checks[id] else {
                end(id, voters == nil ? confirmation.own : nil, now: now)
                continue
            }
            let rotated = voters.indices.map { (Int(check.rotation % UInt64(voters.count)) + $0) % voters.count }
            let chosen = rotated.first { !check.skipped.contains(voters[$0]) } ?? rotated[0]
            checks[id]?.rotation = UInt64(chosen + 1)
            confirmation.voter = voters[chosen]
            confirmation.deadline = now + check.probe.timeoutMilliseconds + ReplicaLimits.confirmationSlackMilliseconds
            confirmations[round] = confirmation
            requests[chosen].append(ProbeRequest(round: round, probe: check.probe))
        }
        unconfirmed = []
        return requests
    }

    mutating func receive(_ report: ProbeReport, from voter: MemberID, now: UInt64) {
        guard let confirmation = confirmations[report.round], confirmation.voter == voter else { return }
        confirmations[report.round] = nil
        guard now <= confirmation.deadline, let other = Finding(report.result) else {
            if checks[confirmation.check]?.skipped.contains(voter) == false {
                checks[confirmation.check]?.skipped.append(voter)
            }
            return end(confirmation.check, nil, now: now)
        }
        // Otherwise panic would list an instance that the leader cannot reach and that has told the voter it is sick.
        if case .answered = report.result { return end(confirmation.check, other, now: now) }
        end(confirmation.check, other.status < confirmation.own.status ? other : confirmation.own, now: now)
    }

    /// Voids the rounds whose voters have not replied in time.
    mutating func endOverdue(now: UInt64) {
        let overdue = confirmations.compactMap { $1.deadline < now ? (round: $0, voter: $1.voter) : nil }
        for (round, voter) in overdue.sorted(by: { $0.round.rawValue < $1.round.rawValue }) {
            receive(ProbeReport(round: round, result: .void), from: voter, now: now)
        }
    }

    /// - Parameter finding: `nil` for a void round.
    private mutating func end(_ id: UInt64, _ finding: Finding?, now: UInt64) {
        guard var check = checks[id] else { return }
        queue.insert(max(start(of: id, check.schedule, after: check.startedAt), HealthRounds.onGrid(now)), id)
        guard let finding else { return }
        check.streak.add(finding)
        if !check.streak.isFalling(check.schedule) { check.skipped = [] }
        let change = check.streak.change(from: check.status, check.schedule)
        if finding.status == .unreachable {
            let since = check.contact.silentSince ?? check.startedAt
            check.contact.silentSince = since
            if change?.status ?? check.status == .unreachable, !check.contact.isGone {
                let isDoubted =
                    finding.isRefusedByAllowList
                    || takeCensus(now: now).doubtsSilence(of: check.probe.host, since: since)
                check.contact.isConfirmed = !isDoubted && !check.contact.wasDoubted
                check.contact.wasDoubted = isDoubted
            }
        } else {
            check.contact = Contact(
                heardAt: check.startedAt, isExpected: check.contact.isExpected, isGone: check.contact.isGone)
        }
        if change != nil || check.contact.isConfirmed && !check.contact.isGone { changed.append(check.instance) }
        checks[id] = check
    }

    /// Counts the hosts that should answer. If none should, those that are not known to be gone stand in for them.
    private mutating func takeCensus(now: UInt64) -> HostCensus {
        if let census, now < census.validUntil { return census }
        var expected: [String: UInt64] = [:]
        var others: [String: UInt64] = [:]
        for check in checks.values {
            let (contact, host) = (check.contact, check.probe.host)
            if contact.heardAt > 0 && contact.silentSince == nil || contact.isExpected && !contact.isGone {
                expected[host] = max(expected[host] ?? 0, contact.heardAt)
            } else if !contact.isGone {
                others[host] = 0
            }
        }
        let taken = HostCensus(
            heardAt: expected.isEmpty ? others : expected,
            validUntil: now + UInt64(checks.count / ReplicaLimits.checksPerCensusMillisecond))
        census = taken
        return taken
    }

    // MARK: Changes

    mutating func takeChanged() -> [ServiceInstanceKey] {
        defer { changed = [] }
        return changed
    }

    /// Whether one of the instance's hosts is silent through no fault of the members.
    func confirms(_ instance: ServiceInstanceKey) -> Bool {
        ids[instance]?.contains { checks[$0]?.contact.isConfirmed == true } ?? false
    }

    /// Returns the changes that the instance's rounds call for now.
    func changes(of instance: ServiceInstanceKey) -> [HealthChange] {
        (ids[instance] ?? []).compactMap { id in
            guard let check = checks[id], let new = check.streak.change(from: check.status, check.schedule) else {
                return nil
            }
            return HealthChange(
                instance, .status(check: check.name, definedAt: check.definedAt, new.status, reason: new.reason))
        }
    }
}
