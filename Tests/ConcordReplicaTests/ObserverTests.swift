import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

@Suite struct ObserverTests {
    private func cluster() -> SiteCluster {
        let cluster = SiteCluster(places: [0, 0, 0, 0, 0])
        cluster.assign(observers: [3, 4])
        #expect(cluster.roles == [.voter, .voter, .voter, .observer, .observer])
        return cluster
    }

    @Test func `the voters' reads send an observer nothing but its heartbeats`() {
        let cluster = cluster()
        var count = 0
        cluster.loses = { _, to, message in
            if to == 3, case .raft = message { count += 1 }
            return false
        }
        for _ in 0..<100 {
            cluster.scripted.send(.cluster, to: cluster.members[0])
            cluster.run(10)
        }
        #expect((20...22).contains(count))
    }

    @Test func `a configuration has only the roles that older builds can read`() {
        let configuration = Configuration(members: [.init(id: MemberID(1), name: "d", peerAddress: "", role: .observer)]
        )
        #expect(configuration.payload.suffix(11) == [2, 2, 0, 0, 0, 0x7E, 0x64, 0, 0, 0, 0])
        #expect(Configuration(payload: configuration.payload) == configuration)
    }
}
