package import ConcordLinux
package import ConcordRaft
internal import ConcordReplica

/// The reason an outbound connection or connection attempt ended.
package enum PeerDisconnectReason: Equatable {
    /// Nothing is listening on the port, so the peer's process is down.
    case refused
    /// The connection was closed, before or after the handshake completed.
    case closed
    /// The TCP connect timed out.
    case unanswered
    /// The handshake timed out.
    case timeout
    case failed(SystemError)
    case handshake(HandshakeFailure)
    case overflow

    /// Classifies an error from `connect`.
    package init(connecting error: SystemError) {
        if error.isConnectionRefused {
            self = .refused
        } else if error.isConnectionReset {
            // The listener closed while the connection was in its backlog.
            self = .closed
        } else {
            self = .failed(error)
        }
    }
}

/// Decides whether a disconnected peer has died, based on the results of redialling it.
package struct PeerProbe: Equatable {
    package enum Outcome: Equatable {
        case gone
        /// The network may be at fault, so failure detection is left to the election timeout.
        case unknown
        case dialAgain(afterMilliseconds: UInt64)
    }

    package let id: MemberID
    package let boot: UInt64
    /// The number of attempts that were closed before the handshake completed.
    private var closedAttempts = 0
    private var unansweredAttempts = 0

    package init(id: MemberID, boot: UInt64) {
        self.id = id
        self.boot = boot
    }

    /// Returns true if the address now belongs to a different member, or if the peer has restarted.
    package func isGone(answering id: MemberID, boot: UInt64) -> Bool {
        id != self.id || boot != self.boot
    }

    /// The connect timeout for the next attempt. It starts short because an exiting process can drop a SYN, which the
    /// kernel retransmits only after a second. It doubles after each unanswered attempt in case the peer is far away.
    package var connectMilliseconds: UInt64 {
        ServerLimits.probeConnectMilliseconds << UInt64(unansweredAttempts)
    }

    /// Records an attempt that ended before the handshake completed.
    package mutating func attemptEnded(_ end: PeerDisconnectReason) -> Outcome {
        switch end {
        case .refused: return .gone
        case .closed:
            // An exiting process closes its sockets one by one, so its listener may still accept an attempt and then
            // reset it. A proxy in front of a dead process, such as a container's port or a sidecar, does so for ever.
            closedAttempts += 1
            guard closedAttempts <= ServerLimits.probeAttemptsMax else { return .gone }
            return .dialAgain(afterMilliseconds: closedAttempts > 1 ? ServerLimits.probePauseMilliseconds : 0)
        case .unanswered:
            unansweredAttempts += 1
            guard unansweredAttempts < ServerLimits.probeUnansweredMax else { return .unknown }
            return .dialAgain(afterMilliseconds: 0)
        case .timeout, .failed, .handshake, .overflow: return .unknown
        }
    }
}

extension PeerNetwork {
    /// Starts checking whether a peer has died after its inbound connection closed. The peer is dialled immediately
    /// unless an outbound connection still exists.
    func probe(_ peer: PeerIdentity, now: UInt64) {
        guard let link = links.first(where: { $0.lastIdentity?.id == peer.id }) else { return }
        let probe = PeerProbe(id: peer.id, boot: peer.boot)
        link.probe = probe
        if let outbound = link.outbound {
            outbound.shortenConnectTimeout(probe.connectMilliseconds, now: now)
        } else {
            link.nextDial = now
        }
    }

    /// Ends the probe of a process that has just dialled this member, and so is alive even if it cannot be dialled.
    func cancelProbe(of peer: PeerIdentity) {
        for link in links where link.probe?.isGone(answering: peer.id, boot: peer.boot) == false { link.probe = nil }
    }

    /// - Returns: whether the probe has scheduled another attempt.
    func resolveProbe(_ link: PeerLink, _ end: PeerDisconnectReason, now: UInt64) -> Bool {
        guard var probe = link.probe else { return false }
        link.probe = nil
        switch probe.attemptEnded(end) {
        case .gone:
            events.append(.lost(probe.id))
            return false
        case .unknown: return false
        case .dialAgain(let pause):
            link.probe = probe
            link.redialAtOnce(now: now + pause)
            return true
        }
    }
}
