import ConcordBytes
import ConcordEndpoints
import ConcordEtcd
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

    /// The keys of streams begin here.
    private static let firstStream: UInt64 = 1 << 32

    private let gateway: Gateway
    private let frontEnd: HTTPFrontEnd
    private var channelsCount: UInt64 = 0
    private let queues = ChannelQueues()
    /// Each message follows its sender's id and its length.
    private var inbox = ByteQueue()
    private var completions: [ReplicaInput] = []
    private var failure: WorkFailure?

    init(number: Int, of count: Int, servesEtcd: Bool) {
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
        guard servesEtcd else { return }
        // No workload has passwords.
        let etcd = EtcdFrontEnd(settings: EtcdSettings { _, _, _ in [] }, gateway)
        gateway.add(etcd)
        frontEnd.guest = HTTPGuest(
            etcd, largeBodyPaths: EtcdFrontEnd.largeBodyPaths, claims: EtcdFrontEnd.claims, caller: etcd.caller,
            serve: etcd.serve)
    }

    func connect(isAdmin: Bool = false, isStream: Bool = false) -> Channel {
        channelsCount += 1
        let key = channelsCount + (isStream ? MemoryMember.firstStream : 0)
        let origin = Channel.Origin(address: isAdmin ? nil : "127.0.0.1", isAdmin: isAdmin)
        return gateway.open(frontEnd, key: key, from: origin, queues: queues)
    }

    func meet(_ peer: MemoryMember) { completions.append(.peerConnected(peer.identity)) }

    func turn(now: UInt64) throws(WorkFailure) {
        member.beginTurn(now: now, wallMilliseconds: MemoryMember.wallMilliseconds)
        completions.drain { member.step($0) }
        while gateway.runOldestJob() {}
        while let channel = queues.takeRunnable() { readable.append(channel) }
        readable.drain { channel in
            _ = channel.frontEnd.wake(channel)
            gateway.didReceive(on: channel)
        }
        try receiveFromPeers()
        member.endTurn(self)
        if let failure { throw failure }
        isDue = !completions.isEmpty || !gateway.jobs.isEmpty || member.nextDeadline <= now || queues.runnableCount > 0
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

    private func flush(stream channel: Channel) {
        repeat {
            channel.sentBytes += UInt64(channel.output.count)
            channel.output.consume(channel.output.count)
            gateway.didSend(on: channel)
        } while !channel.output.isEmpty
    }

    private func flush(_ channel: Channel) {
        guard channel.key < MemoryMember.firstStream else { return flush(stream: channel) }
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
