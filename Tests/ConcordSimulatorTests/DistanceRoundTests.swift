import ConcordSimulator
import Testing

@Suite struct DistanceRoundTests {
    @Test(arguments: DistanceLayout.all, [3, 5])
    func `requests take one round trip to the nearest quorum, and a silent leader an election timeout`(
        layout: DistanceLayout, membersCount: Int
    ) throws {
        let round = try DistanceRound(layout, membersCount: membersCount, seed: 1)
        let followers = (0..<membersCount).filter { $0 != round.leader }
        let trips = followers.map { layout.roundTrip(round.leader, $0) }.sorted()
        // The client's own round trip comes on top of the one to the farthest member of the nearest quorum.
        let least = DistanceLayout.localRoundTrip + trips[membersCount / 2 - 1]
        let most = least + least * DistanceLayout.jitterPercent / 100
        let sync = DistanceLayout.sync

        #expect(round.leaderWrites.count == DistanceRound.requestsCount)
        // The leader syncs while its followers do, so a write waits for one sync and a read for none.
        #expect(round.leaderWrites.allSatisfy { $0 >= least + sync.lowerBound && $0 <= most + sync.upperBound })
        #expect(round.leaderReads.allSatisfy { $0 >= least && $0 <= most })
        #expect(round.followerWrites.allSatisfy { $0 >= least + trips[0] + sync.lowerBound })
        #expect(round.followerReads.allSatisfy { $0 >= DistanceLayout.localRoundTrip + trips[0] })

        let silence = (layout.electionTimeoutMilliseconds - layout.heartbeatMilliseconds) * 1000
        #expect(round.failoverAfterCut > silence)
        if layout.roundTrips.allSatisfy({ $0 < 10_000 }) { #expect(round.failoverAfterKill < silence) }
    }

    @Test func `a round depends only on its seed`() throws {
        let rounds = try [1, 1, 2].map { try DistanceRound(.threeZones, membersCount: 3, seed: $0) }
        #expect(rounds[0] == rounds[1])
        #expect(rounds[0] != rounds[2])
    }
}
