import ConcordBytes
import ConcordModel
import ConcordReplica

/// The reason why a round could not be measured.
package struct DistanceFailure: Error, CustomStringConvertible {
    package let description: String
}

/// The latencies of one new cluster, in microseconds of virtual time, as one client sees them.
package struct DistanceRound: Equatable, Sendable {
    /// The requests of each kind in a round. More rounds tell more than longer ones, because each has its own leader.
    package static let requestsCount = 5
    package static let retryPause = DistanceCluster.retryPause

    /// The member that won the first election.
    package let leader: Int
    package private(set) var leaderWrites: [UInt64] = []
    package private(set) var followerWrites: [UInt64] = []
    package private(set) var leaderReads: [UInt64] = []
    package private(set) var followerReads: [UInt64] = []
    /// The time from the death of the leader's process until a write at a follower has succeeded.
    package private(set) var failoverAfterKill: UInt64 = 0
    /// The same for a leader that falls silent without closing its connections.
    package private(set) var failoverAfterCut: UInt64 = 0

    /// Runs a round. The same arguments always give the same result.
    package init(_ layout: DistanceLayout, membersCount: Int, seed: UInt64) throws(DistanceFailure) {
        precondition(membersCount >= 3, "a cluster of fewer than three members cannot fail over")
        var random = SeededRandom(seed: seed)
        var cluster = DistanceCluster(layout, membersCount: membersCount, seed: random.next())
        let leader = try cluster.awaitLeader()
        self.leader = leader
        let key = Key(text: "/key")
        let write = ReplicaRequest.Body.write(.put(PutOperation(key: key, value: [1])), .none)
        let read = ReplicaRequest.Body.read(.node(NodeQuery(key: key)), .linearizable, minimum: .zero)

        func anyFollower() -> Int { (leader + 1 + Int(random.below(UInt64(membersCount - 1)))) % membersCount }
        // Requests and faults come at any moment between two heartbeats.
        func pause() { cluster.pass(random.below(layout.heartbeatMilliseconds * 1000)) }
        func time(_ body: ReplicaRequest.Body, at member: Int) throws(DistanceFailure) -> UInt64 {
            pause()
            return try cluster.time(body, at: member)
        }

        for _ in 0..<DistanceRound.requestsCount {
            leaderWrites.append(try time(write, at: leader))
            followerWrites.append(try time(write, at: anyFollower()))
            leaderReads.append(try time(read, at: leader))
            followerReads.append(try time(read, at: anyFollower()))
        }
        guard try cluster.awaitLeader() == leader else {
            throw DistanceFailure(description: "the leader changed without a fault")
        }

        pause()
        var killed = cluster.copy()
        killed.kill(leader)
        failoverAfterKill = try killed.time(write, at: anyFollower())
        cluster.cutOff(leader)
        failoverAfterCut = try cluster.time(write, at: anyFollower())
    }
}
