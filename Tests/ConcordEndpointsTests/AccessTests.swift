import ConcordScenarios
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordEndpoints
import Testing

@Suite struct AccessTests {
    @Test func `an exposed member serves only health checks until the first token exists`() throws {
        let cluster = try SecuredCluster(initializes: false)
        let requests = ["GET /livez", "GET /v1/kv", "PUT /v1/kv/a v", "GET /v1/status", "POST /v1/auth/init"]
        #expect(try requests.map { try cluster.ask($0, as: nil).status } == [200, 401, 401, 401, 403])
        _ = try cluster.ask(#"POST /v1/auth/init {"keep_anonymous":true}"#, as: nil, onAdminSocket: true)
        let statuses = try (requests + ["GET /v1/auth/tokens"]).map { try cluster.ask($0, as: nil).status }
        #expect(statuses == [200, 200, 201, 200, 403, 401])
    }

    @Test func `a lagging follower accepts a new token and refuses a revoked one`() throws {
        let cluster = try SecuredCluster()
        let old = try cluster.token("old")
        let lease = try cluster.lease(as: old)
        cluster.lagging = cluster.follower
        let new = try cluster.token("new")
        try cluster.arrange("DELETE /v1/auth/tokens/old")
        let requests = [
            "PUT /v1/kv/a v", "GET /v1/kv", "POST /v1/leases/\(lease)/keepalive",
            #"POST /v1/cluster/leader {"to":"nobody"}"#,
        ]
        let refused = requests.map { cluster.start($0, as: old) }
        let served = (requests + ["GET /v1/kv?consistency=local", "GET /v1/status"]).map {
            cluster.start($0, as: new)
        }
        cluster.lagging = nil
        let statuses = try (refused + served).map { try cluster.read($0).status }
        #expect(statuses == [401, 401, 401, 401, 201, 200, 200, 404, 200, 200])
    }

    @Test func `a stranger cannot wait for a future revision, but a permitted caller does`() throws {
        let cluster = try SecuredCluster()
        let next = cluster.replicas[cluster.leader].revision.rawValue + 1
        let requests = ["kv/a?", "kv/a?consistency=local&", "kv/a?wait=1s&after=1&", "snapshot?"].map {
            "GET /v1/\($0)min_revision=\(next)"
        }
        let refused = try requests.map { try cluster.ask($0, as: nil).status }
        let waiting = requests.map { cluster.start($0, as: cluster.admin) }
        try cluster.arrange("PUT /v1/kv/a v")
        let served = try waiting.map { try cluster.read($0).status }
        #expect(refused == [401, 401, 401, 401] && served == [200, 200, 200, 200])
    }

    @Test func `an idle leader logs its clock once a minute while an expiry is pending`() throws {
        let cluster = try SecuredCluster()
        _ = try cluster.token("long", ttl: "1h")
        let before = cluster.replicas[0].status
        cluster.pass(61_000)
        let after = cluster.replicas[0].status
        #expect(after.lastIndex == before.lastIndex.next && after.revision == before.revision)
    }

    @Test func `only its owner keeps a lease alive, with the old or the new secret`() throws {
        let cluster = try SecuredCluster()
        let rights = [Right(.leases, .write)]
        let (owner, other) = (try cluster.token("owner", rights), try cluster.token("other", rights))
        let (lease, own) = (try cluster.lease(as: owner, ttl: "1s"), try cluster.lease(as: other))
        let rotated = try cluster.arrange("POST /v1/auth/tokens/owner/rotate").field("token")
        let renewal = "POST /v1/leases/\(lease)/keepalive"
        #expect(try [owner, rotated, other].map { try cluster.ask(renewal, as: $0).status } == [200, 200, 403])
        var codes: [String] = []
        for _ in 0..<3 {
            let batch = #"POST /v1/leases/keepalive {"leases":["\#(lease)","\#(own)"]}"#
            codes.append(try cluster.arrange(batch, as: other).field("code"))
            cluster.pass(700)
        }
        #expect(codes == ["forbidden", "forbidden", "lease_expired"])
    }

    @Test func `a token over its rate gets 429 but still renews its leases, and a forgery spends nothing`() throws {
        let cluster = try SecuredCluster()
        let token = try cluster.token("busy")
        let renewal = "POST /v1/leases/\(try cluster.lease(as: token))/keepalive"
        try cluster.arrange(#"PATCH /v1/auth/tokens/busy {"requests_per_second":2}"#)
        let forged = String(token.dropLast(64) + cluster.admin.suffix(64))
        let statuses = try [forged, token, token, token, cluster.admin].map {
            try cluster.ask("GET /v1/kv", as: $0).status
        }
        #expect(try statuses + [cluster.ask(renewal, as: token).status] == [401, 200, 200, 429, 200, 200])
    }

    @Test func `tokens and roles are accepted up to each limit and refused beyond it`() throws {
        let cluster = try SecuredCluster()
        func list(_ element: String, _ count: Int) -> String {
            repeatElement(element, count: count).joined(separator: ",")
        }
        func letters(_ count: Int) -> String { String(repeating: "a", count: count) }
        func role(_ rights: String) -> String { #"PUT /v1/auth/roles/r {"rights":[\#(rights)]}"# }
        func prefix(_ text: String) -> String { role(#"{"scope":"kv","level":"read","prefix":"\#(text)"}"#) }
        func requests(_ excess: Int) -> [String] {
            [
                #"PUT /v1/auth/tokens/\#(letters(64 + excess)) {"roles":["admin"]}"#,
                #"PUT /v1/auth/tokens/t {"roles":["admin"],"certificate":"\#(letters(256 + excess))"}"#,
                #"PATCH /v1/auth/tokens/t {"roles":[\#(list(#""admin""#, 16 + excess))]}"#,
                #"PATCH /v1/auth/tokens/t {"ttl":"\#(87_600 + excess)h"}"#,
                #"PATCH /v1/auth/tokens/t {"requests_per_second":\#(10_000_000 + excess)}"#,
                #"POST /v1/auth/tokens/admin/rotate {"overlap":"\#(87_600 + excess)h"}"#,
                role(list(#"{"scope":"leases","level":"read"}"#, 64 + excess)),
                prefix("/\(letters(255))/\(letters(254 + excess))/"),
            ]
        }
        for request in requests(0) { try cluster.arrange(request) }
        var invalid = requests(1) + ["", "/a", "a/", "//", "/a//", "/../"].map(prefix)
        invalid += [#"{"scope":"kv","level":"read"}"#, #"{"scope":"leases","level":"read","path":"/a/"}"#].map(role)
        invalid += ["{}", #"{"roles":["admin"],"ttl":"0s"}"#, #"{"roles":["admin"],"secret":"short"}"#].map {
            "PUT /v1/auth/tokens/u " + $0
        }
        #expect(try invalid.filter { try cluster.ask($0, as: cluster.admin).status != 400 } == [])
    }

    @Test func `without a leader a stranger is refused before it competes for a backup slot`() throws {
        let cluster = try SecuredCluster()
        _ = try cluster.ask("GET /v1/kv", as: cluster.admin)
        cluster.lagging = cluster.follower
        cluster.pass(5000)
        let forged = String(cluster.admin.dropLast(64)) + String(repeating: "0", count: 64)
        let waiting = (0..<2).map { _ in
            cluster.start("GET /v1/snapshot?consistency=local&min_revision=999&timeout=60s", as: cluster.admin)
        }
        let statuses = try [nil, forged, cluster.admin].map {
            try cluster.ask("GET /v1/snapshot?consistency=local", as: $0).status
        }
        withExtendedLifetime(waiting) {}
        #expect(statuses == [401, 401, 429])
    }
}
