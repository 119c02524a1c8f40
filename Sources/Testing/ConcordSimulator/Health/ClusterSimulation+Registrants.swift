import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordState

// Drives the clients that register, report, drain and remove instances, and the faults of their targets. The clients
// never wait or retry, because the model takes what happened from the committed log.

enum HealthEvent: CaseIterable {
    case change
    /// Renews the lease, and repeats the reports.
    case upkeep
    case targetFault
}

extension ClusterSimulation {
    func startRegistrants() {
        for event in HealthEvent.allCases { events.schedule(.health(event), at: 400_000) }
    }

    func run(_ event: HealthEvent) {
        guard health.finale.map({ event == .upkeep && $0.contains(now) }) ?? true else { return }
        // A long run has no more changes than a short one.
        let pace = healing == nil ? max(1, plan.faultyMicroseconds / 10_000_000) : 1
        var pause: UInt64 = 330_000
        switch event {
        case .change:
            changeInstance()
            pause = health.random.below(now < 1_000_000 ? 100_000 : 700_000 * pace)
        case .upkeep: keepUp()
        case .targetFault:
            disturbTarget()
            // Only a long run has the time for a check to flap.
            pause = health.random.below(1_000_000 * (now < 200_000_000 ? min(pace, 2) : pace))
        }
        events.schedule(.health(event), at: now + 1 + pause)
    }

    // MARK: Clients

    private func changeInstance() {
        let number = Int(health.random.below(UInt64(HealthWorkload.instances.count)))
        let (instance, lease) = (HealthWorkload.instances[number], health.registrations[number]?.lease)
        switch number == 0 || health.registrations[number] == nil ? 0 : health.random.below(20) {
        case ..<8: register(number)
        case ..<13: report(health.random.draw(from: [.passing, .passing, .warning, .failing]), of: number)
        case ..<16: write(.service(.setDraining(instance, lease, health.random.chance(percent: 50))))
        case ..<18: write(.service(.deregister(instance, lease)))
        default:
            write(.changeSettings([SettingValue(.servicePanicPercent, health.random.draw(from: [0, 1, 50, 100]))]))
        }
    }

    func register(_ number: Int, at member: SimulatedMember? = nil) {
        if number == HealthWorkload.instances.count - 1, health.lease == nil {
            return write(.lease(.grant(ttlMilliseconds: 2000)), .grant)
        }
        let instance = HealthWorkload.instances[number]
        write(.service(.registerWithHealth(instance, health.drawRegistration(of: number))), at: member)
    }

    private func report(_ status: CheckStatus, of number: Int) {
        guard health.registrations[number]?.checks.contains(where: { !$0.isProbed }) == true else { return }
        let instance = HealthWorkload.instances[number]
        health.reports.append(HealthWorkload.Report(instance: instance, check: "r", sentAt: now))
        let report = CheckReport(check: "r", status: status, reason: "at \(now)")
        write(.service(.report(instance, report)), .report(health.reports.count - 1))
    }

    private func keepUp() {
        guard health.finale == nil else { return report(.passing, of: 1) }
        for number in 1...2 where health.random.chance(percent: number == 1 ? 90 : 35) { report(.passing, of: number) }
        guard let lease = health.lease else { return }
        if health.random.chance(percent: 3) { health.lease = nil }
        ask(.keepAlive(KeepAlive(leases: [lease], renews: true)), nil, at: nil)
    }

    private func write(
        _ operation: Operation, _ request: HealthWorkload.Request? = nil, at member: SimulatedMember? = nil
    ) {
        ask(.write(operation, .none), request, at: member)
    }

    private func ask(_ body: ReplicaRequest.Body, _ request: HealthWorkload.Request?, at chosen: SimulatedMember?) {
        guard let member = chosen ?? drawMember(&health.random), !member.isPaused else { return }
        traceEvent("a registrant asks \(member.name): \(body)")
        ask(member, body, timeout: 700) { simulation, reply, _ in simulation.finish(request, with: reply) }
    }

    private func finish(_ request: HealthWorkload.Request?, with reply: ReplicaReply) {
        if case .leases(let renewals) = reply.result, renewals.first?.status == .expired { health.lease = nil }
        guard let request, case .outcome(let outcome) = reply.result, case .applied = outcome.verdict else { return }
        switch request {
        case .grant: health.lease = LeaseID(outcome.revision.rawValue)
        case .report(let position): health.reports[position].acknowledgedAt = now
        }
    }

    // MARK: Targets

    private func disturbTarget() {
        let number = 1 + Int(health.random.below(UInt64(health.targets.count - 1)))
        switch health.random.below(50) {
        case 0: beginBlackout()
        case ..<10: health.isBlackout = false
        case ..<16:
            health.targets[number].lostLinks = Set(members.indices.filter { _ in health.random.chance(percent: 50) })
        case ..<32: health.targets[number] = ProbeTarget()
        default: health.targets[number].condition = health.random.draw(from: ProbeTarget.Condition.allCases)
        }
        traceEvent("target \(number) is \(health.targets[number].condition); blackout: \(health.isBlackout)")
    }

    private func beginBlackout() {
        health.isBlackout = true
        health.steadyUntil = min(health.steadyUntil, now)
    }

    /// Gives each target its last condition, and prolongs the run until every status must have followed.
    func beginHealthFinale() {
        health.isBlackout = false
        if health.random.chance(percent: 20) { beginBlackout() }
        for number in health.targets.indices.dropFirst() {
            health.targets[number] = ProbeTarget(condition: health.random.draw(from: ProbeTarget.Condition.allCases))
        }
        let checks = health.registrations.values.flatMap(\.checks)
        let longest = checks.map { $0.boundMicroseconds(turningGood: false) }.max() ?? 0
        health.finale = now..<now + max(longest, 4_000_000) + 1000
        traceEvent("the targets stay \(health.targets.map(\.condition)); blackout: \(health.isBlackout)")
    }
}

extension CheckDefinition {
    /// The time within which a stable leader changes a probed check's status; 0 for a reported check.
    func boundMicroseconds(turningGood: Bool) -> UInt64 {
        guard case .probed(let probe, let schedule) = source else { return 0 }
        let rounds = UInt64((turningGood ? schedule.rise : schedule.fall) + 1)
        return rounds * (schedule.intervalMilliseconds + 2 * probe.timeoutMilliseconds) * 1000
    }
}
