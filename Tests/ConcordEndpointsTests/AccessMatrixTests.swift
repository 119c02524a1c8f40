import ConcordScenarios
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReplica
import Testing

/// Sends every route of the endpoint table with every kind of credentials, to the leader and to a follower.
@Suite struct AccessMatrixTests {
    /// A valid request. `LEASE` stands for a lease of the permitted token.
    private struct Sample: ExpressibleByStringLiteral {
        /// The query and, after a space, the body.
        var rest: String
        /// Each right without which the request must fail. By default, the route's right on `/a/`.
        var needs: [Right]?
        /// The expected status, if it is not 2xx.
        var status: Int?

        init(_ rest: String, needs: [Right]? = nil, status: Int? = nil) {
            (self.rest, self.needs, self.status) = (rest, needs, status)
        }

        init(stringLiteral rest: String) { self.init(rest) }
    }

    private static let path = Key(text: "/a")
    private static let (read, write) = (Right(.kv, .read, path), Right(.kv, .write, path))
    private static let (lease, readLock) = (Right(.leases, .write), Right(.locks, .read, path))
    private static let (lock, service) = (
        [Right(.locks, .write, path), lease], [Right(.services, .write, path), lease]
    )
    private static let machine = Right(toRunMachine: Array("a".utf8))
    private static let instance = #" {"lease":"LEASE","address":"h","port":1}"#
    private static let checks = #","checks":[{"name":"a","report":true,"ttl":"1h","status":"passing"}]}"#

