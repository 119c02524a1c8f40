import ConcordAPI
import ConcordEndpoints
import ConcordModel
import ConcordReplica
import ConcordState
import Testing

/// Sends requests about health through the endpoints to a real state.
@Suite struct HealthEndpointTests {
    /// An instance as release 0.2.0 decodes it.
    private struct ReleasedInstance: Decodable {
        var id: String
        var address: String
        var port: UInt16
        var tags: [String]
        var zone: String?
        var weight: UInt64
        var metadata: [String: String]
        var draining: Bool
        var lease: String
        var revision: UInt64
    }

    private struct ReleasedService: Decodable {
        var instances: [ReleasedInstance]
    }

    private var api = EndpointFixture()
    private var state = StateMachine()

    init() throws {
        var settings = api.endpoints.settings
        settings.probeAllowList = try ProbeAllowList(parsing: "10.0.0.0/8")
        api.endpoints = Endpoints(settings: settings)
        _ = state.apply(Command(operation: .raiseFeatureLevel(4)))
    }

    @discardableResult
    private mutating func send(_ method: String, _ target: String, _ body: String = "") throws -> ParsedResponse {
        let line = "\(method) /v1/services\(target)"
        guard let asked = api.ask(line, body: body) else { return try #require(api.answer(line, body: body)) }
        let result: ReplicaReply.Result =
            if let operation = asked.operation {
                .outcome(state.apply(Command(operation: operation, wallMilliseconds: 1234)))
            } else {
                .answer(state.answer(try #require(asked.query)))
            }
        return try #require(api.answer(line, body: body, when: result))
    }

    @discardableResult
    private mutating func add(_ id: String, _ checks: String, _ more: String = "") throws -> ParsedResponse {
        try send("PUT", "/web/\(id)", #"{"lease":"none","address":"\#(id)","port":80,"checks":[\#(checks)]\#(more)}"#)
    }

    private mutating func probe(_ id: String, _ status: CheckStatus) {
        let instance = ServiceInstanceKey(service: Array("web".utf8), id: Array(id.utf8))
        let revision = state.health(of: instance)?.checks.first?.definedAt ?? .zero
        let change = HealthChange(instance, .status(check: "c", definedAt: revision, status, reason: "a \"reason\""))
        _ = state.apply(Command(operation: .service(.changeHealth([change]))))
    }

    private mutating func list(_ query: String = "") throws -> [InstanceDocument] {
        let body = try send("GET", "/web" + query).body
        return try #require(JSONDocument.decodeReply(ServiceDocument.self, from: body)).instances
    }

    /// `a` passes, `b` fails, `c` is unreachable and tagged, and `d` and `e` drain, of which `e` fails.
    private mutating func addAllKinds() throws {
        for id in ["a", "b", "c", "d", "e"] {
            try add(id, #"{"name":"c","tcp":"h:1","status":"passing"}"#, id == "c" ? #","tags":["t"]"# : "")
        }
        for (id, status) in [("b", CheckStatus.failing), ("c", .unreachable), ("e", .failing)] { probe(id, status) }
        for id in ["d", "e"] { try send("PUT", "/web/\(id)/drain?lease=none", #"{"draining":true}"#) }
    }

    @Test mutating func `a registration's reply and the list show the checks, but no header or query`() throws {
        let checks = """
            {"name":"h","http":"https://db/up?key=SECRET","headers":{"Authorization":"SECRET"}},
            {"name":"g","grpc":"10.0.0.1:9/a.B","tls":true,"status":"warning"},{"name":"r","report":true,"ttl":"12h"}
            """
        let reply = try add("a", checks, #","remove_after":"24h""#)
        var expected = try #require(JSONDocument.decodeReply(InstanceDocument.self, from: reply.body))
        let shown = expected.checks?.map { "\($0.kind) \($0.target ?? "-") \($0.status) \($0.sinceMilliseconds)" }
        #expect(
            shown == [
                "http https://db:443/up failing 1234", "grpc 10.0.0.1:9/a.B warning 1234", "report - failing 1234",
            ])
        #expect([expected.lease, expected.status, expected.removeAfter] == ["none", "failing", "24h"])
        expected.listed = false
        let (all, changes) = (try send("GET", "/web?all"), try send("GET", "/web?changes"))
        #expect(JSONDocument.decodeReply(ServiceDocument.self, from: all.body)?.instances == [expected])
        #expect(![reply, all, changes].contains { $0.text.contains("SECRET") })
        _ = state.apply(Command(operation: .lease(.grant(ttlMilliseconds: 1000))))
        let again = try add("a", checks, #","remove_after":"24h""#)
        #expect([reply.status, again.status] == [201, 200] && again.text == reply.text)
    }

    @Test mutating func `every format lists the same instances, and panic is decided before filtering`() throws {
        try addAllKinds()
        for (isInPanic, listed) in [(false, "a"), (true, "c")] {
            if isInPanic { probe("a", .failing) }
            let instances = try list()
            #expect(instances.map(\.id) == [listed] && instances.first?.panic == (isInPanic ? true : nil))
            let tagged = try list("?tag=t")
            #expect(tagged.count == (isInPanic ? 1 : 0))
            for format in ["prometheus", "traefik"] {
                let text = try send("GET", "?format=\(format)").text
                #expect(["a", "b", "c", "d", "e"].filter { text.contains("\($0):80") } == [listed])
            }
            guard
                case .coordination(.instances(let views)) = state.answer(
                    .coordination(.instances(service: Array("web".utf8))))
            else { throw Problem(.internal, "no list") }
            #expect(views.compactMap(\.listedAddress).flatMap(\.host) == Array(listed.utf8))
            let services = JSONDocument.decodeReply(ServiceListDocument.self, from: try send("GET", "").body)?.services
            #expect(
                services == [
                    .init(name: "web", instances: 1, unhealthy: isInPanic ? 3 : 2, panic: isInPanic ? true : nil)
                ])
        }
    }

    @Test mutating func `the entity tag changes when only the panic setting does`() throws {
        try addAllKinds()
        var tags: Set<String?> = []
        for percent: UInt64 in [1, 100] {
            _ = state.apply(Command(operation: .changeSettings([SettingValue(.servicePanicPercent, percent)])))
            tags.insert(try send("GET", "/web?all").header("etag"))
        }
        #expect(tags.count == 2)
    }

    @Test mutating func `a released client can list permanent and checked instances`() throws {
        try addAllKinds()
        try add("f", "")
        let service = JSONDocument.decodeReply(ReleasedService.self, from: try send("GET", "/web").body)
        #expect(service?.instances.map(\.id) == ["a", "f"])
    }

    @Test mutating func `reports and removals are answered, and appear among the changes`() throws {
        try add("a", #"{"name":"r","report":true},{"name":"c","tcp":"h:1"}"#)
        let (body, lease) = (#"{"status":"warning","reason":"slow"}"#, "?lease=0000000000000001")
        let statuses = try [
            send("PUT", "/web/a/checks/r", body), send("PUT", "/web/a/checks/c", body),
            send("PUT", "/web/a/checks/x", body), send("PUT", "/web/a/checks/%20", body),
            send("PUT", "/web/b/checks/r", body), send("PUT", "/web/a/checks/r" + lease, body),
            send("PUT", "/web/a/checks/r", #"{"status":"unreachable"}"#), send("DELETE", "/web/a"),
            send("DELETE", "/web/a" + lease), send("DELETE", "/web/a?lease=none"), send("GET", "/web?changes&watch"),
            send("GET", "/web?limit=1"), send("GET", "/web?changes&limit=1001"),
        ].map(\.status)
        #expect(statuses == [200, 409, 404, 404, 404, 409, 400, 400, 409, 200, 400, 400, 400])
        let text = try send("GET", "/web?changes&limit=2").body
        let changes = JSONDocument.decodeReply(ServiceChangesDocument.self, from: text)?.changes
        #expect(
            changes?.map { [$0.change, $0.status, $0.reason] } == [
                ["removed", nil, "deregistered"], ["status", "warning", "slow"],
            ])
    }

    private static let badChecks: [(members: String, message: String)] = [
        (#""tcp":"h:1","interval":"999ms""#, "interval must be a duration from 1s to 1h"),
        (#""tcp":"h:1","timeout":"2""#, "timeout must be a duration from 50ms to 1m"),
        (#""tcp":"h:1","fall":0"#, "fall must be from 1 to 16"),
        (#""tcp":"h:1","rise":17"#, "rise must be from 1 to 16"),
        (#""report":true,"ttl":"8761h""#, "ttl must be a duration from 1s to 8760h"),
        (#""tcp":"h:1","warn":3"#, "less than fall"), (#""tcp":"h:1","body":"SECRET""#, "body applies only"),
        (#""http":"http://h","body":"\#(String(repeating: "x", count: 16 << 10))""#, "16 KiB together"),
        (#""tcp":"h:1","intervall":"1s""#, "unknown member 'intervall'"), (#""report":false"#, "one is needed"),
        (#""tcp":"h:1","report":true"#, "exclude each other"), (#""tcp":"h:1","ttl":"1s""#, "ttl applies only"),
        (#""report":true,"fall":1"#, "fall applies only"), (#""tcp":"http://h:1""#, "no scheme other than tcp://"),
        (#""tcp":"h:1","interval":10"#, "'checks[0].interval' of the body is of the wrong type: send a string"),
        (#""http":"http://h","headers":{"7":7}"#, "'checks[0].headers.7'"),
        (#""http":"http://h","tls_verify":false"#, "tls_verify applies"),
        (#""tcp":"h""#, "PORT is from 1 to 65535"), (#""grpc":"h:65536""#, "PORT is from 1 to 65535"),
        (#""tcp":"::1:80""#, "in brackets"), (#""tcp":"[::1""#, "in brackets"), (#""tcp":"127.1:80""#, "HOST is"),
        (#""http":"ftp://h/""#, "http must be a URL"), (#""http":"http://u:SECRET@h/""#, "user or password"),
        (#""http":"http://h/a b?SECRET""#, "visible ASCII"), (#""http":"http://h","method":"GET /""#, "one word"),
        (#""http":"http://h","headers":{"A":"SECRET\r\nB: c"}"#, "give 'A' at most 2048 printable"),
        (#""http":"http://h","headers":{"A: SECRET":""}"#, "headers must have names"),
        (#""http":"http://h","headers":{"Content-Length":"1"}"#, "must not set 'Content-Length'"),
        (#""http":"http://h","headers":{"a":"","A":""}"#, "twice"),
        (#""http":"https://h","tls_server_name":"a b""#, "tls_server_name must"),
        (#""report":true,"status":"unreachable""#, "status must be"),
        (#""report":true},{"name":"c","report":true"#, "the name 'c' twice"),
        (#""report":true},{"name":"a/b","report":true"#, "name must have 1 to 64"),
        (#""report":true"# + (1...8).map { #"},{"name":"c\#($0)","report":true"# }.joined(), "at most 8 elements"),
        (#""tcp":"192.0.2.1:80""#, "--probe-allow"), (#""http":"http://[::ffff:192.0.2.1]/""#, "--probe-allow"),
    ]

    @Test mutating func `a bad check is refused with a message that names the member and keeps secrets`() throws {
        for (members, message) in Self.badChecks {
            let problem = try add("a", #"{"name":"c",\#(members)}"#).problem
            let detail = problem?.detail ?? ""
            #expect(
                problem?.status == 400 && detail.contains(message) && !detail.contains("SECRET"),
                "\(members): \(detail)")
        }
        let details = try [
            add("a", "", #","remove_after":"1h""#), add("a", #"{"name":"r","report":true}"#, #","remove_after":"1ms""#),
        ]
        #expect(details.map { $0.problem?.detail.suffix(16) } == ["it needs a check", "from 1s to 8760h"])
        #expect(state.revision == .zero)
    }

    @Test mutating func `a scheme may have any case, and a new check says what it waits for`() throws {
        let checks = """
            {"name":"t","tcp":"tcp://h:1"},{"name":"h","http":"HTTPS://h/Up","tls_verify":false,"status":"passing"},
            {"name":"g","grpc":"GRPC://h:1/a.B","interval":"1m30s"},{"name":"r","report":true}
            """
        try add("a", checks)
        let shown = try list("?all").first?.checks?.map { "\($0.target ?? "-") \($0.reason)" }
        #expect(shown == ["h:1 not probed yet", "https://h:443/Up ", "h:1/a.B not probed yet", "- no report yet"])
    }

    @Test func `targets are parsed into what the prober sends`() throws {
        let probes = try [
            Probe(http: "http://h?a=b", method: "HEAD", headers: ["b": "2", "a": "1"], timeoutMilliseconds: 50),
            Probe(http: "https://[::1]:8443/x", timeoutMilliseconds: 50), Probe(grpc: "h:1", timeoutMilliseconds: 50),
        ]
        let headers = [Probe.Header(name: "a", value: "1"), Probe.Header(name: "b", value: "2")]
        let kinds: [Probe.Kind] = [
            .http(method: "HEAD", target: "/?a=b", headers: headers), .http(method: "GET", target: "/x", headers: []),
            .grpc(service: ""),
        ]
        #expect(probes.map(\.kind) == kinds && probes.allSatisfy(\.isWellFormed))
        #expect(probes.map(\.shownTarget) == ["http://h:80/", "https://[::1]:8443/x", "h:1"])
    }
}
