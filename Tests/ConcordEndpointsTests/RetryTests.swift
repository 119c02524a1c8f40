import ConcordAPI
import ConcordModel
import ConcordReplica
import Testing

@Suite struct RetryTests {
    private let api = EndpointFixture()
    private let client = "0123456789abcdef0123456789abcdef"
    private let writes = [
        ("PUT /v1/kv/a", "v"), ("DELETE /v1/kv/a", ""), ("PATCH /v1/kv/a", "{\"increment\":1}"),
        ("POST /v1/kv/a?sequential=s", "v"), ("PUT /v1/cluster/settings", "{\"settings\":{\"clients_max\":5}}"),
    ]

    @Test func `writes accept a Concord-Client header`() {
        let call = ClientRequestID(client: 0x0123_4567_89AB_CDEF_0123_4567_89AB_CDEF, sequence: 7, done: 5)
        for (line, body) in writes {
            for value in [
                "\(client); seq=7; done=5", "\(client);seq=7;done=5", "\(client.uppercased()) ;  seq=7 ; done=5",
            ] {
                #expect(api.ask(line, ["Concord-Client: \(value)"], body: body)?.retry == .client(call), "\(value)")
            }
        }
        #expect(api.ask("DELETE /v1/kv/a", ["Concord-Client: \(client); seq=1; done=0"]) != nil)
    }

    @Test func `an idempotency key has 1 to 128 visible ASCII characters`() {
        func answer(_ key: String) -> Int? { api.answer("DELETE /v1/kv/a", ["Idempotency-Key: \(key)"])?.status }
        #expect(answer(String(repeating: "k", count: 128)) == nil)
        #expect(answer(String(repeating: "k", count: 129)) == 400)
        #expect(answer("") == 400)
        #expect(answer("a b") == 400)
        #expect(answer("ü") == 400)
        #expect(answer("!~\"',;") == nil)
        #expect(api.answer("DELETE /v1/kv/a", ["Idempotency-Key: a", "Idempotency-Key: a"])?.status == 400)
    }

    @Test func `a malformed Concord-Client header is refused`() {
        for value in [
            "", "\(client)", "\(client); seq=1", "\(client); done=0; seq=1", "\(client.dropLast()); seq=1; done=0",
            "\(client)0; seq=1; done=0", "\(client); seq=0; done=0", "\(client); seq=1; done=1",
            "\(client); seq=1; done=2",
            "\(client); seq=-1; done=0", "\(client); seq=1; done=0; x=1", "\(client); seq=1; done=0;",
            "\(client); seq=1;",
            "\(client); seq=9007199254740992; done=0", "\(client); seq=99999999999999999999999; done=0",
            "\(client), seq=1, done=0",
            "g\(client.dropFirst()); seq=1; done=0", "\(client); Seq=1; done=0", "\(client); seq=1x; done=0",
            "\(client); seq=; done=",
        ] {
            #expect(
                api.answer("DELETE /v1/kv/a", ["Concord-Client: \(value)"])?.problem?.code == .invalidRequest,
                "\(value)")
        }
        let twice = Array(repeating: "Concord-Client: \(client); seq=1; done=0", count: 2)
        #expect(api.answer("DELETE /v1/kv/a", twice)?.status == 400)
        #expect(api.answer("DELETE /v1/kv/a", ["Idempotency-Key: a", twice[0]])?.status == 400)
    }
}
