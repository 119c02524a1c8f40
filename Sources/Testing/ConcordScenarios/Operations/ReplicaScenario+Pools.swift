import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// A member's own pools and their margins. See docs/reference/specification.md, "Overload", and decision 61.

extension ReplicaScenario {
    var poolEpisodes: [Episode] {
        [
            Episode("a member's full pool serves only its lighter users and administrators", shareMemberPool),
            Episode("one token's watches, requests and responses leave memory for another's", shareMemory),
            Episode("the waits and requests of etcd's and Consul's clients count for their tokens", shareAmongGuests),
            Episode(
                "each token has places of its own, and takes turns in the queue", if: seed % 2 == 1, shareAdmission),
            Episode(
                "a flood of keep-alives holds up no other token's at a follower", if: seed % 3 == 0, shareKeepAlives),
        ]
    }

    private func shareMemberPool() throws {
        let (site, limit) = (try formWithTokens(), 64)
        let gateway = site[0].gateway
        try site.issue("boss", [Right(.kv, .read), Right(.auth, .admin)])
        let places = rotate(false, true) ? gateway.pools.add("places", .connections, limit: limit, bytesEach: 1) : nil
        gateway.limits.waitsMax = limit
        try site.put()
        let users = ["heavy", "light", "viewer", "10.9.9.9"]
        let favourite: String? = pick("heavy", "10.9.9.9", nil)
        let drawn: [String] = (0..<limit + 40).map { ($0 < limit - 4 ? favourite : nil) ?? random.draw(from: users) }
        // In the end, newcomers use up the margin.
        let newcomers = (0..<9).map { "10.8.0.\($0)" } + ["auditor", "boss", "boss"]
        var open: [(user: String, channel: Channel)] = []
        var held: [String: Int] = [:]
        func close(_ channel: Channel) {
            gateway.close(channel)
            gateway.endShare(of: channel)
        }
        for (step, user) in (drawn + newcomers).enumerated() {
            if (limit..<drawn.count).contains(step), chance(20) {
                let ended = open.remove(at: Int(random.below(UInt64(open.count))))
                held[ended.user, default: 0] -= 1
                close(ended.channel)
            }
            // A stream of gRPC may carry another caller's call beside a watch.
            if places == nil, let last = open.last, chance(10) { gateway.attribute(last.channel, to: .anonymous) }
            if step >= limit { try site.run(50) }
            let request = places == nil ? pick("GET /v1/watch?path=/a", "GET /v1/kv/a?wait=60s") : "GET /v1/kv/a"
            let client = try site.dial(request, as: user, among: places)
            try site.read(client)
            // The margin has 8 places, and what is free of it lets a user hold that part of half the limit.
            let (own, free) = (held[user, default: 0], limit + 8 - open.count - 1)
            let isLight = own < held.values.max() ?? 0 && own * 8 < free * limit / 2
            let isServed = open.count < limit || isLight || user == "boss" && own < limit / 64
            try expect(client.status != 429, isServed, "whether \(user) is served beside \(held.sorted { $0 < $1 })")
            if isServed {
                open.append((user, client.channel))
                held[user, default: 0] += 1
            } else {
                close(client.channel)
            }
        }
        for connection in open { close(connection.channel) }
        try expect(gateway.pools.memory.total, 0, "the memory that closed connections hold")
    }

