import ConcordBytes
import ConcordDrivers
import ConcordEndpoints
import ConcordGateway
import ConcordLinux
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordText

/// Runs the HTTP front end behind a loopback port. The test plays the replica, and time stands still unless it moves it.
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

    private static let log = Result { try Logger(minimum: .error) }

    let gateway: Gateway
    let port: StreamPort
    private let listener: Listener
    private let poller: Poller
    private let scratch = ScratchBuffer()

    init(connectionsMax: Int) throws {
        let status = StatusView(
            id: MemberID(1), name: "a", boot: 1, clusterID: ClusterID(1),
            raftStatus: RaftStatus(role: .leader, term: Term(1), leader: MemberID(1)), leaderClientURL: nil,
            commitIndex: .zero, appliedIndex: .zero, lastIndex: .zero, revision: Revision(1), epoch: Epoch(1),
            clusterClock: 0, stateHash: 0, nodesCount: 0, waitingRequests: 0, featureLevel: ModelLimits.featureLevel,
            agreement: .agreed, comparedIndex: .zero)
        let address = try SocketAddress.resolve(HostAndPort(host: "127.0.0.1", port: 0))[0]
        let environment = Gateway.Environment(nanoseconds: { 0 }, randomBytes: SystemRandom.bytes)
        gateway = Gateway(member: MemberView(status: status), environment: environment, now: 0)
        let frontEnd = HTTPFrontEnd(Endpoints(settings: EndpointSettings(version: "test", build: "test")), gateway)
        poller = try Poller()
        listener = try Listener(address, name: "loopback", kind: .port(0), poller: poller)
        let limits = StreamPort.Limits(connectionsMax: connectionsMax)
        port = StreamPort("http", frontEnd, on: listener, limits: limits, gateway, log: try ConnectionDriver.log.get())
        gateway.add(frontEnd)
    }

    func connect() throws -> Client {
        let client = try Client(port: listener.port)
        StreamSocket.waitUntilReadable(listener.number, milliseconds: 10_000)
        port.acceptAll()
        return client
    }

    /// Runs event loop turns until the condition holds.
    func run(until isDone: () -> Bool) throws {
        var ready: [ReadyDescriptor] = []
        for _ in 0..<10_000 {
            if isDone() { return }
            try poller.loop.wait(until: SystemClock.monotonicMilliseconds() + 2, into: &ready)
            port.runWaiting(scratch: scratch, untilNanoseconds: .max)
            for event in ready {
                if case .port = Token(rawValue: event.token).kind { port.handle(event, scratch: scratch) }
            }
            flush()
        }
        throw SystemError.timeout("wait for the connections")
    }

    func flush() { port.flush(scratch: scratch, nanoseconds: nil) }

    /// Starts a turn at this time, in which timeouts take effect.
    func tick(_ now: UInt64) {
        gateway.beginTurn(now: now, wallMilliseconds: 0)
        port.tick()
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
