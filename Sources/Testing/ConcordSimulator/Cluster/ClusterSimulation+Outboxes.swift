import ConcordBytes
import ConcordGateway
import ConcordRaft
import ConcordReplica

// In a bad world, a link takes only so many bytes at once. The rest waits in the product's outbox, as in the server.

/// Both ends of a connection whose link is full.
struct SimulatedOutbox {
    let sender: MemberID
    let receiver: MemberID
    var outbox: PeerOutbox
    var inbox = PeerInbox(messageBytesMax: .max)
}

extension ClusterSimulation {
    /// - Returns: false if the link takes the message at once.
    func queue(_ message: PeerMessage, from sender: SimulatedMember, to receiver: SimulatedMember) -> Bool {
        let (from, to) = (sender.position, receiver.position)
        guard network.world != nil, let own = sender.id, let peer = receiver.id else { return false }
        if network[outboxFrom: from, to: to] == nil {
            let roomAt = network.time(ofRoomFrom: from, to: to, bufferBytes: plan.linkBufferBytes)
            guard roomAt > now || message.estimatedBytes > 2 * plan.pieceBytes else { return false }
            network[outboxFrom: from, to: to] = SimulatedOutbox(
                sender: own, receiver: peer, outbox: PeerOutbox())
            scheduleRoom(from: sender, to: receiver, at: max(now, roomAt))
        }
        network[outboxFrom: from, to: to]?.outbox.append(message)
        return true
    }

    private func scheduleRoom(from sender: SimulatedMember, to receiver: SimulatedMember, at time: UInt64) {
        let connection = network.connection(from: sender.position, to: receiver.position)
        events.schedule(.room(sender, process: sender.process, to: receiver, connection: connection), at: time)
    }

    /// Sends from the outbox until the link is full again.
    func drainOutbox(from sender: SimulatedMember, to receiver: SimulatedMember) {
        let (from, to) = (sender.position, receiver.position)
        defer { if backlogs(of: sender) != sender.backlogs { openTurn(of: sender) } }
        guard var ends = network[outboxFrom: from, to: to].take() else { return }
        while true {
            let roomAt = network.time(ofRoomFrom: from, to: to, bufferBytes: plan.linkBufferBytes)
            guard roomAt <= now else {
                network[outboxFrom: from, to: to] = ends
                return scheduleRoom(from: sender, to: receiver, at: roomAt)
            }
            switch ends.outbox.next(turnBytes: plan.pieceBytes) {
            case nil: return
            case .whole(let message): transmit(message, from: sender, ends.sender, to: receiver)
            case .piece(let piece):
                do {
                    let message = try ends.inbox.append(piece)
                    transmit(message, bytes: piece.bytes.count, from: sender, ends.sender, to: receiver)
                } catch {
                    return problem("the pieces of a message do not fit together")
                }
            }
        }
    }

    private func backlogs(of member: SimulatedMember) -> [PeerBacklog] {
        members.indices.compactMap { network[outboxFrom: member.position, to: $0] }.flatMap { ends in
            ends.outbox.backlog.map { PeerBacklog(peer: ends.receiver, lane: $0) }
        }
    }

    func reportBacklogs(to member: SimulatedMember) {
        guard plan.world != nil, case let present = backlogs(of: member), present != member.backlogs else { return }
        member.backlogs = present
        member.running?.step(.peerBacklogs(present))
    }
}
