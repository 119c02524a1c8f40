import ConcordAPI
import ConcordClient
import Testing

/// The member refuses every request that has a retry id.
@Suite(OneThread()) struct FullRetryTableTests {
    private let clock = ManualClock()

    /// - Returns: the error, and the number of attempts without an id.
    private func send(_ line: String, thenGetting fault: MemberTransport.Fault) async throws
        -> (error: ConcordError?, count: Int)
    {
        let body = JSONDocument.encode(
            Problem(.overloaded, Problem.fullRetryTableDetail, retryAfterMilliseconds: 60_000))
        let cluster = clock.member()
        cluster.setFault { $0.hasID ? .answer(TransportReply(status: 429, headers: [], body: body)) : fault }
        let client = try clock.client(of: cluster)
        let words = line.split(separator: " ").map(String.init)
        let call = Task { () -> ConcordError? in
            do throws(ConcordError) {
                _ = try await client.send(TransportRequest(method: words[0], target: words[1]))
                return nil
            } catch {
                return error
            }
        }
        await clock.pass(.seconds(40))
        return (await call.value, cluster.requests.count { !$0.hasID })
    }

    @Test(arguments: [
        "PUT /v1/cluster/settings", "DELETE /v1/auth/tokens/a", "DELETE /v1/leases/1", "DELETE /v1/locks/a",
    ])
    func `administration and releases go without an id, and then only once`(line: String) async throws {
        let served = try await send(line, thenGetting: .answer(TransportReply(status: 200, headers: [], body: [])))
        #expect(served.error == nil && served.count == 1)
        let lost = try await send(line, thenGetting: .failure(.timedOut))
        #expect(lost.error?.outcomeUnknown == true && lost.count == 1)
    }

    @Test func `any other write keeps its id`() async throws {
        let refused = try await send("PUT /v1/kv/a", thenGetting: .lost)
        #expect(refused.error?.code == .overloaded && refused.count == 0)
    }
}

extension MemberTransport.Request {
    fileprivate var hasID: Bool { sent.headers.contains { $0.name == "Concord-Client" } }
}
