import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordStorage

/// A production member with the HTTP front end. Its peer connections are byte queues, and its writes are durable by its
/// next turn.
final class MemoryMember: MemberOwner {
    /// The wall clock stands at 2030-01-01T00:00:00Z.
    private static let wallMilliseconds: UInt64 = 1_893_456_000_000

    let member: Member
    let identity: PeerIdentity
    /// All members, this one included.
    var members: [MemoryMember] = []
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
    private var completions: [ReplicaInput] = []
    private var failure: WorkFailure?

    init(number: Int, of count: Int) {
        let names = (0..<count).map { "member-\($0)" }
        var start = ReplicaStart(
            inMemory: names[number], id: MemberID(UInt128(number + 1)), listed: names, seed: UInt64(number), now: 0)
        // There is no disk to write a snapshot to, so none may become due.
        start.snapshots = SnapshotSettings(logBytes: 1 << 40)
        start.jobThreshold = ReplicaLimits.jobThreshold
        member = Member(Replica(start), environment: .fixed, now: 0)
        identity = member.replica.identity
        gateway = member.gateway
        frontEnd = HTTPFrontEnd(Endpoints(settings: EndpointSettings(version: "work", build: "work")), gateway)
        gateway.add(frontEnd)
    }

    func connect(key: Int) -> Channel {
        gateway.open(frontEnd, key: UInt64(key), from: Channel.Origin(address: "127.0.0.1"), queues: queues)
    }

    func meet(_ peer: MemoryMember) { completions.append(.peerConnected(peer.identity)) }

    func turn(now: UInt64) throws(WorkFailure) {
        member.beginTurn(now: now, wallMilliseconds: MemoryMember.wallMilliseconds)
        completions.drain { member.step($0) }
        while gateway.runOldestJob() {}
        readable.drain { channel in
            _ = frontEnd.wake(channel)
            gateway.didReceive(on: channel)
        }
        try receiveFromPeers()
        member.endTurn(self)
        if let failure { throw failure }
        isDue = !completions.isEmpty || !gateway.jobs.isEmpty || member.nextDeadline <= now
    }

    func perform(_ effects: inout ReplicaEffects) {
        if let reason = effects.halt { failure = WorkFailure("\(identity.name) halted: \(reason)") }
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
    }

    func flushPorts() {
        while let channel = queues.takeDirty() { flush(channel) }
    }

    private func receiveFromPeers() throws(WorkFailure) {
        guard !inbox.isEmpty else { return }
        do throws(ByteError) {
            var reader = ByteReader(inbox.storage)
            while reader.remaining > 0 {
                let sender = MemberID(UInt128(try reader.readUInt8()))
                var frame = ByteReader(inbox.storage, in: try reader.skipBytes(limit: .max))
                member.receive(try PeerMessage(decoding: &frame), from: sender)
            }
        } catch {
            throw WorkFailure("a peer message cannot be decoded: \(error)")
        }
        inbox.consume(inbox.count)
    }

    private func flush(_ channel: Channel) {
        if !channel.output.isEmpty {
            let offset = "HTTP/1.1 ".utf8.count
            if !channel.output.storage.matches(responses.status, in: offset..<offset + 3) {
                let response = String(decoding: channel.output.storage, as: UTF8.self)
                failure = WorkFailure("unexpected response:\n" + response)
            }
            responses.count += 1
            channel.output.consume(channel.output.count)
        }
        gateway.didSend(on: channel)
    }
}
