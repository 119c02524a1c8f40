import ConcordClient
import Testing

/// What a program meets when it takes the library into a framework.
@Suite struct ApplicationUseTests {
    /// Stand-ins for a framework's types, which hide the library's.
    private enum Cache {}
    private enum Condition {}

    @Test func `types whose names a framework has too can be named`() {
        let conditions: [ConcordCondition] = [ConcordClient.Condition.absent]
        #expect(conditions == [.absent] && ConcordCache.self == ConcordClient.Cache.self)
        #expect(ObjectIdentifier(ConcordCache.self) != ObjectIdentifier(Cache.self))
    }

    @Test func `tokens and error codes print as their values`() {
        #expect("\(FencingToken(rawValue: 40)) \(ConcordError.Code.notFound)" == "40 not_found")
        #expect(FencingToken("40") == FencingToken(rawValue: 40))
        #expect(["", "-1", "4 0", "99999999999999999999"].compactMap { FencingToken($0) } == [])
    }

    @Test func `a client takes its endpoints from the variables of the command line`() throws {
        func endpoints(_ list: String) throws -> [String] {
            let client = try ConcordClient(environment: ["CONCORD_ENDPOINTS": list])
            defer { client.shutdown() }
            return client.endpoints.map(\.description)
        }
        #expect(try endpoints("127.0.0.1:1, http://[::1]\r\n") == ["http://127.0.0.1:1", "http://[::1]:80"])
        #expect(try endpoints("") == ["http://127.0.0.1:7400", "http://127.0.0.1:7410", "http://127.0.0.1:7420"])
        for list in ["7400", "[::1]", "ftp://127.0.0.1:1", "127.0.0.1:1/a", ","] {
            #expect(throws: ConcordError.self, "\(list)") { try endpoints(list) }
        }
    }

    @Test(arguments: ["CONCORD_TOKEN_FILE", "CONCORD_CA_FILE"])
    func `a client takes its credentials from them too`(name: String) {
        let error = #expect(throws: ConcordError.self) { try ConcordClient(environment: [name: "/no/such/file"]) }
        #expect(error?.detail.contains("/no/such/file") == true)
    }

    @Test func `the first call outlasts a lookup that takes longer than an attempt`() async throws {
        let time = VirtualTime()
        // Like URLSession, this transport begins its lookup anew with each request.
        let transport = ScriptedTransport { sent, _ in
            time.advance(min(sent.timeout, .seconds(5)))
            return sent.timeout > .seconds(5) ? .success(.node()) : .failure(.timedOut)
        }
        #expect(try await client(transport, time).get("/a").node.path == "/a")
    }
}
