import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordZooKeeper

/// Three replicas in virtual time, each with a ZooKeeper front end.
final class ZooKeeperHarness {
    var cluster = LeaseHarness()
    private(set) var frontEnds: [ZooKeeperFrontEnd] = []
    /// Why clients were dropped.
    private(set) var reports: [String] = []
    private var connectionsCount: UInt64 = 0

    init() {
        var settings = ZooKeeperSettings()
        (settings.sessionMilliseconds, settings.containerDelayMilliseconds) = (1000...40_000, 200)
        for member in 1...3 {
            frontEnds.append(ZooKeeperFrontEnd(settings: settings) { RequestID(UInt64(member) << 48 | $0) })
            frontEnds.last?.report = { [unowned self] in reports.append($1) }
        }
    }

    var leader: Int { cluster.leader }
    var follower: Int { (cluster.leader + 1) % 3 }
    var now: UInt64 { cluster.members.now }

    func pass(_ milliseconds: UInt64) {
        for _ in 0..<milliseconds {
            for (member, frontEnd) in frontEnds.enumerated() {
                cluster.members.replicas[member].trackChanges(frontEnd.watchesCount > 0)
                advance(member)
                for request in frontEnd.takeRequests() { cluster.members.replicas[member].step(.request(request)) }
            }
            cluster.turn()
            for reply in cluster.members.replies where reply.id.rawValue >> 48 > 0 {
                frontEnds[Int(reply.id.rawValue >> 48) - 1].deliver(reply)
            }
            cluster.members.replies.removeAll { $0.id.rawValue >> 48 > 0 }
            for member in frontEnds.indices { advance(member) }
        }
    }

    private func advance(_ member: Int) {
        let replica = cluster.members.replicas[member]
        let mode: ZooKeeperMember.Mode? = replica.isLeader ? .leader : replica.hasLeader ? .follower : nil
        frontEnds[member].advance(ZooKeeperMember(state: replica.state, clusterClock: 0, mode: mode), now: now)
        for connection in frontEnds[member].takeDirty() where connection.stage != .open {
            if connection.output.isEmpty { frontEnds[member].remove(connection) }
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
        let password = [UInt8](repeating: UInt8(truncatingIfNeeded: connectionsCount), count: 16)
        let connection = ZooKeeperConnection(
            key: connectionsCount, address: "10.1.2.3", randomBytes: password, now: now)
        frontEnds[member].add(connection)
        return ZooKeeperClient(connection, frontEnds[member])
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
