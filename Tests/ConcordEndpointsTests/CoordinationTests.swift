import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import Testing

/// Tests request parsing for leases, locks, guards and services.
@Suite struct CoordinationTests {
    private let api = EndpointFixture()
    private let id = "00000000000003e8"

    @Test func `fencing tokens are validated and attached to a write`() throws {
        let header = "Concord-Fencing-Token: 500; lock=\"/x\", 7;lock=\"/y%22\""
        guard case .write(_, _, let tokens) = try #require(api.ask("PUT /v1/kv/a", [header], body: "v")).body else {
            return #expect(Bool(false))
        }
        #expect(
            tokens == [
                LockToken(lock: key("/x"), token: Revision(500)), LockToken(lock: key("/y\""), token: Revision(7)),
            ])
        for wrong in ["500", "x; lock=\"/x\"", "500; lock=/x", "500; lock=\"x\"", "", "-1; lock=\"/x\"", "5; lock="] {
            let answer = try #require(api.answer("PUT /v1/kv/a", ["Concord-Fencing-Token: \(wrong)"], body: "v"))
            #expect(answer.status == 400, "\(wrong)")
        }
    }

    @Test func `a claim's wait is added to its timeout`() {
        #expect(api.ask("POST /v1/locks/a", body: #"{"lease":"\#(id)","wait":"30s"}"#)?.timeoutMilliseconds == 35_000)
    }

    @Test func `an encoded slash separates the components of a path, but is refused in a name`() throws {
        for prefix in ["GET /v1/kv", "GET /v1/locks", "GET /v1/guards"] {
            let query = try #require(api.ask("\(prefix)/a%2Fb")?.query)
            #expect(query == api.ask("\(prefix)/a/b")?.query)
        }
        #expect(api.answer("GET /v1/services/a%2Fb")?.problem?.code == .invalidPath)
        #expect(api.answer("DELETE /v1/services/a/b%2Fc?lease=\(id)")?.problem?.code == .invalidPath)
    }
}
