import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReplica

/// Three members that exchange bytes in memory, and the client side of their leader.
///
/// Time stands still once there is a leader, so heartbeats and memory scrubs add nothing to the cost of requests.
final class MemoryCluster {
    /// An election takes less than a second.
    private static let electionMillisecondsMax: UInt64 = 10_000

    private let members: [MemoryMember]
    private let leader: MemoryMember
    private let now: UInt64
    private let endpoints = Endpoints(settings: EndpointSettings(version: "work", build: "work"))
    private var localMember: LocalMember
    private var parser = HTTPRequestParser()
    private var input = ByteQueue()
    private var output = ByteQueue()
    /// The requests of the current turn, in the order of their ids.
    private var pending: [PendingReply] = []
    private var firstPendingID: UInt64 = 1

    /// Forms a cluster, and lets time pass until it has a leader and all features.
    init() throws(WorkFailure) {
        let members = (0..<3).map { MemoryMember(number: $0, of: 3) }
        for member in members {
            for peer in members where peer !== member { member.replica.step(.peerConnected(peer.identity)) }
        }
        var now: UInt64 = 0
        while !members.allSatisfy({ $0.replica.status.featureLevel == ModelLimits.featureLevel }) {
            now += 10
            guard now < MemoryCluster.electionMillisecondsMax else { throw WorkFailure("the cluster did not form") }
            for member in members { member.isDue = true }
            try MemoryCluster.settle(members, now: now) { _ in }
        }
        guard let leader = members.first(where: \.replica.isLeader) else { throw WorkFailure("there is no leader") }
        (self.members, self.leader, self.now) = (members, leader, now)
        localMember = LocalMember(status: leader.replica.status, readiness: .ready)
        localMember.setClock(wallMilliseconds: MemoryMember.wallMilliseconds)
    }

    /// Gives the leader some requests in one turn, and runs the members until they have nothing left to do.
    /// - Parameters:
    ///   - requests: complete HTTP requests.
    ///   - positions: which of them to send; positions past the end wrap around.
    ///   - status: the status code that every response must have.
    func serve(_ requests: [[UInt8]], _ positions: Range<Int>, expecting status: String) throws(WorkFailure) {
        for position in positions { try submit(requests[position % requests.count]) }
        leader.isDue = true
        var answered = 0
        try MemoryCluster.settle(members, now: now) { replies throws(WorkFailure) in
            localMember.refresh(status: leader.replica.status, readiness: .ready)
            for reply in replies { try respond(reply, expecting: status) }
            answered += replies.count
        }
        guard answered == pending.count else {
            throw WorkFailure("\(answered) of \(pending.count) requests were answered")
        }
        firstPendingID += UInt64(pending.count)
        pending.removeAll(keepingCapacity: true)
    }

    /// Checks that the followers have done their share of the work.
    func checkAgreement() throws(WorkFailure) {
        guard members.allSatisfy({ $0.replica.status.stateHash == leader.replica.status.stateHash }) else {
            throw WorkFailure("a follower has not reached the leader's state")
        }
    }

    private func submit(_ bytes: [UInt8]) throws(WorkFailure) {
        input.append(bytes)
        guard case .request(let request) = parser.parse(&input) else { throw WorkFailure("a request is malformed") }
        switch endpoints.decide(request, localMember: localMember) {
        case .respond(let reply):
            endpoints.write(reply, localMember: localMember, into: &output)
            throw unexpectedResponse
        case .submit(let body, let timeoutMilliseconds, let reply):
            let id = RequestID(firstPendingID + UInt64(pending.count))
            pending.append(reply)
            leader.replica.step(.request(ReplicaRequest(id: id, timeoutMilliseconds: timeoutMilliseconds, body: body)))
        }
    }

    private func respond(_ reply: ReplicaReply, expecting status: String) throws(WorkFailure) {
        let request = pending[Int(reply.id.rawValue - firstPendingID)]
        endpoints.write(reply, for: request, localMember: localMember, into: &output)
        var offset = "HTTP/1.1 ".utf8.count
        for digit in status.utf8 {
            guard output[offset] == digit else { throw unexpectedResponse }
            offset += 1
        }
        output.consume(output.count)
    }

    private var unexpectedResponse: WorkFailure {
        WorkFailure("unexpected response:\n" + String(decoding: output.storage, as: UTF8.self))
    }

    /// Runs turns until no member has input or work left.
    private static func settle(
        _ members: [MemoryMember], now: UInt64, deliver: ([ReplicaReply]) throws(WorkFailure) -> Void
    ) throws(WorkFailure) {
        while members.contains(where: \.isDue) {
            for member in members where member.isDue {
                let replies = try member.turn(now: now, among: members)
                if !replies.isEmpty { try deliver(replies) }
            }
        }
    }
}
