import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

// Which requests the member takes, and how long they wait (docs/reference/specification.md, "Overload" and "Access
// control").
extension HTTPScenario {
    static let renewal = Request("POST /v1/leases/00000000ffffffff/keepalive")

    func fillQueue() throws {
        let (capacity, timeout) = (pick(1, 2, 3), pick(400, 1999, 2002, 5000) as UInt64)
        let patience = min(1000, timeout / 2)
        let links = try (0..<capacity + 3).map { _ in try connect() }
        // A token has a spare place beyond the size, which `AdmissionTests` checks.
        let limitsCount = fork(50) || gateway.member.access.isEnabled
        let value = String(repeating: "1", count: limitsCount ? 1 : 4096)
        let requests = links.map { _ in Request("PUT /v1/kv\(freshPath())?timeout=\(timeout)ms", value) }
        let size = links[0].size(of: requests[0])
        if limitsCount {
            gateway.limits.admittedRequestsMax = capacity
        } else {
            gateway.limits.admittedBytesMax = pick(size * capacity, size * (capacity - 1) + 1)
        }
        cluster.holdsRequests = true
        let admitted = try (0..<capacity).map { try hold(requests[$0], on: links[$0]) }
        for position in capacity..<links.count { try send(requests[position], on: links[position]) }
        let counts = [gateway.admittedCount, gateway.queuedCount, gateway.buffered.requests]
        try require(counts == [capacity, 3, size * links.count], "the member counts \(counts)")
        try require(links.allSatisfy { $0.channel.isOccupied && $0.channel.isQuiet }, "a port would read on")
        for line in ["GET /v1/cluster", "GET /v1/kv/a?wait=1s", "GET /v1/kv/a?min_revision=\(revision + 1)"] {
            try ask(Request(line), answering: .failed(.timeout), .timedOut)
        }
        if !limitsCount { try ask(Request("PUT /v1/kv/small", "1"), answering: .failed(.timeout), .timedOut) }
        try ask(Self.renewal, answering: .failed(.timeout), .timedOut)
        try ask(requests[0], answering: .failed(.timeout), .timedOut, on: connect(isAdmin: true))
        try leave(links[capacity])
        audit(requests[capacity], on: links[capacity], "unknown")

        let waited = min(patience, fork(among: [0, 499, 500, 1000]))
        try pass(waited)
        try send(.live, .version, .version, .version, .version, .version, on: shared())
        for reply in [Reply.alive, waited < 500 ? .version : .refused("queue"), .version, .version, .version, .version]
        {
            try expect(reply, on: shared())
        }
        try expire(admitted[0], on: links[0])
        let next = try takeHeld("the oldest queued request")
        guard case .write(.put(let put), _, _) = next.body, requests[capacity + 1].path == "/v1/kv" + put.key.text,
            next.timeoutMilliseconds == timeout - waited, gateway.admittedCount == capacity
        else { throw Violation("after \(waited) ms, the queue admits \(next)") }

        // Without a leader, the refusal sends the client to another member.
        cluster.isDiverged = fork(30)
        try cluster.turn()
        let noLeader = Reply.problem(503, "no_leader", "nothing happened", retryAfter: 200).setting(\.isSubmitted, true)
        let refusal = cluster.isDiverged ? noLeader : .refused("queue")
        try pass(patience + 1 - waited)
        // The queue is scanned every 50 ms, but no overdue request is admitted in between.
        if waited < patience { try expect(refusal, on: links[capacity + 2]) }
        for (held, link) in zip([next] + admitted.dropFirst(), [links[capacity + 1]] + links.dropFirst()) {
            try expire(held, on: link)
        }
        if waited == patience { try expect(refusal, on: links[capacity + 2]) }
        cluster.isDiverged = false
        try cluster.turn()
        try ask(.live, .alive)
    }

