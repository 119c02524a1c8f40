import ConcordModel
package import ConcordRaft
import ConcordStorage

// Handshakes with peers, and their messages.

extension Replica {
    mutating func connected(_ peer: PeerIdentity) {
        guard peer.id != record.id else { return }
        recordContact(of: peer)
        send(.recollection(recollection(of: peer.id)), to: peer.id)
        snapshotTransfers.reconnected(peer.id)
        sendCandidacy(to: peer.id)
        notifyIfRemoved(peer.id)
        if formation != nil {
            handleListedPeer(peer)
        } else if peer.clusterID == nil, let cluster = record.clusterID,
            let configuration = record.initialConfiguration
        {
            send(.formed(cluster, configuration), to: peer.id)
        }
        if raftStatus.leader == peer.id { writes.resendAll() }
    }

    /// The same as `step(.peerMessage(from: sender, message))`, without wrapping the message.
    package mutating func receive(_ message: PeerMessage, from sender: MemberID) {
        if !abandoned.isEmpty { dropAbandoned() }
        recordContact(from: sender)
        guard !peers.isInOtherCluster(sender, than: record.clusterID) else { return }
        guard case .raft(let message) = message else { return receive(other: message, from: sender) }
        guard message.from == sender, message.to == record.id else { return }
        notifyIfRemoved(sender)
        if !reads.hasCaughtUp, withholdsVote(message) { return }
        raft?.receive(message)
    }

    @inline(never) private mutating func receive(other message: PeerMessage, from sender: MemberID) {
        switch message {
        case .raft: preconditionFailure("a message of Raft was not passed to it")
        case .forward(let command): receive(forwarded: command, from: sender)
        case .forwardRefused(let boot, let sequence, let overloaded):
            guard boot == record.boot else { return }
            refused(sequence, overloaded ? .overloaded : .notAppended)
        case .announce(let cluster):
            formation?.received(announce: cluster, from: sender)
            continueFormation()
        case .formed(let cluster, let configuration): receive(formed: cluster, configuration, from: sender)
        case .positionsRequest(let id): sendPositions(id: id, to: sender)
        case .positionsResponse(let id, let positions): answerCluster(id: id, positions: positions)
        case .snapshotChunk(let chunk): receive(chunk, from: sender)
        case .snapshotStatus(let status): receive(status, from: sender)
        case .transferRequest(let id, let target): receiveTransferRequest(id: id, target: target, from: sender)
        case .transferResponse(let id, let answer): handleTransferAnswer(id, answer, from: sender)
        case .removed(let index): receive(removedAt: index)
        case .membershipRequest: notifyIfRemoved(sender)
        case .diskSpace(let isFull): space.reported(by: sender, isFull: isFull, now: now)
        case .forwardRefusedForSpace(let boot, let sequence):
            if boot == record.boot { refused(sequence, .noSpace) }
        case .stateReport(let report): receive(report, from: sender)
        case .snapshotRequest(let index): receiveSnapshotRequest(from: index, of: sender)
        case .keepAliveRequest(let id, let keepAlive): enqueueKeepAlive(id: id, keepAlive, from: sender)
        case .keepAliveResponse(let id, let renewals, let revision, let epoch):
            keepAliveAnswered(id, renewals, revision, epoch)
        case .memberMet(let report): receive(met: report)
        case .probeRequests(let requests): receive(requests, from: sender)
        case .probeReports(let reports): receive(reports, from: sender)
        case .recollection(let recollection): receive(recollection, from: sender)
        case .vitals(let vitals): receive(vitals, from: sender)
        case .health(let report): receive(report, from: sender)
        case .candidacy(let candidacy, let sentAt): receive(candidacy, sentAt: sentAt, from: sender)
        case .candidacyEcho(let sentAt): receiveEcho(of: sentAt, from: sender)
        }
    }
}
