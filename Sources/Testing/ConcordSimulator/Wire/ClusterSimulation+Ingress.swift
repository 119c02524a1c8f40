import ConcordBytes
import ConcordGateway
import ConcordReference
import ConcordReplica
import ConcordScripted

// A member's front ends, with their clock and their worker thread.

/// The front ends of one process.
struct MemberIngress {
    let port: MemoryPort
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
                guard !plan.hasAPIClients else { return readClock(of: member) }
                if etcd.requests.random.chance(percent: etcd.hurryPercent) { member.extraNanoseconds += 3_000_000 }
                return member.extraNanoseconds
            },
            randomBytes: { [unowned self] count in (0..<count).map { _ in UInt8(etcd.requests.random.below(256)) } })
    }

    func startIngress(of member: SimulatedMember) {
        guard let port = member.running.map({ MemoryPort($0.gateway) }) else { return }
        if let settings = consul.settings {
            port.serveConsul(settings)
            port.send = { [unowned self] in readConsulOutput(of: $0) }
        } else if let settings = api?.zooKeeper {
            port.serveZooKeeper(settings)
            port.send = { [unowned self] in readAPIOutput(of: $0) }
        } else {
            port.serveEtcd(budgets: etcd.budgets)
            port.send = { [unowned self] in readEtcdOutput(of: $0) }
        }
        member.ingress = MemberIngress(port: port)
        startRecord(of: member)
    }

    /// ZooKeeper's front end times its sessions by this clock, so a step that runs out of time gets only a few
    /// milliseconds ahead of the member's.
    private func readClock(of member: SimulatedMember) -> UInt64 {
        let shown = member.clock.milliseconds(now) * 1_000_000
        member.extraNanoseconds = max(shown, member.extraNanoseconds)
        if member.extraNanoseconds < shown + 7_000_000, etcd.requests.random.chance(percent: etcd.hurryPercent) {
            member.extraNanoseconds += 3_100_000
        }
        return member.extraNanoseconds
    }

    func endIngressTurn(of member: SimulatedMember) {
        guard let port = member.ingress?.port else { return }
        noteClosedLinks(of: member)
        recordNotices(of: member)
        port.gateway.notices = []
        guard !port.gateway.jobs.isEmpty, member.ingress?.hasJobScheduled == false else { return }
        member.ingress?.hasJobScheduled = true
        // Without faults, the clients of the whole API expect every answer at once.
        let isTimed = plan.hasAPIClients && (plan.classes.isEmpty || healing != nil)
        let delay = etcd.requests.random.below(etcd.requests.random.chance(percent: 10) && !isTimed ? 50_000 : 500)
        events.schedule(.etcd(.job(member, process: member.process)), at: now + delay)
    }
}
