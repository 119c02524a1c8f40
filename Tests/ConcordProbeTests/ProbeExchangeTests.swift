import ConcordBytes
import ConcordModel
import ConcordProbe
import Testing

@Suite struct ProbeExchangeTests {
    /// Feeds the answer a byte at a time, closes the connection, and describes the result.
    private func outcome(_ kind: Probe.Kind, _ answer: [UInt8]) -> String {
        guard var exchange = ProbeExchange(Probe(kind: kind, host: "::1", port: 80, timeoutMilliseconds: 50)) else {
            return "no request"
        }
        var result: ProbeResult?
        for byte in answer where result == nil { result = exchange.receive([byte]) }
        return switch result ?? exchange.resultAtEnd {
        case .answered(let status, let reason): "\(status): \(reason)"
        case .unanswered(let status, let reason): "unanswered, \(status): \(reason)"
        case .void: "void"
        }
    }

    @Test(arguments: [
        ("HTTP/1.1 204\r\n\r\n", "passing: HTTP status 204"), ("HTTP/1.0 200 OK\n", "passing: HTTP status 200"),
        ("HTTP/1.1 302 Found\r\nLocation: /\r\n\r\n", "passing: HTTP status 302"),
        ("HTTP/1.1 302 Found\r\n\r\n", "failing: HTTP status 302 without a Location"),
        ("HTTP/1.1 308 Moved\r\nLocation: \r\n\r\n", "failing: HTTP status 308 without a Location"),
        ("HTTP/1.1 429 Slow\n\n", "warning: HTTP status 429"), ("HTTP/1.1 404 Gone\n\n", "failing: HTTP status 404"),
        ("HTTP/1.1 103 Hints\r\nLink: a\r\n\r\nHTTP/1.1 503 No\r\n\r\n", "failing: HTTP status 503"),
        ("HTTP/1.1 100 Go\r\n\r\n", "unanswered, failing: the connection was closed without an answer"),
        ("SSH-2.0-secret", "unanswered, failing: the answer is not HTTP"),
        ("HTTP/1.1 2000\r\n\r\n", "unanswered, failing: the answer is not HTTP"),
    ])
    func `the final status decides an HTTP probe`(answer: String, expected: String) {
        #expect(outcome(.http(method: "GET", target: "/", headers: []), Array(answer.utf8)) == expected)
    }

    @Test func `a head without an end fails`() {
        let head = "HTTP/1.1 200 OK\r\n" + String(repeating: "a: b\r\n", count: 3000)
        let found = outcome(.http(method: "GET", target: "/", headers: []), Array(head.utf8))
        #expect(found == "unanswered, failing: the answer is longer than 16 KiB")
    }

    @Test func `a request names its host, and no text adds a line to it`() {
        let probe = Probe(
            kind: .http(method: "HEAD", target: "/", headers: []), host: "::1", port: 80, timeoutMilliseconds: 50)
        #expect(ProbeExchange(probe)?.output.storage.starts(with: "HEAD / HTTP/1.1\r\nHost: [::1]\r\n".utf8) == true)
        #expect(outcome(.http(method: "HEAD", target: "/\r\nA: b", headers: []), []) == "no request")
    }

    @Test(arguments: [
        ("POST", "\u{E9}\n", "Content-Length: 3"), ("PUT", "", "Content-Length: 0"),
        ("OPTIONS", "", "Connection: close"),
    ])
    func `a request has its method, and its body after its length`(method: String, body: String, last: String) throws {
        let kind = Probe.Kind.http(method: method, target: "/", headers: [], body: body)
        let sent = try #require(ProbeExchange(Probe(kind: kind, host: "h", port: 80, timeoutMilliseconds: 50))).output
        let text = String(decoding: sent.storage, as: UTF8.self)
        #expect(text.hasPrefix("\(method) / HTTP/1.1\r\n") && text.hasSuffix("\r\n\(last)\r\n\r\n\(body)"))
    }

    private func frame(_ type: UInt8, flags: UInt8 = 0, stream: UInt8 = 1, _ payload: [UInt8]) -> [UInt8] {
        [0, UInt8(payload.count >> 8), UInt8(payload.count & 0xFF), type, flags, 0, 0, 0, stream] + payload
    }

    @Test func `only SERVING with status 0 passes a gRPC probe`() {
        let settings = frame(4, stream: 0, [])
        // 0x88 is HPACK for `:status 200`.
        let head = settings + frame(1, flags: 4, [0x88])
        func answer(_ message: [UInt8]?, status: String = "0") -> [UInt8] {
            let data = message.map { frame(0, [0, 0, 0, 0, UInt8($0.count)] + $0) } ?? []
            let trailer: [UInt8] = [0, 11] + Array("grpc-status".utf8) + [UInt8(status.count)] + Array(status.utf8)
            return head + data + frame(1, flags: 5, trailer)
        }
        // One header of 126 bytes enters HPACK's table, and each further byte repeats it.
        let repeated: [UInt8] =
            [0x88, 0x40, 1, 0x61, 126] + Array(repeating: 0x61, count: 126) + Array(repeating: 0xBE, count: 200)
        let cases: [([UInt8], String)] = [
            (answer([8, 1]), "passing: gRPC SERVING"), (answer([0x12, 1, 8, 8, 1, 0x18, 2]), "passing: gRPC SERVING"),
            (answer([8, 2]), "failing: gRPC NOT_SERVING"), (answer([]), "failing: gRPC UNKNOWN"),
            (answer(nil), "failing: the gRPC message is missing or malformed"),
            (answer([8, 1, 0x12, 9]), "failing: the gRPC message is missing or malformed"),
            (answer([8, 1], status: "14"), "failing: gRPC status 14"),
            (head + frame(0, flags: 1, [0, 0, 0, 0, 2, 8, 1]), "failing: the answer has no gRPC status"),
            (settings + frame(1, flags: 5, [0x8D]), "failing: HTTP status 404 instead of a gRPC answer"),
            (head + frame(3, [0, 0, 0, 2]), "unanswered, failing: the gRPC call was reset"),
            (
                settings + frame(1, flags: 5, repeated),
                "unanswered, failing: the target gave no gRPC answer over HTTP/2"
            ),
            (Array("HTTP/1.1 400 Bad\r\n\r\n".utf8), "unanswered, failing: the target gave no gRPC answer over HTTP/2"),
        ]
        #expect(cases.map { outcome(.grpc(service: ""), $0.0) } == cases.map(\.1))
    }

    @Test func `a gRPC request ends with the name of the service`() {
        let output = ProbeExchange(Probe(kind: .grpc(service: "db"), host: "a", port: 1, timeoutMilliseconds: 50))?
            .output
        let expected = frame(0, flags: 1, [0, 0, 0, 0, 4, 0x0A, 2, 0x64, 0x62])
        #expect(output?.storage.suffix(expected.count) == expected[...])
    }
}
