import ConcordBytes
import ConcordConsul
import ConcordEndpoints
import ConcordEtcd
import ConcordFrontEnds
import ConcordGateway
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordZooKeeper

// A member's front ends, with their clock and their worker thread.

/// The front ends of one process.
struct MemberIngress {
    let port: MemoryPort
    let frontEnds: FrontEnds
    var hasJobScheduled = false
    /// Only the clients of the whole API have one.
    var record: ProcessRecord?
}

extension ClusterSimulation {
    func environment(of member: SimulatedMember) -> Gateway.Environment {
        Gateway.Environment(
            nanoseconds: { [weak self, weak member] in
                // Open calls end after the simulation does.
                guard let self, let member else { return .max / 2 }
                guard api == nil, neighbourhood == nil else { return readClock(of: member) }
                if wire.environment.chance(percent: wire.hurryPercent) { member.extraNanoseconds += 3_000_000 }
                return member.extraNanoseconds
            },
            randomBytes: { [unowned self] count in (0..<count).map { _ in UInt8(wire.environment.below(256)) } })
    }

    func startIngress(of member: SimulatedMember) {
        guard let port = member.running.map({ MemoryPort($0.gateway) }) else { return }
        var settings = FrontEnds.Settings(
            etcd: .simulated(etcd.budgets ?? EtcdBudgets()), zooKeeper: api?.zooKeeper ?? ZooKeeperSettings(),
            consul: consul.settings ?? ConsulSettings())
        settings.servesEtcd = etcd.budgets != nil || neighbourhood != nil
        settings.servesZooKeeper = api != nil || neighbourhood != nil
        settings.servesConsul = consul.settings != nil || neighbourhood != nil
        let frontEnds = FrontEnds(Endpoints(settings: endpointSettings), settings, port.gateway)
        frontEnds.http.renderMetrics = { [unowned port] in Array(port.metrics.utf8) }
        frontEnds.served.forEach(port.add)
        port.enforcesDeadlines = true
        port.send = { [unowned self] in readOutput(of: $0) }
        member.ingress = MemberIngress(port: port, frontEnds: frontEnds)
        startRecord(of: member)
    }

    /// ZooKeeper's front end times its sessions by this clock, so a step that runs out of time gets only a few
    /// milliseconds ahead of the member's.
    private func readClock(of member: SimulatedMember) -> UInt64 {
        let shown = member.clock.milliseconds(now) * 1_000_000
        member.extraNanoseconds = max(shown, member.extraNanoseconds)
        if member.extraNanoseconds < shown + 7_000_000, wire.environment.chance(percent: wire.hurryPercent) {
            member.extraNanoseconds += 3_100_000
        }
        return member.extraNanoseconds
    }

    func runJob(of member: SimulatedMember) {
        openTurn(of: member)
        member.ingress?.port.gateway.runOldestJob()
        member.ingress?.hasJobScheduled = false
        coverage.reached(.etcdReadInJob)
    }

    func endIngressTurn(of member: SimulatedMember) {
        guard let port = member.ingress?.port else { return }
        noteClosedLinks(of: member)
        recordNotices(of: member)
        port.gateway.notices = []
        guard !port.gateway.jobs.isEmpty, member.ingress?.hasJobScheduled == false else { return }
        member.ingress?.hasJobScheduled = true
        // Without faults, the clients of the whole API expect every answer at once.
        let isTimed = api != nil && (plan.classes.isEmpty || healing != nil)
        let delay = wire.environment.below(wire.environment.chance(percent: 10) && !isTimed ? 50_000 : 500)
        events.schedule(.wire(.job(member, process: member.process)), at: now + delay)
    }
}
