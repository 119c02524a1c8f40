internal import ConcordBytes
internal import ConcordGateway
package import ConcordLinux
package import ConcordRaft
package import ConcordReplica
internal import ConcordText

/// Manages all peer connections. Each member dials every other member, sends on the connections it dialled, and
/// receives on those it accepted. Each pair therefore has two connections, and simultaneous dials need no tie-break.
package final class PeerNetwork {
    package enum Event {
        case connected(PeerIdentity)
        case message(from: MemberID, PeerMessage)
        case sending(MemberID)
        case lost(MemberID)
        /// A peer has proved that this cluster has taken over from this member's.
        case superseded(by: ClusterID)
        /// A member of an ancestor has named its peers.
        case ancestorsMet([String])
    }

    /// Events for the replica. The event loop drains them every turn.
    package var events: [Event] = []
    package var credentials: PeerCredentials
    package var handshakes = HandshakeQueue()
    /// The members that nothing waits for.
    package var observers: Set<MemberID> = []

    private let poller: Poller
    private let log: Logger
    private let resolver: Resolver
    private var throttle = LogThrottle(intervalMilliseconds: 10_000)
    private var random: SeededRandom
    var troubles = PeerTroubleLog()
    var links: [PeerLink] = []
    private var outboundConnections = SlotMap<OutboundPeerConnection>()
    var inbound = SlotMap<InboundPeerConnection>()
    /// Inbound connections that have not completed the handshake, oldest first.
    private var unauthenticated: [InboundPeerConnection] = []
    private var linkByToken: [UInt64: PeerLink] = [:]
    private var inboundEvents: [InboundPeerConnection.Event] = []

    package init(poller: Poller, credentials: PeerCredentials, log: Logger, seed: UInt64) throws(SystemError) {
        self.poller = poller
        self.credentials = credentials
        self.log = log
        random = SeededRandom(seed: seed)
        resolver = try Resolver(waking: poller.wakeup)
    }

    // MARK: Targets and sending

    /// Replaces the set of addresses to dial. Existing links to addresses that remain are kept.
    package func setTargets(_ addresses: [String], ancestral: [String] = [], now: UInt64) {
        credentials.peers = addresses + ancestral
        var kept: [PeerLink] = []
        // A member that replaces another at the same address finds that address in older configurations.
        for address in addresses + ancestral where address != credentials.identity.peerAddress {
            let isAncestral = ancestral.contains(address)
            if let link = links.first(where: {
                $0.address == address && !$0.isDismissal && $0.isAncestral == isAncestral
            }) {
                kept.append(link)
            } else if let target = HostAndPort(address) {
                let link = PeerLink(target: target, address: address)
                link.isAncestral = isAncestral
                link.nextDial = now
                kept.append(link)
            } else {
                log.error("peer_address_unusable", [("address", .text(address))])
            }
        }
        for link in links where !kept.contains(where: { $0 === link }) { closeOutbound(of: link) }
        links = kept
    }

    package func send(_ message: PeerMessage, to member: MemberID, now: UInt64) {
        for link in links {
            guard let outbound = link.outbound, outbound.identity?.id == member else { continue }
            // A successor must not earn its vote over the link to its predecessor, which ends with the change.
            if link.isDetour, links.contains(where: { $0.address == outbound.identity?.peerAddress }) { continue }
            if let end = outbound.queue(message) { finish(link, end, now: now) }
            return
        }
        // The peer is not connected, so drop the message. Raft retransmits as needed.
    }

    /// Flushes the messages queued in this turn, once per peer: either for the observers, or for all others.
    package func flush(now: UInt64, toObservers: Bool = false) {
        for link in links {
            guard let outbound = link.outbound, let id = outbound.identity?.id, observers.contains(id) == toObservers,
                let end = outbound.flush(now: now)
            else { continue }
            finish(link, end, now: now)
        }
    }

    // MARK: Timers

    package var nextDeadline: UInt64 {
        var deadline = handshakes.isEmpty ? UInt64.max : 0
        for link in links {
            if let outbound = link.outbound {
                deadline = min(deadline, outbound.deadline, outbound.nextFlush)
            } else if !link.isResolving {
                deadline = min(deadline, link.nextDial)
            }
        }
        for connection in unauthenticated { deadline = min(deadline, connection.deadline) }
        return deadline
    }

    package func tick(now: UInt64) {
        takeResolved(now: now)
        for link in links {
            if let outbound = link.outbound {
                if outbound.deadline <= now {
                    finish(link, outbound.phase == .connecting ? .unanswered : .timeout, now: now)
                }
            } else if link.nextDial <= now && !link.isResolving {
                startDial(link, now: now)
            }
        }
        while let oldest = unauthenticated.first, oldest.deadline <= now { finish(oldest, .timeout, now: now) }
    }

    private func takeResolved(now: UInt64) {
        for (target, result) in resolver.takeAnswers() {
            for link in links where link.target == target && link.isResolving {
                switch result {
                case .success(let addresses):
                    link.didResolve(addresses)
                    link.nextDial = now
                case .failure(let error):
                    link.didResolve([])
                    if link.isAncestral {
                        link.planAncestralRedial()
                        continue
                    }
                    complain(link.address, "peer_unreachable", "\(error)", now: now)
                    link.planRedial(now: now, random: &random)
                }
            }
        }
    }

    // MARK: Dialling

    private func startDial(_ link: PeerLink, now: UInt64) {
        link.dialledAt = now
        guard let address = link.takeAddress() else {
            link.isResolving = true
            resolver.resolve(link.target)
            return
        }
        do throws(SystemError) {
            let outbound = try openOutbound(to: address, for: link, now: now)
            outbound.seeksRelatives = link.isAncestral
            link.outbound = outbound
            linkByToken[outbound.token.rawValue] = link
        } catch {
            finish(link, PeerDisconnectReason(connecting: error), now: now)
        }
    }

    private func openOutbound(
        to address: SocketAddress, for link: PeerLink, now: UInt64
    ) throws(SystemError) -> OutboundPeerConnection {
        let timeoutMilliseconds = link.probe?.connectMilliseconds ?? ServerLimits.connectMilliseconds
        var credentials = credentials
        if link.usesPreviousSecret, let previous = credentials.previousSecret { credentials.secret = previous }
        if link.usesPlaintext { credentials.tls = nil }
        var failure: SystemError?
        let key = outboundConnections.reserve()
        do throws(SystemError) {
            let outbound = try OutboundPeerConnection(
                to: address, key: key, poller: poller, credentials: credentials,
                timeoutMilliseconds: timeoutMilliseconds, now: now)
            outboundConnections.fill(key, with: outbound)
            return outbound
        } catch {
            failure = error
        }
        outboundConnections.remove(key)
        throw failure ?? .timeout("connect")
    }

    package func handleOutbound(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer, now: UInt64) {
        let token = Token(rawValue: event.token)
        guard let outbound = outboundConnections[token.key], let link = linkByToken[token.rawValue] else { return }
        let wasEstablished = outbound.identity != nil
        if let end = outbound.handle(event, scratch: scratch, now: now) {
            finish(link, end, now: now)
        } else if !wasEstablished, let peer = outbound.identity {
            if admit(peer, dialledOn: link, now: now) { established(link, peer) }
        }
    }

    private func established(_ link: PeerLink, _ peer: PeerIdentity) {
        link.established(peer)
        if let probe = link.probe {
            link.probe = nil
            if probe.isGone(answering: peer.id, boot: peer.boot) { events.append(.lost(probe.id)) }
        }
        log.info(
            "peer_connected",
            [
                ("peer", .text(peer.name)), ("address", .text(link.address)), ("id", "\(peer.id)"),
                ("transport", link.usesPlaintext || credentials.tls == nil ? "plaintext" : "tls"),
            ])
        events.append(.connected(peer))
    }

    private func closeOutbound(of link: PeerLink) {
        guard let outbound = link.outbound else { return }
        outboundConnections.remove(outbound.token.key)
        linkByToken[outbound.token.rawValue] = nil
        link.outbound = nil
    }

    func finish(_ link: PeerLink, _ end: PeerDisconnectReason, now: UInt64) {
        let outbound = link.outbound
        closeOutbound(of: link)
        if case .handshake(let failure) = end { noteRelative(in: failure, naming: outbound?.ancestorsMet ?? []) }
        if link.isDismissal { return links.removeAll { $0 === link } }
        if end == .handshake(.refused(.ownID)) { troubles.noteRefusal(now: now) }
        if end == .handshake(.refused(.wrongSecret)), credentials.previousSecret != nil {
            // A handshake carries one proof, so the other secret needs a new connection.
            link.usesPreviousSecret.toggle()
            if link.usesPreviousSecret { return link.redialAtOnce(now: now) }
        }
        link.usesPlaintext = end == .handshake(.notTLS) && credentials.tls?.isRequired == false
        if link.usesPlaintext { return link.redialAtOnce(now: now) }
        if link.isAncestral {
            link.ancestralTrouble = end.ancestralTrouble
            if link.ancestralTrouble == .relativeRuns { report(link, end, nil, now: now) }
            return link.planAncestralRedial()
        }
        let wasLongLived = outbound?.identity != nil && now >= (outbound?.establishedAt ?? now) + 1000
        report(link, end, outbound?.identity, now: now)
        if link.probe != nil, resolveProbe(link, end, now: now) { return }
        if wasLongLived && end == .closed {
            link.redialAtOnce(now: now)
        } else {
            link.planRedial(now: now, random: &random)
        }
    }

    // MARK: Accepting

    package func accept(_ socket: consuming StreamSocket, now: UInt64) {
        guard inbound.count < ServerLimits.peerConnectionsMax else {
            complain("accepted", "peer_connections_exhausted", PeerNetwork.connectionFloodAdvice, now: now)
            return
        }
        if unauthenticated.count >= ServerLimits.unauthenticatedPeersMax {
            complain("accepted", "peer_connections_exhausted", PeerNetwork.connectionFloodAdvice, now: now)
            evictUnauthenticated(now: now)
        }
        let key = inbound.reserve()
        do throws(SystemError) {
            let connection = try InboundPeerConnection(
                socket, key: key, poller: poller, credentials: credentials, now: now)
            inbound.fill(key, with: connection)
            unauthenticated.append(connection)
        } catch {
            inbound.remove(key)
            complain("accepted", "peer_connection_failed", "\(error)", now: now)
        }
    }

    /// Closes the oldest connection that has sent no hello. A member sends its hello at once but needs a round trip for
    /// its proof, and any number of idle or junk connections may arrive in between.
    private func evictUnauthenticated(now: UInt64) {
        let evictsGreeted = unauthenticated.count(where: \.hasGreeted) > ServerLimits.greetedPeersReserved
        guard let oldest = unauthenticated.first(where: { $0.hasGreeted == evictsGreeted }) else { return }
        finish(oldest, .closed, now: now)
    }

    package func handleInbound(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer, now: UInt64) {
        guard let connection = inbound[Token(rawValue: event.token).key] else { return }
        guard connection.socket.isHandshaking else { return receive(on: connection, scratch: scratch, now: now) }
        if event.hasEnded, !connection.hasGreeted { connection.socket.tls?.abandonHandshake() }
        handshakes.add(
            connection.token.key, from: connection.socket.remoteHost?.description, hasStarted: connection.hasGreeted,
            now: now)
    }

    func receive(on connection: InboundPeerConnection, scratch: borrowing ScratchBuffer, now: UInt64) {
        if !connection.isProven { checkRun(of: connection, scratch: scratch, now: now) }
        let end = connection.receive(scratch: scratch, into: &inboundEvents)
        if !inboundEvents.isEmpty { connection.heardAt = now }
        for event in inboundEvents {
            switch event {
            case .connected(let peer):
                unauthenticated.removeAll { $0 === connection }
                supersede(by: connection, of: peer)
                cancelProbe(of: peer)
                redialPeer(peer, now: now)
                events.append(.connected(peer))
            case .message(let peer, let message):
                events.append(.message(from: peer.id, message))
            case .sending(let peer): events.append(.sending(peer.id))
            }
        }
        inboundEvents.removeAll(keepingCapacity: true)
        if let end { finish(connection, end, now: now) }
    }

    /// Reads from the members without waiting for their turn among the ready sockets.
    package func receiveFromMembers(scratch: borrowing ScratchBuffer, now: UInt64) {
        for peer in inbound.elements where peer.isProven {
            let event = ReadyDescriptor(
                token: peer.token.rawValue, isReadable: true, isWritable: false, isClosed: false)
            handleInbound(event, scratch: scratch, now: now)
        }
    }

    /// Redials a peer that has just dialled us and is therefore up. This skips the backoff and abandons any pending
    /// connect, whose SYN may have gone to the peer's previous process.
    private func redialPeer(_ peer: PeerIdentity, now: UInt64) {
        for link in links
        where (link.outbound?.phase ?? .connecting) == .connecting
            && (link.address == peer.peerAddress || link.lastIdentity?.id == peer.id)
        {
            closeOutbound(of: link)
            link.redialAtOnce(now: now)
        }
    }

    /// Closes the peer's older inbound connections, which it abandoned when it redialled.
    private func supersede(by connection: InboundPeerConnection, of peer: PeerIdentity) {
        for other in inbound.elements where other !== connection && other.identity?.id == peer.id {
            inbound.remove(other.token.key)
        }
    }

    func finish(_ connection: InboundPeerConnection, _ end: InboundPeerConnection.DisconnectReason, now: UInt64) {
        inbound.remove(connection.token.key)
        unauthenticated.removeAll { $0 === connection }
        switch end {
        case .handshake(let failure):
            noteRelative(in: failure, naming: connection.ancestorsMet)
            if failure == .secondRun, let peer = connection.claimedIdentity { refused(secondRun: peer, now: now) }
            complain(
                "accepted", StaticString("peer_refused"), failure.advice, reason: failure.name,
                peer: connection.claimedIdentity, now: now)
        case .malformed:
            complain(
                connection.identity?.name ?? "accepted", "peer_sent_malformed_frame",
                "the connection was closed; if it happens again, the network is corrupting data", now: now)
        case .timeout:
            complain("accepted", "peer_handshake_timeout", "the remote side did not finish the handshake", now: now)
        case .closed: break
        }
        if let peer = connection.identity { probe(peer, now: now) }
    }

    // MARK: Logging

    private static let connectionFloodAdvice =
        "too many connections to the peer port have not authenticated: find out where they come from"

    private func report(_ link: PeerLink, _ end: PeerDisconnectReason, _ peer: PeerIdentity?, now: UInt64) {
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

    private func complain(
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
