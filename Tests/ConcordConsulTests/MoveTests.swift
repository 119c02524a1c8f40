import ConcordAPI
import ConcordConsul
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordScenarios
import ConcordScripted
import ConcordState
import Testing

/// What Consul's clients, agents and the copy are told while Consul's keys move.
@Suite struct MoveTests {
    private let cluster = ConsulHarness()
    /// The client port, to which agents and the copy come.
    private let clientPort: HTTPFrontEnd
    private let agent = "Concord-Machine: box;10.0.0.7;0000000000000007"
    private var reportsCount: UInt64 = 0

    private static let session = "81e0b8b8-cb5e-5b7f-0000-000000000026"
    private static let requestsForKeys = [
        "GET /v1/kv/a", "GET /v1/kv/a?stale", "GET /v1/kv/?keys", "PUT /v1/kv/a v", "DELETE /v1/kv/a",
        #"PUT /v1/txn [{"KV":{"Verb":"get","Key":"a"}}]"#, #"PUT /v1/txn [{"KV":{"Verb":"set","Key":"a"}}]"#,
        #"PUT /v1/session/create {"TTL":"15s"}"#, "PUT /v1/session/renew/" + session,
        "PUT /v1/session/destroy/" + session,
        "GET /v1/session/info/" + session, "GET /v1/session/list", "GET /v1/session/node/box",
    ]

    init() {
        clientPort = HTTPFrontEnd(Endpoints(settings: EndpointSettings(version: "", build: "")), cluster.gateway)
        clientPort.serviceOfAgents = cluster.port.frontEnds.lazy.compactMap { $0 as? ConsulFrontEnd }.first
        cluster.port.add(clientPort)
        let machine = Machine(
            name: Array("box".utf8), address: Array("10.0.0.7".utf8), secret: 7, ttlMilliseconds: 60_000)
        cluster.apply(.service(.machine(.attach(machine))))
        #expect(ask("PUT /v1/kv/a old").status == 200)
    }

    private var copy: String { "Concord-Move: \(reportsCount)" }

    private mutating func report(_ direction: Move.Direction, _ stage: Move.Stage) {
        reportsCount += 1
        var move = Move(id: 1, direction, prefixes: KeyPrefix.spaces.filter { $0.scope == .consul })
        move.run = reportsCount
        move.stage = stage
        move.peers = ["http://c1:8500", "http://c2:8500"]
        cluster.apply(.move(MoveOperation(move)), as: .local)
        cluster.pass(30)
    }

    /// A request with a header goes to the client port, and any other to Consul's.
    private func ask(_ text: String, _ header: String? = nil, token: String? = nil) -> ScriptedHTTPClient {
        let exchange = cluster.dialHTTP(as: token, to: header == nil ? nil : clientPort)
        exchange.send(
            header == nil ? text : text.replacing(" /", with: " \(MachineHeader.consulPrefix)/", maxReplacements: 1),
            headers: header.map { [$0] } ?? [])
        cluster.pass(30)
        return exchange
    }

