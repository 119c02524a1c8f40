import ConcordBytes
import ConcordDrivers
import ConcordEndpoints
import ConcordGateway
import ConcordLinux
import ConcordModel
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct OverloadTests {
    private let driver: ConnectionDriver
    private var server: Gateway { driver.gateway }
    /// A local read goes to the replica at once, without a barrier.
    private let read = "GET /v1/kv/a?timeout=9s&consistency=local HTTP/1.1\r\nHost: localhost\r\n\r\n"
    private let keepAlive = "POST /v1/leases/0000000000000001/keepalive HTTP/1.1\r\nHost: localhost\r\n\r\n"

    init() throws { driver = try ConnectionDriver(connectionsMax: 100) }

    @Test func `a pipelining client that was idle for long gets its response under overload`() throws {
        server.limits.admittedRequestsMax = 1
        let clients = try [read, read].map { try send($0) }
        serveQueue(at: OverloadLimits.standingQueueMilliseconds)
        try clients[0].send("GET /v1/kv/a?consistency=local")
        var turns = 0..<3
        try driver.run { turns.popFirst() == nil }
        answer(0)
        server.beginTurn(now: ServerLimits.sendMilliseconds, wallMilliseconds: 0)
        driver.flush()
        driver.port.tick()
        #expect(try driver.response(on: clients[0]).hasPrefix("HTTP/1.1 404"))
    }

    @Test(arguments: [false, true])
    func `under overload, a few pipelined requests are served and share a send, unless one hangs`(hangs: Bool) throws {
        server.limits.admittedRequestsMax = 1
        let clients = try [read, read].map { try send($0) }
        serveQueue(at: OverloadLimits.standingQueueMilliseconds)
        server.limits.admittedRequestsMax = 100
        server.serveQueue(isInputDrained: true, hasRunnable: true)
        try clients[0].stream.sendAll(Array(String(repeating: read, count: 6).utf8), deadline: .max)
        #expect(try statuses(on: clients[0]) == [])
        answer(0)
        #expect(try statuses(on: clients[0]) == [404, 429, 429])
        for position in 2...4 {
            answer(position)
            #expect(try statuses(on: clients[0]) == [])
        }
        if hangs { driver.tick(2000) } else { answer(5) }
        #expect(try statuses(on: clients[0]) == Array(repeating: 404, count: hangs ? 3 : 4))
    }

    @Test func `unread responses share a budget, and slow readers make way`() throws {
        let clients = try (0..<4).map { _ in try send("GET /v1/services/a HTTP/1.1\r\nHost: localhost\r\n\r\n") }
        answer(0, instances(1000))
        driver.flush()
        server.limits.responseBytesMax = server.buffered.responses
        for (position, count) in [(1, 5), (2, 5), (3, 1)] { answer(position, instances(count)) }
        #expect(try clients[1...].map(isRefused) == [false, true, false])
        server.limits.responseBytesMax = server.buffered.responses - 1
        driver.tick(OverloadLimits.slowReaderMilliseconds - 50)
        let before = driver.port.count
        driver.tick(OverloadLimits.slowReaderMilliseconds)
        driver.flush()
        #expect([before, driver.port.count, server.buffered.responses] == [4, 3, 0])
        withExtendedLifetime(clients) {}
    }

    @Test func `beyond the limit of its address a connection can still renew a lease`() throws {
        driver.port.limits.connectionsPerAddress = 2
        var clients = [try driver.connect(), try send(read), try send(keepAlive)]
        #expect(try driver.request("GET /v1/version").contains("from your address"))
        #expect(server.requests.count == 2)
        clients.removeFirst()
        try driver.run { driver.port.count == 2 }
        #expect(try driver.request("GET /v1/version").hasPrefix("HTTP/1.1 200"))
        withExtendedLifetime(clients) {}
    }

    /// Sends on a new connection, and waits until the member holds `held` more bytes; by default all of them.
    private func send(_ text: String, held: Int? = nil) throws -> ConnectionDriver.Client {
        let (client, expected) = (try driver.connect(), server.buffered.requests + (held ?? text.utf8.count))
        try client.stream.sendAll(Array(text.utf8), deadline: .max)
        try driver.run { server.buffered.requests == expected }
        return client
    }

    private func serveQueue(at now: UInt64, isInputDrained: Bool = true) {
        driver.tick(now)
        server.serveQueue(isInputDrained: isInputDrained)
    }

    private func answer(_ position: Int, _ result: QueryResult = .notFound) {
        let id = server.requests[position].id
        server.deliver(ReplicaReply(id: id, result: .answer(result), revision: Revision(1), epoch: Epoch(1)))
        while server.runOldestJob() {}
    }

    /// A list with about 2 KB per instance.
    private func instances(_ count: Int) -> QueryResult {
        let document = #"{"address":"a","port":1,"zone":"\#(String(repeating: "z", count: 2000))"}"#
        let instance = ServiceInstanceView(
            id: [0x61], document: Array(document.utf8), isDraining: false, lease: LeaseID(1), revision: .zero)
        return .coordination(.instances(Array(repeating: instance, count: count)))
    }

    /// Returns the status of each response that arrives within a few turns.
    private func statuses(on client: ConnectionDriver.Client) throws -> [Int] {
        var (turns, input) = (0..<3, ByteQueue())
        try driver.run { turns.popFirst() == nil }
        _ = client.stream.socket.receive(into: &input, scratch: ScratchBuffer())
        let text = String(decoding: input.take(input.count), as: UTF8.self)
        return text.split(separator: "HTTP/1.1 ").compactMap { Int($0.prefix(3)) }
    }

    private func isRefused(_ client: ConnectionDriver.Client) throws -> Bool {
        let response = try driver.response(on: client)
        return response.hasPrefix("HTTP/1.1 429") && response.contains("Retry-After: 1")
    }
}
