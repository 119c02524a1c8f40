import ConcordAgent
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import Testing

/// The decisions of an agent. `Tests/EndToEnd/Health` runs real ones.
@Suite struct AgentTests {
    // MARK: Lookups

    private func passed(_ line: String, headers: String = "", isConsul: Bool = true) throws -> PassedRequest {
        var (parser, input) = (HTTPRequestParser(), ByteQueue())
        input.append(Array("\(line) HTTP/1.1\r\nHost: localhost\r\n\(headers)\r\n".utf8))
        let request: HTTPRequest? = if case .request(let request) = parser.parse(&input) { request } else { nil }
        return PassedRequest(try #require(request), isConsul: isConsul)
    }

    @Test func `only lookups may be answered from the cache`() throws {
        let consul = ["GET /v1/health/service/a?passing", "GET /v1/catalog/services", "GET /v1/agent/services"]
        let others = [
            "GET /v1/kv/a", "GET /v1/session/list", "PUT /v1/catalog/register", "GET /v1/health/service/a?consistent",
        ]
        #expect(try (consul + others).filter { try passed($0).isLookup } == consul)
        let own = ["GET /v1/services", "GET /v1/services/a?wait=1s"]
        let rest = ["GET /v1/services/a?watch", "GET /v1/locks/a", "GET /v1/kv/services", "PUT /v1/services/a/b"]
        #expect(try (own + rest).filter { try passed($0, isConsul: false).isLookup } == own)
    }

    @Test func `an answer is kept for its query and its token, however long the caller waits`() throws {
        let line = "GET /v1/health/service/a?passing"
        let different = [
            try passed(line), try passed(line + "&token=a"), try passed(line + "&token=b"), try passed(line + "&tag=a"),
            try passed(line, headers: "Authorization: Bearer a\r\n"),
            try passed(line, headers: "X-Consul-Token: c\r\n"),
        ]
        #expect(Set(different.map(\.cacheKey)).count == different.count)
        #expect(try passed(line + "&index=7&wait=1m").cacheKey == different[0].cacheKey)
        #expect(different.map(\.isAnonymous) == [true, false, false, true, false, false])
    }

    @Test func `a blocked read of a key or a session guards a lock`() throws {
        let lines = [
            "/v1/kv/a?index=7", "/v1/session/info/a?index=7", "/v1/kv/a?index=0", "/v1/health/service/a?index=7",
        ]
        #expect(try lines.map { try passed("GET \($0)").guardsLock } == [true, true, false, false])
    }

    private func response(_ status: Int, bytes: Int = 1) -> ServiceResponse {
        ServiceResponse(status: status, headers: [], body: [UInt8](repeating: 1, count: bytes))
    }

    @Test func `an answer ends with its time or a refusal, and outlives an outage`() {
        var cache = LookupCache(bytesMax: 10_000, ageMaxMilliseconds: 100)
        for key: UInt8 in 1...2 { cache.record(response(200), for: [key], now: 0) }
        cache.record(response(503), for: [1], now: 50)
        cache.record(response(403), for: [2], now: 50)
        #expect(cache.last(for: [1], now: 99)?.ageMilliseconds == 99)
        #expect(cache.last(for: [1], now: 100) == nil && cache.last(for: [2], now: 50) == nil)
    }

    @Test func `a full cache drops its oldest answers`() {
        var cache = LookupCache(bytesMax: 10_000, ageMaxMilliseconds: 1000)
        for key: UInt8 in 1...100 { cache.record(response(200, bytes: 743), for: [key], now: UInt64(key)) }
        let kept = (1...100).filter { cache.last(for: [UInt8($0)], now: 100) != nil }
        #expect((7...10).contains(kept.count) && kept == Array(101 - kept.count...100))
    }

    // MARK: Checks

    private let key = ServiceInstanceKey(service: [0x61], id: [0x62])

    private func instance(_ source: CheckDefinition.Source, initial: CheckStatus = .failing) -> [MachineView.Instance] {
        let check = MachineView.Check(CheckDefinition(name: "c", source: source, initialStatus: initial), status: nil)
        return [MachineView.Instance(key, isFromFile: true, checks: [check])]
    }

    private func local(port: UInt16 = 1) -> CheckDefinition.Source {
        .local(
            Probe(kind: .tcp, host: "h", port: port, timeoutMilliseconds: 100),
            ProbeSchedule(intervalMilliseconds: 1000, fall: 2, rise: 1))
    }

    @Test func `only changes are reported, by the check's thresholds, and never as unreachable`() {
        var checks = AgentChecks()
        let (good, silent) = (
            ProbeResult.answered(.passing, reason: ""), ProbeResult.unanswered(.unreachable, reason: "")
        )
        var reported: [CheckStatus?] = []
        for (second, result) in [good, good, silent, silent, silent, good].enumerated() {
            let now = UInt64(second) * 1000
            if second < 2 { checks.adopt(instance(local(), initial: .passing), commands: [:], now: now) }
            for (id, _) in checks.takeDue(now: now) { checks.record(result, of: id) }
            reported.append(checks.reports.first?.report.status)
            checks.reported(checks.reports, now: now)
        }
        #expect(reported == [.passing, nil, nil, .failing, nil, .passing])
    }

    @Test func `a result of an earlier definition is dropped`() throws {
        var checks = AgentChecks()
        checks.adopt(instance(local()), commands: [:], now: 0)
        let old = try #require(checks.takeDue(now: 0).first)
        checks.adopt(instance(local(port: 2)), commands: [:], now: 0)
        checks.record(.answered(.passing, reason: ""), of: old.id)
        #expect(checks.reports.isEmpty && checks.takeDue(now: 0).count == 1)
    }

    @Test func `the cluster alone cannot make an agent run a program`() {
        var checks = AgentChecks()
        checks.adopt(instance(.reported(ttlMilliseconds: nil)), commands: [:], now: 0)
        #expect(checks.takeDue(now: 0).isEmpty)
    }

    // MARK: Service files

    private func read(_ bytes: [UInt8]) -> Result<[ServiceFile.Service], ServiceFile.Failure> {
        Result { () throws(ServiceFile.Failure) in
            try ServiceFile(bytes, machine: Array("Box".utf8), address: "10.0.0.1").services
        }
    }

    private static let consulFile = """
        {
          "Services": [
            {"name": "web", "port": 80, "token": "secret", "checks": [{"args": ["true"], "interval": "1s"}]},
            {"name": "db", "id": "main"}
          ],
          "check": {"id": "disk", "name": "Disk", "service_id": "main", "args": ["df"], "interval": "5s"}
        }
        """

    @Test(arguments: [("", "\n"), ("\u{FEFF}", "\r\n")])
    func `a file of Consul gives each service its line, token and commands`(mark: String, lineEnd: String) throws {
        let services = try read(Array((mark + Self.consulFile.replacing("\n", with: lineEnd)).utf8)).get()
        #expect(services.map(\.line) == [3, 4] && services.map(\.token) == ["secret", nil])
        #expect(services.map(\.key.id) == [Array("web@box".utf8), Array("main@box".utf8)])
        #expect(
            services.flatMap(\.commands).map { [$0.check] + $0.arguments } == [
                ["service:web", "true"], ["disk", "df"],
            ])
        #expect(!services[0].body.contains("secret".utf8))
    }

