import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted
import ConcordSimulator
import Testing

@Suite struct AdmissionTests {
    @Test func `a token has one spare place for a large request`() {
        let cluster = ServedCluster { $0.serveEtcd() }
        let token = cluster.issueToken("bulky", Right(.kv, .write))
        cluster.gateway.limits.admittedBytesMax = 15_000
        for member in cluster.members { member.held = [.logWrites] }
        for _ in 0..<6 { cluster.dialHTTP(as: token).send("PUT /v1/kv/a " + String(repeating: "1", count: 5000)) }
        cluster.pass(10)
        #expect([cluster.gateway.admittedCount, cluster.gateway.queuedCount] == [4, 2])
    }

    @Test func `a token has places of its own while another's writes hold all that they share`() {
        let cluster = ServedCluster { $0.serveEtcd() }
        let (greedy, calm) = (
            cluster.issueToken("greedy", Right(.kv, .write)), cluster.issueToken("calm", Right(.kv, .write))
        )
        cluster.gateway.limits.admittedRequestsMax = 32
        for member in cluster.members { member.held = [.logWrites] }
        for _ in 0..<40 { cluster.dialHTTP(as: greedy).send("PUT /v1/kv/a 1") }
        cluster.pass(10)
        #expect([cluster.gateway.admittedCount, cluster.gateway.queuedCount] == [34, 6])
        for _ in 0..<5 { #expect(cluster.fetch("GET /v1/kv/a", token: calm).status == 404) }
        for member in cluster.members { member.held = [] }
        cluster.pass(10)
        #expect([cluster.gateway.admittedCount, cluster.gateway.queuedCount] == [0, 0])
    }
}
