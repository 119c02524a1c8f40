import ConcordBytes
import ConcordEndpoints
import ConcordLinux
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordServer

/// Runs `ClientConnections` on loopback sockets. The test plays the replica, and time stands still at zero.
final class ConnectionDriver {
    /// The client's end of a connection, which is closed when this object is released.
    final class Client {
        let stream: BlockingStream

        init(port: UInt16) throws {
            stream = try BlockingStream.connect(
                to: HostAndPort(host: "127.0.0.1", port: port), timeoutMilliseconds: 10_000)
        }

        /// Sends a request without a body, given as a line such as `GET /livez`.
        func send(_ line: String) throws {
            try stream.sendAll(Array("\(line) HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8), deadline: .max)
        }
    }

    let connections: ClientConnections
    private let poller: Poller
    private let listener: ListeningSocket
    private let scratch = ScratchBuffer()

    init(connectionsMax: Int, requiresTokens: Bool = false) throws {
        let status = StatusView(
            id: MemberID(1), name: "a", boot: 1, clusterID: ClusterID(1),
            raftStatus: RaftStatus(role: .leader, term: Term(1), leader: MemberID(1)), leaderClientURL: nil,
            commitIndex: .zero, appliedIndex: .zero, lastIndex: .zero, revision: Revision(1), epoch: Epoch(1),
            clusterClock: 0, stateHash: 0, nodesCount: 0, waitingRequests: 0, agreement: .agreed, comparedIndex: .zero)
        let address = try SocketAddress.resolve(HostAndPort(host: "127.0.0.1", port: 0))[0]
        var settings = EndpointSettings(version: "test", build: "test")
        settings.requiresTokens = requiresTokens
        poller = try Poller()
        connections = ClientConnections(
            poller: poller, endpoints: Endpoints(settings: settings),
            backups: try BackupThread(waking: poller.wakeup),
            localMember: LocalMember(status: status, readiness: .ready), connectionsMax: connectionsMax, now: 0)
        listener = try ListeningSocket(address, name: "loopback")
    }

    func connect(isAdmin: Bool = false) throws -> Client {
        let client = try Client(port: try listener.localPort())
        _ = try listener.descriptor.waitReadable(milliseconds: 10_000)
        guard let socket = try listener.accept() else { throw SystemError.timeout("accept") }
        connections.accept(socket, isAdmin: isAdmin, now: 0)
        return client
    }

    /// Runs event loop turns until the condition holds.
    func run(until isDone: () -> Bool) throws {
        var ready: [ReadyDescriptor] = []
        for _ in 0..<10_000 {
            if isDone() { return }
            try poller.loop.wait(until: SystemClock.monotonicMilliseconds() + 2, into: &ready)
            for event in ready { connections.handle(event, scratch: scratch, now: 0) }
            connections.flush(now: 0)
        }
        throw SystemError.timeout("wait for the connections")
    }

    /// Returns the next response, which must be small enough to arrive in one piece.
    func response(on client: Client) throws -> String {
        var input = ByteQueue()
        try run { client.stream.socket.receive(into: &input, scratch: scratch) != .blocked }
        return String(decoding: input.take(input.count), as: UTF8.self)
    }

    /// Sends one request on a new connection and returns the response.
    func request(_ line: String) throws -> String {
        let client = try connect()
        try client.send(line)
        return try response(on: client)
    }
}
