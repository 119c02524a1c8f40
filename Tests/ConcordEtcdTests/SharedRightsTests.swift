import ConcordAPI
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// All protocols share one table of rights, and none of them is a way around it.
@Suite struct SharedRightsTests {
    // MARK: etcd's protocol

    @Test func `an import needs an administrator, and leaves the revision exact in JSON`() {
        let etcd = EtcdHarness()
        let writer = etcd.issueToken("writer", .allOfEtcd)
        let admin = etcd.issueToken("mover", .allOfEtcd, Right(.cluster, .admin))
        let before = etcd.lastIndex
        #expect(etcd.result("concord/import", #"{"begin":true}"#, token: writer) == "permission denied")
        let key = #"{"key":"YQ==","create_revision":1,"mod_revision":"\#(1 << 48 + 1)","version":1}"#
        for part in [#""final_revision":"\#(1 << 48 + 1)""#, #""kvs":[\#(key)]"#] {
            #expect(etcd.result("concord/import", #"{"begin":true,\#(part)}"#, token: admin).hasSuffix("out of range"))
        }
        #expect(etcd.lastIndex == before)
        #expect(etcd.result("concord/import", #"{"begin":true,"final_revision":"\#(1 << 48)"}"#, token: admin) == "ok")
    }

    @Test func `a user of one prefix cannot compact the history of all`() {
        let etcd = EtcdHarness()
        let own = Right(.write, etcd: EtcdRange(prefix: [0x61]))
        let (tenant, kubernetes) = (
            etcd.issueToken("tenant", own), etcd.issueToken("k8s", own, Right(.cluster, .write))
        )
        #expect(etcd.result("kv/compaction", #"{"revision":1}"#, token: tenant) == "permission denied")
        #expect(etcd.result("kv/compaction", #"{"revision":1}"#, token: kubernetes) == "ok")
        #expect(etcd.result("kv/compaction", #"{"revision":2}"#, token: etcd.issueToken("all", .allOfEtcd)) == "ok")
    }

    @Test(arguments: [6, 7] as [UInt16]) func `an entry needs the right to compact from feature level 7`(level: UInt16)
    {
        let etcd = EtcdHarness(level: level)
        let token = etcd.issueToken("tenant", Right(.write, etcd: EtcdRange(prefix: [0x61])))
        #expect(etcd.result("kv/compaction", #"{"revision":1}"#, token: token) == "permission denied")
        var state = etcd.state
        let principal = TokenText.principal(of: ArraySlice(token.utf8))
        _ = state.apply(Command(operation: .etcd(.compact(2)), principal: principal.bytes, featureLevel: level))
        #expect((state.etcdFloor == 2) == (level == 6))
    }

