internal import ConcordAgentCore
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

/// Keeps the connections to the members, and chooses the wire for each request.
final class MemberWires {
    enum Use {
        /// The request gets a connection to itself, so that it queues behind nothing.
        case alone
        /// It gets one unless several are in use already.
        case brief
        /// It may wait for long, and so takes a stream.
        case waiting
    }

    private typealias Addresses = Result<[SocketAddress], SystemError>

    private let events: AgentEvents
    private let tls: TLSContextSource?
    private let names = HostLookups()
    private var resolving: [HostAndPort: [MemberSocket]] = [:]
    /// The position of the address with which each name's connections begin.
    private var firstAddresses: [HostAndPort: Int] = [:]
    private var spares: [(socket: MemberSocket, since: UInt64)] = []
    private var multiplexes: [MemberURL: MemberMultiplex] = [:]
    /// The connections that have a request to themselves.
    private var busyCount = 0

    init(tls: TLSContextSource?, _ events: AgentEvents) {
        self.tls = tls
        self.events = events
    }

    /// A member's name must be known before the agent needs that member.
    func prepare(_ member: MemberURL) { if !names.knows(member.address) { names.prepare(member.address) } }

    /// Every wire must be given back.
    func take(to member: MemberURL, for use: Use) -> any MemberWire {
        if use == .waiting || use == .brief && busyCount >= AgentLimits.spareConnectionsMax,
            case let multiplex = multiplex(to: member), multiplex.state != .refused
        {
            return multiplex.openStream()
        }
        busyCount += 1
        while let index = spares.lastIndex(where: { $0.socket.member == member }) {
            let (spare, since) = spares.remove(at: index)
            if events.now < since + AgentLimits.spareMilliseconds, isCurrent(spare), spare.isQuiet { return spare }
            spare.close()
        }
        return connect(to: member)
    }

    func giveBack(_ wire: any MemberWire, isReusable: Bool) {
        guard let socket = wire as? MemberSocket else { return wire.close() }
        busyCount -= 1
        guard isReusable, socket.state == .open else { return socket.close() }
        socket.isReading = true
        socket.onChange = { [unowned socket] in socket.close() }
        if spares.count == AgentLimits.spareConnectionsMax { spares.removeFirst().socket.close() }
        spares.append((socket, events.now))
    }

    /// Sends no further request on the present connections to these members.
    func drop(where isUseless: (MemberURL) -> Bool) {
        for (socket, _) in spares where isUseless(socket.member) { socket.close() }
        for member in multiplexes.keys.filter(isUseless) { multiplexes.removeValue(forKey: member)?.retire() }
    }

    /// A connection that has shown a replaced certificate takes no further request.
    private func isCurrent(_ socket: MemberSocket) -> Bool { socket.tls == nil || socket.tls === tls?.current }

    private func multiplex(to member: MemberURL) -> MemberMultiplex {
        if let known = multiplexes[member], !known.isOutdated, isCurrent(known.socket) { return known }
        let multiplex = MemberMultiplex(on: connect(to: member), events)
        multiplexes.updateValue(multiplex, forKey: member)?.retire()
        return multiplex
    }

    private func connect(to member: MemberURL) -> MemberSocket {
        let (socket, target) = (
            MemberSocket(to: member, tls: member.usesTLS ? tls?.current : nil, events), member.address
        )
        if let literal = SocketAddress.literal(target) {
            socket.connect(to: .success([literal]))
        } else {
            resolving[target, default: []].append(socket)
            if resolving[target]?.count == 1 { resolve(target) }
        }
        return socket
    }

    private func resolve(_ target: HostAndPort) {
        let first = firstAddresses[target, default: 0]
        let finish = { [self] (addresses: Addresses) in
            for socket in resolving.removeValue(forKey: target) ?? [] {
                socket.onFailedAddress = { [unowned self] in firstAddresses[target] = first + $0 }
                socket.connect(to: addresses)
            }
        }
        let work: @Sendable () -> Addresses = { [names] in
            Addresses { () throws(SystemError) in
                try names.resolve(target, first: first, timeout: AgentLimits.connectMilliseconds)
            }
        }
        do { try events.offload("resolve", work, then: finish) } catch { finish(.failure(error)) }
    }
}
