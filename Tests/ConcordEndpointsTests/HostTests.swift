import ConcordAPI
import ConcordEndpoints
import Testing

@Suite struct HostTests {
    private let api = EndpointFixture()

    @Test func `IP addresses, localhost and configured names are allowed as Host`() {
        for host in [
            "127.0.0.1", "127.0.0.1:7400", "10.0.0.1", "255.255.255.255", "0.0.0.0:1", "[::1]", "[::1]:7400",
            "[2001:db8::1]",
            "[1:2:3:4:5:6:7:8]", "[::ffff:127.0.0.1]", "[::]", "[1::]", "localhost", "LOCALHOST:80", "concord.example",
            "Concord.Example:7400", "node-1", "127.0.0.1:", "localhost.", "concord.example.:80", "[1:2:3:4:5:6::8]",
            "[1:2:3:4:5:6:7::]",
        ] {
            #expect(api.answer("GET /livez", host: host)?.status == 200, "\(host)")
        }
    }

    @Test func `all other hosts are refused`() {
        for host in [
            "evil.example", "localhost.evil.example", "127.0.0.1.evil.example", "127.1", "127.0.0.256",
            "127.0.0",
            "127.0.0.01", "0x7f.0.0.1", "2130706433", "1.2.3.4.5", "[::1", "::1", "[1:2:3]", "[1::2::3]", "[12345::]",
            "[::1]x",
            "[g::]", "[fe80::1%25eth0]", "localhost:80:80", "localhost:x", "localhost:123456", "[:::]",
            "[1:2:3:4:5:6:7:8:9]",
            "[1:2:3:4:5:6:7::8]", "[::1.2.3]", "[]", "concord.example..", "[1:]", "[:1]", "127.0.0.1:7400:1", ":7400",
            "1..2.3", "...",
        ] {
            let answer = api.answer("GET /livez", host: host)
            #expect(answer?.status == 403, "\(host)")
            #expect(answer?.problem?.code == .hostNotAllowed, "\(host)")
        }
    }

    @Test func `names match as people write them, and as certificates do`() {
        var settings = EndpointSettings(
            allowedHosts: ["A.example.", "b.example:7400", "HTTPS://c.example/concord/", "*.pods.example"], version: "",
            build: "")
        settings.certificateNames = { ["d.example", "*.certified.example"] }
        var api = api
        api.endpoints = Endpoints(settings: settings)
        for host in ["a.example", "b.example:1", "c.example", "X.pods.example.", "d.example", "x.certified.example"] {
            #expect(api.answer("GET /livez", host: host)?.status == 200, "\(host)")
        }
        for host in ["pods.example", ".pods.example", "x.y.pods.example", "xpods.example", "*.pods.example", "example"]
        {
            #expect(api.answer("GET /livez", host: host)?.status == 403, "\(host)")
        }
        for text in ["*", "*.", "a*.example", "bücher.example", "a b", "a/b", "a:x", "ftp://a", "."] {
            #expect(HostName(text) == nil, "\(text)")
        }
    }

    @Test func `an allowed origin is served whatever Host a proxy sends, and no other is`() {
        var settings = EndpointSettings(version: "", build: "")
        settings.allowedOrigins = ["HTTPS://Proxy.example:443/concord/", "http://[::1]:8080"].compactMap(
            PageOrigin.init)
        var api = api
        api.endpoints = Endpoints(settings: settings)
        for host in ["proxy.example", "10.0.0.1:7400"] {
            for origin in ["https://proxy.example", "http://[::1]:8080"] {
                #expect(api.answer("GET /livez", ["Origin: \(origin)"], host: host)?.status == 200, "\(origin)")
            }
        }
        for origin in ["http://proxy.example", "https://proxy.example:444", "https://proxy.example.evil", "null"] {
            #expect(api.answer("GET /livez", ["Origin: \(origin)"])?.problem?.code == .originNotAllowed, "\(origin)")
        }
        #expect(["proxy.example", "https://*.example", "*", "null"].compactMap(PageOrigin.init).isEmpty)
    }

    @Test func `an HTTP/1.0 request without Host is served only on the health paths`() {
        #expect(api.answer(raw: "GET /livez HTTP/1.0\r\n\r\n")?.status == 200)
        #expect(api.answer(raw: "GET /readyz HTTP/1.0\r\n\r\n")?.status == 200)
        let answer = api.answer(raw: "GET /v1/status HTTP/1.0\r\n\r\n")
        #expect(answer?.problem?.code == .hostNotAllowed)
        #expect(answer?.problem?.detail.contains("--allowed-host") == true)
        #expect(answer?.keepAlive == false)
    }

    @Test func `cross-origin requests are refused`() {
        for origin in [
            "http://evil.example", "null", "https://localhost:7400", "http://localhost", "http://localhost:7401", "",
            "http://",
            "http://localhost:7400/", "http://localhost:7400.evil.example", "http://evil@localhost:7400",
        ] {
            let answer = api.answer("PUT /v1/kv/a", ["Origin: \(origin)"], body: "v")
            #expect(answer?.status == 403, "\(origin)")
            #expect(answer?.problem?.code == .originNotAllowed, "\(origin)")
        }
        #expect(api.answer("GET /livez", ["Origin: http://localhost:7400", "Origin: http://evil"])?.status == 403)
    }

    @Test func `same-origin requests are served`() {
        #expect(api.answer("GET /livez", ["Origin: http://localhost:7400"])?.status == 200)
        #expect(api.ask("PUT /v1/kv/a", ["Origin: http://localhost:7400"], body: "v") != nil)
    }

    @Test func `a refused Host or Origin is truncated and escaped in the error`() throws {
        let answer = try #require(api.answer("GET /livez", host: String(repeating: "e", count: 5000)))
        #expect(answer.body.count < 600)
        let origin = try #require(api.answer("GET /livez", ["Origin: ü\\\"'<script>"]))
        #expect(origin.problem?.detail.contains("\\xc3\\xbc\\x5c\"\\x27<script>") == true)
    }
}
