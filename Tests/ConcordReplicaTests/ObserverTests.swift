import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

@Suite struct ObserverTests {
    private func cluster(snapshots: SnapshotSettings = SnapshotSettings()) -> SiteCluster {
        let cluster = SiteCluster(places: [0, 0, 0, 0, 0], snapshots: snapshots)
        cluster.assign(observers: [3, 4])
        #expect(cluster.roles == [.voter, .voter, .voter, .observer, .observer])
        return cluster
    }

    @Test func `observers forward writes, count for no quorum, and get only what is committed`() {
        let cluster = cluster()
        cluster.unreachable = [2, 4]
        #expect(cluster.put(at: 3).reply?.revision == Revision(1))
        cluster.unreachable = [1, 2]
        let (term, last) = (cluster.term, cluster.lastIndex)
        let call = cluster.put(at: 3)
        cluster.run(3000)
        #expect(call.reply == nil && cluster.lastIndex > last && cluster.members[3].replica.lastIndex.rawValue == last)
        #expect(cluster.members.allSatisfy { !$0.replica.isLeader && $0.status.termNumber == term })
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

    @Test func `an observer gets its vote only while it keeps up, and a cancel leaves it as it was`() {
        let cluster = cluster()
        cluster.members[3].held = [.logWrites]
        cluster.put()
        cluster.run(1000)
        cluster.assign(voters: [3], priorities: [70])
        #expect(cluster.state.members.change != nil && cluster.roles[3] == .observer)
        cluster.apply(.cancelMemberChange)
        #expect(cluster.state.members.change == nil && cluster.state.members.members[0].priority == 50)
        cluster.members[3].held = []
        cluster.assign(voters: [3])
        #expect(cluster.roles == [.voter, .voter, .voter, .voter, .observer])
    }

    @Test(arguments: [2, 3]) func `a slow snapshot holds the log for a voter, but not for an observer`(slow: Int) {
        let cluster = cluster(snapshots: SnapshotSettings(logBytes: 20_000))
        func writeSnapshots(_ count: Int) {
            for _ in 0..<count {
                let newest = cluster.members[0].snapshots.last
                for _ in 0..<500 where cluster.members[0].snapshots.last == newest { cluster.put(bytes: 2000) }
            }
        }
        cluster.unreachable = [slow]
        writeSnapshots(2)
        cluster.unreachable = []
        cluster.members[slow].held = [.snapshots]
        cluster.run(3000)
        let sent = cluster.members[0].snapshots.last ?? 0
        writeSnapshots(2)
        #expect((cluster.members[0].log.released.index.rawValue > sent) == (slow == 3))
        cluster.members[slow].held = []
        cluster.run(5000)
        #expect(cluster.members[slow].status.stateHash == cluster.state.stateHash)
    }

    @Test(arguments: [2, 3]) func `a full link paces writes for a voter, but not for an observer`(slow: Int) {
        let cluster = cluster()
        func fill(_ links: [Int]) {
            cluster.members[0].inputs.append(
                .peerBacklogs(links.map { .init(peer: cluster.members[$0].id, lane: .log) }))
        }
        fill([1, 2, 3])
        cluster.run(500)
        fill([slow])
        #expect((cluster.put().reply != nil) == (slow == 3))
    }

    @Test func `a small observer limits nobody, and stops when the data outgrows it`() {
        let cluster = cluster()
        cluster.machines[3].flags = .hasMemoryLimit
        cluster.machines[3].memoryBytes = 48 << 20
        cluster.run(2000)
        #expect(cluster.members[3].halt == nil && cluster.state.room == .unlimited)
        for number in 0...cluster.machines[3].observerRoom / 1_000_000 { cluster.put("/\(number)", bytes: 1_000_000) }
        cluster.run(1000)
        let needed = Vitals.memory(forRoom: cluster.state.weight + cluster.state.historyBytes)
        #expect(cluster.members.map(\.halt) == [nil, nil, nil, .observerTooSmall(neededBytes: needed), nil])
    }

    @Test(arguments: [true, false]) func `an observer that has just died, or has a full disk, gets no vote`(
        isDead: Bool
    ) {
        let cluster = cluster()
        cluster.members[3].inputs.append(.diskSpace(isFull: !isDead))
        cluster.run(1000)
        cluster.unreachable = isDead ? [3] : []
        cluster.assign(voters: [3])
        #expect(cluster.roles[3] == .observer)
    }

    @Test func `a configuration has only the roles that older builds can read`() {
        let configuration = Configuration(members: [.init(id: MemberID(1), name: "d", peerAddress: "", role: .observer)]
        )
        #expect(configuration.payload.suffix(11) == [2, 2, 0, 0, 0, 0x7E, 0x64, 0, 0, 0, 0])
        #expect(Configuration(payload: configuration.payload) == configuration)
    }

    @Test func `roles and priorities are refused below their feature level`() {
        let cluster = SiteCluster(places: [0, 0, 0], level: 5)
        let last = cluster.lastIndex
        cluster.assign(observers: [2])
        cluster.assign(priorities: [0])
        #expect(cluster.lastIndex == last)
    }
}
