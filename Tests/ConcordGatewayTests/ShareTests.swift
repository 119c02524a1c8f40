import ConcordAPI
import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted
import Testing

/// A member's own pools. All clients come from one address.
@Suite struct ShareTests {
    private let member = WatchDriver()
    private let greedy: String
    private let modest: String

    init() {
        member.put("/a", "")
        greedy = member.issueToken("greedy", Right(.kv, .write))
        modest = member.issueToken("modest", Right(.kv, .write))
        member.gateway.limits.waitsMax = 64
    }

    @discardableResult private func send(_ request: String, as token: String) throws -> ScriptedHTTPClient {
        let client = member.dialHTTP(as: token)
        client.send(request)
        member.settle()
        try client.read()
        member.gateway.markDirty(client.channel)
        return client
    }

    /// Returns the requests that were taken before the first refusal.
    private func fill(_ request: String = "GET /v1/watch?path=/a", as token: String) throws -> [ScriptedHTTPClient] {
        var clients: [ScriptedHTTPClient] = []
        while clients.count < 100, case let client = try send(request, as: token), client.status != 429 {
            clients.append(client)
        }
        return clients
    }

    @Test(arguments: [
        ("GET /v1/watch?path=/a", 64), ("GET /v1/kv/a?wait=60s", 64), ("GET /v1/kv/a?min_revision=999", 68),
    ])
    func `one token gets all places, and then only it is refused and named`(request: String, count: Int) throws {
        let clients = try fill(request, as: greedy)
        #expect(clients.count == count)
        #expect(try send(request, as: greedy).body.contains("the token greedy"))
        let watcher = try send("GET /v1/watch?path=/a", as: modest)
        #expect(watcher.status == 200)
        #expect(try send("PUT /v1/kv/b", as: greedy).status == 201)
        for namesTokens in [true, false] {
            let diagnosis = Diagnosis(
                member.members[0].replica, member.gateway, wallMilliseconds: 0, namesTokens: namesTokens)
            #expect(diagnosis.findings.first { $0.id == "pool_short" }?.text.contains("greedy") == namesTokens)
        }
        #expect(clients.allSatisfy { $0.channel.stage == .open })
        for client in clients + [watcher] { member.gateway.close(client.channel) }
        #expect(member.gateway.pools.waits.total == 0 && member.gateway.pools.memory.total == 0)
    }

    @Test func `a place is free again once its poll is answered`() throws {
        _ = try fill("GET /v1/kv/a?wait=60s", as: greedy)
        try send("PUT /v1/kv/a changed", as: modest)
        #expect(try fill(as: greedy).count == 64)
    }

    @Test func `unread responses of one token hold up no other's reads and watches`() throws {
        try send("PUT /v1/kv/large " + String(repeating: "v", count: 50_000), as: modest)
        member.gateway.limits.responseBytesMax = 400_000
        let watchers = try [greedy, modest].map { try send("GET /v1/watch?path=/a", as: $0) }
        for _ in 0..<8 { member.dialHTTP(as: greedy).send("GET /v1/kv/large?raw") }
        member.settle()
        #expect(try send("GET /v1/kv/large", as: greedy).status == 429)
        #expect(try send("GET /v1/kv/large", as: modest).status == 200)
        // A watcher that waits for a change may exceed the budget by a quarter.
        member.gateway.limits.responseBytesMax = 300_000
        try send("PUT /v1/kv/a changed", as: modest)
        #expect(try watchers.map { try member.response(on: $0).contains("events") } == [false, true])
        member.pass(2 * OverloadLimits.slowReaderMilliseconds)
        #expect(try member.response(on: watchers[0]).contains("events"))
    }
}
