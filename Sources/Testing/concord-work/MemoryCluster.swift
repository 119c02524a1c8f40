import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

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
    init(servesEtcd: Bool = false, observers: Int = 0) throws(WorkFailure) {
        let members = (0..<3 + observers).map { MemoryMember(number: $0, of: 3 + observers, servesEtcd: servesEtcd) }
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
        guard observers > 0 else { return }
        let ids = members.filter { $0 !== leader }.prefix(observers).map { #""\#($0.identity.id)""# }
        let change = #"{"observers":[\#(ids.joined(separator: ","))]}"#
        try administer(FixedWork.request("POST", "/v1/cluster/change", body: change), expecting: "200")
        guard leader.member.replica.votersCount == 3 else { throw WorkFailure("the observers still vote") }
    }

    var state: StateMachine { leader.member.replica.state }

    /// Gives the leader some requests in one turn, each on its own connection, and runs the members until they have
    /// nothing left to do.
    /// - Parameters:
    ///   - requests: complete HTTP requests.
    ///   - positions: which of them to send; positions past the end wrap around.
    ///   - status: the status code that every response must have.
    func serve(_ requests: [[UInt8]], _ positions: Range<Int>, expecting status: StaticString) throws(WorkFailure) {
        try serve(positions, expecting: status) { $1.writeRaw(requests[$0 % requests.count]) }
    }

    /// The same for requests that are written when their turn has come.
    func serve(_ positions: Range<Int>, expecting status: StaticString, _ write: (Int, inout ByteWriter) -> Void)
        throws(WorkFailure)
    {
        while clients.count < positions.count { clients.append(leader.connect()) }
        for position in positions { clients[position - positions.lowerBound].input.write { write(position, &$0) } }
        leader.readable.append(contentsOf: clients.prefix(positions.count))
        try awaitResponses(positions.count, status)
    }

    /// Sends a request through the admin socket.
    func administer(_ request: [UInt8], expecting status: StaticString) throws(WorkFailure) {
        let channel = leader.connect(isAdmin: true)
        channel.input.append(request)
        leader.readable.append(channel)
        try awaitResponses(1, status)
    }

    /// Opens a connection whose output is counted in `sentBytes`, and not looked at.
    func connectStream() -> Channel { leader.connect(isStream: true) }

    func serve(stream channel: Channel) throws(WorkFailure) {
        leader.readable.append(channel)
        try awaitResponses(0, "200")
    }

    /// Calls `turn` with the positions of one turn's requests after the other, until there have been `count`.
    /// - Returns: how many there have been.
    func repeatTurns(
        _ count: Int, of size: Int = FixedWork.requestsPerTurn, _ turn: (Range<Int>) throws(WorkFailure) -> Void
    )
        throws(WorkFailure) -> Int
    {
        var done = 0
        while done < count {
            try turn(done..<done + size)
            done += size
        }
        try checkAgreement()
        return done
    }

    private func awaitResponses(_ count: Int, _ status: StaticString) throws(WorkFailure) {
        leader.responses = (0, status)
        leader.isDue = true
        try MemoryCluster.settle(members, leader: leader, now: now)
        guard leader.responses.count == count else {
            throw WorkFailure("\(leader.responses.count) of \(count) requests were answered")
        }
    }

    /// Checks that the followers have done their share of the work.
    private func checkAgreement() throws(WorkFailure) {
        guard members.allSatisfy({ $0.member.replica.status.stateHash == leader.member.replica.status.stateHash })
        else {
            throw WorkFailure("a follower has not reached the leader's state")
        }
    }

    /// `Tests/Benchmarks/observer-cost` counts the instructions below this name.
    @inline(never) private static func leadersTurn(_ leader: MemoryMember, now: UInt64) throws(WorkFailure) {
        try leader.turn(now: now)
    }

    /// Runs turns until no member has input or work left.
    private static func settle(_ members: [MemoryMember], leader: MemoryMember? = nil, now: UInt64) throws(WorkFailure)
    {
        var hasRun = true
        while hasRun {
            hasRun = false
            for member in members where member.isDue {
                if member === leader { try leadersTurn(member, now: now) } else { try member.turn(now: now) }
                hasRun = true
            }
        }
    }
}
