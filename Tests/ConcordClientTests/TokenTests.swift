import ConcordClient
import Foundation
import Testing

@Suite struct TokenTests {
    private let old = "concord_a_" + String(repeating: "0", count: 64)
    private let new = "concord_a_" + String(repeating: "1", count: 64)
    private let refusal = TransportReply(status: 401, body: Array(#"{"code":"unauthenticated"}"#.utf8))

    private func tokens(_ transport: ScriptedTransport) -> [String?] {
        transport.sent.map {
            $0.request.headers.first { $0.name == "Authorization" }?.value.replacing("Bearer ", with: "")
        }
    }

    @Test func `the token can be replaced while the client runs, but not by a malformed one`() async throws {
        let transport = ScriptedTransport([.success(refusal)])
        let client = try client(transport)
        for token in [old, new + "\n", new + "\r\nX: y", nil] {
            try? client.setToken(token)
            _ = try? await client.get("/a")
        }
        #expect(tokens(transport) == [old, new, new, nil])
    }

    @Test func `a refused request is repeated once if the token file has changed`() async throws {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent("token-\(UUID())")
        defer { try? FileManager.default.removeItem(at: file) }
        try Data(old.utf8).write(to: file)
        var options = ConcordClient.Options()
        options.tokenFile = file.path
        let transport = ScriptedTransport { [new, refusal] _, count in
            try? Data((count == 0 ? new : "").utf8).write(to: file)
            return .success(refusal)
        }
        let client = try client(transport, options: options)
        for _ in 0..<2 { _ = try? await client.get("/a") }
        #expect(tokens(transport) == [old, new, new])
    }

    @Test func `an idle lease is reused after a rotation, but not under another id`() async throws {
        let lease = Array(#"{"lease":"0000000000000001","ttl_ms":10000,"revision":1}"#.utf8)
        let transport = ScriptedTransport { sent, _ in
            let isLock = sent.request.target.hasPrefix("/v1/locks")
            return .success(isLock ? .problem(409, "lock_held") : TransportReply(status: 200, body: lease))
        }
        let client = try client(transport, waitsPass: false)
        defer { client.shutdown() }
        var grants: [Int] = []
        for token in [nil, old, new, new.replacing("_a_", with: "_b_")] {
            try client.setToken(token)
            _ = try await client.tryLock("/a") { _ in }
            grants.append(transport.sent.count { $0.request.target.hasPrefix("/v1/leases?") })
        }
        #expect(grants == [1, 2, 2, 3])
    }

    @Test func `a refusal after a lost reply leaves the outcome unknown`() async throws {
        let client = try client(ScriptedTransport([.failure(.timedOut), .success(refusal)]))
        let error = try await failure { () throws(ConcordError) in _ = try await client.put("/a", "v") }
        #expect(error.code == .unauthenticated && error.outcomeUnknown)
    }
}
