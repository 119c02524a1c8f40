import ConcordClient
import Testing

@Suite struct TransportTests {
    private func expectClosed(_ transport: some ConcordTransport) async throws {
        let client = try ConcordClient(endpoints: ["http://127.0.0.1:1"], transport: transport)
        client.shutdown()
        client.shutdown()
        let error = try await failure { () throws(ConcordError) in _ = try await client.get("/a") }
        #expect(error.code == .closed)
        let snapshot = try await failure { () throws(ConcordError) in try await client.snapshot { _ in true } }
        #expect(snapshot.code == .closed)
    }

    #if URLSessionTransport || !SocketTransport
        @Test func `a URLSession client throws closed after a shutdown`() async throws {
            try await expectClosed(URLSessionTransport())
        }
    #endif

    #if SocketTransport
        @Test func `a socket client throws closed after a shutdown`() async throws {
            try await expectClosed(try SocketTransport())
        }
    #endif

    #if SocketTransport && URLSessionTransport
        @Test(arguments: ["http", "https"])
        func `https without TLS options goes through URLSession`(scheme: String) throws {
            let endpoints = [ConcordEndpoint("\(scheme)://127.0.0.1")].compactMap { $0 }
            let transport = try ConcordClient.defaultTransport(for: endpoints, options: .init())
            defer { transport.close() }
            #expect((transport is URLSessionTransport) == (scheme == "https"))
        }
    #endif

    @Test func `an advertised endpoint is encrypted if all configured ones are`() {
        let followed = [["https://a"], ["https://a", "http://b"]].map { configured in
            ConcordEndpoint("http://[::1]:9")?.secured(like: configured.compactMap { ConcordEndpoint($0) }).description
        }
        #expect(followed == ["https://[::1]:9", "http://[::1]:9"])
    }
}
