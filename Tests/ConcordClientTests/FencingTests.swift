import ConcordClient
import Synchronization
import Testing

@Suite struct FencingTests {
    let clock = ManualClock()
    let cluster = MemberTransport()

    private func tokens(_ line: String) -> [String?] {
        cluster.requests.filter { $0.line == line }.map { request in
            request.sent.headers.first { $0.name == "Concord-Fencing-Token" }?.value
        }
    }

    @Test func `writes inside a lock carry its fencing token automatically`() async throws {
        let client = try clock.client(of: cluster)
        var shown: [String?] = [nil]
        try await client.put("/a", "x")
        try await client.withLock("/x y") { outer in
            try await client.put("/a", "x")
            shown.append("\(outer.token.rawValue); lock=\"/x%20y\"")
            try await client.withLock("/z") { inner in
                async let write = client.put("/a", "x")
                _ = try await write
                shown.append("\(outer.token.rawValue); lock=\"/x%20y\", \(inner.token.rawValue); lock=\"/z\"")
            }
            _ = try await client.get("/a")
        }
        try await client.put("/a", "x")
        shown.append(nil)
        #expect(tokens("PUT /v1/kv/a") == shown)
        #expect(tokens("GET /v1/kv/a") == [nil])
    }

    @Test func `a lock's own writes carry its token from any task, and end with its scope`() async throws {
        let client = try clock.client(of: cluster)
        let lock = try await client.withLock("/x") { lock in
            _ = try await Task.detached { try await lock.put("/a", "x") }.value
            try await lock.put("/a", "y")
            return lock
        }
        let error = try await failure { () throws(ConcordError) in try await lock.delete("/a") }
        #expect(error.code == .leaseExpired && tokens("DELETE /v1/kv/a").isEmpty)
        #expect(tokens("PUT /v1/kv/a") == Array(repeating: "\(lock.token); lock=\"/x\"", count: 2))
    }

    @Test func `a task that outlives a released lock goes on without it`() async throws {
        let client = try clock.client(of: cluster)
        let (released, signal) = AsyncStream.makeStream(of: Void.self)
        let task = try await client.withLock("/x") { _ in
            Task {
                for await _ in released {}
                try await client.put("/a", "x")
            }
        }
        signal.finish()
        _ = try await task.value
        #expect(tokens("PUT /v1/kv/a") == [nil])
    }

    @Test(arguments: [
        ("http://own:1", "c1", [true, true]), ("http://other:1", "c1", [true, true]),
        ("http://other:1", "c2", [true, false, false]),
    ])
    func `writes carry the locks of an enclosing command, if it has the same cluster`(
        around: String, answering: String, areFenced: [Bool]
    ) async throws {
        let transport = ScriptedTransport { sent, _ in
            let named = sent.request.headers.first { $0.name == "Concord-Cluster" }?.value
            let reply: TransportReply = named ?? answering == answering ? .node() : .problem(409, "other_cluster")
            let headers = reply.headers + [(name: "concord-cluster", value: answering)]
            return .success(TransportReply(status: reply.status, headers: headers, body: reply.body))
        }
        let client = try ConcordClient(
            endpoints: ["http://own:1"], transport: transport, options: ConcordClient.Options(), environment: .system,
            variables: [
                "CONCORD_LOCK": "/in%20ner /outer", "CONCORD_FENCING_TOKEN": "9 4", "CONCORD_LOCK_CLUSTER": "c1",
                "CONCORD_ENDPOINTS": around,
            ])
        for _ in 0..<2 { try await client.put("/a", "x") }
        let fences = transport.sent.map { sent in
            Set(sent.request.headers.filter { $0.name.hasSuffix("Token") || $0.name.hasSuffix("Cluster") }.map(\.value))
        }
        #expect(fences == areFenced.map { $0 ? [#"9; lock="/in%20ner", 4; lock="/outer""#, "c1"] : [] })
    }

    @Test func `a proxy's page with the status 200 is no answer to a write`() async throws {
        let page = TransportReply(status: 200, headers: [(name: "content-type", value: "text/html")], body: [])
        let client = try ConcordClient(endpoints: ["http://own:1"], transport: ScriptedTransport([.success(page)]))
        let error = await #expect(throws: ConcordError.self) { try await client.forgetRuns(of: "/job") }
        #expect(error?.code == .invalidReply && error?.outcomeUnknown == true)
    }

    @Test func `a fencing token is not sent to another cluster`() async throws {
        let client = try clock.client(of: cluster)
        let elsewhere = ScriptedTransport([.success(.node())])
        let other = try ConcordClient(endpoints: ["http://other:1"], transport: elsewhere)
        try await client.withLock("/x") { _ in
            try await other.put("/a", "x")
        }
        #expect(elsewhere.sent.allSatisfy { sent in !sent.request.headers.contains { $0.name.contains("Fencing") } })
    }

    @Test func `the lock holder can set, read and remove a guard`() async throws {
        let client = try clock.client(of: cluster)
        #expect(try await client.guardRule(of: "/a") == nil)
        try await client.withLock("/x") { lock in
            let rule = try await client.guardPath("/a", by: "/x")
            #expect(rule.path == "/a" && rule.lock == "/x")
            #expect(try await client.guardRule(of: "/a") == rule)
            #expect(try await client.removeGuard(of: "/a") == rule)
            let token = "\(lock.token.rawValue); lock=\"/x\""
            #expect(tokens("PUT /v1/guards/a") == [token] && tokens("DELETE /v1/guards/a") == [token])
        }
        let error = try await failure { () throws(ConcordError) in _ = try await client.removeGuard(of: "/a") }
        #expect(error.code == .notFound)
    }

    @Test func `a fencing rejection also settles earlier attempts`() async throws {
        for (status, code) in [(403, "guarded"), (409, "stale_token")] {
            let transport = ScriptedTransport([.failure(.timedOut), .success(.problem(status, code))])
            let client = try client(transport)
            let error = try await failure { () throws(ConcordError) in try await client.put("/a", "x") }
            #expect(error.code.rawValue == code && !error.outcomeUnknown)
        }
    }

    @Test func `a resource refuses tokens older than the newest seen`() throws {
        let guardian = FencingGuard(newest: FencingToken(rawValue: 5))
        #expect(try guardian.admit(FencingToken(rawValue: 5)) { 1 } == 1)
        #expect(throws: DiskFull.self) { try guardian.admit(FencingToken(rawValue: 9)) { throw DiskFull() } }
        do {
            try guardian.admit(FencingToken(rawValue: 8)) { Issue.record("an old holder was admitted") }
            Issue.record("a stale token did not throw")
        } catch let error as ConcordError {
            #expect(error.code == .staleToken)
        }
    }
}
