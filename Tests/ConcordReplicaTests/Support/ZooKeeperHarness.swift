import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordZooKeeper

/// Three replicas in virtual time, each with a ZooKeeper front end.
final class ZooKeeperHarness {
    /// What the front ends' environment tells them.
    private final class Surroundings {
        weak var cluster: ScriptedCluster?
        var connectionsCount: UInt8 = 0
    }

    var cluster: LeaseHarness
    let frontEnds: [ZooKeeperFrontEnd]
    /// While this is set, the workers' jobs wait.
    var holdsJobs = false {
        didSet { for member in cluster.members.cluster.members { member.held = holdsJobs ? [.gatewayJobs] : [] } }
    }
    private let surroundings = Surroundings()

    init(level: UInt16 = 3, saslUsers: SASLUsers = SASLUsers(), snapshots: SnapshotSettings = SnapshotSettings()) {
        let environment = Gateway.Environment(
            nanoseconds: { [surroundings] in (surroundings.cluster?.now ?? 0) * 1_000_000 },
            randomBytes: { [surroundings] in [UInt8](repeating: surroundings.connectionsCount, count: $0) })
        cluster = LeaseHarness(level: level, snapshots: snapshots, environment: environment)
        surroundings.cluster = cluster.members.cluster
        var settings = ZooKeeperSettings()
        settings.saslUsers = saslUsers
        settings.sessionMilliseconds = 1000...40_000
        settings.containerDelayMilliseconds = 200
        frontEnds = cluster.members.cluster.members.map { member in
            let frontEnd = ZooKeeperFrontEnd(settings: settings, member.gateway)
            member.port.add(frontEnd)
            return frontEnd
        }
    }

    var gateways: [Gateway] { cluster.members.cluster.members.map(\.gateway) }

    /// Why clients were dropped.
    var reports: [String] {
        gateways.flatMap(\.notices).compactMap { if case .clientDropped(_, _, let reason) = $0 { reason } else { nil } }
    }

    var leader: Int { cluster.leader }
    var follower: Int { (cluster.leader + 1) % 3 }
    var now: UInt64 { cluster.members.now }

    func pass(_ milliseconds: UInt64) { cluster.pass(milliseconds) }

    /// Applies an operation as an HTTP client would.
    @discardableResult func apply(_ operation: Operation, as principal: Principal = .anonymous) -> Outcome? {
        let request = cluster.request(.write(operation, .none), at: leader, as: principal)
        pass(3)
        return cluster.outcome(request)
    }

    func exists(_ path: String) -> Bool { cluster.state.znode(Key(text: path)) != nil }

    /// Opens a connection that has sent nothing yet.
    func open(at member: Int) -> ZooKeeperClient {
        surroundings.connectionsCount &+= 1
        let channel = cluster.members[member].port.connect(from: .init(address: "10.1.2.3"))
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
