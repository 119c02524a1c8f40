import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordServiceFiles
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

    @Test func `a read with the hash of a service waits, and shares the answers of a plain one`() throws {
        let reads = try ["", "?hash=", "?hash=0&wait=1m"].map { try passed("GET /v1/agent/service/a" + $0) }
        #expect(reads.map(\.waitsForChange) == [false, false, true] && Set(reads.map(\.cacheKey)).count == 1)
    }

    @Test func `a blocked read of a key or a session guards a lock`() throws {
        let lines = [
            "/v1/kv/a?index=7", "/v1/session/info/a?index=7", "/v1/kv/a?index=0", "/v1/health/service/a?index=7",
        ]
        #expect(try lines.map { try passed("GET \($0)").guardsLock } == [true, true, false, false])
    }

    @Test func `only a wait that names what its caller knows is shared`() throws {
        func shared(_ target: String, isConsul: Bool) throws -> UInt64? {
            try passed("GET \(target)", isConsul: isConsul).sharedWait
        }
        let consul = ["index=5&wait=2s", "index=5", "index=5&wait=10m", "index=5&wait=1d", "index=0&wait=2s"]
        #expect(try consul.map { try shared("/v1/kv/a?\($0)", isConsul: true) } == [2000, 300_000, 300_000, nil, nil])
        let native = ["after=5&wait=2s", "wait=2s", "after=5", "after=5&wait=2s&watch", "after=5&wait=0s"]
        #expect(try native.map { try shared("/v1/kv/a?\($0)", isConsul: false) } == [2000, nil, nil, nil, nil])
        #expect(try passed("PUT /v1/kv/a?index=5").sharedWait == nil)
    }

    @Test func `a member is not asked to compress what the agent may read or share`() throws {
        let onward = try passed("GET /v1/kv/a", headers: "Accept-Encoding: gzip\r\nAccept: */*\r\n")
            .onward(anonymousToken: nil)
        #expect(String(decoding: onward.headers, as: UTF8.self) == "Accept: */*\r\n")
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

    @Test func `a verdict of agent-health replaces the last answer, and an outage does not`() {
        var cache = LookupCache(bytesMax: 10_000, ageMaxMilliseconds: 100)
        cache.record(response(200), for: [1], now: 0)
        cache.record(
            ServiceResponse(status: 503, headers: Array("X-Consul-Index: 7\r\n".utf8), body: []), for: [1], now: 1)
        cache.record(response(500), for: [1], now: 2)
        #expect(cache.last(for: [1], now: 3)?.response.status == 503)
    }

    @Test func `a lookup for a member without a leader waits for nothing`() throws {
        let lookups = [
            try passed("GET /v1/health/service/a?index=7&passing"),
            try passed("GET /v1/services/a?wait=1s", isConsul: false),
        ]
        #expect(
            lookups.map { String(decoding: $0.onward(anonymousToken: nil).allowingStale.target, as: UTF8.self) }
                == ["/v1/consul/v1/health/service/a?passing&stale", "/v1/services/a?consistency=local"])
    }

    @Test func `of the writes, only renewals go to a second member`() throws {
        let consul = ["PUT /v1/session/renew/a", "PUT /v1/agent/check/pass/a", "PUT /v1/kv/v1/session/renew/"]
        let own = ["POST /v1/leases/1/keepalive", "POST /v1/leases", "POST /v1/kv/keepalive"]
        #expect(try consul.map { try passed($0).isRepeatable } == [true, false, false])
        #expect(try own.map { try passed($0, isConsul: false).isRepeatable } == [true, false, false])
    }

    @Test func `a value that quotes an error is not taken for one`() {
        let quoted = #"{"status":503,"retryable":false,"code":"internal","title":"","node":{"retryable":true}}"#
        #expect(!ServiceResponse(status: 503, headers: [], body: Array(quoted.utf8)).lacksLeader)
    }

    // MARK: Checks

    @Test(arguments: [
        (
            #"{"Check":{"TTL":"9s","Status":"passing"},"Meta":{"status":"a"}}"#,
            #"{"Check":{"TTL":"9s"},"Meta":{"status":"a"}}"#
        ),
        (#"{"checks":[{"status":"passing","report":true,"ttl":"9s"}]}"#, #"{"checks":[{"report":true,"ttl":"9s"}]}"#),
        (#"{"checks":[{"status":"passing","report":true}]}"#, #"{"checks":[{"status":"passing","report":true}]}"#),
    ])
    func `a restored registration does not vouch for its program`(body: String, restored: String) {
        #expect(InitialStatuses.removed(from: Array(body.utf8), isCheck: false) == Array(restored.utf8))
    }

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
}
