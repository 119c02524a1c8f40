import ConcordBytes
import ConcordHTTP
import Testing

/// Known attacks on HTTP framing must be rejected, and must end parsing on the connection.
@Suite struct FramingTests {
    /// Checks that each case fails as expected, and that a valid request after it is not parsed.
    private func expectRefusals(_ cases: [(name: String, text: String, failure: HTTPParseFailure)]) {
        for (name, text, expected) in cases {
            let transcript = Transcript.ofRequests([[UInt8](text.utf8), [UInt8](RequestCorpus.follower.utf8)])
            #expect(transcript.lines == ["failed \(expected)"], "\(name)")
        }
    }

    @Test func `malformed request lines are refused`() { expectRefusals(BadRequests.requestLines) }

    @Test func `malformed headers are refused`() { expectRefusals(BadRequests.headers) }

    @Test func `ambiguous lengths are refused`() { expectRefusals(BadRequests.framing) }

    @Test func `malformed chunks are refused`() { expectRefusals(BadRequests.chunks) }

    @Test func `the body of a GET is not parsed as a request`() {
        let smuggled = "GET /smuggled HTTP/1.1\r\nHost: h\r\n\r\n"
        let text = "GET /a HTTP/1.1\r\nHost: h\r\nContent-Length: \(smuggled.utf8.count)\r\n\r\n" + smuggled
        let transcript = Transcript.ofRequests(text + RequestCorpus.follower)
        #expect(transcript.lines.count == 2)
        #expect(transcript.lines.last == RequestCorpus.followerLine)
    }

    @Test func `an empty body does not consume the next request`() {
        let text = "POST /a HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n" + RequestCorpus.follower
        #expect(Transcript.ofRequests(text).lines.last == RequestCorpus.followerLine)
    }

    @Test func `pipelined garbage after a request ends the connection`() {
        let text = "GET /a HTTP/1.1\r\nHost: h\r\n\r\nGARBAGE\r\n\r\n" + RequestCorpus.follower
        #expect(Transcript.ofRequests(text).lines == ["get /a host=h [] keep", "failed requestLine"])
    }

    @Test func `a request after Connection: close is ignored`() {
        let text = "GET /a HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n" + RequestCorpus.follower
        #expect(Transcript.ofRequests(text).lines == ["get /a host=h connection=close [] close"])
    }

    @Test func `a body sent without waiting for 100 Continue is still read as the body`() {
        let text =
            "PUT /a HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 36\r\n\r\n" + RequestCorpus.follower
            + String(repeating: "x", count: 36 - RequestCorpus.follower.utf8.count) + RequestCorpus.follower
        let lines = Transcript.ofRequests(text).lines
        #expect(lines.count == 2)
        #expect(lines.last == RequestCorpus.followerLine)
    }

    @Test func `each parse failure maps to the correct status`() {
        for failure in HTTPParseFailure.allCases {
            switch failure {
            case .targetTooLong: #expect(failure.status == 414)
            case .headersTooLarge, .tooManyHeaders: #expect(failure.status == 431)
            case .bodyTooLarge: #expect(failure.status == 413)
            default: #expect(failure.status == 400)
            }
            #expect(!failure.detail.isEmpty)
        }
    }
}
