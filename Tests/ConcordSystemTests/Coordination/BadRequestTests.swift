import Testing

/// Invalid requests must fail with an error code and an explanation, and change nothing.
@Suite(.serialized) struct BadRequestTests {
    struct Bad {
        let method: String
        let target: String
        let body: String?
        let headers: [String]
        let status: Int
        let code: String

        init(_ line: String, _ status: Int, _ code: String) {
            self.init(line, nil, status, code)
        }

        init(_ line: String, _ body: String?, headers: [String] = [], _ status: Int, _ code: String) {
            let parts = line.split(separator: " ", maxSplits: 1).map(String.init)
            (method, target) = (parts[0], "/v1/" + parts[1])
            (self.body, self.headers, self.status, self.code) = (body, headers, status, code)
        }
    }

    let cluster: CoordinationCluster
    /// A lease that holds the lock `/x` with `token` and owns the node `/own` and the instance `web/1`.
    let holder: String
    let token: Int
    /// A newer lease, which owns the node `/newer` and the instance `web/2`.
    let other: String
    let dead: String
    /// A lease id that was never granted.
    let unknown = "00ffffffffffffff"

    init() throws {
        cluster = try CoordinationCluster()
        (holder, other, dead) = (try cluster.lease(), try cluster.lease(), try cluster.lease())
        #expect(try cluster.request("DELETE", "/v1/leases/\(dead)").status == 200)
        token = try cluster.lock("/x", holder)
        for (lease, node, instance) in [(holder, "own", 1), (other, "newer", 2)] {
            #expect(try cluster.request("PUT", "/v1/kv/\(node)?lease=\(lease)", "1").status == 201)
            let registration = #"{"lease":"\#(lease)","address":"10.0.0.7","port":80}"#
            #expect(try cluster.request("PUT", "/v1/services/web/\(instance)", registration).status == 201)
        }
        #expect(try cluster.request("PUT", "/v1/kv/parent/child?parents", "1").status == 201)
        #expect(try cluster.request("PUT", "/v1/kv/guarded", "1").status == 201)
        #expect(try cluster.request("PUT", "/v1/guards/guarded", #"{"lock":"/x"}"#).status == 200)
    }

    /// Returns all the state that a request could have changed.
    private func observableState() throws -> [String] {
        try [
            "kv?children&recursive&values", "leases", "leases/\(holder)/keepalive", "leases/\(other)/keepalive",
            "locks",
            "services/web", "services/web?draining", "guards/guarded", "cluster/settings",
        ].map { try cluster.request($0.hasSuffix("keepalive") ? "POST" : "GET", "/v1/\($0)").body }
    }

    private func expectRefused(_ requests: [Bad], sourceLocation: SourceLocation = #_sourceLocation) throws {
        let before = try observableState()
        for bad in requests {
            let answer = try cluster.request(bad.method, bad.target, bad.body, headers: bad.headers)
            let request: Comment = "\(bad.method) \(bad.target) \(bad.body ?? "") \(bad.headers): \(answer.body)"
            #expect(answer.status == bad.status && answer.code == bad.code, request, sourceLocation: sourceLocation)
            #expect(!answer.text("detail").isEmpty, request, sourceLocation: sourceLocation)
        }
        #expect(try observableState() == before, sourceLocation: sourceLocation)
    }

