import ConcordRaft
import ConcordReplica
import ConcordStorage
import Testing

/// Members whose process stands still. T is the election timeout, 250 ms.
@Suite struct StallTests {
    private func statuses(_ cluster: MemberHarness) -> [RaftStatus] {
        cluster.replicas.map { $0.status.raftStatus }
    }

    @Test func `stalls of the whole cluster cause no election`() {
        let cluster = MemberHarness(members: 3)
        _ = cluster.elect()
        let before = statuses(cluster)
        for milliseconds: UInt64 in [600, 60_000, 600] {
            cluster.now += milliseconds
            cluster.pass(300)
            #expect(statuses(cluster) == before)
        }
    }

    @Test func `isolated members give up their leader within T of resuming, even if they stall again`() {
        let cluster = MemberHarness(members: 3)
        _ = cluster.elect()
        let before = statuses(cluster)
        cluster.unreachable = [0, 1, 2]
        cluster.now += 600
        cluster.pass(1)
        #expect(statuses(cluster) == before)
        cluster.now += 249
        cluster.pass(1)
        let leaders = statuses(cluster).compactMap(\.leader)
        #expect(leaders.isEmpty)
    }

    @Test func `a leader with a long heartbeat interval survives a stall just after a heartbeat`() {
        #expect(roles(afterTurnsAt: [200], heartbeatMilliseconds: 100) == [.leader])
    }

    @Test func `a leader whose slow turns add up to T gets one extension`() {
        #expect(roles(afterTurnsAt: [150, 230, 480], heartbeatMilliseconds: 50) == [.leader, .leader, .follower])
    }

    /// Heartbeats leave late in a slow turn, so their answers just miss the next one.
    @Test(arguments: [[130], [100, 100, 55]] as [[UInt64]])
    func `a leader whose turns stay slow keeps its office while its followers answer`(turnsMilliseconds: [UInt64]) {
        let cluster = MemberHarness(members: 3)
        let leader = cluster.elect()
        cluster.pass(100)
        let before = statuses(cluster)
        var (sent, arrived): ([ReplicaInput], [ReplicaInput]) = ([], [])
        let ids = cluster.replicas.map(\.record.id)
        cluster.intercept = { sender, receiver, message in
            guard receiver == leader else { return message }
            sent.append(.peerMessage(from: ids[sender], message))
            return nil
        }
        for milliseconds in repeatElement(turnsMilliseconds, count: 20).joined() {
            cluster.now += milliseconds
            for member in 0..<3 { cluster.replicas[member].step(.tick(now: cluster.now, wallMilliseconds: 1)) }
            for input in arrived { cluster.replicas[leader].step(input) }
            (sent, arrived) = ([], sent)
            cluster.settle()
        }
        #expect(statuses(cluster) == before)
    }

    /// - Parameter times: in milliseconds since a heartbeat. The leader reads no answers from then on.
    private func roles(afterTurnsAt times: [UInt64], heartbeatMilliseconds: UInt64) -> [Role] {
        let cluster = MemberHarness(members: 3, raft: RaftSettings(heartbeatMilliseconds: heartbeatMilliseconds))
        let elected = cluster.elect()
        var leader = cluster.replicas[elected]
        var now = cluster.now
        var hasSentHeartbeat = false
        while !hasSentHeartbeat {
            now += 1
            leader.step(.tick(now: now, wallMilliseconds: 1))
            hasSentHeartbeat = leader.takeEffects().messages.contains {
                if case .raft = $0.message { true } else { false }
            }
        }
        return times.map { time in
            leader.step(.tick(now: now + time, wallMilliseconds: 1))
            _ = leader.takeEffects()
            return leader.status.raftStatus.role
        }
    }
}
