import ConcordBytes
import ConcordConsul
import ConcordDNS
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordReplica
import Testing

@Suite struct DNSTests {
    private let zone: DNSZone

    init() throws { zone = try #require(DNSZone(domain: "Concord.")) }

    @Test func `each name and type gets its code and its counts of answers, authorities and additions`() throws {
        let long = String(repeating: "x", count: 63)
        let longest = "\(long).\(long).\(long).\(long.prefix(53)).concord"
        let cases: [(String, UInt8, String)] = [
            ("wEb.conCORD", 1, "NOERROR 2 0 0"), ("web.concord", 28, "NOERROR 1 0 0"),
            ("web.concord", 16, "NOERROR 0 1 0"), ("_web._tcp.concord", 33, "NOERROR 4 0 3"),
            ("_web._udp.concord", 1, "NOERROR 0 1 0"), ("0A000001.web.concord", 1, "NOERROR 1 0 0"),
            ("0a000001.web.concord", 28, "NOERROR 0 1 0"), ("0a000009.web.concord", 1, "NXDOMAIN 0 1 0"),
            ("_tcp.concord", 1, "NOERROR 0 1 0"), ("concord", 6, "NOERROR 1 0 0"), ("concord", 252, "REFUSED 0 0 0"),
            ("web.example", 1, "REFUSED 0 0 0"), ("", 2, "REFUSED 0 0 0"), ("\(long).concord", 1, "NXDOMAIN 0 1 0"),
            ("x\(long).concord", 1, "FORMERR 0 0 0"), (longest, 1, "NXDOMAIN 0 1 0"),
            (longest + "x", 1, "FORMERR 0 0 0"),
        ]
        let hosts = ["10.0.0.1", "10.0.0.1", "10.0.0.2", "::1", "db.example"]
        for (name, type, expected) in cases {
            #expect(try summary(respond(message(name, type), hosts)) == expected, "\(name) \(type)")
        }
    }

    @Test func `a name in Consul's domain asks for a service, a tag or a node`() throws {
        func service(_ name: String, _ tag: String = "") -> String {
            "\(AddressQuery.service(Array(name.utf8), tag: Array(tag.utf8)))"
        }
        var zone = zone
        #expect(try summary(respond(message("web.service.consul", 1), [])) == "REFUSED 0 0 0")
        zone.consulDatacenter = Array("dc1".utf8)
        let cases = [
            ("Web.Service.CONSUL", service("web")), ("v1.2.web.service.dc1.consul", service("web", "v1.2")),
            ("_web._tcp.service.consul", service("web")), ("_web._blue.consul", service("web", "blue")),
            ("10.0.0.1.node.consul", "\(AddressQuery.node(Array("10.0.0.1".utf8)))"),
            ("0a000001.addr.dc1.consul", "NOERROR 1 0 0"), ("0a0000.addr.consul", "NXDOMAIN 0 1 0"),
            ("web.service.dc2.consul", "NXDOMAIN 0 1 0"), ("web.query.consul", "NXDOMAIN 0 1 0"),
            ("service.consul", "NOERROR 0 1 0"), ("consul", "NOERROR 0 1 0"),
        ]
        for (name, expected) in cases {
            let found =
                switch zone.decide(try #require(DNSQuery(message(name, 1), isStream: false))) {
                case .respond(let response): summary(response)
                case .lookUp(let label): "\(AddressQuery(label: label))"
                }
            #expect(found == expected, "\(name)")
        }
    }

    @Test func `the zone names itself as its server, with an address`() throws {
        var zone = zone
        zone.setServerAddress(among: ["0.0.0.0", "::", "a.example", "10.0.0.9", "10.0.0.8"])
        for (type, expected): (UInt8, String) in [(2, "NOERROR 1 0 1"), (1, "NOERROR 1 0 0")] {
            let query = try #require(DNSQuery(message("concord", type), isStream: false))
            guard case .respond(let response) = zone.decide(query) else { throw DNSCode.serverFailure }
            #expect(summary(response) == expected && response.bytes.suffix(4) == [10, 0, 0, 9])
        }
    }

    @Test func `an error repeats the OPT record, whatever the number of questions`() throws {
        let question = Array(message("web.concord", 1)[12...])
        for count in [0, 2] {
            let header: [UInt8] = [0, 7, 1, 0, 0, UInt8(count), 0, 0, 0, 0, 0, 1]
            let opt: [UInt8] = [0, 0, 41, 4, 0, 0, 0, 0, 0, 0, 0]
            let query = header + repeatElement(question, count: count).joined() + opt
            #expect(try summary(respond(query, [])) == "FORMERR 0 0 1")
        }
    }

    @Test func `records have the standard layout and the question keeps its case`() throws {
        let zeros = [UInt8](repeating: 0, count: 10)
        let cases: [(String, UInt8, [UInt8])] = [
            ("10.0.255.7", 1, [10, 0, 255, 7]), ("2001:DB8::1", 28, [0x20, 1, 0x0D, 0xB8] + zeros + [0, 1]),
            ("::ffff:1.2.3.4", 28, zeros + [255, 255, 1, 2, 3, 4]), ("1:2:3::", 28, [0, 1, 0, 2, 0, 3] + zeros),
            ("a.b", 33, [0, 1, 1, 0, 0, 80, 1, 0x61, 1, 0x62, 0]),
        ]
        for (host, type, data) in cases {
            let query = message("Web.concord", type)
            let parts: [[UInt8]] = [
                [0, 7, 0x85, 0, 0, 1, 0, 1, 0, 0, 0, 0], Array(query[12...]),
                [0xC0, 12, 0, type, 0, 1, 0, 0, 0, 3, 0, UInt8(data.count)], data,
            ]
            #expect(try respond(query, [host]).bytes == Array(parts.joined()), "\(host)")
        }
    }

    @Test func `an answer is cut at the size that its transport allows`() throws {
        let cases: [(fits: Int, payload: Int?, isStream: Bool)] = [
            (30, nil, false), (29, 100, false), (60, 1000, false), (59, 999, false), (253, 65_535, false),
            (4094, nil, true),
        ]
        for (fits, payload, isStream) in cases {
            for count in [fits, fits + 1] {
                let hosts = (0..<count).map { "10.0.\($0 / 256).\($0 % 256)" }
                let response = try respond(message("web.concord", 1, payload: payload), hosts, isStream: isStream)
                let flag = count > fits && !isStream ? " TC" : ""
                #expect(summary(response) == "NOERROR \(fits) 0 \(payload == nil ? 0 : 1)\(flag)")
            }
        }
    }

    @Test func `a malformed query gets an error and a response gets nothing`() throws {
        let valid = message("web.concord", 1, payload: 1232)
        func changed(_ offset: Int, _ byte: UInt8) -> [UInt8] { valid.indices.map { $0 == offset ? byte : valid[$0] } }
        func padded(to size: Int) -> [UInt8] {
            Array(valid.dropLast(2)) + wire(size - valid.count) + [UInt8](repeating: 0, count: size - valid.count)
        }
        var cases: [([UInt8], DNSCode)] = [
            (changed(2, 0x28), .notImplemented), (changed(5, 2), .formatError), (changed(12, 0xC0), .formatError),
            (changed(28, 3), .refused), (changed(35, 1), .badVersion), (valid + [0], .formatError),
            (changed(11, 2) + valid.suffix(11), .formatError), (padded(to: DNSLimits.queryBytesMax), .noError),
            (padded(to: DNSLimits.queryBytesMax + 1), .formatError),
        ]
        cases += (12..<valid.count).map { (Array(valid.prefix($0)), .formatError) }
        for (query, code) in cases { #expect(try respond(query, ["10.0.0.1"]).code == code, "\(query)") }
        for ignored in [changed(2, 0x80), Array(valid.prefix(11))] {
            #expect(DNSQuery(ignored, isStream: false) == nil)
        }
    }

    @Test func `a domain is a host name of limited length`() {
        let longest = String(repeating: "a.", count: DNSLimits.domainBytesMax / 2 - 1) + "aa"
        let domains = [longest, longest + "a", "", ".", "a..b", "a b", "10.0.0.1", "::1"]
        #expect(domains.filter { DNSZone(domain: $0) != nil } == [longest])
    }

    @Test func `queries share only a read that began after them`() throws {
        var lookups = DNSLookups<Int>(zone: zone)
        let query = try #require(DNSQuery(message("web.concord", 1), isStream: false))
        let web = Array("web".utf8)
        let service = DNSService((0..<2).map { (ArraySlice("10.0.0.\($0)".utf8), 80, 1) })
        func finish(_ result: Result<DNSService, DNSCode>, count: Int = 0) -> [String] {
            lookups.finishRead(of: web, result, instancesCount: count, now: 0)
            var responses: [String] = []
            while let (response, _) = lookups.takeResponse() { responses.append(summary(response)) }
            return responses
        }
        _ = lookups.add(query, from: 0)
        #expect(lookups.takeReads(now: 0) == [web])
        let refused = (1...DNSLimits.waitingQueriesMax).compactMap { lookups.add(query, from: $0)?.code }
        #expect(finish(.success(service), count: DNSLimits.instancesPerMillisecond) == ["NOERROR 2 0 0"])
        let (early, second) = (lookups.takeReads(now: 0), lookups.takeReads(now: 1))
        #expect(refused == [.serverFailure] && early.isEmpty && second.count == 1)
        let failures = Array(repeating: "SERVFAIL 0 0 0", count: DNSLimits.waitingQueriesMax - 1)
        #expect(finish(.failure(.serverFailure)) == failures)
    }

    /// Asks a member's lookups, and returns the summary and the response.
    private func resolve(_ name: String, _ type: UInt8, isIterative: Bool = false) throws -> (String, [UInt8]) {
        let hosts = [
            "web": "db.concord", "db": "10.0.0.7", "far": "db.example", "loop": "loop.concord", "lost": "no.concord",
        ]
        var bytes = message(name, type)
        if isIterative { bytes[2] = 0 }
        var lookups = DNSLookups<Int>(zone: zone)
        var response = lookups.add(try #require(DNSQuery(bytes, isStream: false)), from: 0)
        for _ in 0..<10 where response == nil {
            for label in lookups.takeReads(now: 0) {
                let host = hosts[String(decoding: label, as: UTF8.self)]
                let service = DNSService(host.map { [(ArraySlice($0.utf8), 80, 1)] } ?? [])
                lookups.finishRead(of: label, .success(service), instancesCount: 0, now: 0)
            }
            response = lookups.takeResponse()?.response
        }
        let found = try #require(response)
        return (summary(found), found.bytes)
    }

    @Test func `a CNAME into the zone comes with its addresses`() throws {
        let (counts, bytes) = try resolve("web.concord", 1)
        // The address belongs to the CNAME's target, which begins at byte 41.
        #expect(counts == "NOERROR 2 0 0" && bytes.suffix(16) == [0xC0, 41, 0, 1, 0, 1, 0, 0, 0, 3, 0, 4, 10, 0, 0, 7])
        let others: [(String, UInt8)] = [("web", 28), ("web", 5), ("far", 1), ("lost", 1), ("loop", 1)]
        let expected = ["NOERROR 1 1 0", "NOERROR 1 0 0", "NOERROR 1 0 0", "NXDOMAIN 1 1 0", "SERVFAIL 0 0 0"]
        #expect(try others.map { try resolve("\($0).concord", $1).0 } == expected)
    }

    @Test func `a resolver that asks for A before SRV is led to a name that has both`() throws {
        func ends(_ name: String, _ type: UInt8, with target: String) throws -> Bool {
            let encoded = Array(message(target, 1).dropFirst(12).dropLast(4))
            return try Array(resolve(name, type, isIterative: true).1.suffix(encoded.count)) == encoded
        }
        #expect(try resolve("web.concord", 1, isIterative: true).0 == "NOERROR 1 0 0")
        #expect(try resolve("lost.concord", 1, isIterative: true).0 == "NOERROR 0 1 0")
        let second = "host.by--name-7.far.concord"
        #expect(try ends("far.concord", 1, with: second))
        #expect(try resolve("by--name-7.far.concord", 1, isIterative: true).0 == "NXDOMAIN 0 1 0")
        #expect(try ends(second, 33, with: "db.example") && ends(second, 1, with: "db.example"))
    }

    private func wire(_ number: Int) -> [UInt8] { [UInt8(number >> 8), UInt8(number & 0xFF)] }

    private func message(_ name: String, _ type: UInt8, payload: Int? = nil) -> [UInt8] {
        var bytes: [UInt8] = [0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, payload == nil ? 0 : 1]
        for label in name.split(separator: ".") { bytes += [UInt8(label.count)] + Array(label.utf8) }
        bytes += [0, 0, type, 0, 1]
        if let payload { bytes += [0, 0, 41] + wire(payload) + [0, 0, 0, 0, 0, 0] }
        return bytes
    }

    /// Answers from a registry in which only `web` has instances.
    private func respond(_ message: [UInt8], _ hosts: [String], isStream: Bool = false) throws -> DNSResponse {
        let query = try #require(DNSQuery(message, isStream: isStream))
        switch zone.decide(query) {
        case .respond(let response): return response
        case .lookUp(let service):
            let hosts = service == Array("web".utf8) ? hosts : []
            return zone.answer(query, from: DNSService(hosts.map { (ArraySlice($0.utf8), 80, 1) }), seed: 1)
        }
    }

    private func summary(_ response: DNSResponse) -> String {
        func count(_ offset: Int) -> Int { Int(response.bytes[offset]) << 8 | Int(response.bytes[offset + 1]) }
        return "\(response.code.name) \(count(6)) \(count(8)) \(count(10))\(response.bytes[2] & 2 == 0 ? "" : " TC")"
    }
}
