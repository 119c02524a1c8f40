import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

/// A production replica whose peer connections are byte arrays and whose writes are durable by its next turn.
final class MemoryMember {
    /// The wall clock stands at 2030-01-01T00:00:00Z.
    static let wallMilliseconds: UInt64 = 1_893_456_000_000

    var replica: Replica
    let identity: PeerIdentity
    /// Whether this member has input or unfinished work.
    var isDue = true

    private var inbox: [(sender: MemberID, bytes: [UInt8])] = []
    private var completions: [ReplicaInput] = []

    init(number: Int, of count: Int) {
        let listed = (0..<count).map { ListedMember(name: "member-\($0)", peerAddress: "member-\($0):7401") }
        let own = listed[number]
        identity = PeerIdentity(
            id: MemberID(UInt128(number + 1)), name: own.name, boot: 1, peerAddress: own.peerAddress,
            clientURL: "http://\(own.name):7400", featureLevel: ModelLimits.featureLevel, build: "work", clusterID: nil)
        replica = Replica(
            ReplicaStart(
                record: MemberRecord(id: identity.id, name: own.name, boot: identity.boot),
                hardState: HardState(term: .zero, votedFor: nil), entries: [],
                // There is no disk to write a snapshot to, so none may become due.
                snapshots: SnapshotSettings(logBytes: 1 << 40), listed: listed, peerAddress: own.peerAddress,
                clientURL: identity.clientURL, build: identity.build, raft: RaftSettings(), seed: UInt64(number), now: 0
            ))
    }

    /// Passes all waiting input to the replica and carries out its effects, like one turn of the server's event loop.
    /// - Returns: the replies to clients.
    func turn(now: UInt64, among members: [MemoryMember]) throws(WorkFailure) -> [ReplicaReply] {
        replica.step(.tick(now: now, wallMilliseconds: MemoryMember.wallMilliseconds))
        for completion in completions { replica.step(completion) }
        completions.removeAll(keepingCapacity: true)
        for (sender, bytes) in inbox { replica.step(.peerMessage(from: sender, try MemoryMember.decode(bytes))) }
        inbox.removeAll(keepingCapacity: true)
        replica.step(.pollCompleted)

        let effects = replica.takeEffects()
        if let reason = effects.halt { throw WorkFailure("\(identity.name) halted: \(reason)") }
        if effects.memberRecord != nil { completions.append(.memberRecordDurable) }
        if let last = effects.logWrites.last { completions.append(.logDurable(last.sequence)) }
        for (receiver, message) in effects.messages {
            var writer = ByteWriter(capacity: 256)
            message.encode(into: &writer)
            let peer = members[Int(receiver.rawValue) - 1]
            peer.inbox.append((identity.id, writer.bytes))
            peer.isDue = true
        }
        isDue = !completions.isEmpty || MemoryMember.nextDeadline(of: &replica) <= now
        return effects.replies
    }

    /// Like the server, this accesses the replica in place instead of copying it.
    @inline(never) private static func nextDeadline(of replica: inout Replica) -> UInt64 { replica.nextDeadline }

    private static func decode(_ bytes: [UInt8]) throws(WorkFailure) -> PeerMessage {
        do throws(ByteError) {
            var reader = ByteReader(bytes)
            let message = try PeerMessage(decoding: &reader)
            try reader.finish()
            return message
        } catch {
            throw WorkFailure("a peer message cannot be decoded: \(error)")
        }
    }
}
