package import ConcordDNS
internal import ConcordEndpoints
internal import ConcordModel
package import ConcordReplica

/// The DNS queries that wait for a service's instances.
///
/// Each service has at most one read in flight. Queries that arrive meanwhile share the next one, so every answer is as
/// fresh as a linearizable `GET /v1/services/{name}`.
package struct DNSLookups<Client> {
    private typealias Waiter = (query: DNSQuery, client: Client)

    /// Returns the name of the service that a label stands for in this member's current state.
    package typealias Naming = (_ label: [UInt8]) -> [UInt8]

    private struct Lookup {
        /// The registered name of the service being read, which may differ from its label.
        var name: [UInt8] = []
        var reading: [Waiter] = []
        var next: [Waiter] = []
        var notBefore: UInt64 = 0
    }

    private let zone: DNSZone
    private var lookups: [[UInt8]: Lookup] = [:]
    private var services: [RequestID: [UInt8]] = [:]
    /// The queries whose read has completed. Encoding all their responses at once could take longer than a turn.
    private var answerable: ArraySlice<(waiter: Waiter, result: Result<DNSService, DNSCode>)> = []
    private var count = 0
    private var lastRequest: UInt64 = 0

    package init(zone: DNSZone) { self.zone = zone }

    /// - Returns: the response, or `nil` if it will come from `takeResponse`.
    package mutating func add(_ query: DNSQuery, from client: Client) -> DNSResponse? {
        switch zone.decide(query) {
        case .respond(let response): return response
        case .lookUp(let service):
            guard count < ServerLimits.dnsQueriesMax else { return DNSResponse(.serverFailure, to: query) }
            count += 1
            lookups[service, default: Lookup()].next.append((query, client))
            return nil
        }
    }

    var nextDeadline: UInt64 {
        answerable.isEmpty ? lookups.values.lazy.filter(\.reading.isEmpty).map(\.notBefore).min() ?? .max : 0
    }

    /// Returns the reads that are due. They carry no credentials, so they have the rights of the anonymous caller.
    package mutating func takeRequests(now: UInt64, naming: Naming) -> [ReplicaRequest] {
        var requests: [ReplicaRequest] = []
        for (service, lookup) in lookups where lookup.reading.isEmpty && lookup.notBefore <= now {
            lookups[service] = lookup.next.isEmpty ? nil : Lookup(name: naming(service), reading: lookup.next)
            guard let name = lookups[service]?.name else { continue }
            lastRequest += 1
            let id = RequestID(lastRequest << SlotMap<ClientConnection>.indexBits | RequestID.dnsSlot)
            services[id] = service
            requests.append(
                ReplicaRequest(
                    id: id, timeoutMilliseconds: ServerLimits.dnsReadMilliseconds,
                    body: .read(.coordination(.instances(service: name)), .linearizable, minimum: .zero)))
        }
        return requests
    }

    package mutating func deliver(_ reply: ReplicaReply, now: UInt64, naming: Naming) {
        guard let service = services.removeValue(forKey: reply.id), let lookup = lookups[service] else { return }
        var next = Lookup(next: lookup.next)
        let result: Result<DNSService, DNSCode>
        switch reply.result {
        // The name was chosen before the member had caught up, so the list may be that of the wrong service.
        case .answer where naming(service) != lookup.name: result = .failure(.serverFailure)
        case .answer(.coordination(.instances(let instances))):
            result = .success(DNSService(instances.compactMap(\.listedAddress)))
            next.notBefore = now + UInt64(instances.count / ServerLimits.dnsInstancesPerMillisecond)
        case .failed(.denied): result = .failure(.refused)
        default: result = .failure(.serverFailure)
        }
        lookups[service] = next
        answerable += lookup.reading.map { ($0, result) }
    }

    package mutating func takeResponse() -> (response: DNSResponse, client: Client)? {
        guard let (waiter, result) = answerable.popFirst() else { return nil }
        if answerable.isEmpty { answerable = [] }
        count -= 1
        switch result {
        case .success(let service): return (zone.answer(waiter.query, from: service), waiter.client)
        case .failure(let code): return (DNSResponse(code, to: waiter.query), waiter.client)
        }
    }
}

extension RequestID {
    /// A request id embeds the slot of its client connection. No connection has this one.
    fileprivate static var dnsSlot: UInt64 { 1 << SlotMap<ClientConnection>.indexBits - 16 }

    var isFromDNS: Bool { SlotMap<ClientConnection>.index(of: rawValue) == RequestID.dnsSlot }
}