    @Test func `every coordination endpoint rejects invalid JSON`() throws {
        let lease = #""lease":"\#(other)""#
        let bodies: [(line: String, good: [String])] = [
            ("POST leases", [#""ttl":"10s""#]), ("POST leases/keepalive", [#""leases":["\#(other)"]"#]),
            ("POST locks/free", [lease]), ("PUT guards/free", [#""lock":"/x""#]),
            ("PUT services/web/3", [lease, #""address":"10.0.0.8""#, #""port":80"#]),
            ("PUT services/web/2/drain?lease=\(other)", [#""draining":true"#]),
        ]
        for (line, members) in bodies {
            let whole = members.joined(separator: ",")
            let texts =
                [
                    "", "{", "[]", "null", "{\(whole)", "{\(whole)}}", "{\(whole),}", "{\(whole),\"surprise\":1}",
                    "{\(whole),\(members[0])}", "{\(whole)} {}", "\u{FEFF}{\(whole)}",
                    "{\(whole.replacing("\"", with: "'"))}",
                ]
                + members.indices.map { missing in
                    "{\(members.indices.filter { $0 != missing }.map { members[$0] }.joined(separator: ","))}"
                }
                + members.indices.map { wrong in
                    let name = members[wrong].prefix { $0 != ":" }
                    return
                        "{\((members.filter { $0 != members[wrong] } + ["\(name):{\"a\":1}"]).joined(separator: ","))}"
                }
            try expectRefused(texts.map { Bad(line, $0, 400, "invalid_request") })
        }
    }

    @Test func `lease requests reject invalid TTLs and invalid, unknown or expired ids`() throws {
        let ttls = [
            "99ms", "0s", "25h", "86400001ms", "-1s", "10", "1.5s", "10 s", "s", "", "10S", "99999999999999999999h",
        ]
        try expectRefused(
            ttls.map { Bad("POST leases", #"{"ttl":"\#($0)"}"#, 400, "invalid_request") }
                + [
                    Bad("POST leases", #"{"ttl":10}"#, 400, "invalid_request"),
                    Bad("POST leases?ttl=10s", #"{"ttl":"10s"}"#, 400, "invalid_request"),
                ])
        for (id, status, code) in [(dead, 410, "lease_expired"), (unknown, 404, "lease_not_found")] {
            let lease = #""lease":"\#(id)""#
            try expectRefused([
                Bad("GET leases/\(id)", status, code), Bad("DELETE leases/\(id)", status, code),
                Bad("POST leases/\(id)/keepalive", status, code), Bad("POST locks/free", "{\(lease)}", status, code),
                Bad("POST locks/x", #"{\#(lease),"wait":"10s"}"#, status, code),
                Bad("PUT kv/new?lease=\(id)", "1", status, code),
                Bad("POST kv?sequential=a&lease=\(id)", "1", status, code),
                Bad("PUT services/web/3", #"{\#(lease),"address":"10.0.0.8","port":80}"#, status, code),
            ])
        }
        for id in ["1", "zzzzzzzzzzzzzzzz", "0000000000000000000000", "-000000000000001"] {
            try expectRefused([
                Bad("POST leases/\(id)/keepalive", 400, "invalid_request"),
                Bad("DELETE leases/\(id)", 400, "invalid_request"),
                Bad("POST leases/keepalive", #"{"leases":["\#(id)"]}"#, 400, "invalid_request"),
                Bad("POST locks/free", #"{"lease":"\#(id)"}"#, 400, "invalid_request"),
                Bad("DELETE locks/x?lease=\(id)", 400, "invalid_request"),
                Bad("PUT kv/new?lease=\(id)", "1", 400, "invalid_request"),
            ])
        }
    }

    @Test func `lock requests reject invalid paths, options, leases and tokens`() throws {
        let body = #"{"lease":"\#(other)"}"#
        let paths = [
            "/a", "a/", "a//b", "..", "a/./b", "%00", "a%0Ab", "%FF", "%zz", String(repeating: "n", count: 4096),
        ]
        try expectRefused(
            paths.flatMap { path in
                [
                    Bad("POST locks/\(path)", body, 400, "invalid_path"), Bad("GET locks/\(path)", 400, "invalid_path"),
                    Bad("PUT guards/\(path)", #"{"lock":"/x"}"#, 400, "invalid_path"),
                ]
            })
        let large = String(repeating: "v", count: 66_000)
        try expectRefused([
            Bad("POST locks/x", body, 409, "lock_held"),
            Bad("POST locks/x", #"{"lease":"\#(other)","wait":"0s"}"#, 409, "lock_held"),
            Bad("POST locks/free", #"{"lease":"\#(other)","wait":"61m"}"#, 400, "invalid_request"),
            Bad("POST locks/free", #"{"lease":"\#(other)","wait":30}"#, 400, "invalid_request"),
            Bad("POST locks/free", #"{"lease":"\#(other)","value":"a","value_base64":"YQ=="}"#, 400, "invalid_request"),
            Bad("POST locks/free", #"{"lease":"\#(other)","value_base64":"Y"}"#, 400, "invalid_request"),
            Bad("POST locks/free", #"{"lease":"\#(other)","value":"\#(large)"}"#, 413, "too_large"),
            Bad("DELETE locks/x", 400, "invalid_request"),
            Bad("DELETE locks/x?lease=\(holder)&token=first", 400, "invalid_request"),
            Bad("DELETE locks/x?lease=\(holder)&token=-1", 400, "invalid_request"),
            Bad("DELETE locks/x?lease=\(holder)&token=\(token + 1)", 409, "stale_token"),
            Bad("DELETE locks/x?lease=\(other)", 404, "not_found"),
            Bad("DELETE locks/free?lease=\(holder)", 404, "not_found"),
            Bad("GET locks?prefix=x", 400, "invalid_path"),
        ])
    }

    @Test func `a guarded write requires a well-formed, current fencing token`() throws {
        let wrong = [
            "", "\(token)", "first; lock=\"/x\"", "-1; lock=\"/x\"", "\(token); lock=",
        ]
        try expectRefused(
            wrong.map {
                Bad("PUT kv/guarded", "2", headers: ["Concord-Fencing-Token: \($0)"], 400, "invalid_request")
            })
        let shown = { (token: Int, lock: String) in CoordinationCluster.token(token, of: lock) }
        try expectRefused([
            Bad("PUT kv/guarded", "2", headers: shown(token, "x"), 400, "invalid_path"),
            Bad("PUT kv/guarded", "2", 403, "guarded"), Bad("DELETE kv/guarded", 403, "guarded"),
            Bad("PUT kv/guarded/below", "2", 403, "guarded"), Bad("DELETE guards/guarded", 403, "guarded"),
            Bad("PUT guards/guarded", #"{"lock":"/mine"}"#, 403, "guarded"),
            Bad("PUT kv/guarded", "2", headers: shown(token - 1, "/x"), 409, "stale_token"),
            Bad("PUT kv/guarded", "2", headers: shown(token + 1, "/x"), 409, "stale_token"),
            Bad("PUT kv/plain", "2", headers: shown(token, "/free"), 409, "stale_token"),
            Bad("PUT guards/free", #"{"lock":"x"}"#, 400, "invalid_path"),
            Bad("DELETE guards/free", 404, "not_found"), Bad("GET guards/free", 404, "not_found"),
        ])
    }

    @Test func `requests that violate lease ownership or describe an invalid instance are rejected`() throws {
        try expectRefused([
            Bad("PUT kv/own", "2", 409, "conflict"), Bad("PUT kv/own/child", "2", 409, "conflict"),
            Bad("PUT kv/newer?lease=\(holder)", "2", 409, "conflict"),
            Bad("PUT kv/parent?lease=\(holder)", "2", 409, "not_empty"),
            Bad("DELETE services/web/2?lease=\(holder)", 409, "conflict"),
            Bad("DELETE services/web/3?lease=\(holder)", 404, "not_found"),
            Bad("DELETE services/web/2", 400, "invalid_request"),
            Bad("PUT services/web/2/drain", #"{"draining":true}"#, 400, "invalid_request"),
        ])
        let instance = #""lease":"\#(other)","address":"10.0.0.8","port":"#
        try expectRefused(
            [
                "0", "65536", "-1", "80.5", #""80""#, #"80,"weight":-1"#, #"80,"tags":"a""#, #"80,"tags":[1]"#,
                #"80,"metadata":{"a":1}"#, #"80,"zone":7"#,
            ].map { Bad("PUT services/web/3", "{\(instance)\($0)}", 400, "invalid_request") } + [
                Bad("PUT services/web/3", #"{"lease":"\#(other)","address":"","port":80}"#, 400, "invalid_request")
            ])
    }

    @Test func `watches and long polls reject invalid parameters`() throws {
        try expectRefused(
            [
                "watch?scope=all", "watch?from=0", "watch?from=x", "watch?from=1&after=1", "watch?after=1&initial",
                "watch?progress=99ms", "watch?progress=11s", "watch?progress=1", "watch?wait=10s",
                "locks/x?watch&progress=11s",
                "kv/own?wait=6m", "kv/own?wait=30", "kv/own?wait=1s&after=x", "kv/own?wait=1s&revision=1",
                "kv/own?wait=1s&consistency=local", "locks/x?wait=6m", "services/web?wait=6m", "services?format=xml",
            ].map { Bad("GET \($0)", 400, "invalid_request") } + [
                Bad("GET watch?path=own", 400, "invalid_path"), Bad("GET watch?path=/own/", 400, "invalid_path"),
            ])
    }

    @Test func `a request with a truncated body changes nothing`() throws {
        let before = try observableState()
        let requests = [
            ("POST", "leases", #"{"ttl":"10s"}"#), ("POST", "locks/free", #"{"lease":"\#(other)"}"#),
            ("PUT", "guards/free", #"{"lock":"/x"}"#), ("PUT", "kv/new?lease=\(other)", "value"),
        ]
        for (method, target, body) in requests {
            // The JSON is complete, but Content-Length announces more bytes.
            let client = try cluster.servers.client(0)
            let text = RawClient.text(method, "/v1/\(target)", body: body)
            try client.send(text.replacing("Content-Length: ", with: "Content-Length: 1"))
        }
        #expect(try observableState() == before)
    }
}
