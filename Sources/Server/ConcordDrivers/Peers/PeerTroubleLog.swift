package import ConcordGateway
internal import ConcordLinux
internal import ConcordModel
internal import ConcordRaft
internal import ConcordReplica

/// Remembers for how long each trouble with a peer has lasted. A brief one is a part of every reconnection.
struct PeerTroubleLog {
    private var since: [PeerTrouble: UInt64] = [:]
    private var secondRuns: [MemberID: (trouble: PeerTrouble, refusedAt: UInt64)] = [:]
    /// The first and the last of a series of handshakes that were refused because of this member's id.
    private var refusals: ClosedRange<UInt64>?

    var isRefusedForLong: Bool {
        refusals.map { $0.upperBound - $0.lowerBound >= ServerLimits.peerTroubleMilliseconds } ?? false
    }

    mutating func note(secondRun peer: PeerIdentity, now: UInt64) {
        secondRuns[peer.id] = (PeerTrouble(.secondRun, peer: peer.name, address: peer.peerAddress), now)
    }

    mutating func noteRefusal(now: UInt64) { refusals = min(refusals?.lowerBound ?? now, now)...now }

    /// Returns the troubles that have lasted.
    mutating func update(closed: [PeerTrouble], hasPeers: Bool, now: UInt64) -> [PeerTrouble] {
        if hasPeers || now >= (refusals?.upperBound ?? 0) + ServerLimits.answeringMilliseconds { refusals = nil }
        secondRuns = secondRuns.filter { now < $0.value.refusedAt + ServerLimits.answeringMilliseconds }
        let present = closed + secondRuns.values.map(\.trouble).sorted { $0.peer < $1.peer }
        since = Dictionary(present.map { ($0, since[$0] ?? now) }, uniquingKeysWith: min)
        return present.filter { now >= since[$0, default: now] + ServerLimits.peerTroubleMilliseconds }
    }
}

extension PeerNetwork {
    /// Whether the peers keep refusing this member because another with its id is running.
    package var isTakenForCopy: Bool { troubles.isRefusedForLong }

    /// Call this about once a second.
    package func findTroubles(now: UInt64) -> [PeerTrouble] {
        let callers = inbound.elements.filter(\.isProven)
        let closed = links.compactMap { link -> PeerTrouble? in
            if link.isAncestral {
                guard let kind = link.ancestralTrouble, kind == .relativeRuns || isTakeoverRecent else { return nil }
                return PeerTrouble(kind, peer: "", address: link.address)
            }
            if let peer = link.outbound?.identity {
                guard !callers.contains(where: { $0.identity?.id == peer.id }) else { return nil }
                return PeerTrouble(.doesNotDial, peer: peer.name, address: credentials.identity.peerAddress)
            }
            // A peer that hangs keeps its connection too, but is silent.
            guard let caller = callers.first(where: { $0.identity?.peerAddress == link.address }),
                caller.answers(now: now) || link.lastIdentity == nil
            else { return nil }
            return caller.identity.map { PeerTrouble(.cannotBeDialled, peer: $0.name, address: link.address) }
        }
        return troubles.update(closed: closed, hasPeers: !callers.isEmpty, now: now) + findLosses(now: now)
    }

    private var isTakeoverRecent: Bool {
        let time = credentials.identity.clusterID?.lineage.takeoverMilliseconds ?? 0
        return SystemClock.wallMilliseconds() < time + ServerLimits.strangerReportMilliseconds
    }

    private func findLosses(now: UInt64) -> [PeerTrouble] {
        links.compactMap { link in
            if let outbound = link.outbound, outbound.identity != nil {
                link.loss.note(outbound.socket.delivery, connection: outbound.token.rawValue, now: now)
            }
            guard let percent = link.loss.lossyPercent(now: now), let peer = link.lastIdentity else { return nil }
            return PeerTrouble(.losesPackets(percent: percent), peer: peer.name, address: link.address)
        }
    }
}
