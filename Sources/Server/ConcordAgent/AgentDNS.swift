internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
internal import ConcordConsul
internal import ConcordDNS
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import Synchronization

/// Answers DNS queries with the lists that the members give to an anonymous caller of the agent.
final class AgentDNS: Sendable {
    private let agent: Agent
    private let socket: DatagramSocket
    private let waitingCount = Atomic(0)

    init(_ socket: consuming DatagramSocket, of agent: Agent) {
        self.socket = socket
        self.agent = agent
    }

    func serveDatagrams() -> Never {
        let scratch = ScratchBuffer(count: 2 * DNSLimits.queryBytesMax)
        while true {
            _ = try? socket.descriptor.waitReadable(milliseconds: -1)
            guard let (message, path) = socket.receive(scratch: scratch), let query = DNSQuery(message, isStream: false)
            else { continue }
            let serve: @Sendable (_ mayWait: Bool) -> Void = { [self] in
                socket.send(answer(query, mayWait: $0).bytes, along: path)
                waitingCount.subtract(1, ordering: .relaxed)
            }
            let hasRoom = waitingCount.add(1, ordering: .relaxed).newValue <= AgentLimits.datagramsMax
            let thread = hasRoom ? try? Thread.start(name: "dns") { serve(true) } : nil
            if let thread { thread.detach() } else { serve(false) }
        }
    }

    /// Answers the queries of a connection one at a time (RFC 7766).
    func serve(_ socket: consuming StreamSocket) {
        let stream = BlockingStream(socket)
        let scratch = ScratchBuffer(count: 2 * DNSLimits.queryBytesMax)
        var input = ByteQueue()
        while true {
            let deadline = SystemClock.monotonicMilliseconds() + DNSLimits.idleMilliseconds
            var length: Int { input.count >= 2 ? Int(input[0]) << 8 | Int(input[1]) : 0 }
            while input.count < 2 + length {
                guard length <= DNSLimits.queryBytesMax,
                    (try? stream.receive(into: &input, scratch: scratch, deadline: deadline)) == true
                else { return }
            }
            guard let query = DNSQuery(Array(input.take(2 + length).dropFirst(2)), isStream: true) else { return }
            let bytes = answer(query, mayWait: true).bytes
            let framed = [UInt8(bytes.count >> 8), UInt8(bytes.count & 0xFF)] + bytes
            guard (try? stream.sendAll(framed, deadline: deadline + DNSLimits.idleMilliseconds)) != nil else { return }
        }
    }

    private func answer(_ query: DNSQuery, mayWait: Bool) -> DNSResponse {
        var zone = agent.configuration.zone
        zone.consulDatacenter = Array((agent.loop.standing.datacenter ?? ConsulSettings().datacenter).utf8)
        switch zone.decide(query) {
        case .respond(let response): return response
        case .lookUp(let label):
            guard agent.mayPassOnAnonymous,
                let (response, isStale) = lookUp(AddressQuery(label: label), mayWait: mayWait)
            else { return DNSResponse(.serverFailure, to: query) }
            guard response.status == 200 else {
                if response.status == 403 {
                    agent.loop.warnSparingly(
                        "dns_refused",
                        "give --anonymous-token-file a token that reads the services: \(response.complaint)")
                }
                return DNSResponse(response.status == 403 ? .refused : .serverFailure, to: query)
            }
            var service = DNSService(AddressQuery.addresses(inReply: response.body))
            service.isStale = isStale
            if let next = zone.following(query, from: service) { return answer(next, mayWait: mayWait) }
            return zone.answer(query, from: service, seed: SystemRandom.uint64())
        }
    }

    private func lookUp(_ query: AddressQuery, mayWait: Bool) -> AgentLookup.Answer? {
        guard mayWait else { return agent.lookups.last(for: query.target) }
        var request = MemberRequest(method: .get, target: MachineHeader.consulPrefix.utf8 + query.target)
        request.add(token: agent.anonymousToken)
        request.add("Concord-Machine", agent.loop.standing.header.text)
        let deadline = SystemClock.monotonicMilliseconds() + 2 * AgentLimits.connectMilliseconds
        return try? agent.lookups.answer(request, key: query.target, wait: nil) {
            SystemClock.monotonicMilliseconds() < deadline
        }
    }
}
