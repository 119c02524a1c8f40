import ConcordText
import Testing

@Suite struct HostTests {
    @Test(arguments: [
        ("127.0.0.1:7400", "127.0.0.1", 7400), ("localhost:0", "localhost", 0), ("[::1]:65535", "::1", 65535),
        ("node-1.example.org:1", "node-1.example.org", 1), ("[fe80::1%eth0]:5", "fe80::1%eth0", 5),
    ])
    func `valid addresses are parsed and printed back unchanged`(text: String, host: String, port: Int) throws {
        let parsed = try #require(HostAndPort(text, defaultPort: nil, allowsZone: true))
        #expect(parsed.host == host)
        #expect(Int(parsed.port) == port)
        #expect(parsed.description == text)
    }

    @Test(arguments: [
        "", ":", "7400", ":7400", "host", "host:", "host:65536", "host:-1", "host:+1", "host:1x", "::1:7400",
        "[::1]", "[fe80::1%eth0]:5", "[::1]x:1", "[::1:1", "[host]:1", "ho st:1", "host/x:1", "host\u{0}:1", "hóst:1",
        "[]:1", "host:٣",
        String(repeating: "a", count: 256) + ":1",
    ])
    func `an address with a missing, ambiguous or invalid host or port is rejected`(text: String) {
        #expect(HostAndPort(text) == nil)
    }

    @Test func `only a missing port gets the default`() {
        #expect(HostAndPort("[::1]", defaultPort: 80) == HostAndPort(host: "::1", port: 80))
        #expect(HostAndPort("a:1", defaultPort: 80)?.port == 1)
        #expect(HostAndPort("a:", defaultPort: 80) == nil && HostAndPort("::1", defaultPort: 80) == nil)
    }

    @Test func `only plain host names and IP addresses are valid hosts`() {
        let right = ["10.0.0.7", "fd00::7", "::ffff:10.0.0.7", "web", "web-1.example", "a_b.example", "1.example"]
        for text in right { #expect(AddressLiteral.isHost([UInt8](text.utf8)[...]), "\(text)") }
        let long = [String(repeating: "a", count: 64), Array(repeating: "abc", count: 64).joined(separator: ".")]
        let wrong = [
            "", ".", "a..b", "-a", "a b", "a;", "a\nb", "a/b", "a:80", "10.0.0.7:80", "[fd00::7]", "fe80::1%eth0",
            "10.0.0", "10.0.0.700", "zürich.example", "$host",
        ]
        for text in wrong + long { #expect(!AddressLiteral.isHost([UInt8](text.utf8)[...]), "\(text)") }
    }
}
