import ConcordBytes
import ConcordConsul
import ConcordEtcd
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// The life of a connection: TLS, time-outs, pipelining, its end, and the member's shutdown.
extension HTTPScenario {
    func sendWithoutTLS() throws {
        for method in ["GET", "HEAD"] {
            let link = try connect()
            link.channel.lacksTLS = true
            try ask(Request("\(method) /livez"), .alive, on: link)
            try ask(Request("\(method) \(pick("/v1/kv/a", "/metrics"))"), .invalid("requires TLS").closing, on: link)
        }
    }

    func timeOut() throws {
        cluster.port.enforcesDeadlines = true
        let link = try connect()
        if chance(50) {
            try pass(59_999)
            try ask(.live, .alive, on: link)
        }
        if chance(30) {
            // A request in flight has its own timeout.
            let held = try hold(Request("GET /v1/cluster"), on: link)
            try pass(100_000)
            try expire(held, on: link)
        }
        let request = Request("\(pick("HEAD", "HEAD", "PUT")) /v1/kv/a", filler(40_000))
        var left: UInt64 = 60_000
        if fork(80) {
            try pass(random.below(60_000))
            try send(request, on: link, upTo: 5)
            try pass(3000)
            // More of the head buys no time, but each 16 KiB of the body buy a second.
            let isInBody = fork(50)
            try resume(link, for: link.head(of: request).utf8.count - (isInBody ? 5 : pick(6, 7, 30)))
            let bodyBytes = isInBody ? random.below(40_000) : 0
            try resume(link, for: Int(bodyBytes))
            left = isInBody ? 5000 + bodyBytes * 1000 / 16_384 : 2000
        }
        try pass(left - 1)
        try require(link.channel.stage == .open && link.input.isEmpty, "a connection times out early")
        try pass(1)
        if !link.asked.isEmpty { try expect(.problem(408, "timeout", "too slowly").closing.unrouted, on: link) }
        try require(link.channel.stage == .closed, "a connection outlasts its deadline")
    }

    /// A connection beyond a limit lasts for one urgent request.
    func exceedConnections() throws {
        let (reason, limit) = pick((OverloadReason.connections, "connections"), (.address, "address"))
        let method = pick("GET", "HEAD")
        try ask(Request("\(method) /v1/version"), .refused(limit).closing, on: connect(excess: reason))
        try ask(.live, .alive.closing, on: connect(excess: reason))
        let page = Reply(
            body: .containing("# TYPE concord_slow_requests_total counter\n"),
            headers: ["Content-Type": "text/plain; version=0.0.4; charset=utf-8"])
        try ask(Request("\(method) /metrics"), page.closing, on: connect(excess: reason))
        try ask(Self.renewal, answering: .failed(.timeout), .timedOut.closing, on: connect(excess: reason))
        let link = try connect(excess: reason)
        try send(Request("\(method) /livez"), on: link, upTo: 7)
        cluster.port.enforcesDeadlines = true
        try pass(5000)
        try expect(.refused(limit).closing.unrouted, on: link)
        // Another API words the refusals of its own port.
        let port = MemoryPort(
            Gateway(member: MemberView(status: cluster.status), environment: gateway.environment, now: 0))
        port.serveConsul(ConsulSettings())
        let channel = port.connect(from: Channel.Origin(address: nil, excess: reason))
        port.receive(Array(link.head(of: Request("GET /v1/kv/a")).utf8), on: channel)
        try require(channel.output.storage.starts(with: "HTTP/1.1 429 ".utf8), "Consul's port does not refuse")
    }

    /// One turn answers at most 32 requests of a connection.
    func pipeline() throws {
        let (link, count) = (try connect(), fork(among: [32, 33, 34]))
        for _ in 0..<count { link.append(.live, at: cluster.frontEndTime) }
        link.release(.max)
        _ = link.transmit(to: cluster.port)
        let left = link.channel.input.count
        try require(left == (count - 32) * link.size(of: .live), "\(left) bytes of \(count) requests are left")
        try cluster.settle()
        for _ in 0..<count { try expect(.alive, on: link) }
        // A response does not wait for the request behind it.
        cluster.holdsRequests = true
        try send(.live, Request("GET /v1/leases"), on: link)
        try expect(.alive, on: link)
        try leave(link, abandoning: takeHeld("a pipelined request"))
    }

    func leaveEarly() throws {
        let (link, request) = (try connect(), Request("PUT /v1/kv/a", "1"))
        let held = try hold(request, on: link)
        if fork(50) {
            // A client that only stops sending still gets its response.
            link.channel.hasInputEnded = true
            try read(link)
            try expire(held, on: link)
        } else {
            try leave(link, abandoning: held)
            audit(request, on: link, "unknown")
            // The late reply must not reach the request that has taken its place.
            let next = try connect()
            let successor = try hold(request, on: next)
            try answer(held, .failed(.readOnly))
            try expire(successor, on: next)
        }
        let watcher = try watch("path=/a")
        watcher.channel.hasInputEnded = true
        try read(watcher)
        try require(watcher.channel.stage == .closed, "a watcher that has stopped sending is kept")
    }

