import ConcordAPI
import ConcordModel
import ConcordReplica
import Testing

@Suite struct WriteTests {
    private let api = EndpointFixture()

    @Test func `PUT uses the body verbatim as the value`() throws {
        let question = try #require(api.ask("PUT /v1/kv/a/b", body: "{\"not\":parsed"))
        #expect(question.operation == .put(PutOperation(key: key("/a/b"), value: [UInt8]("{\"not\":parsed".utf8))))
        #expect(question.retry == IdempotencyToken.none)
        #expect(api.ask("PUT /v1/kv/a")?.operation == .put(PutOperation(key: key("/a"), value: [])), "an empty value")
        #expect(
            api.ask("PUT /v1/kv/a?parents", body: "v")?.operation
                == .put(PutOperation(key: key("/a"), value: [UInt8]("v".utf8), createsParents: true)))
        #expect(api.ask("PUT /v1/kv/a?timeout=60s", body: "v")?.timeoutMilliseconds == 60_000)
    }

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

    @Test func `POST creates a sequential node and returns its location`() throws {
        let question = try #require(api.ask("POST /v1/kv/jobs?sequential=job-&parents", body: "v"))
        let expected = CreateSequentialOperation(
            parent: key("/jobs"), prefix: [UInt8]("job-".utf8), value: [UInt8]("v".utf8), width: 20,
            createsParents: true)
        #expect(question.operation == .createSequential(expected))
        guard case .createSequential(let root) = api.ask("POST /v1/kv?sequential", body: "v")?.operation else {
            Issue.record("not at the root")
            return
        }
        #expect(root.parent == .root)
        #expect(root.prefix == [])
        let node = EndpointFixture.node("/jobs/job ü-00000000000000000007")
        let answer = try #require(
            api.answer(
                "POST /v1/kv/jobs?sequential=job%20%C3%BC-", body: "v",
                when: EndpointFixture.applied(.created, node, number: 7)))
        #expect(answer.status == 201)
        #expect(answer.header("location") == "/v1/kv/jobs/job%20%C3%BC-00000000000000000007")
        #expect(answer.header("etag") == "\"17\"")
        #expect(JSONDocument.decodeReply(NodeDocument.self, from: answer.body)?.path == node.key.text)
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

    @Test func `PATCH increments a counter`() throws {
        let question = try #require(api.ask("PATCH /v1/kv/n", ["If-Match: \"3\""], body: "{\"increment\":-5}"))
        #expect(
            question.operation
                == .increment(IncrementOperation(key: key("/n"), amount: -5, condition: .modifiedAt([Revision(3)]))))
        let answer = try #require(
            api.answer(
                "PATCH /v1/kv/n", body: "{\"increment\":1}",
                when: EndpointFixture.applied(.replaced, EndpointFixture.node("/n", value: nil), number: -42)))
        #expect(answer.status == 200)
        #expect(answer.header("etag") == "\"17\"")
        #expect(JSONDocument.decodeReply(NodeDocument.self, from: answer.body)?.text == "-42")
        for body in [
            "", "1", "{}", "{\"increment\":\"1\"}", "{\"increment\":1,\"x\":1}", "{\"increment\":1.5}",
            "{\"increment\":1,\"increment\":1}",
        ] {
            #expect(api.answer("PATCH /v1/kv/n", body: body)?.problem?.code == .invalidRequest, "\(body)")
        }
    }

    @Test func `DELETE returns the deleted node and the number of nodes removed`() throws {
        #expect(api.ask("DELETE /v1/kv/a")?.operation == .delete(DeleteOperation(key: key("/a"))))
        #expect(
            api.ask("DELETE /v1/kv/a?recursive")?.operation
                == .delete(DeleteOperation(key: key("/a"), recursive: true)))
        #expect(
            api.ask("DELETE /v1/kv/a?recursive&batch")?.operation
                == .delete(DeleteOperation(key: key("/a"), recursive: true, batch: 10_000)))
        #expect(
            api.ask("DELETE /v1/kv/a?recursive&batch=7")?.operation
                == .delete(DeleteOperation(key: key("/a"), recursive: true, batch: 7)))
        let answer = try #require(
            api.answer(
                "DELETE /v1/kv/a?recursive", when: EndpointFixture.applied(.deleted, EndpointFixture.node(), number: 12)
            ))
        #expect(answer.status == 200)
        #expect(answer.header("etag") == nil)
        let document = try #require(JSONDocument.decodeReply(DeletionDocument.self, from: answer.body))
        #expect(document.deletedCount == 12)
        #expect(document.node.revision == 17)
        #expect(document.node.value == .omitted)
        for line in [
            "DELETE /v1/kv/a?batch", "DELETE /v1/kv/a?recursive=false&batch", "DELETE /v1/kv/a?recursive&batch=0",
            "DELETE /v1/kv/a?recursive&batch=10001", "DELETE /v1/kv/a?recursive&batch=x",
        ] {
            #expect(api.answer(line)?.problem?.code == .invalidRequest, "\(line)")
        }
    }

    @Test func `a batched delete reports when more nodes remain`() throws {
        let partial = OperationResult(status: .deleted, key: key("/a"), node: nil, number: 10_000)
        let outcome = Outcome(revision: Revision(44), verdict: .applied([partial]))
        let answer = try #require(api.answer("DELETE /v1/kv/a?recursive&batch", when: .outcome(outcome)))
        #expect(answer.status == 200)
        #expect(answer.text == #"{"deleted_count":10000,"more":true,"path":"/a","revision":44}"#)
        #expect(
            JSONDocument.decodeReply(PartialDeletionDocument.self, from: answer.body)
                == PartialDeletionDocument(path: "/a", revision: 44, deletedCount: 10_000))
        let last = api.answer(
            "DELETE /v1/kv/a?recursive&batch",
            when: EndpointFixture.applied(.deleted, EndpointFixture.node(), number: 3))
        #expect(last?.text.contains("more") == false)
    }

    @Test func `a directory has no value`() {
        #expect(api.ask("PUT /v1/kv/a?directory")?.operation == .put(PutOperation(key: key("/a"), value: nil)))
        guard case .createSequential(let create) = api.ask("POST /v1/kv/a?sequential=s&directory")?.operation else {
            Issue.record("no sequential node")
            return
        }
        #expect(create.value == nil)
        for line in ["PUT /v1/kv/a?directory", "POST /v1/kv/a?sequential=s&directory"] {
            #expect(api.answer(line, body: "v")?.problem?.code == .invalidRequest, "\(line)")
        }
        #expect(api.answer("GET /v1/kv/a?directory")?.problem?.code == .invalidRequest)
        #expect(api.ask("PUT /v1/kv/a?directory=false")?.operation == .put(PutOperation(key: key("/a"), value: [])))
    }

    @Test func `the root cannot be written`() {
        for method in ["PUT", "DELETE", "PATCH"] { #expect(api.answer("\(method) /v1/kv")?.status == 405) }
    }

    @Test func `a replayed write is marked as replayed`() throws {
        let replayed = try #require(
            api.answer(
                "PUT /v1/kv/a", body: "v",
                when: EndpointFixture.applied(.created, EndpointFixture.node(), revision: 17, replayed: true)))
        #expect(replayed.status == 201)
        #expect(replayed.header("idempotency-replayed") == "true")
        #expect(replayed.header("concord-revision") == "17")
    }

    @Test func `a replayed write omits the node after compaction`() throws {
        func omitted(_ line: String, _ body: String, _ result: ReplicaReply.Result) throws -> OmittedNodeDocument {
            let answer = try #require(api.answer(line, body: body, when: result))
            #expect(answer.header("idempotency-replayed") == "true")
            return try #require(JSONDocument.decodeReply(OmittedNodeDocument.self, from: answer.body))
        }
        let put = try omitted(
            "PUT /v1/kv/a", "v", EndpointFixture.applied(.created, nil, revision: 5, replayed: true, key: key("/a")))
        #expect(put == OmittedNodeDocument(path: "/a", revision: 5))
        #expect(put.valuesOmitted)
        let counter = try omitted(
            "PATCH /v1/kv/a", "{\"increment\":1}",
            EndpointFixture.applied(.replaced, nil, number: 8, replayed: true, key: key("/a")))
        #expect(counter.value == "8")
        let deletion = try omitted(
            "DELETE /v1/kv/a", "", EndpointFixture.applied(.deleted, nil, number: 3, replayed: true, key: key("/a")))
        #expect(deletion.deletedCount == 3)
        let created = api.answer(
            "POST /v1/kv/a?sequential=s", body: "v",
            when: EndpointFixture.applied(.created, nil, number: 1, replayed: true, key: key("/a/s1")))
        #expect(created?.header("location") == "/v1/kv/a/s1")
        #expect(created?.status == 201)
    }

    @Test(arguments: ["PUT /v1/kv/a", "POST /v1/kv/a?sequential=x", "PATCH /v1/kv/a"])
    func `a partial or compressed body is refused`(line: String) {
        let body = "{\"increment\":1}"
        #expect(api.answer(line, ["Content-Range: bytes 4-18/19"], body: body)?.status == 400)
        for coding in ["gzip", "identity, br", "identity\r\nContent-Encoding: gzip"] {
            let answer = api.answer(line, ["Content-Encoding: \(coding)"], body: body)
            #expect(answer?.status == 415 && answer?.header("accept-encoding") == "identity", "\(coding)")
        }
        #expect(api.ask(line, ["Content-Encoding: Identity"], body: body) != nil)
    }

    @Test func `a content coding is ignored when there is no body`() {
        #expect(api.ask("DELETE /v1/kv/a", ["Content-Encoding: gzip"]) != nil)
    }
}
