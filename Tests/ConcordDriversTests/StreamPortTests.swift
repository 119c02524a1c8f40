import ConcordDrivers
import ConcordGateway
import ConcordModel
import ConcordReplica
import Testing

@Suite struct StreamPortTests {
    @Test func `beyond the connection limit only health checks are served`() throws {
        let driver = try ConnectionDriver(connectionsMax: 1)
        let regular = try driver.connect()
        for (line, status) in [("GET /livez", 200), ("HEAD /readyz", 200), ("GET /v1/status", 429)] {
            let response = try driver.request(line)
            #expect(response.hasPrefix("HTTP/1.1 \(status)") && response.contains("Connection: close"), "\(line)")
        }
        #expect(try driver.request("PUT /v1/kv/a").hasPrefix("HTTP/1.1 429"))
        #expect(driver.gateway.requests.isEmpty)
        try regular.send("GET /v1/status")
        #expect(try driver.response(on: regular).hasPrefix("HTTP/1.1 200"))
    }

    @Test func `silent connections cannot exhaust the reserve and soon expire`() throws {
        let driver = try ConnectionDriver(connectionsMax: 0)
        let silent = try (0...ServerLimits.reserveConnectionsMax).map { _ in try driver.connect() }
        #expect(driver.port.count == ServerLimits.reserveConnectionsMax)
        #expect(try driver.request("GET /readyz").hasPrefix("HTTP/1.1 200"))
        driver.tick(ServerLimits.reserveMilliseconds)
        #expect(driver.port.count == 0)
        for client in silent { #expect(try driver.response(on: client).hasPrefix("HTTP/1.1 429")) }
    }

    @Test func `reserve connections do not count towards the limit`() throws {
        let driver = try ConnectionDriver(connectionsMax: 1)
        var clients = [try driver.connect(), try driver.connect()]
        clients.removeFirst()
        try driver.run { driver.port.count == 1 }
        #expect(try driver.request("GET /v1/status").hasPrefix("HTTP/1.1 200"))
        withExtendedLifetime(clients) {}
    }

    @Test func `a late reply does not reach the next connection in the same slot`() throws {
        let driver = try ConnectionDriver(connectionsMax: 1)
        var writer: ConnectionDriver.Client? = try driver.connect()
        // The first response stays unread, so closing the socket resets the connection.
        try writer?.send("GET /livez")
        try writer?.send("PUT /v1/kv/a")
        try driver.run { driver.gateway.requests.count == 1 }
        writer = nil
        try driver.run { driver.port.count == 0 }

        let reader = try driver.connect()
        try reader.send("GET /v1/kv/b?consistency=local")
        try driver.run { driver.gateway.requests.count == 2 }
        let results: [ReplicaReply.Result] = [.failed(.outcomeUnknown), .answer(.notFound)]
        for (request, result) in zip(driver.gateway.requests, results) {
            driver.gateway.deliver(
                ReplicaReply(id: request.id, result: result, revision: Revision(1), epoch: Epoch(1)))
        }
        #expect(try driver.response(on: reader).hasPrefix("HTTP/1.1 404"))
    }
}