    @Test func `a key joins a lease only if its writer may write the keys that are there`() {
        let etcd = EtcdHarness()
        let owner = etcd.issueToken("owner", Right(.write, etcd: EtcdRange(prefix: [0x61])))
        let other = etcd.issueToken("other", Right(.write, etcd: EtcdRange(prefix: [0x62])))
        etcd.call("lease/grant", #"{"ID":1,"TTL":60}"#, token: owner)
        for key in ["YQ==", "YWE="] {
            #expect(etcd.result("kv/put", #"{"key":"\#(key)","lease":1}"#, token: owner) == "ok")
        }
        let (before, put) = (etcd.lastIndex, #"{"key":"Yg==","lease":1}"#)
        for (route, body) in [
            ("kv/put", put), ("kv/txn", #"{"success":[{"request_txn":{"success":[{"request_put":\#(put)}]}}]}"#),
            ("lock/lock", #"{"name":"Yg==","lease":1}"#), ("election/campaign", #"{"name":"YmI=","lease":1}"#),
        ] {
            #expect(etcd.result(route, body, token: other) == "permission denied")
        }
        #expect(etcd.lastIndex == before)
        #expect(etcd.result("lease/revoke", #"{"ID":1}"#, token: owner) == "ok")
    }

    @Test func `a certificate stands for the user of its name in etcd's calls only`() {
        let etcd = EtcdHarness.withRoot()
        let consul = etcd.serveConsul()
        for line in ["PUT /v1/kv/a", "GET /v1/kv/a", "GET /v1/auth/tokens", "GET /v1/status", "GET /v1/snapshot"] {
            #expect(etcd.fetch(line, certificate: "root").status == 401, "\(line)")
        }
        for line in ["PUT /v1/kv/a", "GET /v1/kv/a"] {
            #expect(etcd.fetch(line, certificate: "root", from: consul).status == 403, "\(line)")
        }
        let root = Principal(certificate: Array("root".utf8))
        #expect(!etcd.state.allows(etcd.state.caller(root, [], clock: 0), .read, on: .root))
        for (route, body) in [
            ("kv/put", #"{"key":"YQ=="}"#), ("kv/range", #"{"key":"YQ=="}"#), ("lease/grant", #"{"ID":1,"TTL":9}"#),
            ("lease/timetolive", #"{"ID":1}"#), ("auth/user/list", ""), ("maintenance/snapshot", ""),
            (
                "maintenance/transfer-leadership",
                #"{"targetID":"\#(UInt64(truncatingIfNeeded: etcd.gateway.member.id))"}"#
            ),
        ] {
            #expect(etcd.fetch("POST /v3/" + route, body, certificate: "root").status == 200, "\(route)")
        }
    }

    /// A stored entry must be decided as it was by the release that wrote it.
    @Test(arguments: [4, 5] as [UInt16])
    func `the stricter rights hold in the log from feature level 5`(level: UInt16) {
        let token = TokenText.token(id: "writer", secret: String(repeating: "5e", count: 32))
        let (writer, root) = (Array("writer".utf8), Array("root".utf8))
        let digest = SHA256.digest(ArraySlice(token.utf8))
        let user = Array("user".utf8)
        let password = AccessToken.Password(
            salt: Array(repeating: 1, count: EtcdLimits.saltBytes), digest: Array(repeating: 2, count: 32))
        var before = StateMachine()
        for operation: Operation in [
            .raiseFeatureLevel(level),
            .access(.initialize(id: root, digest: [UInt8](repeating: 1, count: 32), .closed)),
            .access(.setRole(AccessRole(name: writer, rights: [.allOfEtcd, Right(.leases, .write)]))),
            .access(.createToken(id: writer, .digest(digest), TokenSettings(roles: [writer]))),
            .etcd(.access(.addUser(user, password))), .etcd(.access(.grantRole(user: user, role: writer))),
        ] {
            _ = before.apply(
                Command(operation: operation, principal: Principal.local.bytes, featureLevel: before.featureLevel))
        }
        var step = EtcdImport()
        step.begins = true
        let commands: [(Operation, Principal)] = [
            (.etcd(.importing(step)), TokenText.principal(of: ArraySlice(token.utf8))),
            (.lease(.grant(ttlMilliseconds: 5000)), Principal(certificate: user)),
        ]
        for (operation, principal) in commands {
            var state = before
            _ = state.apply(Command(operation: operation, principal: principal.bytes, featureLevel: level))
            let hasRun = state.isImportingEtcd || state.revision > before.revision
            #expect(hasRun == (level == 4))
        }
    }

    @Test func `setting the same password again keeps the logins, and their watches`() {
        let etcd = EtcdHarness.withRoot()
        let login = etcd.call("auth/authenticate", #"{"name":"root","password":"secret"}"#)
        let token = login.firstMatch(of: /"token":"([^"]*)"/).map { String($0.output.1) }
        let watcher = etcd.begin("watch", #"{"create_request":{"key":"YQ=="}}"#, token: token)
        func put(after password: String) -> String {
            let change = #"{"name":"root","password":"\#(password)"}"#
            #expect(etcd.fetch("POST /v3/auth/user/changepw", change, certificate: "root").status == 200)
            etcd.fetch("POST /v3/kv/put", #"{"key":"YQ=="}"#, certificate: "root")
            return etcd.documents(on: watcher).last ?? ""
        }
        #expect(put(after: "secret").contains("events"))
        // The Go client would hide the reason of a mere cancellation.
        #expect(put(after: "other").hasPrefix(#"{"error":{"code":16,"#))
        _ = put(after: "secret")
        #expect(etcd.result("kv/range", #"{"key":"YQ=="}"#, token: token) == "invalid auth token")
    }

    // MARK: Logs

    @Test func `no log shows a session's id, or a part of a token's secret`() throws {
        let etcd = EtcdHarness()
        let consul = etcd.serveConsul()
        (etcd.gateway.isAuditing, etcd.gateway.metrics.slowMilliseconds) = (true, 0)
        let created = etcd.fetch("PUT /v1/session/create", #"{"TTL":"60s"}"#, from: consul).body
        let session = String(try #require(created.firstMatch(of: /"ID":"([^"]*)"/)).output.1)
        let token = TokenText.token(id: "app", secret: String(repeating: "5e", count: 32))
        let key = String(repeating: "k", count: 200) + token
        // A semaphore names a key after each session.
        for line in ["GET /v1/session/info/" + session, "PUT /v1/kv/semaphore/" + session, "PUT /v1/kv/" + key] {
            #expect(etcd.fetch(line, from: consul).status == 200)
        }
        let long = String(repeating: "_", count: 950) + token
        etcd.fetch("PUT /v1/agent/service/register", #"{"Name":"a","Address":"\#(long)"}"#, from: consul)
        etcd.fetch("PUT /v1/services/a/b?\(token)")
        etcd.call("kv/put", #"{"key":"\#(String(decoding: Base64.encode(ArraySlice(key.utf8)), as: UTF8.self))"}"#)
        let texts = etcd.gateway.notices.flatMap { notice -> [String] in
            switch notice {
            case .audit(let entry): [entry.path] + entry.details
            case .slowRequest(let request): [request.path]
            case .registrationRefused(_, let reason), .loginRefused(_, let reason), .issuerSilent(_, let reason):
                [reason]
            case .clientDropped, .backupEnded: []
            }
        }
        // The logs pass every text through this.
        let lines = texts.map(TokenText.redacted)
        #expect(lines.filter { $0.contains("5e5e") || $0.contains(session.prefix(8)) } == [])
        #expect(lines.contains("/v1/session/info/REDACTED" + session.dropFirst(18)))
        let other = "/pods/123e4567-e89b-12d3-a456-426614174000"
        #expect(TokenText.redacted(other) == other)
    }
}

extension EtcdHarness {
    /// Returns a cluster whose access control was turned on in etcd's way.
    fileprivate static func withRoot() -> EtcdHarness {
        let etcd = EtcdHarness()
        etcd.call("auth/user/add", #"{"name":"root","password":"secret"}"#)
        etcd.call("auth/user/grant", #"{"user":"root","role":"root"}"#)
        #expect(etcd.result("auth/enable") == "ok")
        return etcd
    }
}
