import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

/// A production replica, gateway and HTTP front end. Its peer connections are byte queues, and its writes are durable by
/// its next turn.
final class MemoryMember {
    /// The wall clock stands at 2030-01-01T00:00:00Z.
    private static let wallMilliseconds: UInt64 = 1_893_456_000_000

    var replica: Replica
    let identity: PeerIdentity
    /// Whether this member has input or unfinished work.
    var isDue = true
    /// The clients' connections that have new input.
    var readable: [Channel] = []
    /// The number of responses so far, and the status code that each must have.
    var responses = (count: 0, status: "200" as StaticString)

    private let gateway: Gateway
    private let frontEnd: any FrontEnd
    private let queues = ChannelQueues()
    /// Each message follows its sender's id and its length.
    private var inbox = ByteQueue()
    private var effects = ReplicaEffects()
    private var completions: [ReplicaInput] = []

    init(number: Int, of count: Int) {
        let listed = (0..<count).map { ListedMember(name: "member-\($0)", peerAddress: "member-\($0):7401") }
        let own = listed[number]
        identity = PeerIdentity(
            id: MemberID(UInt128(number + 1)), name: own.name, boot: 1, peerAddress: own.peerAddress,
            clientURL: "http://\(own.name):7400", featureLevel: ModelLimits.featureLevel, build: "work", clusterID: nil)
        var start = ReplicaStart(
            record: MemberRecord(id: identity.id, name: own.name, boot: identity.boot),
            hardState: HardState(term: .zero, votedFor: nil), entries: [],
            // There is no disk to write a snapshot to, so none may become due.
            snapshots: SnapshotSettings(logBytes: 1 << 40), listed: listed, peerAddress: own.peerAddress,
            clientURL: identity.clientURL, build: identity.build, raft: RaftSettings(), seed: UInt64(number), now: 0)
        start.jobThreshold = ReplicaLimits.jobThreshold
        replica = Replica(start)
        let environment = Gateway.Environment(nanoseconds: { 0 }, randomBytes: { [UInt8](repeating: 0, count: $0) })
        gateway = Gateway(member: MemberView(status: replica.status), environment: environment, now: 0)
        frontEnd = HTTPFrontEnd(Endpoints(settings: EndpointSettings(version: "work", build: "work")), gateway)
        gateway.add(frontEnd)
    }

    func connect(key: Int) -> Channel {
        gateway.open(frontEnd, key: UInt64(key), from: Channel.Origin(address: "127.0.0.1"), queues: queues)
    }

    /// Makes the calls of one turn of the server's event loop.
    func turn(now: UInt64, among members: [MemoryMember]) throws(WorkFailure) {
        replica.trackChanges(gateway.isWatching)
        replica.step(.tick(now: now, wallMilliseconds: MemoryMember.wallMilliseconds))
        gateway.beginTurn(now: now, wallMilliseconds: MemoryMember.wallMilliseconds)
        completions.drain { replica.step($0) }
        readable.drain { channel in
            _ = frontEnd.wake(channel)
            gateway.didReceive(on: channel)
        }
        gateway.serveQueue()
        try receiveFromPeers()
        gateway.feed(&replica)
        replica.step(.pollCompleted)
        replica.takeEffects(replacing: &effects)
        let replicaDeadline = effects.nextDeadline
        try perform(&effects, among: members)
        gateway.advance(&replica)
        while let channel = queues.takeDirty() { try flush(channel) }
        let deadline = min(replicaDeadline, gateway.nextDeadline)
        isDue = !completions.isEmpty || !gateway.jobs.isEmpty || deadline <= now
        while let job = gateway.jobs.popLast() {
            job.run()
            job.finish()
        }
    }

    private func perform(_ effects: inout ReplicaEffects, among members: [MemoryMember]) throws(WorkFailure) {
        if let reason = effects.halt { throw WorkFailure("\(identity.name) halted: \(reason)") }
        if !effects.memberRecords.isEmpty { completions.append(.memberRecordDurable) }
        if let last = effects.logWrites.last { completions.append(.logDurable(last.sequence)) }
        for job in effects.jobs {
            if let result = job.run() { completions.append(.jobFinished(result)) }
        }
        effects.messages.drain { outbound in
            let peer = members[Int(outbound.to.rawValue) - 1]
            peer.inbox.write {
                let lengthAt = $0.count + 1
                $0.write(atMost: 5) {
                    $0.write(UInt8(identity.id.rawValue))
                    $0.write(UInt32(0))
                }
                outbound.message.encode(into: &$0)
                $0.patch(UInt32($0.count - lengthAt - 4), at: lengthAt)
            }
            peer.isDue = true
        }
        gateway.observe(&replica, effects.changes)
        effects.replies.drain { gateway.deliver($0) }
        effects.removeAll()
    }

    private func receiveFromPeers() throws(WorkFailure) {
        guard !inbox.isEmpty else { return }
        do throws(ByteError) {
            var reader = ByteReader(inbox.storage)
            while reader.remaining > 0 {
                let sender = MemberID(UInt128(try reader.readUInt8()))
                var frame = ByteReader(inbox.storage, in: try reader.skipBytes(limit: .max))
                replica.receive(try PeerMessage(decoding: &frame), from: sender)
            }
        } catch {
            throw WorkFailure("a peer message cannot be decoded: \(error)")
        }
        inbox.consume(inbox.count)
    }

    private func flush(_ channel: Channel) throws(WorkFailure) {
        if !channel.output.isEmpty {
            let offset = "HTTP/1.1 ".utf8.count
            guard channel.output.storage.matches(responses.status, in: offset..<offset + 3) else {
                throw WorkFailure("unexpected response:\n" + String(decoding: channel.output.storage, as: UTF8.self))
            }
            responses.count += 1
            channel.output.consume(channel.output.count)
        }
        gateway.didSend(on: channel)
    }
}
