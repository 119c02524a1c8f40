internal import ConcordLinux
internal import ConcordReplica

extension PeerNetwork {
    static let connectionFloodAdvice =
        "too many connections to the peer port have not authenticated: find out where they come from"

    func report(_ link: PeerLink, _ end: PeerDisconnectReason, _ peer: PeerIdentity?, now: UInt64) {
        if let peer {
            log.info("peer_disconnected", [("peer", .text(peer.name)), ("address", .text(link.address))])
        }
        switch end {
        case .handshake(let failure):
            complain(link.address, "peer_refused", failure.advice, reason: failure.name, now: now)
        case .refused:
            complain(link.address, "peer_unreachable", "nobody listens there; is that member running?", now: now)
        case .unanswered, .timeout:
            complain(link.address, "peer_unreachable", "it did not answer in time", now: now)
        case .failed(let error):
            complain(link.address, "peer_unreachable", "\(error)", now: now)
        case .overflow:
            complain(
                link.address, "peer_too_slow", "the peer's send queue overflowed, so its connection was closed",
                now: now)
        case .closed:
            if peer == nil {
                complain(link.address, "peer_unreachable", "it closed the connection in the handshake", now: now)
            }
        }
    }

    func complain(
        _ who: String, _ event: StaticString, _ advice: String, reason: String? = nil, peer: PeerIdentity? = nil,
        now: UInt64
    ) {
        guard let suppressed = throttle.admit("\(who) \(event) \(reason ?? "")", now: now) else { return }
        var fields: [(StaticString, LogValue)] = [("address", .text(who))]
        if let peer { fields += [("peer", .text(peer.name)), ("peer_address", .text(peer.peerAddress))] }
        if let reason { fields.append(("reason", .text(reason))) }
        fields.append(("advice", .text(advice)))
        if suppressed > 0 { fields.append(("repeated", .number(suppressed))) }
        log.warning(event, fields)
    }
}
