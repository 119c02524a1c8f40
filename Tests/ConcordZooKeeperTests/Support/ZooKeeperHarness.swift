import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordZooKeeper

/// Three replicas in virtual time, each with a ZooKeeper front end.
final class ZooKeeperHarness: ServedCluster {
    init(snapshots: SnapshotSettings = SnapshotSettings()) {
        var settings = ZooKeeperSettings()
        settings.sessionMilliseconds = 1000...40_000
        super.init(snapshots: snapshots) { $0.add(ZooKeeperFrontEnd(settings: settings, $0.gateway)) }
    }

    var frontEnds: [ZooKeeperFrontEnd] { members.compactMap { $0.port.frontEnds[0] as? ZooKeeperFrontEnd } }
    var gateways: [Gateway] { members.map(\.gateway) }

    /// Why clients were dropped.
    var reports: [String] {
        gateways.flatMap(\.notices).compactMap { if case .clientDropped(_, _, let reason) = $0 { reason } else { nil } }
    }

    func exists(_ path: String) -> Bool { state.znode(Key(text: path)) != nil }

    /// Opens a connection that has sent nothing yet.
    func open(at member: Int) -> ZooKeeperClient {
        ZooKeeperClient(members[member].port.connect(), gateways[member])
    }

    /// Starts a session, or resumes that of `previous`. The client's `session` is 0 if that has failed.
    func connect(at member: Int, timeout: Int = 3000, resuming previous: ZooKeeperClient? = nil) -> ZooKeeperClient {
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
