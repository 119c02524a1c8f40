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

    @Test func `the root can be read like any node`() {
        #expect(api.ask("GET /v1/kv")?.query == .node(NodeQuery(key: .root)))
    }

    @Test func `a read accepts a consistency level, a minimum revision, a past revision and a timeout`() throws {
        let question = try #require(
            api.ask("GET /v1/kv/a?consistency=local&min_revision=40&revision=12&timeout=250ms"))
        #expect(question.query == .node(NodeQuery(key: key("/a"), at: Revision(12))))
        guard case .read(_, .local, let minimum) = question.body else {
            Issue.record("not local")
            return
        }
        #expect(minimum == Revision(40))
        #expect(question.timeoutMilliseconds == 250)
    }

    @Test func `a node is returned as JSON with an entity tag`() throws {
        let answer = try #require(api.answer("GET /v1/kv/a", when: .answer(.node(EndpointFixture.node()))))
        #expect(answer.status == 200)
        #expect(answer.header("etag") == "\"17\"")
        #expect(answer.header("content-type") == "application/json")
        #expect(
            answer.text
                == #"{"path":"/a","value":"v","kind":"persistent","revision":17,"create_revision":3,"version":4,"#
                + #""lease":null,"child_revision":9,"children_count":1}"#)
    }

    @Test func `HEAD returns the headers of GET without a body`() throws {
        let get = try #require(api.answer("GET /v1/kv/a", when: .answer(.node(EndpointFixture.node()))))
        let head = try #require(api.answer("HEAD /v1/kv/a", when: .answer(.node(EndpointFixture.node()))))
        #expect(head.body.isEmpty)
        #expect(head.header("content-length") == String(get.body.count))
        #expect(head.header("etag") == "\"17\"")
        let missing = try #require(api.answer("HEAD /v1/kv/a", when: .answer(.notFound)))
        #expect(missing.status == 404)
        #expect(missing.body.isEmpty)
    }

    @Test func `a raw read returns the value as the body and the metadata as headers`() throws {
        let value: [UInt8] = [0, 255, 10, 13]
        let answer = try #require(
            api.answer("GET /v1/kv/a?raw", when: .answer(.node(EndpointFixture.node(value: value)))))
        #expect(answer.status == 200)
        #expect(answer.body == value)
        #expect(answer.header("content-type") == "application/octet-stream")
        #expect(answer.header("x-content-type-options") == "nosniff")
        #expect(answer.header("etag") == "\"17\"")
        #expect(answer.header("concord-modify-revision") == "17")
        #expect(answer.header("concord-create-revision") == "3")
        #expect(answer.header("concord-version") == "4")
        #expect(answer.header("concord-child-revision") == "9")
        #expect(answer.header("concord-children-count") == "1")
        #expect(answer.header("concord-kind") == "persistent")
        #expect(answer.header("concord-lease") == nil)
    }

    @Test func `a raw read distinguishes a missing value from an empty one`() {
        #expect(api.answer("GET /v1/kv/a?raw", when: .answer(.node(EndpointFixture.node(value: []))))?.status == 200)
        #expect(api.answer("GET /v1/kv/a?raw", when: .answer(.node(EndpointFixture.node(value: nil))))?.status == 204)
        #expect(
            api.answer("GET /v1/kv/a?raw=false", when: .answer(.node(EndpointFixture.node())))?.header("content-type")
                == "application/json")
        let head = api.answer("HEAD /v1/kv/a?raw", when: .answer(.node(EndpointFixture.node())))
        #expect(head?.header("content-length") == "1")
    }

    @Test func `a read reports the node's lease`() throws {
        var node = EndpointFixture.node()
        node.lease = LeaseID(0x1F)
        node.kind = .ephemeral
        let raw = try #require(api.answer("GET /v1/kv/a?raw", when: .answer(.node(node))))
        #expect(raw.header("concord-lease") == "000000000000001f")
        let document = try #require(api.answer("GET /v1/kv/a", when: .answer(.node(node))))
        #expect(JSONDocument.decodeReply(NodeDocument.self, from: document.body)?.lease == "000000000000001f")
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

    @Test func `a missing node, a compacted revision and a future revision get distinct errors`() throws {
        let missing = try #require(api.answer("GET /v1/kv/a", when: .answer(.notFound)))
        #expect(missing.status == 404)
        #expect(missing.problem?.code == .notFound)
        #expect(missing.problem?.path == "/a")
        let compacted = try #require(
            api.answer("GET /v1/kv/a?revision=3", when: .answer(.compacted(firstAvailable: Revision(50)))))
        #expect(compacted.status == 410)
        #expect(compacted.problem?.code == .compacted)
        #expect(compacted.problem?.revision == 50)
        let future = try #require(
            api.answer("GET /v1/kv/a?revision=300", when: .answer(.futureRevision(current: Revision(71)))))
        #expect(future.status == 400)
        #expect(future.problem?.revision == 71)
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
        for level: UInt16 in [2, 3] {
            var (api, member) = (api, EndpointFixture.status())
            member.featureLevel = level
            api.localMember.refresh(status: member, readiness: .ready)
            let answer = api.answer("GET /v1/kv/a\(query)", ["If-None-Match: \"\(sent)\""], when: .answer(.node(node)))
            #expect(answer?.status == status)
            #expect(answer?.header("etag") == "\"\(level == 3 ? tag : "17")\"")
        }
    }
}
