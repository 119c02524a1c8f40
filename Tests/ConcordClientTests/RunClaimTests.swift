import ConcordClient
import Synchronization
import Testing

/// Scheduled runs whose requests or answers get lost.
@Suite struct RunClaimTests {
    let clock = ManualClock()
    let cluster: MemberTransport

    init() {
        cluster = clock.member()
    }

    private func run(ttl: Duration = .seconds(10)) async throws -> (
        result: Result<Int?, any Error>, runs: [RecordedRun.Result]
    ) {
        let client = try clock.client(of: cluster)
        let result = await clock.pass(
            until: Task { try await client.withLock("/job", oncePer: .day, ttl: ttl) { _ in 17 } })
        cluster.setFault(nil)
        await clock.pass(ttl * 2, step: ttl)
        return (result, try await client.runs(of: "/job").map(\.result))
    }

    @Test(arguments: ["POST /v1/schedules/job", "PATCH /v1/schedules/job"])
    func `a lost answer is pursued beyond the timeout of a call, and the job runs once`(line: String) async throws {
        let left = Mutex(12)
        cluster.setFault { request in
            left.withLock { left in
                guard request.line == line, left > 0 else { return nil }
                left -= 1
                return .answerLost
            }
        }
        let (result, runs) = try await run()
        #expect(try result.get() == 17 && runs == [.succeeded] && cluster.count(line) == 13)
    }

    @Test func `a start whose answer is lost is pursued through a refusal`() async throws {
        let count = Mutex(0)
        cluster.setFault { request in
            guard request.line == "POST /v1/schedules/job" else { return nil }
            return count.withLock { count in
                count += 1
                return count == 1 ? .answerLost : count <= 3 ? .answer(.problem(401, "unauthenticated")) : nil
            }
        }
        let (result, runs) = try await run()
        #expect(try result.get() == 17 && runs == [.succeeded])
    }

    @Test func `a start whose outcome stays unknown is an error and not a skip`() async throws {
        let hasAsked = Mutex(false)
        cluster.setFault { request in
            hasAsked.withLock { hasAsked in
                if hasAsked { return .lost }
                hasAsked = request.line == "POST /v1/schedules/job"
                return hasAsked ? .answerLost : nil
            }
        }
        let (result, runs) = try await run()
        let error = #expect(throws: ConcordError.self) { try result.get() }
        #expect(error?.outcomeUnknown == true && error?.bodyOutcome == nil && runs == [.lost])
    }

    @Test func `a result that cannot be recorded ends the scope like a lost lease`() async throws {
        cluster.setFault { $0.method == "PATCH" ? .answer(.problem(403, "forbidden")) : nil }
        let (result, runs) = try await run()
        let error = #expect(throws: ConcordError.self) { try result.get() }
        #expect(
            error?.code == .leaseExpired && error?.detail.contains("could not be recorded") == true && runs == [.lost])
        guard case .returned = error?.bodyOutcome else { throw try #require(error) }
    }

    @Test func `a start that needs a higher feature level runs nothing`() async throws {
        let reply = TransportReply.problem(409, "conflict", retryable: true)
        cluster.setFault { $0.line == "POST /v1/schedules/job" ? .answer(reply) : nil }
        let (result, runs) = try await run()
        let error = #expect(throws: ConcordError.self) { try result.get() }
        #expect(error?.code == .conflict && error?.outcomeUnknown == false && runs.isEmpty)
    }
}
