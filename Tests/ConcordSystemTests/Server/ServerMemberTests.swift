import ConcordBytes
import ConcordLinux
import ConcordText
import Testing

@Suite(.serialized) struct ServerMemberTests {
    @Test func `a member serves reads and writes and keeps its data across SIGKILL`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        let put = try client.request("PUT", "/v1/kv/greeting", body: "hello")
        #expect(put.status == 201)
        #expect(put.headers["concord-revision"] == "1")
        #expect(try client.request("GET", "/v1/kv/greeting?raw").body == "hello")
        #expect(try client.request("GET", "/livez").headers["date"] != nil)
        single.kill()
        try single.start()
        #expect(try single.client().request("GET", "/v1/kv/greeting?raw").body == "hello")
    }

    @Test func `pipelined requests are processed in order`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        var text = ""
        for number in 0..<200 {
            text += RawClient.text("PUT", "/v1/kv/n", body: "\(number)")
            text += RawClient.text("GET", "/v1/kv/n?raw")
            text += RawClient.text("GET", "/livez")
        }
        try client.send(text)
        for number in 0..<200 {
            #expect(try client.answer().status == (number == 0 ? 201 : 200))
            #expect(try client.answer().body == "\(number)")
            #expect(try client.answer().status == 200)
        }
    }

    @Test func `a half-closed connection gets its responses before it is closed`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        try client.send(RawClient.text("PUT", "/v1/kv/a", body: "1") + RawClient.text("GET", "/v1/kv/a?raw"))
        client.stream.socket.shutdownWrite()
        #expect(try client.answer().status == 201)
        #expect(try client.answer().body == "1")
        #expect(try client.isEnded())
    }

    @Test func `a 1 MiB value is accepted and a larger one is rejected`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        let large = String(repeating: "x", count: 1 << 20)
        #expect(try client.request("PUT", "/v1/kv/large", body: large).status == 201)
        #expect(try client.request("GET", "/v1/kv/large?raw").body == large)
        #expect(try client.request("PUT", "/v1/kv/large", body: large + "x").status == 413)
        #expect(try single.client().request("GET", "/v1/kv/large?raw").body == large)
    }

    @Test func `a slow reader gets all its responses without unbounded buffering`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        let large = String(repeating: "x", count: 1 << 20)
        #expect(try client.request("PUT", "/v1/kv/large", body: large).status == 201)
        try client.send(String(repeating: RawClient.text("GET", "/v1/kv/large?raw"), count: 64))
        let other = try single.client()
        for number in 0..<100 { #expect(try other.request("PUT", "/v1/kv/n", body: "\(number)").status < 300) }
        #expect(try single.residentBytes() < 64 << 20, "64 answers were kept at once")
        for _ in 0..<64 { #expect(try client.answer().body.utf8.count == large.utf8.count) }
    }

    /// Requests that complete immediately never count as pending, so backpressure must also consider unparsed input.
    /// Otherwise a member can buffer 128 MiB within a second.
    @Test(arguments: [true, false])
    func `memory stays bounded under a request flood, whether or not the client reads`(reads: Bool) throws {
        let single = try StandaloneServer()
        let client = try single.client()
        #expect(try client.request("GET", "/livez").status == 200)
        let before = try single.residentBytes()
        let sent = try client.flood(RawClient.text("GET", "/livez"), bytesMax: 128 << 20, reads: reads)
        let grown = try single.residentBytes() - before
        #expect(grown < 32 << 20, "\(grown) bytes more after \(sent) were sent")
        #expect(sent > 1 << 20, "too little was sent to tell")
        #expect(try single.client().request("GET", "/livez").status == 200)
    }

    @Test func `a member exits without responding at the first failed disk write`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        #expect(try client.request("PUT", "/v1/kv/a", body: "1").status == 201)
        let server = try #require(single.process)
        let limiting = try ChildProcess(
            path: "/usr/bin/prlimit", arguments: ["--pid", "\(server.process.identifier)", "--fsize=4096"])
        #expect(limiting.wait(milliseconds: 10_000) == .exited(code: 0))
        #expect(throws: SystemError.self) { try client.request("PUT", "/v1/kv/a", body: "2") }
        #expect(server.exitCode() == .exited(code: 74))
        #expect(try server.log().contains("storage_failed"))
        try single.start()
        #expect(try single.client().request("GET", "/v1/kv/a?raw").body == "1")
    }

    @Test func `a malformed request gets a 400 and its connection is closed`() throws {
        let single = try StandaloneServer()
        let client = try single.client()
        try client.send("GET / HTTP/1.1\nHost: localhost\n\n")
        let answer = try client.answer()
        #expect(answer.status == 400)
        #expect(answer.headers["connection"] == "close")
        #expect(try client.isEnded())
    }

    @Test func `a stalled request times out while an idle connection stays open`() throws {
        let single = try StandaloneServer()
        let idle = try single.client()
        let slow = try single.client()
        let slowBody = try single.client()
        try slow.send("GET /v1/status HTTP/1.1\r\nHost: ")
        try slowBody.send("PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nx")
        for client in [slow, slowBody] {
            #expect(try client.answer(within: 30_000).status == 408)
            #expect(try client.isEnded())
        }
        #expect(try idle.request("GET", "/v1/kv/a").status == 404)
        #expect(try idle.request("GET", "/livez").status == 200)
    }

    @Test func `SIGTERM closes idle connections and stops a member within five seconds`() throws {
        let single = try StandaloneServer()
        let idle = try single.client()
        #expect(try idle.request("GET", "/livez").status == 200)
        let server = try #require(single.process)
        server.process.send(.terminate)
        try server.expectPlannedStop()
        #expect(try idle.isEnded())
        #expect(throws: SystemError.self) { try single.client() }
    }

    @Test func `a member keeps serving when its log output is blocked`() throws {
        let pipe = try Pipe.make()
        // Fill the pipe before the member logs its first line.
        try pipe.fill()
        let single = try StandaloneServer(standardError: pipe.writer.number)
        let client = try single.client()
        for number in 0..<50 {
            #expect(try client.request("PUT", "/v1/kv/n", body: "\(number)").status < 300)
        }
        let server = try #require(single.process)
        server.process.send(.terminate)
        #expect(server.exitCode() == .exited(code: 0))
    }

    @Test func `a member recovers from running out of file descriptors`() throws {
        let single = try StandaloneServer(through: "ulimit -n 48")
        let first = try single.client()
        #expect(try first.request("GET", "/livez").status == 200)
        do {
            let crowd = (0..<100).compactMap { _ in try? single.client() }
            #expect(crowd.count > 20)
            // Existing connections are still served.
            #expect(try first.request("PUT", "/v1/kv/a", body: "1").status == 201)
            // These writes need new log segments.
            let large = String(repeating: "x", count: 1 << 20)
            for _ in 0..<40 { try #require(try first.request("PUT", "/v1/kv/b", body: large).status < 300) }
        }
        try eventually("a new connection is served") {
            try single.client().request("GET", "/v1/kv/a?raw").body == "1"
        }
        try single.process?.waitUntilLogged("accept_failed")
    }

    @Test func `random bytes on the peer port do not change a member's state`() throws {
        let single = try StandaloneServer()
        // A lease waits for the feature level, so the write follows the entries that a new leader makes on its own.
        #expect(try single.client().request("POST", "/v1/leases", body: #"{"ttl":"1h"}"#).status < 300)
        #expect(try single.client().request("PUT", "/v1/kv/a", body: "1").status == 201)
        let before = try single.client().request("GET", "/v1/status").body
        for seed in 0..<50 as Range<UInt64> {
            var random = SeededRandom(seed: seed)
            let stream = try BlockingStream.connect(
                to: HostAndPort(host: "127.0.0.1", port: single.ports[1]), timeoutMilliseconds: 5_000)
            let bytes = (0..<random.below(2_000)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            // The member may already have closed the connection.
            try? stream.sendAll(bytes, deadline: SystemClock.monotonicMilliseconds() + 1_000)
        }
        let after = try single.client().request("GET", "/v1/status").body
        for member in ["applied_index", "commit_index", "revision", "state_hash", "term", "boot"] {
            #expect(value(member, of: after) == value(member, of: before), "\(member) changed")
        }
        try single.process?.waitUntilLogged("peer port (7401 by default)")
    }

    private func value(_ member: String, of document: String) -> Substring? {
        document.split(separator: ",").first { $0.contains("\"\(member)\":") }
    }
}

extension Pipe {
    /// Writes until the pipe is full.
    borrowing func fill() throws {
        let block = [UInt8](repeating: 0x2E, count: 4096)
        while try writer.waitWritable(milliseconds: 0) { try writer.writeAll(block) }
    }
}
