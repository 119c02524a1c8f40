import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import Testing

/// Tests the headers common to all responses, including errors.
@Suite struct HeaderTests {
    private func check(_ answer: ParsedResponse?) {
        #expect(answer?.header("concord-revision") == "70")
        #expect(answer?.header("concord-epoch") == "4")
        #expect(answer?.header("concord-member") == "one")
        #expect(answer?.header("concord-leader") == "http://127.0.0.1:7400")
        #expect(answer?.header("cache-control") == "no-store")
    }

    @Test func `a malformed request gets an error and closes the connection`() {
        let api = EndpointFixture()
        for failure in HTTPParseFailure.allCases {
            var output = ByteQueue()
            api.endpoints.write(failure, localMember: api.localMember, into: &output)
            let answer = EndpointFixture.read(output)
            check(answer)
            #expect(answer?.status == failure.status)
            #expect(answer?.keepAlive == false)
            #expect(answer?.header("connection") == "close")
            #expect(answer?.problem?.status == failure.status)
            #expect(answer?.header("content-type") == "application/problem+json")
        }
    }

    @Test func `a member name cannot inject a header`() {
        var api = EndpointFixture()
        api.localMember = LocalMember(status: EndpointFixture.status(name: "one\r\nX-Evil: 1"), readiness: .ready)
        let answer = api.answer("GET /livez")
        #expect(answer?.header("x-evil") == nil)
        #expect(answer?.header("concord-member") == "one??X-Evil: 1")
    }

    @Test func `the Date header follows the wall clock`() {
        var api = EndpointFixture()
        let times: [(UInt64, String)] = [
            (784_111_777_000, "Sun, 06 Nov 1994 08:49:37 GMT"), (1_709_251_199_999, "Thu, 29 Feb 2024 23:59:59 GMT"),
            (1_709_251_200_000, "Fri, 01 Mar 2024 00:00:00 GMT"), (0, "Thu, 01 Jan 1970 00:00:00 GMT"),
        ]
        for (milliseconds, text) in times {
            api.localMember.setClock(wallMilliseconds: milliseconds)
            #expect(api.answer("GET /livez")?.header("date") == text)
        }
    }

    @Test func `a request for etcd's gateway is told which flag is missing`() {
        let body = EndpointFixture().answer("POST /v3/kv/range")?.body ?? []
        #expect(String(decoding: body, as: UTF8.self).contains("start concordd with --etcd"))
    }
}
