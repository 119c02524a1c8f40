import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica

/// Three members that exchange bytes in memory, and the clients of their leader.
///
/// Time stands still once there is a leader, so heartbeats and memory scrubs add nothing to the cost of requests.
final class MemoryCluster {
    /// An election takes less than a second.
    private static let electionMillisecondsMax: UInt64 = 10_000

    private let members: [MemoryMember]
    private let leader: MemoryMember
    private let now: UInt64
    private var clients: [Channel] = []

    /// Forms a cluster, and lets time pass until it has a leader and all features.
    init() throws(WorkFailure) {
        let members = (0..<3).map { MemoryMember(number: $0, of: 3) }
        for member in members {
            member.members = members
            for peer in members where peer !== member { member.meet(peer) }
        }
        var now: UInt64 = 0
        while !members.allSatisfy({ $0.member.replica.status.featureLevel == ModelLimits.featureLevel }) {
            now += 10
            guard now < MemoryCluster.electionMillisecondsMax else { throw WorkFailure("the cluster did not form") }
            for member in members { member.isDue = true }
            try MemoryCluster.settle(members, now: now)
        }
        guard let leader = members.first(where: \.member.replica.isLeader) else {
            throw WorkFailure("there is no leader")
        }
        self.members = members
        self.leader = leader
        self.now = now
    }

    /// Gives the leader some requests in one turn, each on its own connection, and runs the members until they have
    /// nothing left to do.
    /// - Parameters:
    ///   - requests: complete HTTP requests.
    ///   - positions: which of them to send; positions past the end wrap around.
    ///   - status: the status code that every response must have.
    func serve(_ requests: [[UInt8]], _ positions: Range<Int>, expecting status: StaticString) throws(WorkFailure) {
        while clients.count < positions.count { clients.append(leader.connect(key: clients.count)) }
        for position in positions {
            clients[position - positions.lowerBound].input.append(requests[position % requests.count])
        }
        leader.readable.append(contentsOf: clients.prefix(positions.count))
        leader.responses = (0, status)
        leader.isDue = true
        try MemoryCluster.settle(members, now: now)
        guard leader.responses.count == positions.count else {
            throw WorkFailure("\(leader.responses.count) of \(positions.count) requests were answered")
        }
    }

    /// Checks that the followers have done their share of the work.
    func checkAgreement() throws(WorkFailure) {
        guard members.allSatisfy({ $0.member.replica.status.stateHash == leader.member.replica.status.stateHash })
        else {
            throw WorkFailure("a follower has not reached the leader's state")
        }
    }

    /// Runs turns until no member has input or work left.
    private static func settle(_ members: [MemoryMember], now: UInt64) throws(WorkFailure) {
        var hasRun = true
        while hasRun {
            hasRun = false
            for member in members where member.isDue {
                try member.turn(now: now)
                hasRun = true
            }
        }
    }
}
