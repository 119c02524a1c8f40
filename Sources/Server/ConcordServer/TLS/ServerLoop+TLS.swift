internal import ConcordLinux

extension ServerLoop {
    /// Handles SIGHUP.
    func reload() {
        tls.requestReload()
    }

    /// Prepares a new connection to the client port. Plaintext is let through to HTTP, where health checks are answered
    /// and other requests can be refused with a reason.
    func secured(_ socket: consuming StreamSocket) -> StreamSocket {
        if let port = tls.clients { socket.tls = TLSSession(accepting: port.source.current, allowsPlaintext: true) }
        return socket
    }

    /// Does the TLS work of one turn. Each port has its own budget, so that a flood on one cannot block the other.
    func serveTLS(scratch: borrowing ScratchBuffer) {
        if !peers.handshakes.isEmpty { withinBudget { peers.continueNextHandshake(scratch: scratch, now: now) } }
        if !clients.handshakes.isEmpty {
            withinBudget { clients.continueNextHandshake(scratch: scratch, now: now, log: log) }
        }
        guard tls.takeReload() else { return }
        clients.closeDistrusted(now: now)
        peers.closeDistrusted(now: now)
        zooKeeper?.closeDistrusted()
    }

    private func withinBudget(_ step: () -> Bool) {
        let end = SystemClock.monotonicNanoseconds() + ServerLimits.handshakeNanosecondsPerTurn
        while step(), SystemClock.monotonicNanoseconds() < end {}
    }
}
