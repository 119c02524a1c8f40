import ConcordAPI
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import Testing

@Suite struct QueryTests {
    private let api = EndpointFixture()

    private func detail(_ line: String) -> String? {
        guard let problem = api.answer(line)?.problem, problem.code == .invalidRequest else { return nil }
        return problem.detail
    }

    @Test func `a flag with an empty value is set`() {
        let answer = api.answer("GET /v1/kv/a?raw=", when: .answer(.node(EndpointFixture.node())))
        #expect(answer?.header("content-type") == "application/octet-stream")
    }

    @Test func `a cursor outside the prefix is refused, since its page would reveal foreign names`() {
        // The cursors are /a, /m-x, /m and /m/x.
        for list in ["locks?prefix=/m", "topics?prefix=m"] {
            for next in ["L2E", "L20teA"] { #expect(api.answer("GET /v1/\(list)&next=\(next)")?.status == 400) }
            for next in ["L20", "L20veA"] { #expect(api.ask("GET /v1/\(list)&next=\(next)") != nil) }
        }
    }

    @Test func `no write ignores a condition`() {
        for (method, template) in Endpoints.table where method != .get && method != .head {
            guard !template.hasPrefix("/v1/kv"), template != "/v1/auth/init" else { continue }
            let path = template.split(separator: "/").map { $0.hasPrefix("{") ? "/1" : "/\($0)" }.joined()
            for header in ["If-None-Match: *", #"If-Match: "1""#] {
                let problem = api.answer("\(method.name) \(path)", [header])?.problem
                #expect(problem?.detail.contains("apply only to single nodes") == true, "\(template)")
            }
        }
    }

    @Test func `input echoed in an error is truncated and escaped`() throws {
        let long = try #require(detail("GET /v1/kv/a?" + String(repeating: "x", count: 10_000)))
        #expect(long.utf8.count < 300)
        let control = try #require(detail("GET /v1/kv/a?%0d%0aERROR:%1b%5B31m"))
        #expect(control.contains("'\\x0d\\x0aERROR:\\x1b[31m'"))
        #expect(!control.contains("\n"))
    }
}
