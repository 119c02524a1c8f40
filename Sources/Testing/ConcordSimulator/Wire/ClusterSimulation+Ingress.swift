import ConcordBytes
import ConcordGateway
import ConcordReference
import ConcordReplica

// Gives a member's front ends their turns, in the order of the server's loop.

/// The front ends of one process.
struct MemberIngress {
    let port: SimulatedIngress
    /// The gateway's id of each request, by the id under which the simulation has passed it to the replica.
    var requests: [RequestID: RequestID] = [:]
    var hasJobScheduled = false
    var isStopping = false
    /// Only the clients of the whole API have one.
    var record: ProcessRecord?
}

extension ClusterSimulation {
    func startIngress(of member: SimulatedMember, status: StatusView) {
        let environment = Gateway.Environment(
            nanoseconds: { [weak self, weak member] in
                // Open calls end after the simulation does.
                guard let self, let member else { return .max / 2 }
                guard !plan.hasAPIClients else { return readClock(of: member) }
                if etcd.requests.random.chance(percent: etcd.hurryPercent) { member.extraNanoseconds += 3_000_000 }
                return member.extraNanoseconds
            },
            randomBytes: { [unowned self] count in (0..<count).map { _ in UInt8(etcd.requests.random.below(256)) } })
        let now = member.clock.milliseconds(now)
        member.ingress = MemberIngress(
            port: SimulatedIngress(
                status: status, environment: environment, budgets: etcd.budgets, consul: consul.settings,
                zooKeeper: api?.zooKeeper, now: now))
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

    func beginIngressTurn(of member: SimulatedMember) {
        guard let port = member.ingress?.port, let running = member.running else { return }
        sendTime(to: member)
        for var request in running.withReplica({ port.beginTurn(now: member.heardClock.now, $0.state) }) {
            lastRequest += 1
            member.ingress?.requests[RequestID(lastRequest)] = request.id
            request.id = RequestID(lastRequest)
            running.withReplica { $0.submit(request) }
        }
        for id in exchange(&port.gateway.abandoned, with: []) {
            guard let own = member.ingress?.requests.first(where: { $0.value == id })?.key else { continue }
            running.withReplica { $0.step(.abandon(own)) }
        }
    }

    func endIngressTurn(of member: SimulatedMember, _ effects: ReplicaEffects) {
        guard let port = member.ingress?.port, let running = member.running else { return }
        if plan.hasAPIClients { noteProgress(of: member) }
        running.withReplica { port.gateway.observe(&$0, effects.changes) }
        for var reply in effects.replies {
            guard let id = member.ingress?.requests.removeValue(forKey: reply.id) else { continue }
            reply.id = id
            port.gateway.deliver(reply)
        }
        let read = plan.hasAPIClients ? readAPIOutput : plan.hasConsulClients ? readConsulOutput : readEtcdOutput
        port.endTurn(running.withReplica { $0.state }, send: read)
        noteClosedLinks(of: member)
        // The next turn's inputs are passed on as they arrive, and the result of a job changes the state at once.
        running.withReplica { $0.trackChanges(port.gateway.isWatching) }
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
