import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordEndpoints
import ConcordGateway
import ConcordHTTP
import ConcordRaft
import ConcordReplica
import ConcordScripted
import Synchronization

/// Takes a client's requests, whatever their endpoint, to a scripted cluster of one, and loses those that a test picks.
/// Time stands still unless the test moves it.
///
/// A test target uses this file through a symbolic link in its `Support` folder.
final class MemberTransport: ConcordTransport {
    struct Request: Sendable {
        let sent: TransportRequest
        let port: UInt16
        /// The number of requests before this one.
        let index: Int

        var method: String { sent.method }
        var path: String { String(sent.target.prefix { $0 != "?" }) }
        var line: String { "\(method) \(path)" }
    }

    enum Fault: Sendable {
        /// The request is dropped.
        case lost
        /// The request takes effect, but the reply is dropped.
        case answerLost
        case answer(TransportReply)
        case failure(TransportFailure)
    }

    /// A request in flight.
    private final class Exchange {
        /// `nil` if the request was lost.
        var channel: Channel?
        var deadline = Duration.zero
        /// `nil` if the reply is to be lost.
        var parser: HTTPResponseParser?
        var finish: (Result<TransportReply, TransportFailure>) -> Void = { _ in }
    }

    private final class World {
        let cluster = ScriptedCluster(now: 0)
        let member: ScriptedMember
        var now = Duration.zero
        var requests: [Request] = []
        var exchanges: [Int: Exchange] = [:]
        var inFlight = (now: 0, most: 0)
        var isClosed = false
        var overlappedLine: String?

        init() {
            var start = ReplicaStart(inMemory: "a", id: MemberID(1), listed: ["a"], seed: 1, now: 0)
            start.stateChecks = StateCheckSettings(stepMilliseconds: 10_000)
            member = ScriptedMember(start)
            let settings = EndpointSettings(version: "test", build: "test")
            member.port.add(HTTPFrontEnd(Endpoints(settings: settings), member.gateway))
            cluster.add(member)
            run(for: 1000)
        }

        func open(_ request: TransportRequest) -> Channel {
            var head = "\(request.method) \(request.target) HTTP/1.1\r\nHost: localhost\r\n"
            for (name, value) in request.headers { head += "\(name): \(value)\r\n" }
            head += "Content-Length: \(request.body?.count ?? 0)\r\n\r\n"
            let channel = member.port.connect()
            member.port.receive(Array(head.utf8) + (request.body ?? []), on: channel)
            return channel
        }

        /// Lets the member work, and ends the exchanges that are answered or overdue.
        func run(for milliseconds: UInt64 = 0) {
            do {
                try cluster.pass(milliseconds)
                // The front end learns the time only in a turn.
                try cluster.turn(member)
                try cluster.settle()
            } catch {
                preconditionFailure("\(error)")
            }
            for (index, exchange) in exchanges.sorted(by: { $0.key < $1.key }) {
                if let channel = exchange.channel,
                    case .response(let response) = exchange.parser?.parse(&channel.output)
                {
                    end(index, .success(TransportReply(response)))
                } else if now >= exchange.deadline {
                    end(index, .failure(.timedOut))
                }
            }
        }

        func end(_ index: Int, _ result: Result<TransportReply, TransportFailure>) {
            guard let exchange = exchanges.removeValue(forKey: index) else { return }
            if let channel = exchange.channel { member.gateway.close(channel) }
            exchange.finish(result)
        }
    }

    private let world = Mutex(World())
    private let fault: Mutex<(@Sendable (Request) -> Fault?)?>

    init(fault: (@Sendable (Request) -> Fault?)? = nil) { self.fault = Mutex(fault) }

    func setFault(_ fault: (@Sendable (Request) -> Fault?)?) { self.fault.withLock { $0 = fault } }

    /// Holds back the answers to such requests until two requests have been in flight at once, or for 10 real seconds.
    func awaitOverlap(of line: String) { world.withLock { $0.overlappedLine = line } }

    func advance(_ duration: Duration) {
        world.withLock { world in
            world.now += duration
            world.run(for: UInt64(duration / .milliseconds(1)))
        }
    }

    // MARK: Observing

    var requests: [Request] { world.withLock { $0.requests } }
    var lines: [String] { requests.map(\.line) }
    var inFlightMax: Int { world.withLock { $0.inFlight.most } }

    func count(_ line: String) -> Int { lines.count { $0.hasPrefix(line) } }

    /// Asks the member past all faults, without counting the request.
    func ask<Document: Decodable & Sendable>(_ target: String, method: String = "GET", body: String? = nil) -> Document?
    {
        let request = TransportRequest(method: method, target: target, headers: [], body: body.map { Array($0.utf8) })
        return world.withLock { world -> Document? in
            let channel = world.open(request)
            defer { world.member.gateway.close(channel) }
            world.run()
            var parser = HTTPResponseParser()
            guard case .response(let response) = parser.parse(&channel.output) else { return nil }
            return JSONDocument.decodeReply(Document.self, from: response.body)
        }
    }

    // MARK: The transport

    /// Serves the next client after one has closed the transport.
    func reopen() { world.withLock { $0.isClosed = false } }

    func close() {
        world.withLock { world in
            world.isClosed = true
            for index in world.exchanges.keys.sorted() { world.end(index, .failure(.closed)) }
        }
    }

    func send(
        _ sent: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        let (request, deadline) = world.withLock { world in
            world.requests.append(Request(sent: sent, port: endpoint.port, index: world.requests.count))
            world.inFlight.now += 1
            world.inFlight.most = max(world.inFlight.most, world.inFlight.now)
            return (world.requests[world.requests.count - 1], world.now + timeout)
        }
        defer { world.withLock { $0.inFlight.now -= 1 } }
        let fault = fault.withLock(\.self)?(request)
        if case .answer(let reply) = fault { return reply }
        if case .failure(let failure) = fault { throw failure }
        if Task.isCancelled { throw .cancelled }
        let (results, continuation) = AsyncStream.makeStream(of: Result<TransportReply, TransportFailure>.self)
        try world.withLock { world throws(TransportFailure) in
            guard !world.isClosed else { throw .closed }
            let exchange = Exchange()
            if case .lost = fault {} else { exchange.channel = world.open(sent) }
            if fault == nil { exchange.parser = HTTPResponseParser() }
            exchange.deadline = deadline
            exchange.finish = { continuation.yield($0) }
            world.exchanges[request.index] = exchange
            world.run()
        }
        // As on a network, other requests may start before this one is answered.
        await Task.yield()
        let patience = ContinuousClock.now + .seconds(10)
        while world.withLock({ $0.overlappedLine == request.line && $0.inFlight.most < 2 }), .now < patience {
            await Task.yield()
        }
        for await result in results { return try result.get() }
        world.withLock { $0.end(request.index, .failure(.cancelled)) }
        throw .cancelled
    }
}

extension TransportReply {
    fileprivate init(_ response: HTTPResponse) {
        let headers = (0..<response.headers.count).map { index in
            let (name, value) = response.headers[index]
            return (name: String(decoding: name, as: UTF8.self), value: String(decoding: value, as: UTF8.self))
        }
        self.init(status: response.status, headers: headers, body: response.body)
    }
}