    @Test func `a file of Concord has the machine's name and address by default, and keeps its commands to itself`()
        throws
    {
        let text = #"[{"service": "web", "port": 80, "checks": [{"name": "c", "command": "exit 0", "fall": 1}]}]"#
        let service = try #require(try read(Array(text.utf8)).get().first)
        #expect(String(decoding: service.target, as: UTF8.self) == "/v1/services/web/Box")
        #expect(
            service.commands.map(\.arguments) == [["/bin/sh", "-c", "exit 0"]] && service.commands[0].schedule.fall == 1
        )
        #expect(service.body.contains("10.0.0.1".utf8) && !service.body.contains("exit".utf8))
    }

    @Test(arguments: [
        ("{\n\"service\": {\n\"name\": web}}", 3, "expected"), ("{\n\n\"datacenter\": \"dc1\"}", 3, "flags"),
        ("{\"services\": [\n{\"name\": \"a\"},\n{\"port\": 1}]}", 3, "Missing service name"),
        ("{\"service\": \"a\",\n\"port\": 1\n\"tags\": []}", 3, "expected"),
        ("{\"service\": {\"name\": \"a\",\n\"chek\": {}}}", 2, "chek"),
        ("{\"service\": {\"name\": \"a\", \"check\": {\n\"tcp\": \"a:1\",\n\"intervall\": \"1s\"}}}", 3, "intervall"),
        ("{\"service\": \"a\",\n\"prot\": 1}", 2, "prot"), ("{}\n{}", 2, "follows"),
        ("{\n\"check\": {\"name\": \"a\", \"ttl\": \"1s\"}}", 2, "service_id"), ("{\0}\0", 1, "UTF-16"),
    ])
    func `a bad file is named with its line and its cause`(text: String, line: Int, cause: String) {
        guard case .failure(let failure) = read(Array(text.utf8)) else {
            return _ = Issue.record("the file was accepted")
        }
        #expect(failure.line == line && failure.reason.contains(cause), "\(failure)")
    }

    @Test func `an empty file has no services`() throws { #expect(try read([0x0A]).get().isEmpty) }
}
