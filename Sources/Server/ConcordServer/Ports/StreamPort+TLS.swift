internal import ConcordAPI
internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordLinux

extension ClientConnections {
    /// Stops watching the connection until it is first in the queue.
    func queueHandshake(of connection: ClientConnection) {
        connection.isInHandshakeQueue = true
        handshakes.add(connection.token.key, hasStarted: connection.socket.tls?.hasSentHello == true)
        markDirty(connection)
    }

    /// - Returns: false if no connection was waiting.
    func continueNextHandshake(scratch: borrowing ScratchBuffer, now: UInt64, log: Logger) -> Bool {
        guard let key = handshakes.next() else { return false }
        guard let connection = connections[key] else { return true }
        connection.isInHandshakeQueue = false
        if connection.receive(scratch: scratch, now: now) == nil || isDistrusted(connection) {
            if let failure = connection.socket.tls?.failure, let repeated = tlsFailures.admit("\(failure)", now: now) {
                log.info("tls_handshake_failed", [("reason", "\(failure)"), ("repeated", .number(repeated))])
            }
            drop(connection, now: now)
        } else {
            markRunnable(connection)
            markDirty(connection)
        }
        return true
    }

    /// Closes the connections whose client certificate has expired, or whose authority has been removed.
    func closeDistrusted(now: UInt64) {
        for connection in connections.elements where isDistrusted(connection) { drop(connection, now: now) }
    }

    private func isDistrusted(_ connection: ClientConnection) -> Bool {
        guard let peer = connection.socket.tls?.peer, let tls else { return false }
        return peer.expiry < Certificate.now || !tls.source.current.hasAuthority(of: peer)
    }

    /// Refuses a request that should have been encrypted. Health checks are exempt, since many probes have no TLS.
    /// - Returns: whether the request was refused.
    func refusePlaintext(_ request: HTTPRequest, on connection: ClientConnection) -> Bool {
        guard connection.socket.tls?.stage == .plaintext, tls?.isRequired == true, !Endpoints.isHealthCheck(request)
        else { return false }
        let problem = Problem(.invalidRequest, "this port requires TLS: use https:// instead of http://")
        endpoints.write(problem, keepAlive: false, localMember: localMember, into: &connection.output)
        connection.stage = .closing
        return true
    }
}
