import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordProbe
import Testing

@Suite struct RedirectTests {
    /// Returns the next URL with its headers, or the status with which the check ends.
    private func next(_ location: String, from url: String, headers: [String: String] = [:]) throws -> String {
        let probe = try Probe(http: url, headers: headers, timeoutMilliseconds: 50)
        var exchange = try #require(ProbeExchange(probe))
        _ = exchange.receive(Array("HTTP/1.1 302 Found\r\nLocation: \(location) \r\n\r\n".utf8))
        switch probe.redirected(to: try #require(exchange.location)) {
        case .end(let status, _): return status.name
        case .follow(let next):
            guard case .http(_, let target, let headers, _) = next.kind else { return "no HTTP" }
            return ([next.shownTarget + target.drop { $0 != "?" }] + headers.map(\.value)).joined(separator: " ")
        }
    }

    @Test(arguments: [
        ("x", "/a/b/x"), ("./x/", "/a/b/x/"), ("../x", "/a/x"), ("..", "/a/"), (".", "/a/b/"), ("../../../../x", "/x"),
        ("/./x/../y", "/y"), ("x/..y/.z", "/a/b/x/..y/.z"), ("x//../y", "/a/b/x/y"), ("?r", "/a/b/c?r"),
        ("#f", "/a/b/c?q"), ("x?u=../y#f", "/a/b/x?u=../y"), ("x?u=http://b/", "/a/b/x?u=http://b/"),
        ("//h:81", "/"), ("HTTP://me:pw@H:81/a/../x", "/x"), ("/caf\u{E9} x", "/caf%C3%A9%20x"), ("/%41", "/%41"),
    ])
    func `a reference is resolved as RFC 3986 says`(location: String, target: String) throws {
        #expect(try next(location, from: "http://h:81/a/b/c?q") == "http://h:81" + target)
    }

    @Test(arguments: [
        "ftp://h/", "http://h:99999/", "http://", "mailto:a@h", "/" + String(repeating: "a", count: 3000),
    ])
    func `a redirect that leads nowhere fails`(location: String) throws {
        #expect(try next(location, from: "http://h/") == "failing")
    }

    @Test func `a redirect to another name of the same host is followed`() throws {
        #expect(try next("http://other/", from: "http://h/") == "warning")
        #expect(try next("http://localhost:82/x", from: "http://127.0.0.1:81/") == "http://127.0.0.1:82/x localhost:82")
        let (url, named) = ("http://10.0.0.1:81/", ["Host": "shop"])
        #expect(try next("http://shop/x", from: url, headers: named) == "http://10.0.0.1:81/x shop")
        #expect(try next("http://shop:82/x", from: url, headers: named) == "http://10.0.0.1:82/x shop:82")
    }

    @Test(arguments: [
        (302, "https", "GET ", ""), (303, "http", "GET ", ""), (307, "https", "POST ", "ping"), (308, "http", "", ""),
    ])
    func `only 307 and 308 repeat a body, and never out of TLS`(
        status: Int, scheme: String, start: String, body: String
    ) throws {
        let probe = try Probe(http: "https://h/", method: "POST", body: "ping", timeoutMilliseconds: 50)
        var exchange = try #require(ProbeExchange(probe))
        _ = exchange.receive(Array("HTTP/1.1 \(status) Moved\r\nLocation: \(scheme)://h/x\r\n\r\n".utf8))
        var sent = ""
        if case .follow(let next) = probe.redirected(to: try #require(exchange.location)) {
            sent = String(decoding: ProbeExchange(next)?.output.storage ?? [], as: UTF8.self)
        }
        #expect(start.isEmpty ? sent.isEmpty : sent.hasPrefix(start) && sent.hasSuffix("\r\n\r\n" + body))
    }

    @Test func `headers never leave TLS`() throws {
        #expect(try next("http://h/", from: "https://h/", headers: ["Authorization": "a"]) == "warning")
        #expect(try next("http://h/", from: "https://h/", headers: ["Host": "h"]) == "http://h:80/ h")
    }
}