    @Test(arguments: [
        (Move.Direction.inward, Move.Stage.copying, "pass"), (.inward, .draining, "drain"), (.inward, .closed, "wait"),
        (.outward, .closed, "wait"), (.outward, .finished, "pass"),
    ])
    mutating func `an agent gets 421 and the way to Consul, and any other caller 500`(
        direction: Move.Direction, stage: Move.Stage, passage: String
    ) {
        report(direction, stage)
        let revision = cluster.state.revision
        for request in Self.requestsForKeys {
            let (passed, direct) = (ask(request, agent), ask(request))
            #expect(passed.status == 421 && passed.headers["Concord-Move"] == passage, "\(request): \(passed.body)")
            #expect(passed.headers["Concord-Move-To"] == "http://c1:8500,http://c2:8500", "\(request)")
            #expect(direct.status == 500 && direct.body.contains("concord moves list"), "\(request): \(direct.body)")
        }
        #expect(cluster.state.revision == revision)
        #expect(ask("GET /v1/concord/move", agent).headers["Concord-Move"] == passage)
        for header in [nil, agent] { #expect(ask("GET /v1/catalog/services", header).status == 200) }
    }

    @Test(arguments: [(Move.Direction.inward, Move.Stage.finished), (.outward, .copying)])
    mutating func `the members serve the keys after an import, and during an export`(
        direction: Move.Direction, stage: Move.Stage
    ) {
        #expect(ask("GET /v1/concord/move", agent).headers["Concord-Move"] == "none")
        report(direction, stage)
        #expect(ask("GET /v1/concord/move", agent).headers["Concord-Move"] == "own")
        for header in [nil, agent] { #expect(ask("PUT /v1/kv/a new", header).body.contains("true")) }
    }

    @Test mutating func `an agent's caller registers its own services here, and external ones in Consul`() {
        report(.inward, .copying)
        #expect(ask(#"PUT /v1/agent/service/register {"Name":"web","Port":80}"#, agent).status == 200)
        let external = #"PUT /v1/catalog/register {"Node":"n","Address":"10.0.0.9","Service":{"Service":"db"}}"#
        #expect([agent, "Concord-Move: 0"].map { ask(external, $0).status } == [421, 200])
    }

    @Test mutating func `a session for Consul is bound to the agent's machine`() {
        report(.inward, .copying)
        let body = ask(#"PUT /v1/session/create {"Name":"n"}"#, agent).body
        #expect(body.contains(#""Node":"box""#) && body.contains(#""Checks":["concord-machine"]"#), "\(body)")
        #expect(body.contains(#""NodeChecks":["concord-machine"]"#), "\(body)")
    }

    @Test mutating func `blocked queries end when the keys close, and those of the catalog go on`() {
        report(.outward, .copying)
        let query = "?index=\(cluster.state.revision.rawValue + 1)&wait=1m"
        let blocked = [
            ask("GET /v1/kv/a" + query, agent), ask("GET /v1/kv/a" + query), ask("GET /v1/session/list" + query, agent),
            ask("GET /v1/health/service/web" + query),
        ]
        #expect(blocked.map(\.status) == [0, 0, 0, 0])
        report(.outward, .closed)
        cluster.pass(100)
        #expect(blocked.map(\.status) == [421, 500, 421, 0])
    }

    @Test mutating func `the copy reads with any run, and writes only with the latest`() {
        report(.inward, .copying)
        let outdated = copy
        report(.inward, .copying)
        #expect([outdated, "Concord-Move: 0", copy].map { ask("PUT /v1/kv/a new", $0).status } == [409, 409, 200])
        #expect(ask("GET /v1/kv/a?raw", "Concord-Move: 0").body == "new")
    }

    @Test mutating func `the copy's header needs a cluster's administrator, and gets no right of Consul's port`() {
        let (keys, admin) = (Right(.consul, .write, Key([])), Right(.cluster, .admin))
        let tokens = [
            cluster.issueToken("keys", keys), cluster.issueToken("boss", admin),
            cluster.issueToken("both", keys, admin),
        ]
        let settings = TokenSettings(roles: [Array("both".utf8)])
        cluster.apply(
            .access(.createToken(id: Array("port".utf8), .certificate(Array("port:consul".utf8)), settings)), as: .local
        )
        #expect(ask("PUT /v1/kv/a new").status == 200)
        report(.inward, .copying)
        for request in ["GET /v1/kv/a", "PUT /v1/kv/a newer"] {
            #expect(
                ([nil] + tokens).map { ask(request, copy, token: $0).status } == [403, 403, 403, 200], "\(request)")
            let direct = cluster.dialHTTP()
            direct.send(request, headers: [copy])
            cluster.pass(30)
            #expect(direct.status == 403, "\(request)")
        }
    }

    @Test(arguments: [("0b5e7c1a-1111-2222-3333-444455556666", 200), ("any-text", 401)])
    func `a secret from Consul works wherever Consul takes one, and a UUID in every API`(secret: String, elsewhere: Int)
    {
        let admin = cluster.issueToken("boss", Right(.auth, .admin))
        let id = TokenText.id(ofConsulSecret: ArraySlice(secret.utf8))
        let body = #"{"roles":["boss"],"consul_secret":"\#(secret)"}"#
        #expect(cluster.fetch("PUT /v1/auth/tokens/\(id)", body, token: admin, from: clientPort).status == 201)
        for (shown, status) in [(secret, 200), ("\(secret.dropLast())0", 403)] {
            let headed = cluster.dialHTTP()
            headed.send("GET /v1/kv/a", headers: ["X-Consul-Token: \(shown)"])
            let others = [ask("GET /v1/kv/a?token=\(shown)"), ask("GET /v1/kv/a", token: shown)]
            #expect((others + [headed]).map(\.status) == [status, status, status])
        }
        #expect(cluster.fetch("GET /v1/auth/whoami", token: secret, from: clientPort).status == elsewhere)
    }
}
