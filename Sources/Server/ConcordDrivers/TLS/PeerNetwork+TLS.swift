package import ConcordLinux
package import ConcordReplica

extension PeerNetwork {
    /// - Returns: false if no connection was waiting.
    package func continueNextHandshake(scratch: borrowing ScratchBuffer, now: UInt64) -> Bool {
        guard let key = handshakes.next(now: now) else { return false }
        if let connection = inbound[key] { receive(on: connection, scratch: scratch, now: now) }
        return true
    }

    /// Closes the connections whose authority has been removed. Those whose certificate has merely expired stay open,
    /// so that a missed renewal does not stop a running cluster.
    package func closeDistrusted(now: UInt64) {
        guard let context = credentials.tls?.source.current else { return }
        func isDistrusted(_ session: TLSSession?) -> Bool {
            session?.peer.map { !context.hasAuthority(of: $0) } ?? false
        }
        for link in links where isDistrusted(link.outbound?.socket.tls) { finish(link, .closed, now: now) }
        for connection in inbound.elements where isDistrusted(connection.socket.tls) {
            finish(connection, .closed, now: now)
        }
    }
}

extension ServerTLS.Port {
    /// Returns why a peer handshake must not go on, if TLS has failed or the certificate does not match the hello.
    package func failure(of session: TLSSession?, claiming identity: PeerIdentity?) -> HandshakeFailure? {
        guard let session, session.stage != .plaintext else { return nil }
        if let failure = session.failure { return failure == .notTLS ? .notTLS : .tls("\(failure)") }
        guard let identity else { return nil }
        guard let peer = session.peer, peer.identifies(member: identity.name) else {
            return .tls("the certificate names '\(session.peer?.name ?? "")', but the member is '\(identity.name)'")
        }
        return source.current.hasAuthority(of: peer) ? nil : .tls("the authority was removed during the handshake")
    }
}
