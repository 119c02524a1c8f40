internal import ConcordBytes
internal import ConcordGateway
internal import ConcordLinux
package import ConcordRaft
package import ConcordReplica
internal import ConcordText

/// The outbound link to one peer address, which is redialled with exponential backoff.
final class PeerLink {
    let target: HostAndPort
    /// The address as it was configured.
    let address: String
    var outbound: OutboundPeerConnection?
    /// When to dial next. Applies only while `outbound` is `nil` and no name lookup is pending.
    var nextDial: UInt64 = 0
    var dialledAt: UInt64 = 0
    var isResolving = false
    /// Whether the link is dialled only once, to tell an outdated run of a member that it must halt.
    var isDismissal = false
    /// Whether the address is not a member's, but was one in the cluster from which this one has taken over.
    var isAncestral = false
    /// What the latest attempt at such an address has found there.
    var ancestralTrouble: PeerTrouble.Kind?
    /// Whether to dial with the previous cluster secret, because the peer has refused the current one.
    var usesPreviousSecret = false
    /// Whether the next attempt goes without TLS, because it is optional and the peer does not speak it.
    var usesPlaintext = false
    /// The peer that most recently completed a handshake at this address.
    var lastIdentity: PeerIdentity?
    /// Whether it has reached a member that is in no cluster yet, and that advertises another address.
    private(set) var isDetour = false
    /// Set while checking whether the peer has died, after its inbound connection closed.
    var probe: PeerProbe?
    /// The attempts to reach the peer that have failed.
    private(set) var failuresCount: UInt64 = 0
    var loss = LossMeter()
    /// The results of the last name lookup, which are dialled in order.
    private var resolved: [SocketAddress] = []
    private var nextAddress = 0
    private var backoff = ServerLimits.redialMillisecondsMin

    init(target: HostAndPort, address: String) {
        self.target = target
        self.address = address
    }

    /// Returns the next address to dial, or `nil` if the host name must be resolved first.
    func takeAddress() -> SocketAddress? {
        if let literal = SocketAddress.literal(target) { return literal }
        guard nextAddress < resolved.count else {
            resolved = []
            nextAddress = 0
            return nil
        }
        defer { nextAddress += 1 }
        return resolved[nextAddress]
    }

    func didResolve(_ addresses: [SocketAddress]) {
        isResolving = false
        resolved = addresses
        nextAddress = 0
    }

    /// Schedules a retry after a failed attempt. The backoff doubles and has 50% jitter, so that members that
    /// disconnected at the same moment do not retry in lockstep.
    func planRedial(now: UInt64, random: inout SeededRandom) {
        outbound = nil
        failuresCount += 1
        nextDial = now + backoff / 2 + random.below(backoff / 2 + 1)
        backoff = min(backoff * 2, ServerLimits.redialMillisecondsMax)
    }

    /// Such an address usually stays dead, but an old member that returns waits only so long for word of the takeover.
    func planAncestralRedial() {
        outbound = nil
        failuresCount += 1
        nextDial = dialledAt + TakeoverLimits.redialMilliseconds
    }

    /// Schedules a redial without backoff, for example after a long-lived connection closes.
    func redialAtOnce(now: UInt64) {
        outbound = nil
        nextDial = now
    }

    func established(_ identity: PeerIdentity) {
        lastIdentity = identity
        isDetour = identity.clusterID == nil && identity.peerAddress != address
        usesPreviousSecret = false
        backoff = ServerLimits.redialMillisecondsMin
    }
}

extension PeerNetwork {
    /// Whether each address has been reached, or an attempt at it has failed.
    package var hasTriedAll: Bool { links.allSatisfy { $0.lastIdentity != nil || $0.failuresCount > 0 } }

    /// A member that has yet to join has nothing to give up.
    func noteRelative(in failure: HandshakeFailure, naming peers: [String]) {
        guard credentials.identity.clusterID != nil else { return }
        if let successor = failure.successor { events.append(.superseded(by: successor)) }
        if !peers.isEmpty { events.append(.ancestorsMet(peers)) }
    }

    /// The links that have ever reached a member. One that is down has no round trip.
    package var linkFigures: [(peer: MemberID, failuresCount: UInt64, roundTripMicroseconds: UInt64?)] {
        links.compactMap { link in
            guard !link.isDismissal, let peer = link.lastIdentity else { return nil }
            let outbound = link.outbound?.identity == nil ? nil : link.outbound
            return (peer.id, link.failuresCount, outbound?.socket.roundTripMicroseconds)
        }
    }

    /// The lanes that wait for their links.
    package var backlogs: [PeerBacklog] {
        var backlogs: [PeerBacklog] = []
        for link in links {
            guard let outbound = link.outbound, !outbound.outbox.isIdle, let peer = outbound.identity else { continue }
            backlogs += outbound.outbox.backlog.map { PeerBacklog(peer: peer.id, lane: $0) }
        }
        return backlogs
    }
}

extension PeerDisconnectReason {
    /// For an attempt that seeks relatives, which sends its proof to nobody else.
    var ancestralTrouble: PeerTrouble.Kind? {
        switch self {
        case .handshake(.otherCluster), .handshake(.refused(.wrongSecret)): .relativeRuns
        case .handshake(.tls), .handshake(.notTLS): .strangerRuns
        default: nil
        }
    }
}
