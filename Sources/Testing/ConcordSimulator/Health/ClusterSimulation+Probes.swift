import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica

// Plays each member's prober, and records the leaders' rounds from their probes and messages.

/// A probe whose result is decided, and on its way to the replica.
struct ProbeFlight {
    var id: ProbeID
    var probe: Probe
    var result: ProbeResult
    var dueAt: UInt64
    /// The position in `HealthWorkload.rounds` if the member is the leader.
    var round: Int?
}

extension ClusterSimulation {
    /// Takes what a turn has done about health checks.
    func startProbes(_ effects: ReplicaEffects, of member: SimulatedMember) {
        for entry in effects.logWrites.flatMap(\.entries) where health.proposedAt[entry.term]?[entry.index] == nil {
            health.proposedAt[entry.term, default: [:]][entry.index] = now
        }
        // The turn may have changed the configuration before it looked for a voter.
        for round in health.unanswered where health.rounds[round].member == member.position { decideIfAlone(round) }
        health.unanswered.removeAll { [rounds = health.rounds] in rounds[$0].member == member.position }
        for (id, probe) in effects.probes {
            var flight = fly(id, probe, from: member)
            if let term = member.running?.withReplica({ $0.isLeader ? $0.raftTerm : nil }) ?? nil {
                flight.round = health.rounds.count
                health.roundPositions[.init(member: member.position, id: id)] = flight.round
                health.rounds.append(ObservedRound(member: member.position, term: term, probe: probe, startedAt: now))
            }
            if let broken = health.brokenProber, broken.member == member.position {
                guard !broken.isSilent else { continue }
                flight.result = .void
            }
            events.schedule(.probed(member, process: member.process, flight), at: flight.dueAt)
        }
    }

    private func fly(_ id: ProbeID, _ probe: Probe, from member: SimulatedMember) -> ProbeFlight {
        let target = health.targets[Int(probe.port) - 1]
        var (result, timesOut) = target.answer(probe)
        if health.isBlackout || target.lostLinks.contains(member.position) {
            timesOut = health.isBlackout || !health.linksRefuse
            result = .unanswered(timesOut ? .unreachable : .failing, reason: "no link")
        }
        let timeout = probe.timeoutMilliseconds * 1000
        let delay = timesOut ? timeout : 100 + health.random.below(health.random.chance(percent: 50) ? timeout : 1000)
        return ProbeFlight(id: id, probe: probe, result: result, dueAt: now + delay)
    }

    func finish(_ flight: ProbeFlight, of member: SimulatedMember) {
        var result = flight.result
        // A prober that was paused for a whole timeout reports a timeout. A slow clock would hide the pause.
        let isStalled =
            now >= flight.dueAt + max(flight.probe.timeoutMilliseconds * 1000, 250_000)
            && !plan.classes.contains(.wildDrift)
        if isStalled {
            coverage.reached(.probeStalled)
            result = .unanswered(.unreachable, reason: HealthWorkload.stalledReason)
        }
        traceEvent("\(member.name) probes \(flight.probe.host) of target \(flight.probe.port - 1): \(result)")
        step(member, .probed(flight.id, result))
        guard let round = flight.round, !isStalled, let status = result.status else { return }
        health.rounds[round].own = status
        health.rounds[round].endedAt = now
        if case .answered = result {
            end(round, status, mustCount: true)
        } else {
            health.unanswered.append(round)
            decideIfAlone(round)
        }
        // A new definition enters the log just ahead of the change that this result may cause.
        guard health.finale == nil, flight.probe.port > 1, health.racesLeft > 0, health.random.chance(percent: 10)
        else { return }
        health.racesLeft -= 1
        register(Int(flight.probe.port) - 1, at: member)
    }

    private func decideIfAlone(_ round: Int) {
        guard invariants.configurations.votersExcept(health.rounds[round].member)?.isEmpty ?? true else { return }
        if health.rounds[round].probe.port == 1 { health.steadyUntil = min(health.steadyUntil, now) }
        end(round, health.rounds[round].own, mustCount: false)
    }

    private func end(_ position: Int, _ status: CheckStatus?, mustCount: Bool) {
        let round = health.rounds[position]
        let isUndisturbed = members[round.member].disturbedAt < round.startedAt && !plan.classes.contains(.wildDrift)
        health.rounds[position].status = status
        health.rounds[position].mustCount = mustCount && isUndisturbed
        health.rounds[position].endedAt = min(round.endedAt, now)
    }

    // MARK: Confirmations

    /// Checks that a member passes on nothing that a stall has spoiled, and that the leader asks only when it must.
    func checkProbeMessage(_ message: PeerMessage, from member: SimulatedMember) {
        if case .probeReports(let reports) = message,
            reports.contains(where: { $0.result == .unanswered(.unreachable, reason: HealthWorkload.stalledReason) })
        {
            problem("\(member.name) confirms a failure although it stalled during the probe")
        }
        guard case .probeRequests(let requests) = message else { return }
        for request in requests {
            guard let position = health.roundPositions[.init(member: member.position, id: request.round)] else {
                continue
            }
            let round = health.rounds[position]
            if round.own == nil || round.mustCount {
                problem("\(member.name) asks a voter about a round that was void or answered: \(round)")
            }
        }
    }

    func observe(_ reports: [ProbeReport], at leader: SimulatedMember) {
        for report in reports {
            guard let position = health.roundPositions[.init(member: leader.position, id: report.round)],
                let own = health.rounds[position].own, let other = report.result.status
            else { continue }
            let round = health.rounds[position]
            if other.isGood { coverage.reached(.leaderOverruled) }
            // The leader waits for half a second longer than the timeout.
            let isInTime = now < round.endedAt + round.probe.timeoutMilliseconds * 1000 + 400_000
            let isAnswer = if case .answered = report.result { true } else { false }
            end(position, isAnswer ? other : min(own, other), mustCount: isInTime)
            health.rounds[position].endedAt = now
        }
    }
}