    /// The declared size decides, before any of the body has arrived.
    func limitBodies() throws {
        let valueBytes = pick(1 << 20, 1 << 20 + 1, 4 << 20, 1000)
        try set("value_bytes_max", valueBytes)
        let usual = max(valueBytes, 1 << 20) + 64 << 10
        for (line, limit) in [("PUT /v1/kv/a", usual), (pick("POST /v1/txn", "POST /v1/import"), 4 << 20)] {
            let (link, size, isChunked) = (try connect(), limit + fork(among: [0, 1]), fork(50))
            let framing = isChunked ? "Transfer-Encoding: chunked" : "Content-Length: \(size)"
            try send(Request(line).with(framing), on: link)
            if isChunked { cluster.port.receive(Array("\(String(size, radix: 16))\r\n".utf8), on: link.channel) }
            try cluster.settle()
            if size > limit { try expect(.problem(413, "too_large", "send less").closing.unrouted, on: link) }
        }
        for line in ["PUT /v1/kv/a", "POST /v1/topics/a"] where valueBytes == 4 << 20 {
            try ask(Request(line, filler(valueBytes)), answering: .failed(.timeout), .timedOut)
            try ask(Request(line, filler(valueBytes + 1)), .problem(413, "too_large", "at most 4194304 bytes"))
        }
        try set("value_bytes_max", 1 << 20)
        // A connection that has seen a higher limit follows the setting back down.
        try send(Request("PUT /v1/kv/a").with("Content-Length: \(1 << 20 + 64 << 10 + 1)"), on: shared())
        try expect(.problem(413, "too_large", "send less").closing.unrouted, on: cluster.links[0])
    }

    /// With more than 512 connections, each gives up a large buffer as soon as it is empty.
    func freeBuffers() throws {
        let (node, count) = (try store(20_000), fork(among: [512, 513, 1200]))
        let channels = (1..<count).map { _ in cluster.port.connect() }
        try ask(node.get, node.found)
        let capacities = [try shared().channel.output.storage.capacity, try shared().channel.input.storage.capacity]
        try require(capacities.allSatisfy { ($0 == 0) == (count > 512) }, "\(count) connections keep \(capacities)")
        for channel in channels { gateway.close(channel) }
    }

    /// The client library and Consul's port write with the same functions as this one.
    func writeAsClient() throws {
        var (writer, page) = (ByteWriter(), MetricsText())
        writer.writeRequestLine(.put, target: Array("/a\r".utf8), host: Array("b\u{7F}".utf8))
        writer.writeBody([0x63])
        writer.writeStatusLine(299, keepAlive: true)
        page.begin(.gauge, "a", "B.")
        page.sample(1, [("c", "\"\\\nd")])
        let text = String(decoding: writer.bytes, as: UTF8.self) + page.text
        let expected =
            "PUT /a? HTTP/1.1\r\nHost: b?\r\nContent-Length: 1\r\n\r\ncHTTP/1.1 299 \r\n# HELP a B.\n# TYPE a gauge\n"
        try require(text == expected + #"a{c="\"\\\nd"} 1"# + "\n", "the writers make \(text.debugDescription)")
    }

    func shutDown() throws {
        let node = try store(400_000)
        let (watcher, idle, download) = (try watch("path=/a"), try connect(), try connect())
        let (answered, unanswered, unfinished) = (try connect(), try connect(), try connect())
        let bytesCount = try stallDownload(on: download)
        let held = try hold(node.put, on: answered)
        _ = try hold(node.put, on: unanswered)
        try send(.live, on: unfinished, upTo: 5)
        let end = #"{"type":"end","reason":"stopping","revision":\#(revision)}"#
        gateway.stop(.draining)
        isStopping = true
        try cluster.settle()
        try expectLines([end], on: watcher, isEnded: true)
        try expectLines([end], on: watch("path=/a"), isEnded: true)
        try ask(node.get, node.found, on: connect())
        try require(idle.channel.stage == .open, "an idle connection closes while the member drains")
        gateway.stop(.closing)
        try cluster.settle()
        try require(idle.channel.stage == .closed && gateway.isBusy, "the member closes the wrong connections")
        try expire(held, on: answered)
        try resume(unfinished, for: .max)
        try expect(.alive, on: unfinished)
        gateway.stop(.ended)
        audit(node.put, on: unanswered, "unknown")
        records.notices.append("backup \(bytesCount) 0 aborted")
    }
}
