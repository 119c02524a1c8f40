internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordText

// While one run of a member answers, the replica learns nothing of another. See docs/internals/decisions/0062.

extension PeerNetwork {
    /// Returns the connection of another run of the same member, even if it is silent.
    private func otherRun(than peer: PeerIdentity) -> InboundPeerConnection? {
        inbound.elements.first { connection in
            guard let known = connection.identity, known.id == peer.id else { return false }
            return known.boot != peer.boot || known.peerAddress != peer.peerAddress
        }
    }

    /// Decides about a dialer between its hello and its proof.
    func checkRun(of connection: InboundPeerConnection, scratch: borrowing ScratchBuffer, now: UInt64) {
        guard let peer = connection.claimedIdentity else { return }
        // The other run's last messages may be unread, and behind them the end of its connection.
        for _ in 0..<2 {
            if let other = otherRun(than: peer) { receive(on: other, scratch: scratch, now: now) }
        }
        if otherRun(than: peer)?.answers(now: now) == true { connection.refuseAsSecondRun() }
    }

    /// A run whose boot counter is not ahead has an outdated directory. It is dialled, so that it learns of that.
    func refused(secondRun peer: PeerIdentity, now: UInt64) {
        troubles.note(secondRun: peer, now: now)
        guard let known = otherRun(than: peer)?.identity, peer.boot <= known.boot,
            !links.contains(where: { $0.address == peer.peerAddress }), let target = HostAndPort(peer.peerAddress)
        else { return }
        let link = PeerLink(target: target, address: peer.peerAddress)
        link.isDismissal = true
        links.append(link)
    }

    /// Decides about a peer that this member has dialled, and closes the connection unless it is admitted.
    func admit(_ peer: PeerIdentity, dialledOn link: PeerLink, now: UInt64) -> Bool {
        guard let other = otherRun(than: peer), let known = other.identity, other.answers(now: now) else {
            if link.isDismissal { finish(link, .closed, now: now) }
            return !link.isDismissal
        }
        if known.peerAddress == link.address, !link.isDismissal {
            // The other run has left its address, although its connection has not ended.
            inbound.remove(other.token.key)
            return true
        }
        if peer.boot <= known.boot {
            // No run has the number 0, so the receiver cannot take this one for itself.
            let later = Recollection(sender: .none, receiver: Run(boot: known.boot, number: 0), promise: DiskPromise())
            _ = link.outbound?.queue(.recollection(later))
            _ = link.outbound?.flush(now: now)
        }
        finish(link, .handshake(.secondRun), now: now)
        return false
    }
}

extension InboundPeerConnection {
    func answers(now: UInt64) -> Bool { isProven && now < heardAt + ServerLimits.answeringMilliseconds }
}
