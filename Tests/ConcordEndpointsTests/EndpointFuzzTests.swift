import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState
import Testing

/// Mutated requests must never trap, and each complete one must get exactly one well-formed response.
@Suite struct EndpointFuzzTests {
    private let api = EndpointFixture()
    private static let lines = [
        "GET /v1/kv/a?children&limit=3", "GET /v1/kv/a?raw&revision=5", "PUT /v1/kv/a/b?parents",
        "DELETE /v1/kv/a?recursive&batch",
        "POST /v1/kv/a?sequential=s-", "PATCH /v1/kv/a", "GET /v1/cluster", "PUT /v1/cluster/settings",
        "GET /v1/status", "HEAD /v1/kv/a",
    ]
    private static let headers = [
        "If-Match: \"1\", W/\"2\"", "If-None-Match: *", "Idempotency-Key: k", "Origin: http://h",
        "Concord-Fencing-Token: 1",
        "Concord-Client: 0123456789abcdef0123456789abcdef; seq=2; done=1", "Connection: close",
    ]
    private static let words = [
        "/", "%2e", "%", "%C3", "..", "&", "=", "?", "raw", "children", "\"", ",", "*", "1", "9999999999999999999", "ü",
        "next=",
        "limit=", "timeout=1s", "{\"increment\":1}", "{", "W/", ";", "[::1]",
    ]

    @Test func `a mutated request gets exactly one well-formed response`() {
        var decided = 0
        for seed in 1...Sweep.scaled(UInt64(15_000)) {
            var random = SeededRandom(seed: seed)
            func pick(_ from: [String]) -> String { from[Int(random.below(UInt64(from.count)))] }
            var headers: [String] = []
            for _ in 0..<random.below(3) { headers.append(pick(EndpointFuzzTests.headers)) }
            let body =
                random.chance(percent: 50)
                ? "" : pick(["{\"increment\":1}", "{\"settings\":{\"clients_max\":5}}", "v", "{"])
            var bytes = [UInt8](EndpointFixture.text(pick(EndpointFuzzTests.lines), headers, body: body).utf8)
            for _ in 0..<random.below(4) {
                let at = Int(random.below(UInt64(bytes.count)))
                switch random.below(3) {
                case 0: bytes[at] = UInt8(0x21 + random.below(0x5E))
                case 1: bytes.remove(at: at)
                default: bytes.insert(contentsOf: pick(EndpointFuzzTests.words).utf8, at: at)
                }
            }
            decided += answers(bytes, seed: seed)
        }
        #expect(decided > Sweep.scaled(5000), "too few mutations left a complete request")
    }

    private func answers(_ bytes: [UInt8], seed: UInt64) -> Int {
        var parser = HTTPRequestParser()
        var input = ByteQueue()
        input.append(bytes)
        var output = ByteQueue()
        var isHead = false
        switch parser.parse(&input) {
        case .needMore, .sendContinue: return 0
        case .failed(let failure): api.endpoints.write(failure, localMember: api.localMember, into: &output)
        case .request(let request):
            isHead = request.method == .head
            switch api.endpoints.decide(request, localMember: api.localMember) {
            case .respond(let reply): api.endpoints.write(reply, localMember: api.localMember, into: &output)
            case .submit(let body, _, let pending):
                let reply = ReplicaReply(id: RequestID(1), result: result(body), revision: Revision(9), epoch: Epoch(1))
                api.endpoints.write(reply, for: pending, localMember: api.localMember, into: &output)
            }
        }
        let answer = EndpointFixture.read(output, isResponseToHead: isHead)
        #expect(answer != nil, "seed \(seed)")
        #expect(answer?.status != 500, "seed \(seed)")
        return 1
    }

    private func result(_ body: ReplicaRequest.Body) -> ReplicaReply.Result {
        var state = StateMachine()
        _ = state.apply(Command(operation: .put(PutOperation(key: key("/a/b"), value: [], createsParents: true))))
        return switch body {
        case .write(let operation, _, _): .outcome(state.apply(Command(operation: operation)))
        case .read(let query, _, _), .poll(let query, _, _, _, _): .answer(state.answer(query))
        default: .failed(.timeout)
        }
    }
}
