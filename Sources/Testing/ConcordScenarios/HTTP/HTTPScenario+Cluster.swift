import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

// The routes that describe the cluster, a member and the registered services, and the console.
extension HTTPScenario {
    func changeMembers() throws {
        func request(id: UInt128 = 10, name: String = "m", peer: String = "m:1", removing old: UInt128 = 11) -> Request
        {
            let member = #"{"id":"\#(hexadecimal(id))","name":"\#(name)","peer":"\#(peer)"}"#
            return Request("POST /v1/cluster/change", #"{"add":[\#(member)],"remove":["\#(hexadecimal(old))"]}"#)
        }
        let result = OperationResult(status: .memberChangeBegun, key: .root, node: nil, number: 3)
        let begun = ReplicaReply.Result.outcome(Outcome(revision: Revision(70), verdict: .applied([result])))
        let reply = Reply.json(#"{"change":3}"#)
        let details = reply.logging("add \(hexadecimal(10)) m:1", "remove \(hexadecimal(11))")
        let held = try ask(request(), answering: begun, details)
        let change = ChangeMembersOperation(add: [MemberAddition(id: 10, name: "m", peerAddress: "m:1")], remove: [11])
        guard case .write(.changeMembers(change), _, _) = held.body else { throw Violation("a change becomes \(held)") }
        try ask(Request("DELETE /v1/cluster/change"), answering: begun, reply)
        try ask(Request("POST /v1/cluster/change", "{}"), .invalid("the change is empty"))
        try ask(request(removing: 10), .invalid("twice"))
        try ask(pick(request(id: 0), request(removing: 0)), .invalid("32 hexadecimal digits"))
        let names = ([filler(64), "azAZ09-_."], [filler(65), "", "@", "[", "`", "{", "/", ":"])
        try probe(names.0, names.1, .invalid("1 to 64 letters")) { request(name: $0) }
        let valid = ["azAZ09-_.:65535", "[::]:1", "[afAF09::.]:10", filler(255) + ":1"]
        let invalid = ["m", "m:", ":1", "m:0", "m:01", "m:65536", "m:1x", "m/:1", "[:]:1", "[::g]:1", "[::1:1"]
        try probe(valid, invalid + [filler(256) + ":1"], .invalid("HOST:PORT")) { request(peer: $0) }
    }

    func moveLeadership() throws {
        let id = hexadecimal(10)
        for (body, target) in [(#"{"to":"m"}"#, "m"), (#"{"to":"\#(id)"}"#, id), ("{}", nil), ("", nil)] {
            let leader = LeaderView(
                id: MemberID(10), name: "m", clientURL: body.isEmpty ? nil : "http://m", term: Term(5))
            let url = leader.clientURL.map { #","client_url":"\#($0)""# } ?? ""
            let held = try ask(
                Request("POST /v1/cluster/leader?timeout=250ms", body), answering: .leader(leader),
                .json(#"{"leader":{"id":"\#(id)","name":"m"\#(url)},"epoch":5}"#))
            guard case .transferLeadership(to: target) = held.body, held.timeoutMilliseconds == 250 else {
                throw Violation("a transfer becomes \(held)")
            }
        }
    }

    func showHealth() throws {
        // A load balancer may send no Host.
        var check = Request("GET /readyz", isHTTP10: true)
        check.host = nil
        try ask(check, .json(#"{"status":"ready"}"#))
        var status = cluster.status
        let reason = fork(among: ["not formed yet", "no leader is known", "not applied here yet"])
        switch reason {
        case "not formed yet": status.clusterID = nil
        case "no leader is known":
            status.raftStatus = RaftStatus(role: .follower, term: status.raftStatus.term, leader: nil)
            status.leaderClientURL = nil
        default: status.epoch = Epoch(status.epoch.rawValue - 1)
        }
        try pretend(status) { try ask(Request("GET /readyz"), .problem(503, "recovering", reason)) }
        try pretend(status) { try ask(.live, .alive) }
        let unready = Reply(body: .containing(#""ready":false,"reason":"#), headers: Reply.alive.headers)
        try pretend(status) { try ask(Request("GET /v1/status"), unready) }
        let named = Request.version.with("Concord-Cluster: \(hexadecimal(1))")
        let unformed = Reply.problem(503, "recovering", "formed cluster", retryAfter: 100)
        let other = Reply.problem(409, "other_cluster", "not \(hexadecimal(1))")
        try pretend(status) { try ask(named, status.clusterID == nil ? unformed : other) }
    }

    func serveConsole() throws {
        func file(_ type: String, _ text: String) -> Reply {
            let headers = [
                "Content-Type": type, "Vary": "Accept", "Content-Security-Policy": "*", "X-Frame-Options": "DENY",
                "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin",
            ]
            return Reply(body: .containing(text), headers: headers, isUnrouted: true)
        }
        let (method, root) = (fork(among: ["GET", "GET", "HEAD"]), pick("/", "http://10.0.0.2"))
        try ask(Request("\(method) \(root)"), file("text/plain; charset=utf-8", "curl http://10.0.0.2/v1/kv/hello"))
        let page = Request("\(method) \(root)").with("Accept: a/b").with("Accept: text/html;q=1")
        let policy = try ask(page, file("text/html; charset=utf-8", "main.js")).headers["Content-Security-Policy"]
        try require(policy?.hasPrefix("default-src 'none'; script-src 'self';") == true, "the page may run any script")
        try ask(Request("\(method) /console/icon.svg"), file("image/svg+xml", "<svg"))
        try ask(Request("\(method) /openapi.yaml"), file("application/yaml", "openapi: 3"))
        let notAllowed = Reply.problem(405, "method_not_allowed", "").unrouted
        try ask(Request("PUT /"), notAllowed.with("Allow", "GET, HEAD"))
        try ask(Request("OPTIONS /v1/cluster/change"), notAllowed.with("Allow", "POST, DELETE"))
        let unknown = Request(pick("OPTIONS *", "PUT /openapi.yaml", "GET /console/a.js", "GET /v1/a/v1/"))
        try ask(unknown, .problem(404, "not_found", "no such endpoint").unrouted)
        try ask(Request("GET /a/v1/kv/b"), .invalid("must remove '/a'").unrouted)
        var hostless = Request("GET http://10.0.0.2/livez", isHTTP10: true)
        hostless.host = nil
        try ask(hostless, .invalid("Host is missing").closing.unrouted)
    }

    func instance(_ id: String, _ document: String, isDraining: Bool = false) -> ServiceInstanceView {
        ServiceInstanceView(
            id: Array(id.utf8), document: Array(document.utf8), isDraining: isDraining, lease: nil,
            revision: Revision(3))
    }

    func exportServices() throws {
        let (name, escaped) = pick(("t", "t"), ("t\u{7F}\u{2028}\u{FEFF}é", #"t\u007f\u2028\ufeffé"#))
        let metadata = #"{"a-b":"1","a.b":"2","a\"9Z":"}\\"}"#
        let instances = [
            ("s", instance("1", #"{"address":"::1","metadata":\#(metadata),"port":1,"tags":["a","]"],"zone":"z"}"#)),
            ("s", instance("2", #"{"address":"a","port":2,"weight":7}"#)),
            ("s", instance("drains", #"{"address":"a","port":2}"#, isDraining: true)),
            ("s", instance("portless", #"{"address":"a","port":0}"#)),
            ("s", instance("cut", pick(#"{"address":"a","port":2"#, #"{"address":"a","port"#, #"{"port":2}"#))),
            ("s", instance("nested", #"{"address":"a","metadata":{"b":"c","port":2,"d"#)),
            (name, instance("3", #"{"address":"b","port":3,"weight":1}"#)),
        ]
        let entries = instances.map { RegisteredInstance(service: Array($0.utf8), instance: $1) }
        let registry = ReplicaReply.Result.answer(.coordination(.registry(entries)))
        let targets = #"""
            [{"labels":{"@instance":"1","@metadata_a_9Z":"}\\","@metadata_a_b":"2","@service":"s","@tags":",a,],",\#
            "@zone":"z"},"targets":["[::1]:1"]},{"labels":{"@instance":"2","@service":"s","@weight":"7"},\#
            "targets":["a:2"]},{"labels":{"@instance":"3","@service":"\#(name)"},"targets":["b:3"]}]
            """#
        let prometheus = Request("GET /v1/services?format=prometheus")
        let traefik = Request("GET /v1/services?format=traefik")
        try ask(prometheus, answering: registry, .json(targets.replacing("@", with: "__meta_concord_")))
        let servers = """
            {"http":{"services":{"s":{"loadBalancer":{"servers":[{"url":"http://[::1]:1"},\
            {"url":"http://a:2","weight":7}]}},"\(escaped)":{"loadBalancer":{"servers":[{"url":"http://b:3"}]}}}}}\n
            """
        try ask(traefik, answering: registry, Reply(body: .exact(servers), headers: Reply.alive.headers))
        try ask(traefik, answering: .answer(.coordination(.registry([]))), .json("{}"))
        try ask(prometheus, answering: .answer(.coordination(.registry([]))), .json("[]"))
        try ask(Request("GET /v1/services?format=consul"), .invalid("format"))
    }
}
