import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import Testing

extension EndpointFixture {
    /// Returns a canned replica answer to a lease, lock, guard or service query.
    static func answer(to query: CoordinationQuery) -> CoordinationAnswer {
        let lease = LeaseView(
            id: LeaseID(0x3E8), ttlMilliseconds: 10_000, isRenewable: true, changeRevision: Revision(5), ownedCount: 2)
        let holder = LockTenure(lease: LeaseID(0x3E8), token: Revision(1001), value: Array("me".utf8))
        func lock(_ path: Key) -> LockView {
            LockView(lock: path, holder: holder, queue: [LeaseID(9)], waitersCount: 1, changeRevision: Revision(1002))
        }
        switch query {
        case .lease: return .lease(lease)
        case .leases: return .leases([lease], hasMore: true)
        case .lock(let path): return .lock(lock(path))
        case .locks: return .locks([lock(key("/x"))], hasMore: true)
        case .pathGuard: return .pathGuard(lock: key("/x"))
        case .guards: return .guards([GuardView(path: key("/g"), lock: key("/x"))], hasMore: true)
        case .instances: return .instances([])
        case .services: return .services([ServiceView(name: Array("web".utf8), instancesCount: 2)])
        case .serviceChanges: return .serviceChanges([])
        case .schedule: return .schedule(nil)
        case .schedules: return .schedules([])
        case .registry:
            func instance(_ id: String, _ document: String, isDraining: Bool = false) -> RegisteredInstance {
                RegisteredInstance(
                    service: Array("web".utf8),
                    instance: ServiceInstanceView(
                        id: Array(id.utf8), document: Array(document.utf8), isDraining: isDraining, lease: LeaseID(9),
                        revision: Revision(3)))
            }
            return .registry([
                instance("a", #"{"address":"10.0.0.1","port":80,"tags":["x"],"metadata":{"git-sha":"f00"}}"#),
                instance("b", #"{"address":"fd00::7","port":80}"#),
                instance("c", #"{"address":"10.0.0.3","port":80}"#, isDraining: true),
            ])
        }
    }
}

/// Tests request parsing and response encoding for leases, locks, guards and services.
@Suite struct CoordinationTests {
    private let api = EndpointFixture()
    private let id = "00000000000003e8"

    private func operation(_ line: String, _ headers: [String] = [], body: String = "") -> ConcordModel.Operation? {
        api.ask(line, headers, body: body)?.operation
    }

    @Test func `coordination requests are translated into operations`() {
        let lease = LeaseID(0x3E8)
        #expect(operation("POST /v1/leases", body: "{\"ttl\":\"10s\"}") == .lease(.grant(ttlMilliseconds: 10_000)))
        #expect(operation("DELETE /v1/leases/\(id)") == .lease(.revoke(lease)))
        let claim = LockClaimRequest(lock: key("/a/b"), lease: lease, value: [0x76], waitMilliseconds: 30_000)
        let body = "{\"lease\":\"\(id)\",\"wait\":\"30s\",\"value\":\"v\"}"
        #expect(operation("POST /v1/locks/a/b", body: body) == .lock(.acquire(claim)))
        #expect(api.ask("POST /v1/locks/a/b", body: body)?.timeoutMilliseconds == 35_000)
        let release = ConcordModel.Operation.lock(.release(key("/a"), lease, token: Revision(7)))
        #expect(operation("DELETE /v1/locks/a?lease=\(id)&token=7") == release)
        let set = ConcordModel.Operation.pathGuard(.set(key("/g"), lock: key("/x")))
        #expect(operation("PUT /v1/guards/g", body: "{\"lock\":\"/x\"}") == set)
        #expect(operation("PUT /v1/kv/a?lease=none", body: "v") != operation("PUT /v1/kv/a", body: "v"))
        let put = PutOperation(key: key("/a"), value: [0x76], owner: .lease(lease))
        #expect(operation("PUT /v1/kv/a?lease=\(id)", body: "v") == .put(put))
        let web = ServiceInstanceKey(service: Array("web".utf8), id: Array("10.0.0.7:80".utf8))
        let drain = ConcordModel.Operation.service(.setDraining(web, lease, true))
        #expect(operation("PUT /v1/services/web/10.0.0.7:80/drain?lease=\(id)", body: "{\"draining\":true}") == drain)
    }

    @Test func `fencing tokens are validated and attached to a write`() throws {
        let header = "Concord-Fencing-Token: 500; lock=\"/x\", 7;lock=\"/y%22\""
        guard case .write(_, _, let tokens) = try #require(api.ask("PUT /v1/kv/a", [header], body: "v")).body else {
            return #expect(Bool(false))
        }
        #expect(
            tokens == [
                LockToken(lock: key("/x"), token: Revision(500)), LockToken(lock: key("/y\""), token: Revision(7)),
            ])
        for wrong in ["500", "x; lock=\"/x\"", "500; lock=/x", "500; lock=\"x\"", ""] {
            let answer = try #require(api.answer("PUT /v1/kv/a", ["Concord-Fencing-Token: \(wrong)"], body: "v"))
            #expect(answer.status == 400, "\(wrong)")
        }
    }

    @Test func `bad input gets a clear error`() throws {
        let requests: [(String, String, Int)] = [
            ("POST /v1/leases", "{\"ttl\":10}", 400), ("POST /v1/leases", "{}", 400),
            ("POST /v1/leases", "{\"ttl\":", 400),
            ("POST /v1/leases/keepalive", "{\"leases\":[]}", 400),
            ("POST /v1/leases/keepalive", "{\"leases\":[\"xyz\"]}", 400), ("GET /v1/leases/3e8", "", 400),
            ("POST /v1/locks/a", "{\"lease\":\"3e8\"}", 400), ("POST /v1/locks//a", "{\"lease\":\"\(id)\"}", 400),
            ("POST /v1/locks/a", "{\"lease\":\"\(id)\",\"wait\":\"2h\"}", 400), ("DELETE /v1/locks/a", "", 400),
            ("DELETE /v1/locks/a?lease=\(id)&token=x", "", 400), ("PUT /v1/guards/g", "{\"lock\":\"x\"}", 400),
            ("PUT /v1/services/web/1", "{\"lease\":\"\(id)\",\"address\":\"h\",\"port\":0}", 400),
            ("PUT /v1/services/web/1", "{\"lease\":\"\(id)\",\"address\":\"h\",\"port\":70000}", 400),
            ("PUT /v1/services/web/1", "{\"lease\":\"\(id)\",\"address\":\"10.0.0.7:80\",\"port\":80}", 400),
            ("PUT /v1/services/web/1", "{\"lease\":\"\(id)\",\"address\":\"h; }\",\"port\":80}", 400),
            ("PUT /v1/services/web/1", "{\"lease\":\"\(id)\",\"address\":\"h\",\"port\":80,\"weight\":0}", 400),
            ("PUT /v1/services/web/..", "{\"lease\":\"\(id)\",\"address\":\"h\",\"port\":80}", 400),
            ("GET /v1/kv/a?after=7", "", 400), ("GET /v1/kv/a?wait=1h", "", 400),
            ("GET /v1/leases/a/b/c", "", 404), ("PUT /v1/leases", "{}", 405),
        ]
        for (line, body, status) in requests {
            let answer = try #require(api.answer(line, body: body), "\(line) \(body)")
            #expect(answer.status == status, "\(line) \(body): \(answer.text)")
            #expect(answer.problem?.detail.isEmpty == false)
        }
    }

    @Test func `coordination responses have the documented format`() throws {
        func text(_ line: String, body: String = "", when result: ReplicaReply.Result) throws -> String {
            try #require(api.answer(line, body: body, when: result)).text
        }
        let granted = Outcome(
            revision: Revision(1000),
            verdict: .applied([OperationResult(status: .leaseGranted, key: .root, node: nil, number: 10_000)]))
        #expect(
            try text("POST /v1/leases", body: "{\"ttl\":\"10s\"}", when: .outcome(granted))
                == "{\"lease\":\"\(id)\",\"revision\":1000,\"ttl_ms\":10000}")
        let held = Refusal(
            .lockHeld, key: key("/x"), number: 2,
            holder: LockTenure(lease: LeaseID(9), token: Revision(7), value: Array("me".utf8)))
        let answer = try #require(
            api.answer("POST /v1/locks/x", body: "{\"lease\":\"\(id)\"}", when: EndpointFixture.refused(held)))
        #expect(answer.status == 409 && answer.problem?.code == .lockHeld)
        #expect(answer.text.contains("\"holder\":{\"lease\":\"0000000000000009\",\"token\":7,\"value\":\"me\"}"))
        #expect(answer.text.contains("\"place\":2"))
        let renewals: [LeaseRenewal] = [
            LeaseRenewal(
                lease: LeaseID(0x3E8), status: .renewed(ttlMilliseconds: 5000, changeRevision: Revision(3))),
            LeaseRenewal(lease: LeaseID(1), status: .expired),
        ]
        #expect(
            try text("POST /v1/leases/keepalive", body: "{\"leases\":[\"\(id)\"]}", when: .leases(renewals))
                == "{\"leases\":[{\"lease\":\"\(id)\",\"revision\":3,\"ttl_ms\":5000},"
                + "{\"code\":\"lease_expired\",\"lease\":\"0000000000000001\"}]}")
        let lock = EndpointFixture.answer(to: .lock(key("/x")))
        #expect(
            try text("GET /v1/locks/x", when: .answer(.coordination(lock)))
                == "{\"holder\":{\"lease\":\"\(id)\",\"token\":1001,\"value\":\"me\"},\"path\":\"/x\","
                + "\"queue\":[\"0000000000000009\"],\"revision\":1002,\"waiting\":1}")
    }

    @Test func `a read with wait becomes a long poll on the same subject`() throws {
        func poll(_ line: String) throws -> (WatchSubject, Revision?) {
            guard case .poll(_, let subject, let after, _, let wait) = try #require(api.ask(line), "\(line)").body,
                wait == 30_000
            else { throw PollError() }
            return (subject, after)
        }
        #expect(try poll("GET /v1/kv/a?wait=30s&after=7") == (.node(key("/a")), Revision(7)))
        #expect(try poll("GET /v1/kv/a?children&wait=30s") == (.children(key("/a")), nil))
        #expect(try poll("GET /v1/kv/a?children&recursive&wait=30s") == (.subtree(key("/a")), nil))
        #expect(try poll("GET /v1/locks/a?wait=30s") == (.lock(key("/a")), nil))
        #expect(try poll("GET /v1/services/web?wait=30s") == (.children(key("services/web")), nil))
    }

    private struct PollError: Error {}

    @Test func `an encoded slash separates the components of a path, but is refused in a name`() throws {
        for prefix in ["GET /v1/kv", "GET /v1/locks", "GET /v1/guards"] {
            let query = try #require(api.ask("\(prefix)/a%2Fb")?.query)
            #expect(query == api.ask("\(prefix)/a/b")?.query)
        }
        #expect(api.answer("GET /v1/services/a%2Fb")?.problem?.code == .invalidPath)
        #expect(api.answer("DELETE /v1/services/a/b%2Fc?lease=\(id)")?.problem?.code == .invalidPath)
    }

    @Test func `the results of a batched keep-alive are encoded as a KeepAliveDocument`() throws {
        let statuses: [LeaseRenewal.Status] = [
            .renewed(ttlMilliseconds: 7, changeRevision: Revision(5)), .expired, .notFound,
        ]
        let renewals = statuses.map { LeaseRenewal(lease: LeaseID(0x3E8), status: $0) }
        let answer = api.answer("POST /v1/leases/keepalive", body: #"{"leases":["\#(id)"]}"#, when: .leases(renewals))
        let expected = KeepAliveDocument(leases: [
            .renewed(LeaseDocument(lease: id, ttlMilliseconds: 7, revision: 5)),
            .failed(lease: id, code: ErrorCode.leaseExpired.rawValue),
            .failed(lease: id, code: ErrorCode.leaseNotFound.rawValue),
        ])
        #expect(answer?.text == String(decoding: JSONDocument.encode(expected), as: UTF8.self))
    }
}
