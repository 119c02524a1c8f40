import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import Testing

@Suite struct BackupTests {
    private let api = EndpointFixture()

    /// Returns the requested consistency and minimum revision, or `nil` if no backup request is submitted.
    private func asked(_ line: String) -> (ReadConsistency, UInt64)? {
        guard case .backup(let consistency, let minimum)? = api.ask(line)?.body else { return nil }
        return (consistency, minimum.rawValue)
    }

    @Test func `a backup accepts the consistency and timeout options of a read`() {
        #expect(asked("GET /v1/snapshot").map { $0 == (.linearizable, 0) } == true)
        #expect(asked("HEAD /v1/snapshot").map { $0 == (.linearizable, 0) } == true)
        #expect(asked("GET /v1/snapshot?consistency=local&min_revision=70").map { $0 == (.local, 70) } == true)
        #expect(api.ask("GET /v1/snapshot?timeout=250ms")?.timeoutMilliseconds == 250)
    }

    @Test func `invalid backup requests are refused`() {
        #expect(api.answer("GET /v1/snapshot?revision=3")?.status == 400)
        #expect(api.answer("GET /v1/snapshot?raw")?.status == 400)
        #expect(api.answer("GET /v1/snapshot", body: "x")?.status == 400)
        #expect(api.answer("GET /v1/snapshots")?.status == 404)
        #expect(api.answer("POST /v1/snapshot")?.header("allow") == "GET, HEAD")
    }
}
