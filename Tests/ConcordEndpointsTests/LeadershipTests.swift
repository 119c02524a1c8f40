import ConcordAPI
import Testing

@Suite struct LeadershipTests {
    private let api = EndpointFixture()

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
}
