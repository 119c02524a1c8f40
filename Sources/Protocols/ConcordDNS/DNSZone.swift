import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordText

/// The authoritative zone of the registered services, without I/O.
///
///     concord                SOA; NS, which names the zone itself; and A or AAAA of this member
///     web.concord            A, AAAA and SRV of the service `web`
///     _web._tcp.concord      SRV, also under `_udp`
///     0a000007.web.concord   A or AAAA of one instance, as the target of an SRV record
package struct DNSZone: Sendable {
    package enum Decision: Sendable {
        case respond(DNSResponse)
        /// Read the instances of the service, or of the `AddressQuery`, that has this label, and pass them to `answer`.
        case lookUp(service: [UInt8])
    }

    enum Name {
        case outside, apex, unknown
        /// `_tcp` or `_udp`. It must exist, or resolvers conclude that nothing below it does (RFC 8020).
        case transport
        case service([UInt8], hasAddresses: Bool)
        case target(service: [UInt8], label: [UInt8])
        case consul(AddressQuery)
        /// The target of an SRV record in the domain `consul`, which spells its own address.
        case address([UInt8])
    }

    private static let transports = [Array("_tcp".utf8), Array("_udp".utf8)]
    private let domain: [[UInt8]]
    private var serverAddress: [UInt8]?
    /// If this is set, the zone also has the domain `consul`. It is in lower case.
    package var consulDatacenter: [UInt8]?

    /// Returns `nil` if the domain is not a host name, or is too long.
    package init?(domain: String) {
        let text = Array(domain.utf8).dropLast(domain.hasSuffix(".") ? 1 : 0)[...]
        guard text.count <= DNSLimits.domainBytesMax, AddressLiteral.isHost(text), !AddressLiteral.isVersion4(text),
            !AddressLiteral.isVersion6(text)
        else { return nil }
        self.domain = text.split(separator: UInt8(ascii: ".")).map(\.lowercased)
    }

    /// Sets the address of the zone's name server to the first of `hosts` that is one machine's IP address.
    package mutating func setServerAddress(among hosts: [String]) {
        for host in hosts.map({ ArraySlice($0.utf8) }) where serverAddress == nil && AddressLiteral.isHost(host) {
            guard case .address(let address) = DNSService.parse(host), address.contains(where: { $0 != 0 }) else {
                continue
            }
            serverAddress = address
        }
    }

    package func decide(_ query: DNSQuery) -> Decision {
        if let failure = query.failure { return .respond(DNSResponse(failure, to: query)) }
        switch name(of: query) {
        case .outside: return .respond(DNSResponse(.refused, to: query))
        case .apex where query.type == .soa || query.type == .any: return .respond(soa(.noError, query, in: .answer))
        case .apex where query.type == .ns: return .respond(nameServer(query))
        case .apex where query.type != nil && query.type == serverAddress.map(recordType):
            return .respond(addresses([serverAddress].compactMap { $0 }, query))
        case .apex, .transport: return .respond(soa(.noError, query))
        case .unknown: return .respond(soa(.nameError, query))
        case .consul(let name): return .lookUp(service: name.label)
        case .address(let address): return .respond(answer(query, with: [address]))
        case .service(let service, _), .target(let service, _):
            return service.contains(UInt8(ascii: "/")) ? .respond(soa(.nameError, query)) : .lookUp(service: service)
        }
    }

    /// Answers a query for which `decide` asked for a service, unless `following` has another one. ANY gets one set of
    /// records (RFC 8482 §4.1).
    /// - Parameter seed: orders the SRV records, and should differ from query to query.
    package func answer(_ query: DNSQuery, from service: DNSService, seed: UInt64) -> DNSResponse {
        var response = answerAsIfCurrent(query, from: service, seed: seed)
        guard service.isStale || query.hasStaleAlias else { return response }
        // A resolver would believe that the name is gone, and drop what it knows.
        guard response.code != .nameError else { return DNSResponse(.serverFailure, to: query) }
        response.markStale(for: query)
        return response
    }

    private func answerAsIfCurrent(_ query: DNSQuery, from service: DNSService, seed: UInt64) -> DNSResponse {
        switch name(of: query) {
        case .consul(.node) where !service.isEmpty: return answer(query, withHostsOf: service)
        case .consul where !service.isEmpty:
            guard query.type == .srv || query.type == .any else { return answer(query, withHostsOf: service) }
            let parent = [Array("addr".utf8), consulDatacenter ?? []] + DNSZone.consulDomain
            return targets(of: service, below: parent, query, seed: seed)
        case .service(let name, let hasAddresses) where !service.isEmpty:
            switch query.type {
            case .srv, .any: return targets(of: service, below: [name] + domain, query, seed: seed)
            default: return hasAddresses ? answer(query, withHostsOf: service) : soa(.noError, query)
            }
        case .target(_, let label):
            guard let address = service.addresses[label] else { return soa(.nameError, query) }
            return answer(query, with: [address])
        default: return soa(.nameError, query)
        }
    }

    /// A domain of its own below `consul` comes first.
    private func domain(of labels: [[UInt8]]) -> [[UInt8]] {
        let isOwn = domain.count > 1 && labels.suffix(domain.count).elementsEqual(domain)
        return consulDatacenter != nil && !isOwn && labels.last == DNSZone.consulDomain[0]
            ? DNSZone.consulDomain : domain
    }

    func name(spelled whole: [[UInt8]]) -> Name {
        if let consulDatacenter, domain(of: whole) == DNSZone.consulDomain {
            return name(inConsul: whole.dropLast(), datacenter: consulDatacenter)
        }
        guard whole.suffix(domain.count).elementsEqual(domain) else { return .outside }
        let labels = whole.dropLast(domain.count)
        guard let first = labels.first, let last = labels.last else { return .apex }
        switch (labels.count, DNSZone.transports.contains(last)) {
        case (1, true): return .transport
        case (1, false): return .service(first, hasAddresses: true)
        case (2, true) where first.count > 1 && first[0] == UInt8(ascii: "_"):
            return .service(Array(first.dropFirst()), hasAddresses: false)
        case (2, false): return .target(service: last, label: first)
        default: return .unknown
        }
    }

    // MARK: Records

    private func answer(_ query: DNSQuery, withHostsOf service: DNSService) -> DNSResponse {
        guard let host = hostName(for: query, in: service) else {
            let (version4, version6) = (service.version4, service.version6)
            let all =
                query.type == .a
                ? version4 : query.type == .aaaa ? version6 : query.type == .any ? version4 + version6 : []
            return addresses(all, query)
        }
        return DNSResponse(.noError, to: query) { $0.add(alias: detour(for: query, in: service) ?? host) }
    }

    /// Answers with those addresses that have the query's type.
    private func answer(_ query: DNSQuery, with all: [[UInt8]]) -> DNSResponse {
        addresses(all.filter { query.type == recordType(of: $0) || query.type == .any }, query)
    }

    private func addresses(_ addresses: [[UInt8]], _ query: DNSQuery) -> DNSResponse {
        guard !addresses.isEmpty else { return soa(.noError, query) }
        return DNSResponse(.noError, to: query) { response in
            // Most clients use the first address, so the query's random id rotates the list.
            for position in addresses.indices {
                let address = addresses[(position + Int(query.id)) % addresses.count]
                if response.add(recordType(of: address), address, to: .answer) { continue }
                if !query.isStream { response.markTruncated() }
                return
            }
        }
    }

    /// A resolver that follows the NS record needs its address in the same response, because that name is in this zone.
    private func nameServer(_ query: DNSQuery) -> DNSResponse {
        DNSResponse(.noError, to: query) { response in
            _ = response.add(.ns, (0xC000 | UInt16(response.nameOffset)).wire, to: .answer)
            if let serverAddress { _ = response.add(recordType(of: serverAddress), serverAddress, to: .additional) }
        }
    }

    /// The same targets fit into each truncated answer, so that a proxy that uses one keeps its servers.
    private func targets(of service: DNSService, below parent: [[UInt8]], _ query: DNSQuery, seed: UInt64)
        -> DNSResponse
    {
        guard !service.targets.isEmpty else { return soa(.noError, query) }
        return DNSResponse(.noError, to: query) { response in
            var records: [(data: [UInt8], host: DNSService.Host)] = []
            var room = response.room
            let encodedParent = DNSResponse.encode(parent)
            for (target, weight) in service.targets {
                var data = ByteWriter(capacity: 48 + encodedParent.count)
                for number in [1, service.scaled(weight), target.port] { data.write(number.byteSwapped) }
                // RFC 2782 forbids compressing the target.
                switch target.host {
                case .address(let address):
                    data.write(UInt8(2 * address.count))
                    data.writeRaw(DNSService.label(of: address))
                    data.writeRaw(encodedParent)
                case .name(let labels): data.writeRaw(DNSResponse.encode(labels))
                }
                room -= DNSResponse.recordBytes + data.count
                guard room >= 0 else { break }
                records.append((data.bytes, target.host))
            }
            var random = SeededRandom(seed: seed)
            for last in records.indices.dropFirst() { records.swapAt(last, Int(random.below(UInt64(last + 1)))) }
            var additional: [(owner: Int, address: [UInt8])] = []
            var seen: Set<[UInt8]> = []
            for (data, host) in records where response.add(.srv, data, to: .answer) {
                guard case .address(let address) = host, seen.insert(address).inserted else { continue }
                additional.append((response.bytes.count - data.count + 6, address))
            }
            guard records.count == service.targets.count else {
                if !query.isStream { response.markTruncated() }
                return
            }
            for (owner, address) in additional {
                guard response.add(recordType(of: address), address, to: .additional, owner: owner) else { return }
            }
        }
    }

    /// A response with only the SOA record, which tells resolvers how long to cache a negative answer (RFC 2308).
    private func soa(_ code: DNSCode, _ query: DNSQuery, in section: DNSResponse.Section = .authority) -> DNSResponse {
        // Without the CNAME, the response is about the question's name, which exists.
        let hidesAlias = query.isIterative && !query.aliases.isEmpty
        let (code, labels) = hidesAlias ? (.noError, query.asked) : (code, query.labels)
        let prefixBytes = labels.dropLast(domain(of: labels).count).reduce(0) { $0 + 1 + $1.count }
        // Serial, refresh, retry and expiry matter only to secondary servers, which this zone cannot have.
        let numbers: [UInt32] = [1, 3600, 600, 86_400, DNSLimits.ttlSeconds]
        return DNSResponse(code, to: query) {
            let apex = $0.nameOffset + prefixBytes
            let pointer = (0xC000 | UInt16(apex)).wire
            _ = $0.add(.soa, pointer + pointer + numbers.flatMap(\.wire), to: section, owner: apex)
        }
    }

    private func recordType(of address: [UInt8]) -> RecordType { address.count == 4 ? .a : .aaaa }
}
