internal import ConcordDNS
internal import ConcordLinux

/// The UDP and TCP sockets of the DNS responder, served by the event loop.
final class DNSServer {
    enum Client {
        case datagram(DatagramSocket.ReturnPath)
        case connection(key: UInt64)
    }

    var lookups: DNSLookups<Client>
    let listener: Listener
    private let datagrams: DatagramSocket
    private let poller: Poller
    private let metrics: Metrics
    private var connections = SlotMap<DNSConnection>()
    private var nextIdleCheck: UInt64 = 0

    init(
        listener: Listener, datagrams: consuming DatagramSocket, zone: DNSZone, poller: Poller, metrics: Metrics
    ) throws(SystemError) {
        try poller.loop.watch(datagrams.descriptor.number, token: Token(.dnsDatagrams).rawValue, interest: .readable)
        lookups = DNSLookups(zone: zone)
        self.listener = listener
        self.datagrams = datagrams
        self.poller = poller
        self.metrics = metrics
    }

    var nextDeadline: UInt64 {
        min(lookups.nextDeadline, listener.resumesAt ?? .max, connections.count > 0 ? nextIdleCheck : .max)
    }

    func tick(now: UInt64) {
        listener.tick(now: now)
        guard now >= nextIdleCheck else { return }
        nextIdleCheck = now + 1000
        for connection in connections.elements where connection.lastActive + ServerLimits.dnsIdleMilliseconds <= now {
            connections.remove(connection.token.key)
        }
    }

    /// At the limit, a new connection evicts the one that has been idle the longest.
    func accept(_ socket: consuming StreamSocket, now: UInt64) {
        if connections.count == ServerLimits.dnsConnectionsMax,
            let oldest = connections.elements.min(by: { $0.lastActive < $1.lastActive })
        {
            connections.remove(oldest.token.key)
        }
        let key = connections.reserve()
        do throws(SystemError) {
            connections.fill(key, with: try DNSConnection(socket, key: key, poller: poller, now: now))
        } catch {
            connections.remove(key)
        }
    }

    func receiveDatagrams(scratch: borrowing ScratchBuffer) {
        for _ in 0..<ServerLimits.dnsDatagramsPerTurn {
            guard let (message, path) = datagrams.receive(scratch: scratch) else { return }
            if let query = DNSQuery(message, isStream: false) { take(query, from: .datagram(path)) }
        }
    }

    func handleConnection(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer, now: UInt64) {
        let key = Token(rawValue: event.token).key
        guard let connection = connections[key], !event.isClosed else { return connections.remove(key) }
        switch connection.advance(scratch: scratch, now: now) {
        case .waiting: break
        case .ended: connections.remove(key)
        case .query(let message):
            guard let query = DNSQuery(message, isStream: true) else { return connections.remove(key) }
            take(query, from: .connection(key: key))
        }
    }

    /// Sends the responses that are ready, for at most one turn's time budget.
    func flush() {
        let end = SystemClock.monotonicNanoseconds() + ServerLimits.turnNanoseconds
        while let (response, client) = lookups.takeResponse() {
            send(response, to: client)
            if SystemClock.monotonicNanoseconds() > end { return }
        }
    }

    private func take(_ query: DNSQuery, from client: Client) {
        if let response = lookups.add(query, from: client) { send(response, to: client) }
    }

    private func send(_ response: DNSResponse, to client: Client) {
        metrics.dnsResponses[response.code, default: 0] += 1
        switch client {
        case .datagram(let path): datagrams.send(response.bytes, along: path)
        case .connection(let key): connections[key]?.respond(response.bytes)
        }
    }
}

extension Server {
    /// Opens the DNS port if `--dns-listen` was given.
    static func dnsServer(
        _ configuration: ServerConfiguration, _ components: ServerLoop.Components
    ) throws(StartFailure) -> DNSServer? {
        guard case (var address, let zone)? = configuration.dns else { return nil }
        let listener = try listener(address, kind: .dnsListener, flag: "--dns-listen", components.poller)
        address.port = listener.port
        do throws(SystemError) {
            let server = try DNSServer(
                listener: listener, datagrams: DatagramSocket(literal(address, port: address.port), name: "\(address)"),
                zone: zone, poller: components.poller, metrics: components.clients.metrics)
            components.log.info("dns_listening", [("address", "\(address)")])
            return server
        } catch {
            throw listenFailure(error, flag: "--dns-listen")
        }
    }
}
