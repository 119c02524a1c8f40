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
