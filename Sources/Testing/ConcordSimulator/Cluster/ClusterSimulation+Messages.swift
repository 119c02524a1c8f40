import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica

// Carries the members' messages, and checks them on the way.

extension ClusterSimulation {
    func send(_ message: PeerMessage, from sender: SimulatedMember, _ id: MemberID, to receiver: MemberID) {
        let target = members.first { $0.id == receiver }
        if message.isReplication {
            replicationCount += 1
        } else if !isResentAfterReconnect(message, from: sender, to: target) {
            otherMessagesCount += 1
        }
        if case .raft(let inner) = message {
            invariants.checkMessage(inner, from: sender.position, to: target?.position)
            checkLeaderStickiness(of: sender, inner)
            if case .appendResponse(let response) = inner.body, case .matched(let index) = response.result {
                sender.acknowledged[inner.term] = max(sender.acknowledged[inner.term] ?? .zero, index)
            }
        }
        if plan.hasHealthChecks { checkProbeMessage(message, from: sender) }
        if case .announce = message { sender.hasAnnounced = true }
        if case .forward = message { coverage.count(.changedByFollowers) }
        guard let member = target else { return }
        guard sender.targets.contains(member.address) else { return }
        if endurance != nil { checkIsNoCopy(message, from: sender, to: member) }
        if !queue(message, from: sender, to: member) { transmit(message, from: sender, id, to: member) }
    }

    /// Puts a message on the link, or a piece of `bytes` with the message that it completes.
    func transmit(
        _ message: PeerMessage?, bytes: Int? = nil, from sender: SimulatedMember, _ id: MemberID,
        to member: SimulatedMember
    ) {
        let delivered = plan.encodesMessages ? message.map(coded) : message
        var parts: [UInt64] = []
        let times = network.deliveries(
            of: message, bytes: bytes, from: sender.position, to: member.position, now: now, parts: &parts)
        let connection = network.connection(from: sender.position, to: member.position)
        for time in parts {
            events.schedule(
                .deliver(
                    nil, from: sender.position, id: id, to: member, process: member.process, connection: connection),
                at: time)
        }
        if message != nil { count(times) }
        for case let time? in [times.0, times.1] {
            events.schedule(
                .deliver(
                    delivered, from: sender.position, id: id, to: member, process: member.process,
                    connection: connection), at: time)
        }
    }

    private func count(_ times: (UInt64?, UInt64?)) {
        guard let first = times.0 else { return coverage.count(.lostMessages) }
        if times.1 != nil { coverage.count(.doubledMessages) }
        if first > now + 10_000 { coverage.count(.overtakenMessages) }
    }

    private func coded(_ message: PeerMessage) -> PeerMessage {
        var writer = ByteWriter()
        message.encode(into: &writer)
        var reader = ByteReader(writer.bytes)
        guard let decoded = try? PeerMessage(decoding: &reader), decoded == message else {
            problem("a message changed when encoded and decoded: \(message)")
            return message
        }
        return decoded
    }

    /// Whether a forwarded write was last sent to this member on a connection that has closed since. It must then be sent
    /// again, however often that happens.
    private func isResentAfterReconnect(
        _ message: PeerMessage, from sender: SimulatedMember, to target: SimulatedMember?
    )
        -> Bool
    {
        guard case .forward(let command) = message, let origin = command.origin, let target else { return false }
        let connection = network.connection(from: sender.position, to: target.position)
        let last = sender.forwards.updateValue((target.position, connection), forKey: origin.sequence)
        return last?.member == target.position && last?.connection != connection
    }

    /// Checks for message storms, which are bugs even if the run succeeds. The budget covers heartbeats and a few
    /// messages per request. Appends get more, because reordered ones are rejected and resent.
    func checkMessages() {
        let pairs = UInt64(members.count * (members.count - 1))
        let others = pairs * (now / 25_000) + lastRequest * 5 + UInt64(health.rounds.count) * 2 + 1_000
        let appends = pairs * (now / 10_000) + UInt64(lastRequest) * 100 + 10_000
        for (count, allowed) in [(otherMessagesCount, others), (replicationCount, appends)] where count > allowed {
            problem("\(count) messages exceed the budget of \(allowed)")
        }
    }
}
