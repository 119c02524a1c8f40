import ConcordAPI
import ConcordModel
import ConcordReplica
import Testing

/// Tests how refusals and failures are reported across endpoints.
@Suite struct RefusalTests {
    private let api = EndpointFixture()
    private let writes = [
        ("PUT /v1/kv/a", "v"), ("DELETE /v1/kv/a", ""), ("PATCH /v1/kv/a", "{\"increment\":1}"),
        ("POST /v1/kv/a?sequential=s", "v"), ("PUT /v1/cluster/settings", "{\"settings\":{\"clients_max\":5}}"),
    ]

    @Test func `a limit that is no setting is named, and a hidden key is not`() throws {
        let registration = #"{"lease":"0000000000000001","address":"10.0.0.1","port":80}"#
        let cases: [(String, String, UInt64, String)] = [
            ("PUT /v1/kv/a?lease=0000000000000001", "v", 10_000, "a lease owns at most 10000"),
            ("PUT /v1/services/s/i", registration, 10_000, "a lease owns at most 10000"),
            ("PUT /v1/services/s/i", registration, 20_000, "at most 20000 service instances"),
            ("POST /v1/leases", #"{"ttl":"10s"}"#, 100_000, "at most 100000 leases"),
            ("POST /v1/topics/t", "m", 10_000, "at most 10000 topics"),
        ]
        for (line, body, limit, detail) in cases {
            let refusal = Refusal(.limitExceeded, key: key("services/s/i"), number: limit)
            let problem = try #require(api.answer(line, body: body, when: EndpointFixture.refused(refusal))?.problem)
            #expect(problem.detail.contains(detail) && problem.path != "services/s/i", "\(line)")
        }
    }

    @Test func `an increment of other text says what a counter is`() {
        let refusal = EndpointFixture.refused(Refusal(.conflict, key: key("/n")))
        let problem = api.answer("PATCH /v1/kv/n", body: #"{"increment":1}"#, when: refusal)?.problem
        #expect(problem?.detail.contains("decimal 64-bit number") == true)
    }

    private let table: [(RefusalCode, Int, ErrorCode)] = [
        (.unauthenticated, 401, .unauthenticated), (.forbidden, 403, .forbidden), (.accessRule, 403, .forbidden),
        (.notFound, 404, .notFound), (.parentNotFound, 404, .parentNotFound), (.notEmpty, 409, .notEmpty),
        (.revisionMismatch, 412, .revisionMismatch), (.alreadyExists, 412, .alreadyExists),
        (.limitExceeded, 429, .limitExceeded), (.overloaded, 429, .overloaded),
        (.idempotencyConflict, 422, .idempotencyConflict), (.clientExpired, 410, .clientExpired),
        (.conflict, 409, .conflict), (.noSpace, 507, .noSpace), (.tooLarge, 413, .tooLarge),
        (.invalidRequest, 400, .invalidRequest), (.superseded, 504, .timeout), (.otherTerm, 500, .internal),
        (.memberChangeUnderWay, 409, .conflict), (.memberKnown, 409, .conflict), (.memberNotFound, 404, .notFound),
        (.noVoterLeft, 409, .conflict), (.noMemberChange, 409, .conflict),
        (.memberChangeNotCancellable, 409, .conflict),
        (.featureLevelTooLow, 409, .conflict), (.memberInfoOutdated, 500, .internal), (.etcdRule, 500, .internal),
        (.overQuota, 507, .noSpace),
        (.leaseExpired, 410, .leaseExpired), (.leaseNotFound, 404, .leaseNotFound), (.lockHeld, 409, .lockHeld),
        (.lockNotClaimed, 404, .notFound), (.guarded, 403, .guarded), (.staleToken, 409, .staleToken),
        (.ownerNotSpecified, 409, .conflict), (.ownedByNewerLease, 409, .conflict),
        (.parentIsEphemeral, 409, .conflict), (.sessionMoved, 409, .conflict), (.serviceRule, 409, .conflict),
        (.clocksDisagree, 409, .conflict), (.runInFuture, 409, .conflict), (.runInProgress, 409, .conflict),
        (.namedRunRule, 409, .conflict), (.moveRule, 403, .guarded),
        (.readsTooLarge, 429, .limitExceeded), (.tooMuchWork, 429, .limitExceeded), (.messageTooLarge, 413, .tooLarge),
    ]

    @Test func `each refusal maps to a status and an error code`() throws {
        #expect(table.count == RefusalCode.allCases.count)
        for (code, status, word) in table {
            for (line, body) in writes {
                let refusal = Refusal(code, key: key("/a"))
                let answer = try #require(api.answer(line, body: body, when: EndpointFixture.refused(refusal)))
                let problem = try #require(answer.problem, "\(code) at \(line)")
                #expect(answer.status == status, "\(code) at \(line)")
                #expect(problem.code == word, "\(code) at \(line)")
                #expect(problem.status == status)
                if status == 409 { #expect(problem.retryable == (code == .featureLevelTooLow), "\(code) at \(line)") }
                #expect(!problem.detail.isEmpty)
                #expect(answer.header("content-type") == "application/problem+json")
                #expect(answer.header("concord-revision") == "71")
            }
        }
    }
}
