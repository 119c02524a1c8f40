import ConcordAPI
import ConcordModel
import ConcordReplica
import Testing

@Suite struct WriteTests {
    private let api = EndpointFixture()

    @Test func `write preconditions follow HTTP semantics`() throws {
        func condition(_ headers: [String]) -> WriteCondition? {
            guard case .put(let put) = api.ask("PUT /v1/kv/a", headers, body: "v")?.operation else { return nil }
            return put.condition
        }
        #expect(condition([]) == WriteCondition.none)
        #expect(condition(["If-Match: *"]) == .exists)
        #expect(condition(["If-None-Match: *"]) == .absent)
        #expect(condition(["If-Match: \"5\""]) == .modifiedAt([Revision(5)]))
        #expect(condition(["If-Match: \"5\", \"7\""]) == .modifiedAt([Revision(5), Revision(7)]))
        #expect(condition(["If-Match: \"5\"", "If-Match:\"7\""]) == .modifiedAt([Revision(5), Revision(7)]))
        #expect(condition(["If-Match: ,\"5\", ,,\"7\","]) == .modifiedAt([Revision(5), Revision(7)]))
        #expect(condition([#"If-Match: "5-c9", "6-", "7-c", "8-9", "-c9""#]) == .modifiedAt([Revision(5)]))
        #expect(condition(["If-Match: \"c5\""]) == .modifiedAt([]), "the tag of a listing matches no node")
        #expect(condition([#"If-Match: W/"5", "6""#]) == .modifiedAt([Revision(6)]), "a weak tag never matches a write")
        let weak = api.answer("PUT /v1/kv/a", [#"If-Match: W/"5-c9""#], body: "v")
        #expect(weak?.status == 412 && weak?.problem?.detail.hasSuffix(#"send If-Match: "5""#) == true)
        #expect(condition(["If-Match: \"9007199254740992\", \"x\""]) == .modifiedAt([]))
    }

    @Test func `malformed conditions are refused`() {
        for headers in [
            ["If-Match: 5"], ["If-Match:"], ["If-Match: \"5"], ["If-Match: \"5\" \"6\""], ["If-Match: *, \"5\""],
            ["If-Match: ,"], ["If-Match: w/\"5\""], ["If-Match: \"a b\""], ["If-Match: *", "If-Match: *"],
            ["If-None-Match: \"5\""],
            ["If-None-Match: x"], ["If-Match: \"5\"", "If-None-Match: *"], ["If-Match: *", "If-None-Match: *"],
        ] {
            for line in ["PUT /v1/kv/a", "DELETE /v1/kv/a", "PATCH /v1/kv/a"] {
                let body = line.hasPrefix("PUT") ? "v" : line.hasPrefix("PATCH") ? "{\"increment\":1}" : ""
                #expect(api.answer(line, headers, body: body)?.problem?.code == .invalidRequest, "\(line) \(headers)")
            }
        }
    }

    @Test func `invalid requests for sequential nodes are refused`() {
        #expect(api.answer("POST /v1/kv/jobs", body: "v")?.problem?.code == .invalidRequest)
        for prefix in ["a%2Fb", "a/b", "%00", "%C0", String(repeating: "a", count: 4071)] {
            #expect(
                api.answer("POST /v1/kv/jobs?sequential=\(prefix)", body: "v")?.problem?.code == .invalidPath,
                "\(prefix)")
        }
        let deep = String(repeating: "/a", count: 64)
        #expect(api.answer("POST /v1/kv\(deep)?sequential=x", body: "v")?.problem?.code == .invalidPath)
        #expect(api.answer("POST /v1/kv/a?sequential=x", ["If-None-Match: *"], body: "v")?.status == 400)
    }

    @Test func `a content coding is ignored when there is no body`() {
        #expect(api.ask("DELETE /v1/kv/a", ["Content-Encoding: gzip"]) != nil)
    }
}
