import ConcordAPI
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct LeadershipTests {
    private let api = EndpointFixture()

    private func target(_ body: String) -> String?? {
        guard case .transferLeadership(let target)? = api.ask("POST /v1/cluster/leader", body: body)?.body else {
            return .none
        }
        return .some(target)
    }

    @Test func `the transfer target is an id, a name or omitted`() {
        let id = "0123456789abcdef0123456789abcdef"
        #expect(target("{\"to\":\"\(id)\"}") == .some(.some(id)))
        #expect(target(#"{"to":"b"}"#) == .some(.some("b")))
        #expect(target("{}") == .some(.none))
        #expect(target("") == .some(.none))
        #expect(api.ask("POST /v1/cluster/leader?timeout=250ms")?.timeoutMilliseconds == 250)
    }

    @Test(arguments: [
        #"{"to":null}"#, #"{"to":5}"#, #"{"to":""}"#, #"{"to":"a","to":"b"}"#, #"{"from":"a"}"#, #"{"to":"a"} x"#,
        "null",
        "[]", "b", "{",
    ])
    func `a malformed transfer body is refused`(body: String) {
        #expect(api.answer("POST /v1/cluster/leader", body: body)?.problem?.code == .invalidRequest)
    }

    @Test func `a transfer refuses preconditions, unknown parameters and other methods`() {
        #expect(api.answer("POST /v1/cluster/leader", ["If-Match: *"])?.status == 400)
        #expect(api.answer("POST /v1/cluster/leader?to=b")?.status == 400)
        #expect(api.answer("GET /v1/cluster/leader")?.status == 405)
        #expect(api.answer("GET /v1/cluster/leader")?.header("allow") == "POST")
    }

    @Test func `the response identifies the new leader`() throws {
        let view = LeaderView(id: MemberID(2), name: "two", clientURL: "http://127.0.0.1:7410", term: Term(9))
        let answer = try #require(api.answer("POST /v1/cluster/leader", when: .leader(view)))
        #expect(answer.status == 200)
        #expect(
            answer.text
                == #"{"epoch":9,"leader":{"client_url":"http://127.0.0.1:7410","#
                + #""id":"00000000000000000000000000000002","name":"two"}}"#)
        let unmet = LeaderView(id: MemberID(2), name: "two", clientURL: nil, term: Term(9))
        let other = try #require(api.answer("POST /v1/cluster/leader", when: .leader(unmet)))
        #expect(JSONDocument.decodeReply(LeaderDocument.self, from: other.body)?.leader.clientURL == nil)
    }
}
