import ConcordEndpoints
import ConcordGateway
import Testing

@Suite struct MetricsTests {
    @Test func `requests are counted by route and status, and streams have no latency`() throws {
        let member = try WatchDriver()
        try member.put("/a", "1")
        _ = try member.watch("/a")
        for line in ["GET /livez", "HEAD /livez", "GET /livez?x", "GET /nowhere", "not HTTP"] {
            _ = try member.send("\(line) HTTP/1.1\r\nHost: localhost\r\n\r\n")
        }
        var page = MetricsText()
        member.frontEnd.writeMetrics(to: &page)
        let lines = page.text.split(separator: "\n")
        let expected: [Substring] = [
            #"concord_http_requests_total{method="GET",endpoint="/livez",code="200"} 2"#,
            #"concord_http_requests_total{method="GET",endpoint="/livez",code="400"} 1"#,
            #"concord_http_requests_total{method="other",endpoint="other",code="404"} 1"#,
            #"concord_http_requests_total{method="other",endpoint="other",code="400"} 1"#,
            #"concord_http_requests_total{method="POST",endpoint="/v1/watch",code="200"} 1"#,
            #"concord_http_request_duration_seconds_bucket{method="GET",endpoint="/livez",le="10.0"} 3"#,
        ]
        #expect(expected.filter { !lines.contains($0) } == [])
        #expect(lines.count { $0.contains("/v1/watch") } == 1)
    }
}
