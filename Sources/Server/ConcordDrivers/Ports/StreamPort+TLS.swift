internal import ConcordGateway
package import ConcordLinux
internal import ConcordModel

extension StreamPort {
    /// Stops reading from the connection until it is first in the queue.
    /// - Parameter hasEnded: whether the client has finished sending.
    func queueHandshake(of link: StreamLink, hasEnded: Bool, scratch: borrowing ScratchBuffer) {
        let isAnswered = link.socket.tls?.hasSentHello == true
        if hasEnded, !isAnswered {
            link.socket.tls?.abandonHandshake()
            return continueHandshake(of: link, scratch: scratch)
        }
        link.isInHandshakeQueue = true
        handshakes.add(
            link.channel.key, from: link.channel.origin.address,
            hasStarted: isAnswered && link.handshakeStepsCount < ServerLimits.urgentHandshakeStepsMax, now: gateway.now)
        gateway.markDirty(link.channel)
    }

    /// Each port has its own budget, so that a flood on one cannot block another.
    package func serveTLS(scratch: borrowing ScratchBuffer, isReloaded: Bool) {
        if !handshakes.isEmpty { HandshakeQueue.withinBudget { continueNextHandshake(scratch: scratch) } }
        guard isReloaded else { return }
        for link in links.elements where isDistrusted(link) { drop(link) }
    }

    /// - Returns: false if no connection was waiting.
    private func continueNextHandshake(scratch: borrowing ScratchBuffer) -> Bool {
        guard let key = handshakes.next(now: gateway.now) else { return false }
        if let link = links[key], link.isInHandshakeQueue { continueHandshake(of: link, scratch: scratch) }
        return true
    }

    private func continueHandshake(of link: StreamLink, scratch: borrowing ScratchBuffer) {
        link.handshakeStepsCount += 1
        link.isInHandshakeQueue = false
        guard link.receive(scratch: scratch) != nil, !isDistrusted(link) else {
            let failure = link.socket.tls?.failure.map { "\($0)" }
            if let failure, let repeated = throttle.admit(failure, now: gateway.now) {
                log.info("tls_handshake_failed", [("reason", .text(failure)), ("repeated", .number(repeated))])
            }
            return drop(link, because: failure.map { "TLS: \($0)" })
        }
        link.channel.lacksTLS = tls?.isRequired == true && link.socket.tls?.stage == .plaintext
        link.channel.subject = link.socket.tls?.peer?.subject
        if let peer = link.socket.tls?.peer, let name = peer.name, !Principal.isOfPort(name.utf8) {
            link.channel.certificate = Principal(certificate: Array(name.utf8), issuedAt: peer.issuedAt)
        }
        gateway.markRunnable(link.channel)
        gateway.markDirty(link.channel)
    }

    /// Whether the client's certificate has expired, or its authority has been removed.
    private func isDistrusted(_ link: StreamLink) -> Bool {
        guard let peer = link.socket.tls?.peer, let tls else { return false }
        return peer.expiry < Certificate.now || !tls.source.current.hasAuthority(of: peer)
    }
}
