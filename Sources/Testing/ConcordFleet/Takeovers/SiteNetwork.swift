import ConcordBytes
import ConcordDrivers
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordStorage

/// The members of all clusters at three sites, and the connections between them. The handshakes are the real ones.
final class SiteNetwork {
    let cluster: FleetCluster
    /// The one that has its directory on each machine.
    private(set) var members: [SiteMember] = []
    /// The sites that have no link to the others.
    var isolated: Set<Int> = [] { didSet { breakConnections() } }
    /// Is told of a member that gives way, and to whom.
    var didSupersede: (SiteMember, SiteMember) throws -> Void = { _, _ in }
    /// The time of a handshake between two sites.
    private let handshakeMilliseconds: UInt64

    private static let tickMilliseconds: UInt64 = 20

    init(_ cluster: FleetCluster, _ original: Generation) {
        self.cluster = cluster
        handshakeMilliseconds = 1 + cluster.random.below(600)
        members = cluster.scripted.members.map { SiteMember($0, of: original, now: cluster.now) }
        for member in members {
            member.start(now: cluster.now)
            for peer in members where peer !== member {
                member.links[peer.member.address] = SiteMember.Link(nextDial: .max, wasTried: true, peer: peer)
            }
        }
        cluster.scripted.filter = { [unowned self] sent in
            self[sent.from]?.links[sent.to.address]?.peer?.member === sent.to
        }
        tick()
    }

    var running: [SiteMember] { members.filter(\.isRunning) }

    subscript(member: ScriptedMember) -> SiteMember? { members.first { $0.member === member } }

    func members(of generation: Generation) -> [SiteMember] { members.filter { $0.generation === generation } }

    func areLinked(_ one: SiteMember, _ other: SiteMember) -> Bool {
        one.site == other.site || isolated.isDisjoint(with: [one.site, other.site])
    }

    // MARK: Processes

    /// Starts a member with a new directory, in place of any that the machine had.
    func install(_ member: SiteMember) {
        for old in members where old.name == member.name { discard(old) }
        members.append(member)
        run(member)
    }

    func discard(_ member: SiteMember) {
        stop(member)
        members.removeAll { $0 === member }
    }

    func start(_ member: SiteMember) throws {
        guard !member.isRunning, !member.isSuperseded else { return }
        try member.member.restart(now: cluster.now) {
            $0.ancestors = AncestralAddresses($0.ancestors.all + member.learned)
        }
        run(member)
    }

    private func run(_ member: SiteMember) {
        cluster.scripted.add(member.member)
        cluster.serve(member.member)
        member.start(now: cluster.now)
    }

    func stop(_ member: SiteMember) {
        guard member.isRunning else { return }
        cluster.scripted.remove(member.member)
        member.stop(now: cluster.now)
        breakConnections()
    }

    /// Ends the cycles between the members.
    func end() { for member in members { member.links = [:] } }

    // MARK: Connections

    private func breakConnections() {
        for member in members {
            for (address, link) in member.links {
                guard let peer = link.peer, !peer.isRunning || !areLinked(member, peer) else { continue }
                member.links[address] = SiteMember.Link(nextDial: cluster.now, wasTried: true)
            }
        }
    }

    private func tick() {
        for member in running { dial(from: member) }
        cluster.after(Self.tickMilliseconds, tick)
    }

    private func dial(from member: SiteMember) {
        let ancestral = member.member.ancestralTargets
        let addresses = member.member.targets + ancestral
        member.links = member.links.filter { addresses.contains($0.key) }
        for address in addresses where address != member.member.address {
            guard member.links[address]?.nextDial ?? 0 <= cluster.now else { continue }
            member.links[address, default: SiteMember.Link(nextDial: 0)].nextDial = .max
            attempt(from: member, to: address, isAncestral: ancestral.contains(address))
        }
        member.endHoldIfOver(now: cluster.now)
    }

    private func attempt(from member: SiteMember, to address: String, isAncestral: Bool) {
        let (began, run) = (cluster.now, member.member.start.record.boot)
        let peer = running.first { $0.member.address == address && areLinked(member, $0) }
        let peerRun = peer?.member.start.record.boot
        // Where no member listens, the machine refuses at once, or is silent until the attempt is given up.
        let silence = cluster.random.chance(percent: 50) ? ServerLimits.connectMilliseconds : 1
        cluster.after(peer.map { $0.site == member.site ? 2 : handshakeMilliseconds } ?? silence) { [self] in
            guard member.isRunning, member.member.start.record.boot == run else { return }
            let redial =
                isAncestral ? began + TakeoverLimits.redialMilliseconds : cluster.now + cluster.random.below(1000)
            member.links[address] = SiteMember.Link(nextDial: redial, wasTried: true)
            guard let peer, peer.isRunning, peer.member.start.record.boot == peerRun, areLinked(member, peer),
                try shakeHands(member, peer, isAncestral: isAncestral)
            else { return }
            member.links[address] = SiteMember.Link(nextDial: .max, wasTried: true, peer: peer)
            cluster.scripted.connect(member.member, peer.member)
            if peer.links[member.member.address]?.nextDial ?? .max != .max {
                peer.links[member.member.address]?.nextDial = cluster.now
            }
        }
    }

    /// - Returns: whether the connection is established.
    private func shakeHands(_ dialer: SiteMember, _ acceptor: SiteMember, isAncestral: Bool) throws -> Bool {
        func nonce() -> [UInt8] { (0..<PeerHello.nonceBytes).map { _ in UInt8(cluster.random.below(256)) } }
        for secret in [dialer.secret, dialer.previousSecret].compactMap(\.self) {
            var (there, back, credentials) = (ByteQueue(), ByteQueue(), dialer.credentials)
            credentials.secret = Array(secret.utf8)
            var one = credentials.handshake(as: .dialer, nonce: nonce(), output: &there)
            one.seeksRelatives = isAncestral
            var other = acceptor.credentials.handshake(as: .acceptor, nonce: nonce(), output: &back)
            var (atDialer, atAcceptor) = (Handshake.Progress.needMore, Handshake.Progress.needMore)
            for _ in 0..<2 {
                if atAcceptor == .needMore { atAcceptor = other.receive(&there, output: &back) }
                if atDialer == .needMore { atDialer = one.receive(&back, output: &there) }
            }
            for (member, addresses) in [(dialer, one.ancestorsMet), (acceptor, other.ancestorsMet)]
            where !addresses.isEmpty {
                member.learned += addresses
                member.member.inputs.append(.ancestorsMet(addresses))
            }
            for (progress, member, peer) in [(atDialer, dialer, acceptor), (atAcceptor, acceptor, dialer)] {
                guard case .failed(let failure) = progress, failure.successor != nil,
                    member.member.identity.clusterID != nil
                else { continue }
                try didSupersede(member, peer)
                member.isSuperseded = true
                stop(member)
            }
            if case .established = atDialer { return true }
            guard atDialer == .failed(.refused(.wrongSecret)), acceptor.isRunning else { break }
        }
        return false
    }
}
