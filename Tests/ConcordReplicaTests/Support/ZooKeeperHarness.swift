import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordZooKeeper

/// Three replicas in virtual time, each with a ZooKeeper front end.
final class ZooKeeperHarness {
    var cluster: LeaseHarness
    private(set) var gateways: [Gateway] = []
    private(set) var frontEnds: [ZooKeeperFrontEnd] = []
    /// While this is set, the workers' jobs wait.
    var holdsJobs = false
    private let queues = (0..<3).map { _ in ChannelQueues() }
    private var connectionsCount: UInt64 = 0

    init(level: UInt16 = 3, saslUsers: SASLUsers = SASLUsers(), snapshots: SnapshotSettings = SnapshotSettings()) {
        cluster = LeaseHarness(level: level, snapshots: snapshots)
        var settings = ZooKeeperSettings()
        settings.saslUsers = saslUsers
        settings.sessionMilliseconds = 1000...40_000
        settings.containerDelayMilliseconds = 200
        let environment = Gateway.Environment(
            nanoseconds: { [unowned self] in now * 1_000_000 },
            randomBytes: { [unowned self] in [UInt8](repeating: UInt8(truncatingIfNeeded: connectionsCount), count: $0)
            }
        )
        for replica in cluster.members.replicas {
            let gateway = Gateway(member: MemberView(status: replica.status), environment: environment, now: now)
            gateways.append(gateway)
            let frontEnd = ZooKeeperFrontEnd(settings: settings, gateway)
            frontEnds.append(frontEnd)
            gateway.add(frontEnd)
        }
    }

    /// Why clients were dropped.
    var reports: [String] {
        gateways.flatMap(\.notices).compactMap { if case .clientDropped(_, _, let reason) = $0 { reason } else { nil } }
    }

    var leader: Int { cluster.leader }
    var follower: Int { (cluster.leader + 1) % 3 }
    var now: UInt64 { cluster.members.now }

    func pass(_ milliseconds: UInt64) {
        for _ in 0..<milliseconds {
            for member in gateways.indices { beginTurn(of: member) }
            cluster.turn()
            for (member, gateway) in gateways.enumerated() { gateway.observe(&cluster.members.replicas[member], nil) }
            // The top byte of an id names the member.
            for var reply in cluster.members.replies where reply.id.rawValue >> 56 > 0 {
                let member = Int(reply.id.rawValue >> 56) - 1
                reply.id = RequestID(reply.id.rawValue & (1 << 56 - 1))
                gateways[member].deliver(reply)
            }
            cluster.members.replies.removeAll { $0.id.rawValue >> 56 > 0 }
            for member in gateways.indices { endTurn(of: member) }
        }
    }

    private func beginTurn(of member: Int) {
        let gateway = gateways[member]
        cluster.members.replicas[member].trackChanges(gateway.isWatching)
        gateway.beginTurn(now: now, wallMilliseconds: 0)
        while !holdsJobs, !gateway.jobs.isEmpty {
            let job = gateway.jobs.removeFirst()
            job.run()
            job.finish()
        }
        gateway.serveQueue()
        gateway.prepare(cluster.members.replicas[member].state)
        for var request in gateway.requests {
            request.id = RequestID(UInt64(member + 1) << 56 | request.id.rawValue)
            cluster.members.replicas[member].step(.request(request))
        }
        gateway.requests = []
    }

    private func endTurn(of member: Int) {
        gateways[member].advance(cluster.members.replicas[member].state)
        while let channel = queues[member].takeDirty() {
            guard channel.stage != .closed else { continue }
            gateways[member].didSend(on: channel)
            if channel.stage == .closing, channel.output.isEmpty { gateways[member].close(channel) }
        }
    }

    /// Applies an operation as an HTTP client would.
    @discardableResult func apply(_ operation: Operation, as principal: Principal = .anonymous) -> Outcome? {
        connectionsCount += 1
        let (id, body) = (RequestID(1 << 32 | connectionsCount), ReplicaRequest.Body.write(operation, .none))
        cluster.members.replicas[leader].step(
            .request(ReplicaRequest(id: id, timeoutMilliseconds: 1000, body: body, principal: principal)))
        pass(3)
        return cluster.outcome(id.rawValue)
    }

    func exists(_ path: String) -> Bool { cluster.state.znode(Key(text: path)) != nil }

    /// Opens a connection that has sent nothing yet.
    func open(at member: Int) -> ZooKeeperClient {
        connectionsCount += 1
        let channel = gateways[member].open(
            frontEnds[member], key: connectionsCount, from: .init(address: "10.1.2.3"), queues: queues[member])
        return ZooKeeperClient(channel, frontEnds[member], gateways[member])
    }

    /// Starts a session, or resumes that of `previous`. The client's `session` is 0 if that has failed.
    func connect(at member: Int, timeout: Int32 = 3000, resuming previous: ZooKeeperClient? = nil) -> ZooKeeperClient {
        let client = open(at: member)
        client.greet(timeout: timeout, session: previous?.session ?? 0, password: previous?.password ?? [])
        pass(10)
        client.readGreeting()
        return client
    }

    /// Sends one request and returns its reply, ignoring notifications.
    func call(_ client: ZooKeeperClient, _ request: ZooKeeperClient.Request) -> ZooKeeperClient.Packet? {
        client.send(request)
        pass(10)
        return client.takePackets().last { $0.xid != -1 }
    }
}
