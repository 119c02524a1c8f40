import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Health checks. The leader probes, a voter confirms a failure, and only a change of status is logged, with a command
// that is valid only in the leader's term. See docs/internals/protocol.md#health-checks.

extension Replica {
    private var instancesPerTurn: Int { min(start.appliedCommandsPerTurn, ReplicaLimits.checkedInstancesPerTurn) }

    @inline(__always) var checksHealth: Bool { hasHealthMonitor ? true : !probes.isIdle }

    // MARK: Inputs

    mutating func probed(_ id: ProbeID, _ result: ProbeResult) {
        guard let (purpose, result) = probes.end(id, result) else { return }
        switch purpose {
        case .round(let check): healthMonitor?.rounds.probed(check, round: id, result, now: now)
        case .confirmation(let round, let leader): probes.report(result, of: round, to: leader)
        case .abandoned: break
        }
    }

    /// Repeats the leader's probes. A request beyond this member's limit voids its round.
    mutating func receive(_ requests: [ProbeRequest], from sender: MemberID) {
        guard raftStatus.leader == sender else { return }
        for request in requests {
            guard probes.room > 0, request.probe.isWellFormed else {
                probes.report(.void, of: request.round, to: sender)
                continue
            }
            begin(request.probe, for: .confirmation(round: request.round, leader: sender))
        }
    }

    mutating func receive(_ reports: [ProbeReport], from sender: MemberID) {
        for report in reports { healthMonitor?.rounds.receive(report, from: sender, now: now) }
    }

    private mutating func begin(_ probe: Probe, for purpose: ProbeTable.Purpose) {
        effects.probes.append((probes.begin(probe, for: purpose), probe))
    }

    // MARK: The end of a turn

    /// Follows the state just applied, and moves all rounds on.
    mutating func checkHealth() {
        let monitors = tracksLeases && summary.hasChecks && !isStateDiverged
        guard monitors || hasHealthMonitor || !probes.isIdle else { return }
        if healthMonitor != nil, !monitors || healthMonitor?.term != raftStatus.term {
            probes.abandonRounds()
            release(healthMonitor.take())
            hasHealthMonitor = false
        }
        if let overdue = probes.sweep() {
            for id in overdue { probed(id, .void) }
            healthMonitor?.rounds.endOverdue(now: now)
        }
        sendReports()
        guard monitors else { return }
        if !hasHealthMonitor {
            healthMonitor = HealthMonitor(term: raftStatus.term, revision: state.revision, now: now)
        }
        hasHealthMonitor = true
        let limit = instancesPerTurn
        healthMonitor?.follow(state, limit: limit, now: now)
        if healthMonitor?.rounds.needsVoters == true { askVoters() }
        let room = min(probes.room, ReplicaLimits.roundsPerTurn)
        for (check, probe) in healthMonitor?.startRounds(state, limit: room, now: now) ?? [] {
            begin(probe, for: .round(check: check))
        }
        healthMonitor?.collect(clock: raftPosition.clusterClock, limit: limit)
        if now >= healthMonitor?.silent.nextReview ?? .max { reviewSilentMachines() }
    }

    private mutating func reviewSilentMachines() {
        let watched = min(now - (healthMonitor?.beganAt ?? now), leaseExpiry.time)
        let census = AgentCensus(state.machines, watchedMilliseconds: watched, remaining: leaseExpiry.remaining)
        healthMonitor?.review(census, clock: raftPosition.clusterClock, now: now)
    }

    private mutating func sendReports() {
        let reports = probes.takeReports(for: raftStatus.leader)
        guard let leader = raftStatus.leader else { return }
        for first in stride(from: 0, to: reports.count, by: ReplicaLimits.probesPerMessageMax) {
            send(.probeReports(Array(reports[first...].prefix(ReplicaLimits.probesPerMessageMax))), to: leader)
        }
    }

    private mutating func askVoters() {
        let others = raft?.configuration.members.filter { $0.role.votes && $0.id != record.id }.map(\.id) ?? []
        let heard = liveMembers.map(\.id).filter(others.contains)
        let batches = healthMonitor?.rounds.ask(others.isEmpty ? nil : heard, now: now) ?? []
        for (voter, requests) in zip(heard, batches) {
            for first in stride(from: 0, to: requests.count, by: ReplicaLimits.probesPerMessageMax) {
                send(.probeRequests(Array(requests[first...].prefix(ReplicaLimits.probesPerMessageMax))), to: voter)
            }
        }
    }

    /// Proposes the changes that are due. Like expiries, they need no free disk space: a list that stands still would
    /// soon name only dead instances.
    mutating func proposeHealthChanges() {
        guard let due = healthMonitor?.nextChange(applied: appliedIndex), let clock = raft?.clusterClock, due <= clock,
            healthMonitor?.term == raftStatus.term, mayShareState, raft?.transferTarget == nil
        else { return }
        let limit = instancesPerTurn
        healthMonitor?.collect(clock: clock, limit: limit)
        let changes = healthMonitor?.changes(state, clock: clock, limit: limit, now: now) ?? []
        guard !changes.isEmpty else { return healthMonitor?.proposed(limit: limit, at: nil) ?? () }
        var batch = CommandBatch()
        batch.append(
            Command(
                operation: .service(.changeHealth(changes)), requiredEpoch: Epoch(raftStatus.term.rawValue),
                featureLevel: state.featureLevel, wallMilliseconds: wallMilliseconds))
        guard case .accepted(let index, _) = raft?.propose(batch.payload()) else { return }
        healthMonitor?.proposed(limit: limit, at: index)
        probes.countChanges(changes.count { if case .status = $0.kind { true } else { false } })
    }

    /// When rounds, probes or changes next need a turn. A result or a commit brings its own turn.
    var nextHealthDeadline: UInt64 {
        var deadline = probes.isIdle ? .max : probes.nextSweep
        guard let monitor = healthMonitor else { return deadline }
        if monitor.isBehind(state.revision) { return now }
        if monitor.rounds.awaitsVoters { deadline = probes.nextSweep }
        deadline = min(deadline, monitor.silent.nextReview)
        if probes.room > 0 { deadline = min(deadline, monitor.rounds.nextStart) }
        let due = monitor.nextChange(applied: appliedIndex)
        guard due < .max, mayShareState, let clock = raft?.clusterClock else { return deadline }
        return min(deadline, now + max(due - min(due, clock), ReplicaLimits.tickMilliseconds))
    }
}
