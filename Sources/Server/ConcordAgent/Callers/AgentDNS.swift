internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordDNS
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordText

/// Answers DNS queries with the lists that the members give to an anonymous caller of the agent.
final class AgentDNS {
    fileprivate let requests: CallerRequests
    private let agent: Agent
    private let events: AgentEvents
    private let socket: DatagramSocket
    private var waitingCount = 0
    /// When the core was last told of a refusal, unless a query has succeeded since.
    private var refusedAt: UInt64?

    init(at address: HostAndPort, _ requests: CallerRequests) throws(SystemError) {
        socket = try DatagramSocket(CallerPorts.literal(address), name: "\(address)")
        self.requests = requests
        agent = requests.agent
        events = requests.events
    }

    func serveDatagrams() throws(SystemError) {
        _ = try events.watch(socket.descriptor.number, for: .readable) { [self] _ in
            for _ in 0..<ServerLimits.dnsDatagramsPerTurn {
                guard let (message, path) = socket.receive(scratch: events.scratch) else { return }
                guard let query = DNSQuery(message, isStream: false) else { continue }
                waitingCount += 1
                answer(query, mayWait: waitingCount <= AgentLimits.datagramsMax) { [self] in
                    requests.metrics.count($0)
                    socket.send($0.bytes, along: path)
                    waitingCount -= 1
                }
            }
        }
    }

    fileprivate func answer(_ query: DNSQuery, mayWait: Bool, then respond: @escaping (DNSResponse) -> Void) {
        var zone = agent.configuration.zone
        zone.consulDatacenter = Array((agent.loop.standing.datacenter ?? ConsulSettings().datacenter).utf8)
        switch zone.decide(query) {
        case .respond(let response): respond(response)
        case .lookUp(let label):
            lookUp(AddressQuery(label: label), mayWait: mayWait) { [self, zone] found in
                guard let (response, isStale) = found else { return respond(DNSResponse(.serverFailure, to: query)) }
                if !isStale { noteRefusal(response.status == 403 ? response.explanation : nil) }
                guard response.status == 200 else {
                    if response.status == 403 {
                        agent.loop.warnSparingly(
                            "dns_refused",
                            "give --anonymous-token-file a token that reads the services: \(response.complaint)")
                    }
                    return respond(DNSResponse(response.status == 403 ? .refused : .serverFailure, to: query))
                }
                var service = DNSService(AddressQuery.addresses(inReply: response.body))
                service.isStale = isStale
                if let next = zone.following(query, from: service) {
                    return answer(next, mayWait: mayWait, then: respond)
                }
                respond(zone.answer(query, from: service, seed: SystemRandom.uint64()))
            }
        }
    }

    /// An agent without a token for DNS may be meant to serve none.
    private func noteRefusal(_ reason: String?) {
        guard requests.anonymousToken() != nil, reason != nil || refusedAt != nil else { return }
        if reason != nil, let refusedAt, events.now < refusedAt + AgentLimits.retryMilliseconds { return }
        refusedAt = reason == nil ? nil : events.now
        agent.loop.post(
            .fault(.anonymousToken, reason.map { "DNS is refused to the token of --anonymous-token-file: \($0)" }))
    }

    private func lookUp(_ query: AddressQuery, mayWait: Bool, then finish: @escaping (AgentLookup.Answer?) -> Void) {
        guard agent.mayPassOnAnonymous else { return finish(nil) }
        let token = requests.anonymousToken()
        guard mayWait else { return finish(requests.lookups.last(for: query.target)) }
        var request = MemberRequest(method: .get, target: MachineHeader.consulPrefix.utf8 + query.target)
        request.add(token: token)
        request.add("Concord-Machine", agent.loop.standing.header.text)
        let deadline = events.now + 2 * AgentLimits.connectMilliseconds
        let isWanted = { [events] in events.now < deadline }
        requests.lookups.answer(request, key: query.target, wait: nil, while: isWanted) { finish(try? $0.get()) }
    }
}

/// Answers the queries of a connection one at a time (RFC 7766).
final class DNSCaller: CallerSession {
    let patienceMilliseconds = DNSLimits.idleMilliseconds
    private let connection: CallerConnection
    private let dns: AgentDNS

    init(_ connection: CallerConnection, _ dns: AgentDNS) {
        self.connection = connection
        self.dns = dns
    }

    func serveNext() -> Bool {
        guard connection.input.count >= 2 else { return false }
        let length = Int(connection.input[0]) << 8 | Int(connection.input[1])
        let fits = length <= DNSLimits.queryBytesMax
        if fits, connection.input.count < 2 + length { return false }
        guard fits, let query = DNSQuery(Array(connection.input.take(2 + length).dropFirst(2)), isStream: true) else {
            connection.endRequest(keepAlive: false)
            return false
        }
        connection.beginRequest()
        dns.answer(query, mayWait: true) { [connection, dns] response in
            dns.requests.metrics.count(response)
            let bytes = response.bytes
            connection.send([UInt8(bytes.count >> 8), UInt8(bytes.count & 0xFF)] + bytes)
            connection.endRequest(keepAlive: true)
        }
        return true
    }
}
