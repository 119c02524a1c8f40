import ConcordBytes
import ConcordConsul
package import ConcordGateway
import ConcordModel
package import ConcordReplica
package import ConcordState

/// Answers DNS queries from datagrams and from channels. The queries of a channel are answered one at a time
/// (RFC 7766), so it buffers at most one response.
package final class DNSFrontEnd<ReturnPath>: FrontEnd {
    private enum Client {
        case datagram(ReturnPath)
        case stream(Channel)
    }

    private let gateway: Gateway
    /// `nil` without `--dns-listen`.
    private var lookups: DNSLookups<Client>?
    /// False while `lookups` is empty. Even a look at that generic value costs each turn several percent.
    private var hasLookups = false
    /// The label that each read is for.
    private var labels = SlotTable<[UInt8]>()
    private var replies: [(label: [UInt8], result: ReplicaReply.Result)] = []
    /// When each channel was opened or last completed a query. Partial queries do not keep it open.
    private var lastActive = SlotTable<UInt64>()
    private var datagrams: [(message: [UInt8], path: ReturnPath)] = []
    private var responses: [DNSCode: UInt64] = [:]
    private var known = KnownServices()
    private let staleMilliseconds: UInt64

    /// - Parameter staleMilliseconds: for how long the member answers without a leader.
    package init(zone: DNSZone?, staleMilliseconds: UInt64 = DNSLimits.staleMilliseconds, _ gateway: Gateway) {
        self.staleMilliseconds = staleMilliseconds
        self.gateway = gateway
        lookups = zone.map(DNSLookups.init)
    }

    package var nextDeadline: UInt64 { !hasLookups ? .max : replies.isEmpty ? lookups?.nextDeadline ?? .max : 0 }
    package var isIdle: Bool { !hasLookups }
    package var isBusy: Bool { false }
    package var isWatching: Bool { false }

    // MARK: Queries

    package func receive(_ message: [UInt8], along path: ReturnPath) {
        if let query = DNSQuery(message, isStream: false) { take(query, from: .datagram(path)) }
    }

    package func open(_ channel: Channel) { lastActive.insert(gateway.now, at: channel.slot) }
    package func close(_ channel: Channel) { lastActive.remove(at: channel.slot) }
    package func stop(_ phase: StopPhase) {}

    package func deadline(of channel: Channel) -> UInt64 {
        (lastActive[channel.slot] ?? 0) + DNSLimits.idleMilliseconds
    }

    package func wake(_ channel: Channel) -> Bool {
        guard !channel.isOccupied, channel.output.isEmpty else { return false }
        let length = channel.input.count >= 2 ? Int(channel.input[0]) << 8 | Int(channel.input[1]) : 0
        guard channel.input.count >= 2 + length, length <= DNSLimits.queryBytesMax else {
            if channel.hasInputEnded || length > DNSLimits.queryBytesMax { gateway.close(channel) }
            return false
        }
        channel.input.consume(2)
        if let query = DNSQuery(channel.input.take(length), isStream: true) {
            channel.isOccupied = true
            lastActive.insert(gateway.now, at: channel.slot)
            take(query, from: .stream(channel))
        } else {
            gateway.close(channel)
        }
        return false
    }

    package func didSend(on channel: Channel) {
        let isFree = !channel.isOccupied && channel.output.isEmpty
        let hasQuery =
            channel.input.count >= 2 && channel.input.count - 2 >= Int(channel.input[0]) << 8 | Int(channel.input[1])
        channel.wantsInput = isFree && !hasQuery
        if isFree, hasQuery { gateway.markRunnable(channel) }
        if isFree, !hasQuery, channel.hasInputEnded { gateway.close(channel) }
    }

    private func take(_ query: DNSQuery, from client: Client) {
        if let response = lookups?.add(query, from: client) { return send(response, to: client) }
        hasLookups = lookups != nil
        gateway.wakeFrontEnds()
    }

    // MARK: Reads

    /// The reads carry no credentials, so they have the rights of the port's anonymous caller. They need no admission, because
    /// there is at most one for each service, and few queries may wait.
    package func prepare(_ state: StateMachine) {
        guard hasLookups else { return }
        for label in lookups?.takeReads(now: gateway.now) ?? [] {
            guard !gateway.member.isInOutage || !mayAnswerStale else {
                replies.append((label, .failed(.noLeader(retryAfterMilliseconds: 0))))
                continue
            }
            let ticket = gateway.submit(
                .read(.access(.barrier), .linearizable, minimum: .zero),
                as: gateway.caller(onPort: "dns"),
                timeoutMilliseconds: DNSLimits.readMilliseconds, cost: nil, for: self)
            labels.insert(label, at: ticket.slot)
        }
    }

    /// A member that has not caught up since its start knows neither the age of its state nor who may read it.
    private var mayAnswerStale: Bool {
        let member = gateway.member
        return gateway.leaderlessMilliseconds ?? 0 < staleMilliseconds && member.hasBeenReady
            && !member.access.isCatchingUp && !member.isDiverged
    }

    package func deliver(_ reply: ReplicaReply, for ticket: Ticket, queuedMilliseconds: UInt64) {
        if let label = labels.remove(at: ticket.slot) { replies.append((label, reply.result)) }
    }

    package func refuse(_ ticket: Ticket) {
        if let label = labels.remove(at: ticket.slot) { replies.append((label, .failed(.overloaded))) }
    }

    /// Sends the responses that are ready, for at most one step's time budget.
    package func advance(_ state: StateMachine) {
        guard hasLookups else { return }
        defer { hasLookups = lookups?.isEmpty == false }
        for (label, result) in replies { finishRead(of: label, result, state) }
        replies = []
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        while let (response, client) = lookups?.takeResponse() {
            send(response, to: client)
            if gateway.environment.nanoseconds() > end { return }
        }
    }

    private func finishRead(of label: [UInt8], _ result: ReplicaReply.Result, _ state: StateMachine) {
        switch result {
        case .answer where gateway.member.awaitsFirstToken, .failed(.denied): finish(label, .failure(.refused))
        case .answer: lookUp(label, in: state, isStale: false)
        case .failed where !gateway.member.isReady && mayAnswerStale && !gateway.member.awaitsFirstToken:
            lookUp(label, in: state, isStale: true)
        default: finish(label, .failure(.serverFailure))
        }
    }

    /// - Parameter instancesCount: the work that the read has taken.
    private func finish(_ label: [UInt8], _ result: Result<DNSService, DNSCode>, instancesCount: Int = 0) {
        lookups?.finishRead(of: label, result, instancesCount: instancesCount, now: gateway.now)
    }

    /// - Parameter isStale: false if the state has passed a read barrier.
    private func lookUp(_ label: [UInt8], in state: StateMachine, isStale: Bool) {
        let (query, clock) = (AddressQuery(label: label), gateway.member.access.clock)
        guard state.denial(ofConsul: query.right(in: state), to: gateway.caller(onPort: "dns"), clock: clock) == nil
        else { return finish(label, .failure(.refused)) }
        let source = query.service(in: state).map { KnownServices.Source(of: $0, in: state) }
        func answer(with service: DNSService, isNew: Bool, instancesCount: Int = 0) {
            if isNew, let source { known.keep(service, for: label, from: source) }
            var service = service
            service.isStale = isStale
            finish(label, .success(service), instancesCount: instancesCount)
        }
        if let source, let service = known.service(for: label, from: source, in: state, now: gateway.now) {
            return answer(with: service, isNew: false)
        }
        @Sendable func read(_ state: StateMachine, _ budget: inout StepBudget) throws -> DNSService {
            let addresses = try query.addresses(in: state, &budget)
            try budget.spend(addresses.count * DNSLimits.stepsPerAddress)
            return DNSService(addresses)
        }
        if let service = ConsulSettings().attempt({ try read(state, &$0) }) {
            return answer(with: service, isNew: true)
        }
        let copy = gateway.copy(state, of: state, .whole, for: nil) { [self] in finish(label, .failure(.serverFailure))
        }
        copy.lend(isLast: true) { state in
            // A name selects by one tag at most, so this work grows only with the service.
            var budget = StepBudget(steps: StepBudget.unlimited)
            return (service: try? read(state, &budget), steps: StepBudget.unlimited - budget.stepsLeft)
        } then: { [self] in
            let count = $0.steps / DNSLimits.stepsPerInstance
            guard let service = $0.service else {
                return finish(label, .failure(.serverFailure), instancesCount: count)
            }
            answer(with: service, isNew: true, instancesCount: count)
        }
    }

    // MARK: Responses

    private func send(_ response: DNSResponse, to client: Client) {
        responses[response.code, default: 0] += 1
        switch client {
        case .datagram(let path): datagrams.append((response.bytes, path))
        case .stream(let channel):
            guard channel.stage == .open else { return }
            channel.append([UInt8(response.bytes.count >> 8), UInt8(response.bytes.count & 0xFF)] + response.bytes)
            channel.isOccupied = false
            gateway.markDirty(channel)
        }
    }

    package func takeDatagrams() -> [(message: [UInt8], path: ReturnPath)] {
        defer { datagrams = [] }
        return datagrams
    }

    package func writeMetrics(to page: inout MetricsText) {
        page.begin(.counter, "concord_dns_queries_total", "DNS responses by code.")
        for code in DNSCode.allCases { page.sample(responses[code] ?? 0, [("code", code.name)]) }
    }
}