    private func shareAmongGuests() throws {
        let (site, isEtcd) = (try MeasuredCluster(1, seed: random.next()), rotate(true, false))
        let port = site[0].port
        port.serveConsul(ConsulSettings())
        for token in ["heavy", "light"] {
            try site.issue(token, [Right(.consul, .read, Key([0x61])), Right(.read, etcd: EtcdRange(prefix: [0x61]))])
        }
        try site.put()
        port.gateway.limits.connectionBytesMax = 64 << 10
        // The key is a/b/c/d in both.
        let request =
            isEtcd
            ? #"POST /v3/watch {"create_request":{"key":"YS9iL2MvZA=="}}"#
            : "GET /v1/kv/a/b/c/d?index=\(site.state.revision.consulIndex)"
        func waits(as token: String) throws -> Bool {
            let client = try site.dial(request, as: token, to: isEtcd ? nil : port.frontEnds[2])
            try site.read(client)
            return isEtcd ? client.body.contains("created") && !client.body.contains("canceled") : client.status == 0
        }
        var count = 0
        while count < 100, try waits(as: "heavy") { count += 1 }
        // A watch counts as 1 KiB and a query as 2 KiB, and they may take four fifths of the limit.
        try require(count == (isEtcd ? 51 : 25), "a token gets \(count) places for \(request)")
        try require(try waits(as: "light"), "a light token gets no place for \(request)")
        try site.ask(#"POST /v3/kv/range {"key":"YS9iL2MvZA=="}"#, as: "heavy")
        let activity: ActivityDocument = try site.get("/v1/activity")
        try expect(activity.callers.first?.name, "token heavy", "the busiest caller")
        try expect(activity.prefixes.first?.name, isEtcd ? "etcd:a/b/" : "consul:a/b/", "the busiest prefix")
    }

    private func shareAdmission() throws {
        let site = try formWithTokens()
        let (member, places) = (site[0], pick(32, 48))
        member.gateway.limits.admittedRequestsMax = places
        member.interference.holdsRequests = true
        func admitted() -> [Int] {
            ["heavy", "light"].map { token in
                let caller = site.principal(of: token)
                return member.interference.heldRequests.count { $0.principal == caller }
            }
        }
        let flood = try (0..<3 * places).map { _ in try site.dial("PUT /v1/kv/a", as: "heavy") }
        for _ in 0..<places / 16 + 1 { _ = try site.dial("PUT /v1/kv/b", as: "light") }
        try expect(admitted(), [places + places / 16, places / 16], "the admitted requests")
        for path in ["/v1/doctor", "/v1/activity", "/metrics", "/readyz"] {
            try expect(try site.ask("GET \(path)", as: "viewer").status, 200, "the status of \(path) beside a queue")
        }
        member.inputs += exchange(&member.interference.heldRequests, with: []).map { .request($0) }
        try site.run(950)
        try expect(admitted(), [places - 1, 1], "the requests that are admitted next")
        try require(flood.last?.channel.output.isEmpty == true, "a request is refused before it has waited a second")
        try site.run(150)
        for client in flood.suffix(1) { try client.read() }
        try expect(flood.last?.status, 429, "the status of a request that has waited a second")
    }

    private func shareKeepAlives() throws {
        let site = try MeasuredCluster(3, seed: random.next())
        for token in ["heavy", "light"] { try site.issue(token, [Right(.leases, .write)]) }
        try site.run(100)
        var forwarded: [Int] = []
        site.loses = { _, _, message in
            guard case .keepAliveRequest(_, let keepAlive) = message else { return false }
            forwarded.append(keepAlive.leases.count)
            return true
        }
        for (token, leasesCount, count) in [("heavy", 2000, 30), ("light", 1, 1)] {
            let body = Body.keepAlive(KeepAlive(leases: Array(repeating: LeaseID(1), count: leasesCount), renews: true))
            for _ in 0..<count { site.scripted.send(body, to: site[1], as: site.principal(of: token)) }
            try site.run(20)
        }
        // A lease takes at least its id of eight bytes.
        try require(forwarded.last == 1 && 8 * forwarded.reduce(0, +) <= 256 << 10, "a follower forwards \(forwarded)")
    }

    private func shareMemory() throws {
        let site = try formWithTokens()
        let gateway = site[0].gateway
        var (request, pool) = ("GET /v1/watch?path=/a", "memory for connections and watches")
        try site.put(bytes: 50_000)
        switch rotate(0, 1, 2) {
        case 0:
            // A watch counts as 2 KiB, and watches may take four fifths.
            gateway.limits.connectionBytesMax = 40 * 2048
            request = "GET /v1/kv/a?wait=60s"
            for _ in 0..<32 { try expect(try site.dial(request, as: "heavy").channel.output.count, 0, "an answer") }
        case 1:
            (request, pool) = ("GET /v1/kv/a", "memory for responses")
            gateway.limits.responseBytesMax = 390_000
            for _ in 0..<8 { _ = try site.dial("GET /v1/kv/a?raw", as: "heavy") }
        default:
            (request, pool) = ("PUT /v1/kv/a " + String(repeating: "v", count: 10_000), "memory for requests")
            gateway.limits.requestBytesMax = 100_000
            let head = "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99000\r\nAuthorization: Bearer "
            let unfinished = head + MeasuredCluster.secret(of: "heavy") + "\r\n\r\n"
            site[0].port.receive(
                Array(unfinished.utf8) + Array(repeating: 0, count: 98_000), on: site[0].port.connect())
        }
        let refused = try ["heavy", "light"].map { try site.ask(request, as: $0).status == 429 }
        try expect(refused, [true, false], "whether the heavy and the light token are refused \(pool)")
        try expectFindings(["pool_short warning m0: \(pool)"], naming: "heavy", in: site, "after a refusal")
        for channel in site[0].port.channels { gateway.close(channel) }
        try site.run(9900)
        try expect(try site.doctor().lines.count, 1, "the findings until 10 s later")
        try site.run(200)
        try expect(try site.doctor().lines, [], "the findings after that")
    }
}
