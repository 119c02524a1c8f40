import ConcordDrivers
import ConcordEndpoints
import ConcordGateway
import ConcordLinux
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordServer
import Testing

@Suite struct OverloadTests {
    private let driver: ConnectionDriver
    private var server: Gateway { driver.gateway }
    /// A local read goes to the replica at once, without a barrier.
    private let read = "GET /v1/kv/a?timeout=9s&consistency=local HTTP/1.1\r\nHost: localhost\r\n\r\n"
    private let keepAlive = "POST /v1/leases/0000000000000001/keepalive HTTP/1.1\r\nHost: localhost\r\n\r\n"

    init() throws { driver = try ConnectionDriver(connectionsMax: 100) }

    @Test(arguments: [false, true]) func `requests beyond the admitted count or size wait, but keep-alives do not`(
        bySize: Bool
    ) throws {
        if bySize {
            server.limits.admittedBytesMax = 2 * read.utf8.count
        } else {
            server.limits.admittedRequestsMax = 2
        }
        let clients = try [read, read, read, read, keepAlive].map { try send($0) }
        #expect(try driver.request("GET /readyz").hasPrefix("HTTP/1.1 200"))
        answer(0)
        serveQueue(at: OverloadLimits.queueMilliseconds)
        #expect(server.requests.map(\.timeoutMilliseconds) == [9000, 9000, 5000, 8000])
        driver.tick(OverloadLimits.queueMilliseconds + 50)
        #expect(try isRefused(clients[3]))
    }

    @Test func `a slow turn lowers the admitted count until turns are fast again`() throws {
        let least = OverloadLimits.admittedRequestsMin
        var clients = try (0..<least).map { _ in try send(read) }
        server.endTurn(milliseconds: OverloadLimits.slowTurnMilliseconds - 1)
        clients.append(try send(read))
        server.endTurn(milliseconds: OverloadLimits.slowTurnMilliseconds)
        clients += try (0..<9).map { _ in try send(read) }
        let lowered = server.requests.count
        driver.tick(OverloadLimits.slowTurnMilliseconds + OverloadLimits.recoveryMilliseconds)
        server.endTurn(milliseconds: 0)
        server.serveQueue()
        #expect([lowered, server.requests.count] == [least + 1, least + least / 8])
        withExtendedLifetime(clients) {}
    }

    @Test func `without a leader a queued request gets the real cause`() throws {
        server.limits.admittedRequestsMax = 0
        let client = try send(read)
        var status = server.member.status
        status.raftStatus.leader = nil
        server.member = MemberView(status: status)
        driver.tick(OverloadLimits.queueMilliseconds + 1)
        #expect(try driver.response(on: client).contains("no_leader"))
    }

    @Test func `a lagging event loop reads before it admits`() throws {
        for now in [0, OverloadLimits.inputLagMilliseconds] { serveQueue(at: now, isInputDrained: false) }
        let clients = try [read, keepAlive].map { try send($0) }
        serveQueue(at: OverloadLimits.inputLagMilliseconds + 30)
        #expect(server.requests.map(\.timeoutMilliseconds) == [5000, 8970])
        withExtendedLifetime(clients) {}
    }

    @Test func `only a standing queue sheds pipelined requests, and it keeps the newest`() throws {
        server.limits.admittedRequestsMax = 0
        var clients = [try send(read)]
        serveQueue(at: OverloadLimits.standingQueueMilliseconds - 1)
        clients.append(try send(read + read))
        serveQueue(at: OverloadLimits.standingQueueMilliseconds)
        clients.append(try send(read + read, held: read.utf8.count))
        #expect(try isRefused(clients[2]))
    }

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

    @Test func `small requests and keep-alives exceed the request budget only up to their own limits`() throws {
        let small = OverloadLimits.smallBytes
        for (line, budget, size) in [("PUT /v1/kv/a", 0, small), ("POST /v1/leases/keepalive", small, small * 3 / 2)] {
            try driver.run { server.buffered.requests == 0 }
            server.limits.requestBytesMax = budget
            let head = "\(line) HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999\r\n\r\n"
            let client = try send(head + String(repeating: " ", count: size - head.utf8.count))
            try client.stream.sendAll([0x20], deadline: .max)
            #expect(try isRefused(client), "\(line)")
        }
    }

    @Test func `unfinished bodies share a budget that small requests do not need`() throws {
        let part =
            "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999\r\n\r\n"
            + String(repeating: "x", count: 5000)
        server.limits.requestBytesMax = 2 * part.utf8.count
        var clients = try [part, part].map { try send($0) }
        #expect(try driver.request("GET /v1/version").hasPrefix("HTTP/1.1 200"))
        try clients[1].stream.sendAll([0], deadline: .max)
        #expect(try isRefused(clients[1]) && server.buffered.requests == part.utf8.count)
        clients = []
        try driver.run { server.buffered.requests == 0 }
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

    @Test func `a slow reader just below the response budget makes way before a read is refused`() throws {
        let clients = try (0..<3).map { _ in try send("GET /v1/services/a HTTP/1.1\r\nHost: localhost\r\n\r\n") }
        answer(0, instances(1000))
        driver.flush()
        server.limits.responseBytesMax = server.buffered.responses
        driver.tick(OverloadLimits.slowReaderMilliseconds)
        for position in 1...2 { answer(position, instances(5)) }
        #expect(try clients[1...].map(isRefused) == [false, false] && driver.port.count == 2)
    }

    @Test func `at twice the response budget a client that does not read is disconnected at once`() throws {
        let client = try send("GET /v1/services/a HTTP/1.1\r\nHost: localhost\r\n\r\n")
        answer(0, instances(1000))
        server.limits.responseBytesMax = (server.buffered.responses - 1) / 2
        driver.flush()
        #expect(driver.port.count == 0 && server.buffered.responses == 0)
        withExtendedLifetime(client) {}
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
        driver.runJobs()
    }

    /// A list with about 2 KB per instance.
    private func instances(_ count: Int) -> QueryResult {
        let document = #"{"address":"a","port":1,"zone":"\#(String(repeating: "z", count: 2000))"}"#
        let instance = ServiceInstanceView(
            id: [0x61], document: Array(document.utf8), isDraining: false, lease: LeaseID(1), revision: .zero)
        return .coordination(.instances(Array(repeating: instance, count: count)))
    }

    private func isRefused(_ client: ConnectionDriver.Client) throws -> Bool {
        let response = try driver.response(on: client)
        return response.hasPrefix("HTTP/1.1 429") && response.contains("Retry-After: 1")
    }
}