    private static let samples: [String: [Sample]] = [
        "GET /v1/kv/{path}": ["", "?raw", "?children", "?history", "?consistency=local", "?wait=1s&after=1"],
        "HEAD /v1/kv/{path}": [""],
        "PUT /v1/kv/{path}": [" new", "/b/c?parents v", Sample("/e?lease=LEASE v", needs: [write, lease])],
        "POST /v1/kv/{path}": ["?sequential=s v", Sample("?sequential=s&lease=LEASE v", needs: [write, lease])],
        "PATCH /v1/kv/{path}": [#"/n {"increment":1}"#],
        "DELETE /v1/kv/{path}": ["/old", "/old?recursive"],
        "GET /v1/kv": [Sample("?children", needs: [Right(.kv, .read)])],
        "POST /v1/kv": [Sample("?sequential=s v", needs: [Right(.kv, .write)])],
        "POST /v1/txn": [
            #" {"if":[{"path":"/a","value":"guess"}]}"#, #" {"then":[{"op":"get","path":"/a"}]}"#,
            #" {"then":[{"op":"list","path":"/a","values":true}]}"#, #" {"else":[{"op":"get","path":"/a"}]}"#,
            Sample(#" {"if":[{"lock":"/a","held":true}]}"#, needs: [readLock]),
            Sample(#" {"then":[{"op":"put","path":"/a/e","value":"","lease":"LEASE"}]}"#, needs: [write, lease]),
            Sample(#" {"then":[{"op":"increment","path":"/a/n","by":1}]}"#, needs: [write]),
            Sample(#" {"then":[{"op":"create","path":"/a","sequential":"s","value":""}]}"#, needs: [write]),
            Sample(#" {"then":[{"op":"get","path":"/a"}],"else":[{"op":"delete","path":"/a"}]}"#, needs: [write]),
            // These two refusals show the old value and the lock's fencing token.
            Sample(#" {"then":[{"op":"create","path":"/a","value":""}]}"#, needs: [write], status: 412),
            Sample(
                #" {"then":[{"op":"delete","path":"/a/old","tokens":[{"lock":"/a","token":1}]}]}"#,
                needs: [write, readLock], status: 409),
        ],
        "GET /v1/usage": ["", Sample("?prefix=/a/", needs: [read])],
        "PUT /v1/quotas": [#"?prefix=/q/ {"keys":9}"#],
        "DELETE /v1/quotas": [Sample("?prefix=/none/", status: 404)],
        "POST /v1/import": [#" {"overwrite":true,"nodes":[{"path":"/a/imported","value":"v"}]}"#],
        "GET /v1/undo": ["?prefix=/a&values", Sample("?prefix=/a&acls", needs: [Right(.kv, .admin, path)])],
        "GET /v1/undo/room": ["?prefix=/a"],
        "POST /v1/undo": [
            #" {"steps":[{"op":"put","key":"/a/undone","value":"v"}]}"#,
            #" {"check":true,"steps":[{"op":"delete","key":"/a/old","if_revision":1}]}"#,
            Sample(#" {"steps":[{"op":"put","key":"/a/old","value":"v"}]}"#, status: 409),
            Sample(
                #" {"steps":[{"op":"put","key":"/a/u","value":"","acl":[{"scheme":"sasl","id":"a","permissions":1}]}]}"#,
                needs: [Right(.kv, .admin, path)]),
        ],
        "GET /v1/watch": ["?path=/a&scope=subtree&initial", "?path=/a&from=1"],
        "POST /v1/watch": [#" {"watches":[{"id":"w","path":"/a","from":1}]}"#],
        "POST /v1/leases": [#" {"ttl":"10s"}"#],
        "POST /v1/leases/keepalive": [#" {"leases":["LEASE"]}"#],
        "POST /v1/locks/{path}": [Sample(#"/free {"lease":"LEASE"}"#, needs: lock)],
        "DELETE /v1/locks/{path}": [Sample("?lease=LEASE", needs: lock)],
        "GET /v1/locks/{path}": ["", "?watch", "?wait=1s&after=1"],
        "GET /v1/locks": ["?prefix=/a"],
        "POST /v1/schedules/{path}": [
            Sample(#" {"lease":"LEASE","period":"1d"}"#, needs: lock),
            Sample(#"/cron {"lease":"LEASE","cron":"@daily"}"#, needs: lock),
            Sample(#" {"cron":"@daily"}"#, needs: lock),
        ],
        "PATCH /v1/schedules/{path}": [
            Sample(#" {"lease":"LEASE","token":1,"succeeded":true}"#, needs: lock, status: 409)
        ],
        "DELETE /v1/schedules/{path}": [Sample("/unscheduled", status: 404)],
        "GET /v1/schedules/{path}": [""],
        "GET /v1/schedules": ["?prefix=/a"],
        "PUT /v1/guards/{path}": [Sample(#"/h {"lock":"/a"}"#, needs: [Right(.kv, .admin, path), readLock])],
        "GET /v1/guards/{path}": ["/guarded"],
        "GET /v1/guards": ["?prefix=/a"],
        "DELETE /v1/guards/{path}": [Sample("/unguarded", status: 404)],
        "PUT /v1/services/{name}/{instance}": [
            Sample(instance, needs: service),
            Sample(#" {"lease":"LEASE","address":"h","port":1,"checks":[{"name":"b","report":true}]}"#, needs: service),
            Sample(#" {"lease":"none","address":"h","port":1}"#, status: 409),
        ],
        "PUT /v1/services/{name}/{instance}/checks/{check}": [#" {"status":"passing"}"#, #" {"status":"failing"}"#],
        "DELETE /v1/services/{name}/{instance}": [
            Sample("?lease=LEASE", needs: service), Sample("?lease=none", status: 409),
        ],
        "PUT /v1/services/{name}/{instance}/drain": [Sample(#"?lease=LEASE {"draining":true}"#, needs: service)],
        "GET /v1/services/{name}": ["", "?all", "?changes", "?watch", "?wait=1s&after=1"],
        "GET /v1/services": ["", "?format=prometheus"].map { Sample($0, needs: [Right(.services, .read)]) },
        "GET /v1/machines": [Sample("", needs: [Right(.services, .read)])],
        "POST /v1/machines/{name}/leave": [Sample("", needs: [machine], status: 404)],
        "PUT /v1/machines/{name}": [Sample("", needs: [machine, lease])],
        // With so short a timeout, the read does not wait for others.
        "GET /v1/machines/{name}": [
            Sample("?timeout=100ms", needs: [machine], status: 404),
            Sample("?neighbours&timeout=100ms", needs: [.toWitness]),
        ],
        "POST /v1/machines/{name}": [
            Sample(" []", needs: [machine]),
            Sample(#" [{"unreached":"b","since":1}]"#, needs: [.toWitness], status: 409),
        ],
        "DELETE /v1/machines/{name}": [Sample("?as=left&lease=LEASE", needs: [machine], status: 404)],
        "POST /v1/topics/{name}": [" message"],
        "GET /v1/topics/{name}": ["", "?follow", "?wait=1s"],
        "PUT /v1/topics/{name}": [#" {"retain":{"messages":5}}"#],
        "GET /v1/topics": ["?prefix=a"],
        "POST /v1/cluster/leader": [Sample(#" {"to":"nobody"}"#, status: 404)],
        "POST /v1/cluster/change": [Sample(#" {"remove":["000000000000000000000000000000ff"]}"#, status: 404)],
        "DELETE /v1/cluster/change": [Sample("", status: 409)],
        "PUT /v1/cluster/settings": [#" {"settings":{"clients_max":5}}"#],
        "PUT /v1/cluster/backup": [#" {"every":"1h"}"#],
        "PUT /v1/moves": [#" {"id":"1","run":"1","direction":"in","stage":"copying","prefixes":["/m/"]}"#],
        "GET /v1/snapshot": ["", "?consistency=local"],
        "PUT /v1/auth/roles/{name}": [#" {"rights":[]}"#],
        "PUT /v1/auth/login-rules/{name}": [
            #" {"audience":"a","claims":{"sub":"*"},"roles":["admin"],"keys_url":"https://h/k"}"#
        ],
        "DELETE /v1/auth/login-rules/{name}": [Sample("", status: 404)],
        "PUT /v1/auth/tokens/{id}": [#"-new {"roles":["admin"]}"#],
        "PATCH /v1/auth/tokens/{id}": [#" {"ttl":"1h"}"#],
    ]

    /// The routes that need neither a query nor a body.
    private static let plainRoutes = [
        "GET /v1/leases", "GET /v1/leases/{id}", "DELETE /v1/leases/{id}", "POST /v1/leases/{id}/keepalive",
        "POST /v1/leases/{id}/evict",
        "DELETE /v1/topics/{name}", "GET /v1/cluster", "GET /v1/cluster/settings", "GET /v1/status", "GET /metrics",
        "GET /v1/quotas", "GET /v1/doctor", "GET /v1/activity", "GET /v1/moves", "GET /v1/auth/login-rules",
        "GET /v1/auth/roles", "GET /v1/auth/roles/{name}", "DELETE /v1/auth/roles/{name}", "GET /v1/auth/tokens",
        "GET /v1/auth/tokens/{id}", "DELETE /v1/auth/tokens/{id}", "POST /v1/auth/tokens/{id}/rotate",
    ]

    /// The routes that need no right, with their statuses for no token, a bad one and a good one.
    private static let specialRoutes = [
        "GET /livez": [200, 200, 200], "GET /readyz": [200, 200, 200], "GET /v1/version": [200, 200, 200],
        "GET /v1/auth/whoami": [200, 401, 200], "POST /v1/auth/init": [403, 403, 403],
    ]

    private let cluster: SecuredCluster
    private let token: String
    private let leaseID: String
    private let badTokens: [String: String]

    init() throws {
        cluster = try SecuredCluster()
        token = try cluster.token("user")
        leaseID = try cluster.lease(as: token)
        badTokens = [
            "wrong": String(cluster.admin.dropLast(64) + token.suffix(64)), "malformed": "x",
            "expired": try cluster.token("expired", ttl: "50ms"), "revoked": try cluster.token("revoked"),
        ]
        for request in [
            "DELETE /v1/auth/tokens/revoked", "PUT /v1/kv/a CLASSIFIED", "PUT /v1/kv/a/old CLASSIFIED",
            "POST /v1/topics/a CLASSIFIED", #"POST /v1/locks/a {"lease":"LEASE","value":"CLASSIFIED"}"#,
            "PUT /v1/services/a/a" + Self.instance.dropLast() + Self.checks, #"PUT /v1/guards/a/guarded {"lock":"/a"}"#,
            #"POST /v1/schedules/a {"lease":"LEASE","period":"1d"}"#,
            #"PUT /v1/auth/roles/a {"rights":[]}"#, #"PUT /v1/auth/tokens/a {"roles":["user"]}"#,
        ] {
            try cluster.arrange(request.replacing("LEASE", with: leaseID))
        }
        cluster.pass(100)
    }

    @Test func `every route serves exactly the callers that have its right`() throws {
        let routes = Endpoints.table.map { "\($0.method.name) \($0.pathTemplate)" }
        let covered = Array(Self.samples.keys) + Self.plainRoutes + Self.specialRoutes.keys
        try #require(Set(routes).symmetricDifference(covered) == [], "each route needs a row in this file")
        var findings: [String] = []
        let start = cluster.replicas
        for (route, right) in zip(routes, Endpoints.rights) {
            switch right {
            case .open, .adminSocket:
                let statuses = try [nil, badTokens["wrong"], token].map { try cluster.ask(route, as: $0).status }
                if statuses != Self.specialRoutes[route] { findings.append("\(route): \(statuses)") }
            case .inState(let scope, let level), .onMember(let scope, let level):
                let line = route.replacing("leases/{id}", with: "leases/LEASE").replacing(/\{\w+\}/, with: "a")
                for sample in Self.samples[route] ?? [""] {
                    let needs = sample.needs ?? [Right(scope, level, scope.hasPaths ? Self.path : .root)]
                    let request = (line + sample.rest).replacing("LEASE", with: leaseID)
                    for member in Sweep.sample([cluster.follower, cluster.leader]) {
                        cluster.replicas = start
                        findings += try check(request, needs, sample.status, at: member)
                    }
                }
            }
        }
        #expect(findings == [])
    }

    private func check(_ request: String, _ needs: [Right], _ status: Int?, at member: Int) throws -> [String] {
        var findings: [String] = []
        func expectRefusal(_ status: Int, _ caller: String, _ token: String?) throws {
            let before = cluster.replicas[cluster.leader].status.lastIndex
            let response = try cluster.ask(request, as: token, at: member)
            if response.status != status || "\(response.headers) \(response.body)".contains("CLASSIFIED") {
                findings.append("\(request), \(caller): \(response.status) \(response.field("detail"))")
            }
            if cluster.replicas[cluster.leader].status.lastIndex != before {
                findings.append("\(request), \(caller): the log grew")
            }
        }
        try expectRefusal(401, "no token", nil)
        for (caller, token) in badTokens { try expectRefusal(401, caller, token) }
        for right in needs {
            try cluster.setRole("user", Self.almostEverything(but: right, of: needs))
            try expectRefusal(403, "without \(right.text)", token)
        }
        try cluster.setRole("user", needs)
        let response = try cluster.ask(request, as: token, at: member)
        if status.map({ response.status != $0 }) ?? (response.status / 100 != 2) {
            findings.append("\(request), permitted: \(response.status) \(response.field("detail"))")
        }
        return findings
    }

    /// All unrelated scopes, the next lower level everywhere, and the highest level beside and below the path.
    private static func almostEverything(but right: Right, of needs: [Right]) -> [Right] {
        var rights = needs.filter { $0 != right } + Right.all.filter { !needs.map(\.scope).contains($0.scope) }
        if let lower = Right.Level(rawValue: right.level.rawValue - 1) { rights.append(Right(right.scope, lower)) }
        if right.scope.hasPaths { rights += ["/ab", "/a/z"].map { Right(right.scope, .admin, Key(text: $0)) } }
        return rights
    }

    @Test(arguments: [
        "DELETE /v1/auth/tokens/user", #"PUT /v1/auth/roles/user {"rights":[]}"#,
        #"PATCH /v1/auth/tokens/user {"ttl":"50ms"}"#, #"POST /v1/auth/tokens/user/rotate {"overlap":"50ms"}"#,
    ])
    func `watches, long polls and lock waits show nothing after the right is gone`(change: String) throws {
        let other = try cluster.lease(as: token)
        let streams = try ["watch?path=/a", "locks/a?watch", "services/a?watch", "topics/a?follow"].map {
            try cluster.ask("GET /v1/" + $0, as: token)
        }
        try cluster.arrange("PUT /v1/kv/a EARLIER")
        let waits = [
            "GET /v1/kv/a?wait=1m", "GET /v1/topics/a?from=next&wait=1m",
            #"POST /v1/locks/a {"lease":"\#(other)","wait":"1m","value":"LATER"}"#,
        ].map { cluster.start($0, as: token) }
        try cluster.arrange(change)
        cluster.pass(100)
        for request in ["PUT /v1/kv/a LATER", "POST /v1/topics/a LATER", "DELETE /v1/leases/\(leaseID)"] {
            try cluster.arrange(request)
        }
        let texts = try streams.map { try cluster.read($0, until: #""reason":"forbidden""#).body }
        #expect(texts[0].contains("EARLIER") && !texts.joined().contains("LATER"))
        #expect(try Set(waits.map { try cluster.read($0).status }) == [change.contains("roles") ? 403 : 401])
    }
}
