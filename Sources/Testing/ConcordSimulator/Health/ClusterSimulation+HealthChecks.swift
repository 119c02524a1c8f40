import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica

// Checks each committed change of health against the probes and reports, and the last statuses against the targets.

extension ClusterSimulation {
    var healthIsSettled: Bool { !plan.hasHealthChecks || health.finale?.contains(now) == false }

    func checkHealth(at quorum: [Int]) {
        var model = HealthModel()
        forEachCommittedCommand { agreed, state in
            guard problems.isEmpty, let violation = model.apply(agreed, state, at: committedAt(agreed.index)) else {
                return
            }
            problem("\(violation) (entry \(agreed.index.rawValue): \(agreed.command))")
        }
        guard problems.isEmpty else { return }
        for mark in model.reached { coverage.reached(mark) }
        for verdict in model.verdicts {
            guard let fault = verdict.status.map({ fault(in: verdict, $0) }) ?? fault(inExpiry: verdict) else {
                continue
            }
            problem("\(fault) (entry \(verdict.index.rawValue): \(verdict))")
        }
        for confirmation in model.confirmations where lacksEvidence(confirmation) {
            problem("the leader takes a partition for a dead machine: \(confirmation)")
        }
        // These faults can change the leader or its right to propose up to the end.
        guard plan.classes.isDisjoint(with: [.membership, .badMemory]), let finale = health.finale,
            let leader = quorum.first(where: { members[$0].isLeader })
        else { return }
        checkQuiet(model, since: finale.lowerBound, leader: leader)
        let helpers = quorum.filter { $0 != health.brokenProber?.member }
        guard helpers.contains(leader), helpers.count > 1 || plan.members == 1 else { return }
        for (number, key) in HealthWorkload.instances.enumerated() {
            for check in model.instances[key]?.checks ?? [] { checkBound(of: check, number, since: finale.lowerBound) }
        }
    }

    // MARK: Every change has its reason

    /// Looks for enough rounds in a row of the entry's leader and the check's definition. A round that may have been
    /// void helps, and does not interrupt.
    private func fault(in verdict: HealthModel.Verdict, _ status: CheckStatus) -> String? {
        let check = verdict.check
        guard case .probed(let probe, let schedule) = check.definition.source,
            let proposedAt = health.proposedAt[verdict.term]?[verdict.index]
        else { return "the leader changes a reported check" }
        if verdict.instance == HealthWorkload.instances[0], !status.isGood, proposedAt < health.steadyUntil {
            return "a healthy instance is unlisted, although at most one member has lost its link"
        }
        var needed = check.hasResult ? schedule.fall : 1
        if check.hasResult, status < check.status {
            let factor = !check.status.isGood && check.turned.term == verdict.term ? check.riseFactor : 1
            if factor > 1 { coverage.reached(.riseDamped) }
            needed = min(schedule.rise * factor, 16)
        }
        let isExact = check.hasResult && status.isGood && check.status.isGood
        var streak: [CheckStatus] = []
        for round in health.rounds.reversed() where round.term == verdict.term && round.endedAt <= proposedAt {
            guard round.probe == probe, round.startedAt >= check.definedTime, let found = round.status else { continue }
            if isExact ? found == status : found.isGood == status.isGood {
                streak.append(found)
            } else if round.mustCount, round.endedAt < proposedAt {
                break
            }
        }
        return streak.count >= needed && streak.contains(status) ? nil : "\(needed) rounds are needed, not \(streak)"
    }

    /// Whether no target at all has answered the leader since the instance fell silent, although another one should have.
    private func lacksEvidence(_ confirmation: HealthModel.Confirmation) -> Bool {
        guard let proposedAt = health.proposedAt[confirmation.term]?[confirmation.index] else { return true }
        let rounds = health.rounds.filter {
            $0.term == confirmation.term && $0.endedAt <= proposedAt && $0.status != nil
        }
        let answered = rounds.filter { $0.status != .unreachable }
        return confirmation.probes.allSatisfy { probe in
            let heardAt = answered.last { $0.probe == probe && $0.mustCount }?.startedAt ?? 0
            guard let silentSince = rounds.first(where: { $0.probe == probe && $0.startedAt > heardAt })?.startedAt
            else {
                return true
            }
            // Rounds of one turn begin together on the leader's clock.
            return confirmation.otherGoodSince ?? .max < silentSince
                && !answered.contains { $0.startedAt + 100_000 >= silentSince }
        }
    }

    /// A TTL counts from the registration, and from the sending of each report, on a clock that may be 1 % slow.
    private func fault(inExpiry verdict: HealthModel.Verdict) -> String? {
        coverage.reached(.checkExpired)
        let heard = health.reports.filter { $0.instance == verdict.instance && $0.acknowledgedAt < verdict.time }
        let last = max(heard.map(\.sentAt).max() ?? 0, verdict.check.definedTime)
        let ttl = verdict.check.definition.ttlMilliseconds ?? .max / 100_000
        return plan.hasTrueClocks && verdict.time < last + ttl * 100_000 / 99
            ? "a TTL of \(last) µs expires early" : nil
    }

    // MARK: The end

    private func checkBound(of check: HealthModel.Check, _ number: Int, since: UInt64) {
        guard case .probed(let probe, _) = check.definition.source else { return }
        let isGood = !health.isBlackout && health.targets[number].answer(probe).result.status?.isGood == true
        // Damping delays a recovery, and so does a lost link.
        guard !isGood || check.turned.term != invariants.lastCommittedTerm && number > 0 else { return }
        let deadline = max(since, check.definedTime) + check.definition.boundMicroseconds(turningGood: isGood)
        guard deadline < now else { return }
        if !isGood, check.turned.time > since { coverage.reached(.unlistedWithinBound) }
        guard check.status.isGood != isGood || check.turned.time > deadline else { return }
        problem("a stable leader has not followed target \(number) by \(deadline) µs: \(check)")
    }

    /// Checks that nothing is overdue, and that nothing goes on without a reason.
    private func checkQuiet(_ model: HealthModel, since: UInt64, leader: Int) {
        let clock = members[leader].running?.withReplica { $0.heardClusterClock } ?? 0
        var probes = model.lastDefined
        for key in HealthWorkload.instances {
            guard let instance = model.instances[key] else { continue }
            if instance.isRemovable(clock: clock - min(clock, 500)) { problem("\(key.key) outlives its remove_after") }
            for check in instance.checks {
                if case .probed(let probe, _) = check.definition.source { probes[probe] = now }
                guard check.definition.ttlMilliseconds != nil, check.status.isGood, key != HealthWorkload.instances[1]
                else { continue }
                problem("\(key.key) outlives the TTL of its check")
            }
        }
        if model.lastRepeatedReport > since + 2_000_000 { problem("a report that changes nothing enters the log") }
        var counts: [Probe: UInt64] = [:]
        for round in health.rounds where round.startedAt > since + 1_000_000 && round.member == leader {
            counts[round.probe, default: 0] += 1
            guard round.startedAt < (probes[round.probe] ?? 0) + 500_000 else {
                return problem("a check is probed after its end: \(round)")
            }
        }
        if counts.values.contains(where: { $0 > (now - since) / 1_000_000 + 2 }) {
            problem("a check is probed too often")
        }
    }
}