    /// A turn of 50 ms halves the admitted requests, down to 32. They grow by an eighth every 250 ms.
    func adaptAdmission() throws {
        let limit = pick(64, 72, 1024)
        gateway.limits.admittedRequestsMax = limit
        try cluster.turn()
        gateway.endTurn(milliseconds: 0)
        var (window, since) = (limit, cluster.frontEndTime)
        for _ in 0..<12 {
            let (load, milliseconds) = (min(window, pick(31, 32, 70, limit, limit)), pick(0, 0, 49, 50) as UInt64)
            let costs = [load - 1, 1].map { RequestCost(count: $0, bytes: 0) }
            let isAdmitted = costs.allSatisfy { gateway.admitRead($0) != nil }
            let hasRoom = gateway.admitRead(RequestCost(count: 0, bytes: 0)) != nil
            try require(isAdmitted && hasRoom == (load < window), "\(load) requests meet another limit than \(window)")
            let answeredCount = pick(0, 1, 2)
            costs[..<answeredCount].forEach(gateway.endRead)
            gateway.endTurn(milliseconds: milliseconds)
            costs[answeredCount...].forEach(gateway.endRead)
            let end = cluster.frontEndTime + milliseconds
            if milliseconds == 50, load >= 32 {
                (window, since) = (max(32, load / 2), end)
            } else if end >= since + 250 {
                (window, since) = (min(limit, window + window / 8), end)
            }
            try pass(pick(50, 299, 300))
            try cluster.turn()
            gateway.endTurn(milliseconds: 0)
            if cluster.frontEndTime >= since + 250 {
                (window, since) = (min(limit, window + window / 8), cluster.frontEndTime)
            }
        }
        gateway.limits.admittedRequestsMax = 32
        try pass(300)
        try cluster.turn()
        gateway.endTurn(milliseconds: 0)
    }

    /// After 20 ms with unread sockets, requests are queued, and started only every 20 ms.
    func lagBehindInput() throws {
        let links = [try connect(), try connect()]
        func serve(after milliseconds: UInt64, isDrained: Bool = false, hasRunnable: Bool = false) -> [Int] {
            cluster.frontEndTime += milliseconds
            gateway.beginTurn(now: cluster.frontEndTime, wallMilliseconds: cluster.frontEndTime)
            gateway.serveQueue(isInputDrained: isDrained, hasRunnable: hasRunnable)
            return [Int(gateway.inputNanoseconds / 1_000_000), gateway.queuedCount, gateway.isShedding ? 1 : 0]
        }
        let nodes = [1, 2].map { Stored(path: freshPath(), value: "1", revision: revision + $0) }
        var seen = [serve(after: 0), serve(after: 19), serve(after: 1)]
        for (node, link) in zip(nodes, links) {
            link.append(node.put, at: cluster.frontEndTime)
            link.release(.max)
            _ = link.transmit(to: cluster.port)
            seen.append(serve(after: 0))
        }
        seen += [serve(after: 19), serve(after: 1), serve(after: 478), serve(after: 1)]
        seen += [serve(after: 1, isDrained: true, hasRunnable: true), serve(after: 1, isDrained: true)]
        let expected = [
            [2, 0, 0], [2, 0, 0], [10, 0, 0], [10, 0, 0], [10, 1, 0], [10, 1, 0], [10, 0, 0], [10, 0, 0], [10, 0, 1],
            [10, 0, 1], [2, 0, 0],
        ]
        try require(seen == expected, "with unread sockets, the budget, the queue and the shedding are \(seen)")
        try cluster.settle()
        for (node, link) in zip(nodes, links) { try expect(node.created, on: link) }
    }

    /// A read that has waited 250 ms for the shared barrier goes to the replica, with what remains of its timeout.
    func delayBarrier() throws {
        let (node, gap) = (try store(10), 1 + random.below(249))
        let (links, timeout) = ([try connect(), try connect()], pick(500, 5000) as UInt64)
        let hasty = try ask(Request("GET /v1/kv/a?timeout=499ms"), answering: .failed(.timeout), .timedOut)
        try require(hasty.timeoutMilliseconds == 499, "a read with a short timeout waits for the barrier")
        var barriers: [ReplicaRequest] = []
        cluster.holdsRequests = true
        for (link, pause) in zip(links, [0, gap]) {
            try pass(pause)
            barriers.append(try hold(Request("GET /v1/kv\(node.path)?timeout=\(timeout)ms"), on: link))
            try require(link.channel.isOccupied, "a waiting read leaves its connection unoccupied")
        }
        var reads: [ReplicaRequest] = []
        for pause in [250 - gap, gap] {
            try pass(pause - 1)
            try require(cluster.heldRequests.isEmpty && gateway.admittedCount == 2, "a read gives up its barrier early")
            try pass(1)
            let read = try takeHeld("a read whose barrier is late")
            guard case .read(.node, .linearizable, _) = read.body, read.timeoutMilliseconds == timeout - 250 else {
                throw Violation("a read whose barrier is late becomes \(read)")
            }
            reads.append(read)
        }
        try release(barriers + reads)
        for link in links { try expect(node.found, on: link) }
    }

