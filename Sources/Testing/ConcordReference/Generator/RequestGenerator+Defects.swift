// Requests that break one documented rule. They must be refused, and change nothing.

extension RequestGenerator {
    /// Each is a method, a target and perhaps a body, and gets 400 `invalid_request`.
    package static let invalidRequests = #"""
        GET /v1/kv/a?values
        GET /v1/kv/a?children&raw
        GET /v1/kv/a?children&count&limit=1
        GET /v1/kv/a?children&limit=0
        GET /v1/kv/a?children&limit=1001
        GET /v1/kv/a?children&next=AAAA
        GET /v1/kv/a?history&children
        GET /v1/kv/a?history&next=0
        GET /v1/kv/a?history&next=1&revision=1
        GET /v1/kv/a?revision=0
        GET /v1/kv/a?revision=9007199254740992
        GET /v1/kv/a?after=1
        GET /v1/kv/a?wait=301s
        GET /v1/kv/a?wait=1
        GET /v1/kv/a?wait=1s&revision=1
        GET /v1/kv/a?wait=1s&consistency=local
        GET /v1/kv/a?consistency=stale
        GET /v1/kv/a?raw=1
        PUT /v1/kv/a?directory x
        PUT /v1/kv/a?ttl=0s
        PUT /v1/kv/a?ttl=1s&lease=none
        PUT /v1/kv/a?container&lease=0000000000000001
        PUT /v1/kv/a?lease=1
        POST /v1/kv/a
        PATCH /v1/kv/n {"increment":9007199254740992}
        PATCH /v1/kv/n {"increment":1.5}
        DELETE /v1/kv/a?batch=1
        DELETE /v1/kv/a?recursive&batch=0
        DELETE /v1/kv/a?recursive&batch=10001
        POST /v1/txn {"then":[{"op":"put","path":"/a"}]}
        POST /v1/txn {"then":[{"op":"get","path":"/a","parents":true}]}
        POST /v1/txn {"then":[{"op":"delete","path":"/a","if_exists":true,"if_revision":1}]}
        POST /v1/txn {"then":[{"op":"delete","path":"/a","if_revision":[]}]}
        POST /v1/txn {"then":[{"op":"list","path":"/a","limit":0}]}
        POST /v1/txn {"if":[{"path":"/a","held":true}]}
        POST /v1/txn {"if":[{"path":"/a","version":1,"revision":1}]}
        POST /v1/import {}
        POST /v1/import {"nodes":[{"path":"/a"}]}
        GET /v1/watch?scope=all
        GET /v1/watch?from=0
        GET /v1/watch?from=1&after=1
        GET /v1/watch?after=1&initial
        GET /v1/watch?progress=99ms
        GET /v1/watch?progress=10001ms
        POST /v1/watch {"watches":[]}
        POST /v1/watch {"watches":[{"id":"a","path":"/"},{"id":"a","path":"/"}]}
        POST /v1/watch {"watches":[{"id":"a","path":"/","from":0}]}
        POST /v1/watch {"watches":[{"id":"a","path":"/","progress":"99ms"}]}
        POST /v1/leases {}
        POST /v1/leases/keepalive {"leases":[]}
        POST /v1/leases/1/keepalive
        POST /v1/leases/0000000000000001/evict?ttl=0s
        GET /v1/leases?limit=0
        POST /v1/locks/l {"lease":"0000000000000001","wait":"3601s"}
        POST /v1/locks/l {"lease":"0000000000000001","value":"a","value_base64":"YQ=="}
        DELETE /v1/locks/l
        DELETE /v1/locks/l?lease=none
        GET /v1/locks/l?watch&wait=1s
        GET /v1/locks?prefix=/l&next=L2s
        PUT /v1/services/web/i {"lease":"none","address":"[::1]","port":80}
        PUT /v1/services/web/i {"lease":"none","address":"a","port":0}
        PUT /v1/services/web/i {"lease":"none","address":"a","port":80,"weight":0}
        PUT /v1/services/web/i {"lease":"none","address":"a","port":80,"weight":1000001}
        PUT /v1/services/web/i {"lease":"none","address":"a","port":80,"remove_after":"1s"}
        PUT /v1/services/web/i {"lease":"none","address":"a","port":80,"checks":[{"name":"c"}]}
        PUT /v1/services/web/i {"lease":"none","address":"a","port":80,"checks":[{"name":"c","tcp":"10.2.0.1:80"}]}
        PUT /v1/services/web/i/checks/c {"status":"unreachable"}
        PUT /v1/services/web/i/drain {"draining":true}
        DELETE /v1/services/web/i
        GET /v1/services/web?limit=1
        GET /v1/services/web?changes&all
        GET /v1/services?format=xml
        PUT /v1/topics/t {"retain":{"messages":0}}
        PUT /v1/topics/t {"retain":{"age":"999ms"}}
        GET /v1/topics/t?from=0
        GET /v1/topics/t?progress=1s
        GET /v1/topics/t?follow&limit=1
        PUT /v1/cluster/settings {"settings":{}}
        PUT /v1/cluster/settings {"settings":{"nodes":1}}
        PUT /v1/cluster/settings {"settings":{"lease_ttl_min_ms":99}}
        PUT /v1/cluster/settings {"settings":{"idempotency_kept_ms":599999}}
        POST /v1/cluster/leader {"to":""}
        POST /v1/cluster/change {}
        POST /v1/cluster/change {"remove":["7"]}
        PUT /v1/auth/roles/r {"rights":[{"scope":"kv","level":"read","prefix":"/a"}]}
        PUT /v1/auth/roles/r {"rights":[{"scope":"leases","level":"read","prefix":"/"}]}
        PUT /v1/auth/roles/-r {"rights":[]}
        PUT /v1/auth/roles/@r {"rights":[]}
        PUT /v1/auth/tokens/t {"roles":[]}
        PUT /v1/auth/tokens/t {"roles":["r"],"consul_secret":"of-another-id"}
        PUT /v1/moves {"id":"1","run":"0","direction":"in","stage":"copying","prefixes":["/a/"]}
        PUT /v1/moves {"id":"1","run":"1","direction":"in","stage":"copying","prefixes":["/a/","etcd:a"]}
        PUT /v1/moves {"id":"1","run":"1","direction":"in","stage":"copying","prefixes":["consul:a"]}
        PUT /v1/moves {"id":"1","run":"1","direction":"up","stage":"copying","prefixes":["/a/"]}
        GET /v1/undo?prefix=/a&history
        PUT /v1/auth/tokens/t {"roles":["r"],"secret":"short"}
        PUT /v1/auth/tokens/t {"roles":["r"],"ttl":"0s"}
        PATCH /v1/auth/tokens/t {}
        POST /v1/auth/tokens/t/rotate {"overlap":"87601h"}
        """#.split(separator: "\n")

    func invalidRequest() -> APIRequest {
        if chance(20) { return strayRequest() }
        let parts = pick(Self.invalidRequests).split(separator: " ")
        let target = parts[1].split(separator: "?")
        var request = APIRequest(String(parts[0]), String(target[0]))
        request.query = target.dropFirst().flatMap { $0.split(separator: "&") }.map { parameter in
            let halves = parameter.split(separator: "=").map(String.init)
            return (halves[0], halves.dropFirst().first)
        }
        request.value = parts.dropFirst(2).flatMap(\.utf8)
        request.defect = (400, "invalid_request")
        return request
    }

    /// Returns a request for something that does not exist, and what the response must advise.
    private func strayRequest() -> APIRequest {
        let (method, path, status, code, hint) = pick([
            ("GET", "/v1/nothing", 404, "not_found", "/v1/kv"), ("GET", "/v2/kv", 404, "not_found", "/v1/kv"),
            ("GET", "/a/v1/kv", 400, "invalid_request", "/a"), ("PUT", "/v1/status", 405, "method_not_allowed", "GET"),
            ("TRACE", "/v1/txn", 405, "method_not_allowed", "POST"), ("PUT", "/", 405, "method_not_allowed", "console"),
            ("GET", "/v1/kv/a%FF", 400, "invalid_path", ""), ("GET", "/v1/kv/a%2", 400, "invalid_path", ""),
            ("GET", "/v1/kv/a?chlidern", 400, "invalid_request", "mean children"),
            ("GET", "/v1/kv/a?rwa", 400, "invalid_request", "mean raw"),
            ("GET", "/v1/kv/a?imitt", 400, "invalid_request", "mean limit"),
            ("GET", "/v1/kv/a?zzzzzz", 400, "invalid_request", "valid names"),
            ("GET", "/v1/kv/a?parents", 400, "invalid_request", "parents"),
            ("GET", "/v1/kv/a?" + String(repeating: "x", count: (16 << 10) - 9), 400, "invalid_request", "unknown"),
        ])
        var request = APIRequest(method, path)
        request.defect = (status, code)
        request.hint = hint
        return request
    }

    /// Adds one defect that any route must notice.
    func spoiled(_ valid: APIRequest) -> APIRequest {
        // These check the caller before the rest.
        guard !valid.readsOwnState, !["/v1/snapshot", "/v1/auth/init"].contains(valid.template) else { return valid }
        var request = ["Concord-Cluster", "Host", "Origin", "Expect"].reduce(valid) { $0.without(header: $1) }
        let isWrite = request.method != "GET" && !request.isHead
        request.defect = (400, "invalid_request")

        switch below(14) {
        case 0: request.query += request.query.prefix(1) + [("timeout", "1s"), ("timeout", "1s")]
        case 1:
            request.query =
                request.query.filter { $0.name != "timeout" } + [("timeout", pick(["0ms", "60001ms", "1"]))]
        case 2: request.add(header: "Concord-Cluster", "1")
        case 3:
            request.add(header: "Concord-Cluster", "1".padded(to: 32))
            request.defect = (409, "other_cluster")
        case 4:
            let others = ["pods.example", "a.b.pods.example", ".pods.example", "[x]", "[::1]x", "10.0.0.2:123456"]
            request.add(header: "Host", pick(others + ["evil.example", "10.0.0.2:x", "10.0.0", "a!.pods.example"]))
            request.defect = (403, "host_not_allowed")
        case 5:
            request.add(header: "Origin", pick(["http://evil.example", "https://10.0.0.2:7400", "null"]))
            request.defect = (403, "origin_not_allowed")
        case 6 where request.template.hasSuffix("{path}"):
            request.names[0] += pick(["/", "//a", "/..", "/\n"])
            request.defect = (400, "invalid_path")
        case 7 where request.document != nil: request.document = request.body + ["unknown": 1]
        case 8 where request.document != nil:
            request.value = "\(request.body)x".bytes
            request.document = nil
        case 9 where !isWrite || request.method == "DELETE": request.value = [0x78]
        case 10 where isWrite: request.add(header: "Content-Range", "bytes 0-1/2")
        case 11 where isWrite && request.template != "/v1/kv/{path}": request.add(header: "If-Match", "*")
        case 12 where request.header("Concord-Client") != nil: request.add(header: "Idempotency-Key", "both")
        default: request.query.append((pick(["colour", "recursiv"]), nil))
        }
        return request
    }
}
