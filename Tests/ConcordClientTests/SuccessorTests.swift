import ConcordClient
import Testing

@Suite struct SuccessorTests {
    @Test func `a client names the newest successor that it has seen, and never goes back`() async throws {
        let original = "695451ee53205be579f1ea1a9eaa8a35"
        let (first, second) = ("695451ee53205ecce51a3185c5000007", "695451ee53205ecce51a3185c5001003")
        let answers = [original, first, second, first, original, second]
        let transport = ScriptedTransport { _, index in
            var reply = TransportReply.node()
            reply.headers.append((name: "Concord-Cluster", value: answers[index]))
            return .success(reply)
        }
        let client = try client(transport)
        for _ in answers { _ = try await client.get("/a") }
        let named = transport.sent.map { $0.request.headers.first { $0.name == "Concord-Successor" }?.value }
        #expect(named == [nil, nil, first, second, second, second])
    }
}
