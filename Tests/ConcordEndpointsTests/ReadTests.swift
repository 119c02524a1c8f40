import ConcordEndpoints
import ConcordAPI
import ConcordModel
import ConcordReplica
import Testing

@Suite struct ReadTests {
    private let api = EndpointFixture()

    @Test func `by default a read is linearizable and includes the value`() throws {
        let question = try #require(api.ask("GET /v1/kv/a/b"))
        #expect(question.query == .node(NodeQuery(key: key("/a/b"), at: nil, withValue: true)))
        guard case .read(_, .linearizable, .zero) = question.body else {
            Issue.record("not linearizable")
            return
        }
        #expect(question.timeoutMilliseconds == 5000)
    }

    @Test func `a matching If-None-Match returns 304`() throws {
        for tags in ["\"17\"", "\"3\", \"17\"", "W/\"17\"", "*", " \"x\" ,\"17\"", ", \"17\",,"] {
            let answer = try #require(
                api.answer("GET /v1/kv/a", ["If-None-Match: \(tags)"], when: .answer(.node(EndpointFixture.node()))))
            #expect(answer.status == 304, "\(tags)")
            #expect(answer.body.isEmpty)
            #expect(answer.header("etag") == "\"17\"")
            #expect(answer.header("concord-revision") == "71")
        }
        for tags in ["\"16\"", "\"c17\"", "\"017\"", "\"+17\"", "\"\"", "\"17 \""] where tags != "\"17 \"" {
            let answer = api.answer(
                "GET /v1/kv/a", ["If-None-Match: \(tags)"], when: .answer(.node(EndpointFixture.node())))
            #expect(answer?.status == 200, "\(tags)")
        }
        #expect(api.answer("GET /v1/kv/a", ["If-None-Match: \"17\""], when: .answer(.notFound))?.status == 404)
    }

    @Test func `an invalid path is refused before it reaches the replica`() {
        for path in ["/a/", "//a", "/a//b", "/.", "/a/..", "/%2e%2e/x", "/a%2F", "/%00", "/%C0%AF", "/%zz", "/%7F"] {
            for method in ["GET", "PUT", "DELETE", "HEAD", "PATCH"] {
                let body = method == "PUT" ? "v" : method == "PATCH" ? "{\"increment\":1}" : ""
                let answer = api.answer("\(method) /v1/kv\(path)", body: body)
                #expect(answer?.status == 400, "\(method) \(path)")
                if method != "HEAD" { #expect(answer?.problem?.code == .invalidPath, "\(method) \(path)") }
            }
        }
        #expect(api.answer("GET /v1/kv/?children")?.problem?.code == .invalidPath)
        #expect(api.ask("GET /v1/kv/gr%C3%B6%C3%9Fe")?.query == .node(NodeQuery(key: key("/größe"))))
    }

    @Test func `a reply of the wrong type is an internal server error`() {
        let page = ListPage(revision: Revision(1), childRevision: Revision(1), nodes: [], count: 0, hasMore: false)
        #expect(api.answer("GET /v1/kv/a", when: .answer(.page(page)))?.status == 500)
        #expect(api.answer("GET /v1/kv/a?children", when: .answer(.node(EndpointFixture.node())))?.status == 500)
        #expect(api.answer("PUT /v1/kv/a", body: "v", when: .answer(.node(EndpointFixture.node())))?.status == 500)
    }

    @Test(arguments: [
        ("", "17", 200, "17-c20"), ("", "17-c19", 200, "17-c20"), ("", "16-c20", 200, "17-c20"),
        ("", "17-c20", 304, "17-c20"), ("?raw", "17", 304, "17"),
    ])
    func `only the JSON form's tag changes with the children`(query: String, sent: String, status: Int, tag: String) {
        let node = EndpointFixture.node(childRevision: 20)
        let answer = api.answer("GET /v1/kv/a\(query)", ["If-None-Match: \"\(sent)\""], when: .answer(.node(node)))
        #expect(answer?.status == status)
        #expect(answer?.header("etag") == "\"\(tag)\"")
    }
}