    /// A read waits for its own barrier only. After a stall, it reaches the replica with the shortest timeout.
    func confirmBarriers() throws {
        let (node, links) = (try store(10), [try connect(), try connect()])
        let barriers = try links.map { try hold(node.get, on: $0) }
        try release([barriers[0]])
        try expect(node.found, on: links[0])
        try expectSilence(on: links[1])
        cluster.holdsRequests = true
        try pass(pick(4999, 5000, 9000))
        let late = try takeHeld("a read after a stall")
        try require(late.timeoutMilliseconds == 1, "after a stall, a read becomes \(late)")
        try release([barriers[1], late])
        try expect(node.found, on: links[1])
    }

    func limitWaits() throws {
        sharesAddress = true
        _ = try watch("path=/a")
        let claim = Request("POST /v1/locks/a", #"{"lease":"0000000000000001","wait":"1s"}"#)
        let request = pick(Request("GET /v1/watch"), Request("HEAD /v1/kv/a?wait=1s"), claim)
        gateway.limits.waitsMax = 1
        try ask(request, .refused("waits"))
        try ask(Request("PUT /v1/kv/a"), answering: .failed(.timeout), .timedOut)
        gateway.limits.waitsMax = 2
        try ask(request, answering: .failed(.timeout), .timedOut)
    }

    /// Each route logs at most one slow request a second.
    func logSlowRequests() throws {
        let threshold: UInt64 = pick(1, 1000)
        gateway.metrics.slowMilliseconds = threshold
        var lines: [String: (nextAt: UInt64, repeated: Int)] = [:]
        for _ in 0..<10 {
            let request = pick(Request("PUT /v1/kv/a?parents"), Request("PUT /v1/kv/a"), Request("HEAD /v1/leases"))
            let (link, queued) = (try shared(), pick(0, 0, 1, 999, 1000) as UInt64)
            let bound = pick(threshold * 1000, random.draw(from: Self.bucketBounds))
            let nanoseconds = bound * 1000 + random.below(3) - 1
            cluster.holdsRequests = true
            gateway.limits.admittedRequestsMax = 0
            try send(request, on: link)
            try pass(queued)
            gateway.limits = OverloadLimits()
            try cluster.settle()
            stopwatch.nanoseconds += nanoseconds
            try answer(takeHeld("a queued request"), .failed(.timeout))
            try expect(.timedOut.madeUp.setting(\.nanoseconds, nanoseconds), on: link)
            guard nanoseconds >= threshold * 1_000_000 else { continue }
            records.counters["concord_slow_requests_total", default: 0] += 1
            let (nextAt, repeated) = lines[request.method] ?? (0, 0)
            guard cluster.frontEndTime >= nextAt else {
                lines[request.method] = (nextAt, repeated + 1)
                continue
            }
            lines[request.method] = (cluster.frontEndTime + 1000, 0)
            records.notices.append(
                "slow \(request.method) \(request.path) 408 \(link.channel.origin.address ?? "") "
                    + "\(nanoseconds / 1_000_000) \(queued) \(repeated)")
        }
        gateway.metrics.slowMilliseconds = .max
    }

    // MARK: Tokens and their rate limits

    private static let secret = String(repeating: "5e", count: 32)

    private func holder(of id: String) -> Identity { Identity(id: id, token: "concord_\(id)_\(Self.secret)") }

    private func changed(_ id: String, isCreated: Bool = false) -> Reply {
        let token = isCreated ? #","token":"concord_\#(id)_\#(Self.secret)""# : ""
        return .json(#"{"id":"\#(id)","revision":\#(revision + 1)\#(token)}"#, isCreated ? 201 : 200)
    }

    private func connect(as identity: Identity) throws -> Link {
        let usual = exchange(&self.identity, with: identity)
        defer { self.identity = usual }
        return try connect()
    }

    /// Turns access control on. The later steps then run as its administrator.
    func useTokens() throws {
        guard identity == .anonymous else { return }
        let start = Request("POST /v1/auth/init", #"{"secret":"\#(Self.secret)"}"#)
        try ask(start, .problem(403, "forbidden", "admin socket"))
        try ask(start, changed("admin", isCreated: true).logging("closed admin"), on: connect(isAdmin: true))
        identity = holder(of: "admin")
        let rights = #"{"rights":[{"scope":"kv","level":"read","prefix":"/"},{"scope":"leases","level":"write"}]}"#
        try ask(Request("PUT /v1/auth/roles/r", rights), changed("r").logging("kv:read:/", "leases:write"))
        try ask(
            Request("PUT /v1/auth/tokens/app", #"{"roles":["r"],"ttl":"60m","secret":"\#(Self.secret)"}"#),
            changed("app", isCreated: true).logging("role r, ttl 1h"))

        let unknown = Reply.problem(401, "unauthenticated", "token is missing, wrong")
        let strangers = [
            Identity.anonymous, Identity(kind: "invalid", token: "x"), Identity(token: holder(of: "b").token),
        ]
        for stranger in strangers {
            let link = try connect(as: stranger)
            try send(Request("GET " + pick("/v1/kv/a", "/v1/status", "/v1/snapshot")), on: link)
            // The replica confirms a denial with a barrier, which it begins in its next turn.
            try cluster.turn()
            try expect(unknown, on: link)
            try ask(.live, .alive, on: link)
        }
        let (app, watcher) = (try connect(as: holder(of: "app")), try connect(as: holder(of: "app")))
        try ask(
            Request("GET /v1/kv/\(app.identity.token ?? "")?children"),
            answering: .failed(.denied(.unauthenticated)), unknown, on: app)
        for (path, right) in [("/v1/status", "cluster:read"), ("/v1/snapshot", "backups:read")] {
            // The member catches up before it refuses, and the caller holds no place for a backup meanwhile.
            let held = try hold(Request("GET \(path)"), on: app)
            guard case .read(.access(.barrier), _, _) = held.body else { throw Violation("\(path) becomes \(held)") }
            try release([held])
            try expect(.problem(403, "forbidden", right).logging("needs \(right)"), on: app)
        }
        try checkWithoutLeader(app.identity)
        let request = Request("GET /v1/watch?path=/a")
        try ask(request, .watching, on: watcher)
        try limitRate(of: app)
        try ask(Request("DELETE /v1/auth/tokens/app"), changed("app"))
        try expectLines([#"{"type":"end","reason":"forbidden","revision":\#(revision)}"#], on: watcher, isEnded: true)
        audit(request, on: watcher, "unauthenticated", isDenial: true)
    }

    /// A restarted member without a leader refuses at once, unless its log may reveal a token that wants a backup.
    private func checkWithoutLeader(_ known: Identity) throws {
        let principals = [known, holder(of: "b")].map { TokenText.principal(of: Array(($0.token ?? "").utf8)[...]) }
        try withStub { try reportOutage($0, to: principals[0]) }
        let replica = restartedReplica()
        var member = LocalMember(status: replica.status, readiness: .notReady("no leader is known"))
        member.access = replica.accessGate
        let backup = "/v1/snapshot?consistency=local"
        let cases = [(backup, principals[1], true), (backup, .anonymous, false), ("/v1/status", principals[1], false)]
        for (target, principal, isExpected) in cases {
            var parser = HTTPRequestParser()
            guard case .request(let request) = parse("GET \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n", with: &parser)
            else { throw Violation("\(target) is not parsed") }
            let decision = Endpoints(settings: .simulated).decide(
                request, localMember: member, caller: Caller(principal))
            let isSubmitted = if case .submit = decision { true } else { false }
            try require(isSubmitted == isExpected, "without a leader, \(target) gets \(decision)")
        }
    }

    /// A token may spend a second's worth of requests at once. Its renewals have a budget of at least 100 a second.
    private func limitRate(of link: Link) throws {
        let rate = pick(1, 3, 7)
        func refusal(_ delay: Int) -> Reply {
            .problem(429, "overloaded", "limited to \(rate) requests", retryAfter: delay).setting(\.isDenial, true)
        }
        let change = Request("PATCH /v1/auth/tokens/app", #"{"requests_per_second":\#(rate)}"#)
        try ask(change, changed("app").logging("rate \(rate)"))
        // The credit is in thousandths of a request.
        var credit = 1000 * rate
        for _ in 0..<8 {
            for _ in 0..<pick(1, credit / 1000) where credit >= 1000 {
                try ask(.version, .version, on: link)
                credit -= 1000
            }
            let delay = max(0, (1000 - credit + rate - 1) / rate)
            if delay > 0 { try ask(.version, refusal(delay), on: link) }
            let pause = pick(0, max(0, delay - 1), delay, 999, 1100)
            try pass(UInt64(pause))
            credit = min(1000 * rate, credit + pause * rate)
        }
        guard includes(30) else { return }
        for _ in 0..<100 { try ask(Self.renewal, .problem(404, "lease_not_found", "no such lease"), on: link) }
        try ask(Self.renewal, refusal(10), on: link)
    }
}
