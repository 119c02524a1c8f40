/// The DNS queries that wait for a service's instances.
///
/// Each service has at most one read in flight. Queries that arrive meanwhile share the next one, so every answer is as
/// fresh as a linearizable `GET /v1/services/{name}`.
package struct DNSLookups<Client> {
    private typealias Waiter = (query: DNSQuery, client: Client)

    private struct Lookup {
        var reading: [Waiter] = []
        var next: [Waiter] = []
        var notBefore: UInt64 = 0
    }

    private let zone: DNSZone
    private var lookups: [[UInt8]: Lookup] = [:]
    /// The queries whose read has completed. Encoding all their responses at once could take longer than a turn.
    private var answerable: ArraySlice<(waiter: Waiter, result: Result<DNSService, DNSCode>)> = []
    private var count = 0
    private var answersCount: UInt64 = 0

    package init(zone: DNSZone) { self.zone = zone }

    /// - Returns: the response, or `nil` if it will come from `takeResponse`.
    package mutating func add(_ query: DNSQuery, from client: Client) -> DNSResponse? {
        switch zone.decide(query) {
        case .respond(let response): return response
        case .lookUp(let service):
            guard count < DNSLimits.waitingQueriesMax else { return DNSResponse(.serverFailure, to: query) }
            count += 1
            lookups[service, default: Lookup()].next.append((query, client))
            return nil
        }
    }

    var isEmpty: Bool { count == 0 && lookups.isEmpty }

    var nextDeadline: UInt64 {
        // This runs in every turn, and a key path of a generic type would be built anew each time.
        var deadline: UInt64 = answerable.isEmpty ? .max : 0
        for lookup in lookups.values where lookup.reading.isEmpty { deadline = min(deadline, lookup.notBefore) }
        return deadline
    }

    /// Returns the labels whose reads are due.
    package mutating func takeReads(now: UInt64) -> [[UInt8]] {
        var labels: [[UInt8]] = []
        for (label, lookup) in lookups where lookup.reading.isEmpty && lookup.notBefore <= now {
            lookups[label] = lookup.next.isEmpty ? nil : Lookup(reading: lookup.next)
            if !lookup.next.isEmpty { labels.append(label) }
        }
        return labels
    }

    package mutating func finishRead(
        of label: [UInt8], _ result: Result<DNSService, DNSCode>, instancesCount: Int, now: UInt64
    ) {
        guard let lookup = lookups[label] else { return }
        lookups[label] = Lookup(
            next: lookup.next, notBefore: now + UInt64(instancesCount / DNSLimits.instancesPerMillisecond))
        answerable += lookup.reading.map { ($0, result) }
    }

    package mutating func takeResponse() -> (response: DNSResponse, client: Client)? {
        while let ((query, client), result) = answerable.popFirst() {
            if answerable.isEmpty { answerable = [] }
            count -= 1
            answersCount += 1
            switch result {
            case .failure(let code): return (DNSResponse(code, to: query), client)
            case .success(let service):
                guard let next = zone.following(query, from: service) else {
                    return (zone.answer(query, from: service, seed: answersCount), client)
                }
                if let response = add(next, from: client) { return (response, client) }
            }
        }
        return nil
    }
}
