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

    @Test func `the error for an unknown parameter suggests the closest name`() {
        #expect(detail("GET /v1/kv/a?chldren")?.contains("did you mean children?") == true)
        #expect(detail("GET /v1/kv/a?Raw")?.contains("did you mean raw?") == true)
        #expect(detail("GET /v1/kv/a?minrevision=5")?.contains("did you mean min_revision?") == true)
        #expect(detail("GET /v1/kv/a?cuont")?.contains("did you mean count?") == true)
        #expect(detail("DELETE /v1/kv/a?recurse")?.contains("did you mean recursive?") == true)
        #expect(detail("GET /v1/kv/a?zzzzzzzz")?.contains("valid names are raw, revision") == true)
        #expect(detail("GET /v1/kv/a?")?.isEmpty == nil, "an empty query has no parameters")
        #expect(detail("GET /livez?x")?.contains("there are none here") == true)
    }

    @Test func `a parameter of a different endpoint is refused`() {
        #expect(detail("PUT /v1/kv/a?raw")?.contains("is not valid for PUT") == true)
        #expect(detail("GET /v1/kv/a?parents")?.contains("is not valid for GET") == true)
        #expect(detail("GET /v1/status?timeout=5s")?.contains("it takes none") == true)
        #expect(detail("POST /v1/kv?sequential=a&parents") != nil)
    }

    @Test func `repeated parameters are refused`() {
        #expect(detail("GET /v1/kv/a?raw&raw")?.contains("repeated") == true)
        #expect(detail("GET /v1/kv/a?revision=1&revision=1")?.contains("repeated") == true)
        #expect(detail("GET /v1/kv/a?raw&%72aw")?.contains("repeated") == true, "however it is spelt")
    }

    @Test func `empty parameters are refused`() {
        for query in ["&raw", "raw&", "raw&&children", "=", "=raw", "&"] {
            #expect(detail("GET /v1/kv/a?\(query)") != nil, "\(query)")
        }
    }

    @Test func `values are percent-decoded exactly once`() {
        #expect(api.ask("GET /v1/kv/a?consistency=%6cocal") != nil)
        #expect(detail("GET /v1/kv/a?consistency=%256cocal") != nil)
        #expect(detail("GET /v1/kv/a?consistency=%6") != nil)
        #expect(detail("GET /v1/kv/a?%zz") != nil)
        #expect(detail("GET /v1/kv/a?raw=%") != nil)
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

    @Test func `a flag accepts only true, false or no value`() {
        for value in ["raw", "raw=", "raw=True", "raw=false"] {
            #expect(api.ask("GET /v1/kv/a?\(value)") != nil, "\(value)")
        }
        for value in ["raw=1", "raw=yes", "raw=true=true"] {
            #expect(detail("GET /v1/kv/a?\(value)") != nil, "\(value)")
        }
    }

    @Test func `numbers must be decimal and in range`() {
        for value in ["1", "9007199254740991", "01"] {
            #expect(api.ask("GET /v1/kv/a?revision=\(value)") != nil, "\(value)")
        }
        for value in [
            "", "-1", "+1", "1.0", "0x1", "1e3", "9007199254740992", "18446744073709551616", "1_0", "0", "%20" + "1",
        ] {
            #expect(detail("GET /v1/kv/a?revision=\(value)") != nil, "\(value)")
        }
        #expect(detail("GET /v1/kv/a?revision") != nil)
        #expect(api.ask("GET /v1/kv/a?min_revision=0") != nil)
    }

    @Test func `durations must have a unit and be in range`() {
        for value in ["1ms", "60s", "60000ms", "1m"] {
            #expect(api.ask("GET /v1/kv/a?timeout=\(value)") != nil, "\(value)")
        }
        for value in ["", "5", "0s", "0ms", "61s", "60001ms", "2m", "1h", "5d", "-1s", "1.5s", "99999999999999999999s"]
        {
            #expect(detail("GET /v1/kv/a?timeout=\(value)")?.contains("timeout") == true, "\(value)")
        }
    }

    @Test func `an unknown consistency level is refused`() {
        #expect(api.ask("GET /v1/kv/a?consistency=linearizable") != nil)
        for value in ["", "=", "=Local", "=strong"] {
            #expect(detail("GET /v1/kv/a?consistency\(value)") != nil, "\(value)")
        }
    }

    @Test func `input echoed in an error is truncated and escaped`() throws {
        let long = try #require(detail("GET /v1/kv/a?" + String(repeating: "x", count: 10_000)))
        #expect(long.utf8.count < 300)
        let control = try #require(detail("GET /v1/kv/a?%0d%0aERROR:%1b%5B31m"))
        #expect(control.contains("'\\x0d\\x0aERROR:\\x1b[31m'"))
        #expect(!control.contains("\n"))
    }

    @Test(
        arguments: [
            (#"{"watches":[]}"#, "invalid_request"),
            (#"{"watches":[{"id":"a","path":"/a"},{"id":"a","path":"/b"}]}"#, "invalid_request"),
            (#"{"watches":[{"id":"a","path":"a"}]}"#, "invalid_path"),
            (#"{"watches":[{"id":"a","path":"/a","scope":"all"}]}"#, "invalid_request"),
            (#"{"watches":[{"id":"a","path":"/a","after":1,"initial":true}]}"#, "invalid_request"),
            (#"{"watches":[{"id":"a","path":"/a","from":0}]}"#, "invalid_request"),
            (#"{"watches":[{"id":"a","path":"/a","progress":"1h"}]}"#, "invalid_request"),
        ])
    func `an invalid watch request is rejected`(_ body: String, _ code: String) {
        let problem = api.answer("POST /v1/watch", body: body)?.problem
        #expect(problem?.status == 400 && problem?.code?.rawValue == code)
    }
}
