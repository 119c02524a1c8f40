import ConcordBytes
import ConcordGateway
import ConcordReplica

// Gives a member's front ends their turns, in the order of the server's loop.

/// The front ends of one process.
struct MemberIngress {
    let port: SimulatedIngress
    /// The gateway's id of each request, by the id under which the simulation has passed it to the replica.
    var requests: [RequestID: RequestID] = [:]
    var hasJobScheduled = false

}

extension ClusterSimulation {
    func startIngress(of member: SimulatedMember, status: StatusView) {
        let environment = Gateway.Environment(
            nanoseconds: { [weak self, weak member] in
                // Open calls end after the simulation does.
                guard let self, let member else { return .max / 2 }
                if etcd.requests.random.chance(percent: etcd.hurryPercent) { member.extraNanoseconds += 3_000_000 }
                return member.extraNanoseconds
            },
            randomBytes: { [unowned self] count in (0..<count).map { _ in UInt8(etcd.requests.random.below(256)) } })
        let now = member.clock.milliseconds(now)
        member.ingress = MemberIngress(
            port: SimulatedIngress(
                status: status, environment: environment, budgets: etcd.budgets, consul: consul.settings, now: now))
    }

    func beginIngressTurn(of member: SimulatedMember) {
        guard let port = member.ingress?.port, let running = member.running else { return }
        sendTime(to: member)
        running.withReplica { $0.trackChanges(port.gateway.isWatching) }
        for var request in running.withReplica({ port.beginTurn(now: member.heardClock.now, $0.state) }) {
            lastRequest += 1
            member.ingress?.requests[RequestID(lastRequest)] = request.id
            request.id = RequestID(lastRequest)
            running.withReplica { $0.submit(request) }
        }
    }

    func endIngressTurn(of member: SimulatedMember, _ effects: ReplicaEffects) {
        guard let port = member.ingress?.port, let running = member.running else { return }
        running.withReplica { port.gateway.observe(&$0, effects.changes) }
        for var reply in effects.replies {
            guard let id = member.ingress?.requests.removeValue(forKey: reply.id) else { continue }
            reply.id = id
            port.gateway.deliver(reply)
        }
        port.endTurn(running.withReplica { $0.state }, send: plan.hasConsulClients ? readConsulOutput : readEtcdOutput)
        port.gateway.notices = []
        guard !port.gateway.jobs.isEmpty, member.ingress?.hasJobScheduled == false else { return }
        member.ingress?.hasJobScheduled = true
        let delay = etcd.requests.random.below(etcd.requests.random.chance(percent: 10) ? 50_000 : 500)
        events.schedule(.etcd(.job(member, process: member.process)), at: now + delay)
    }
}
