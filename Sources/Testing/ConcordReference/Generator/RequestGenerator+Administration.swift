import ConcordBytes

// Requests for tokens, roles, settings and members.

extension RequestGenerator {
    private static let settingsBeyondTree = [
        "lease_ttl_min_ms", "service_panic_percent", "etcd_request_bytes_max", "etcd_txn_ops_max",
    ]

    private func secret() -> String { String(random.next(), radix: 16).padded(to: 64) }
    private func roleName() -> String { pick(["r", "r", "s", "s", "anonymous", "admin"]) }
    private func tokenName() -> String { pick(["t", "t", "u:1@x", "u:1@x", Self.limitedToken, "admin"]) }

    func initializeAccess() -> APIRequest {
        var request = APIRequest("POST", "/v1/auth/init")
        let resets = known.adminToken == nil ? chance(15) : chance(50)
        request.document = [
            "id": maybe(30, pick(["root", "t"])), "keep_anonymous": resets ? nil : maybe(70, chance(90)),
            "reset": resets ? true : maybe(10, false), "secret": maybe(60, secret()),
        ]
        return request
    }

    func setUpAccess(step: Int) -> APIRequest { step < 6 ? setRole(pick(["r", "s"])) : createToken() }

    func admitGuests(step: Int) -> APIRequest {
        guard known.hasGuestRole else {
            var request = APIRequest("PUT", "/v1/auth/roles/{name}", "guests")
            let rights: [JSON] = [
                ["scope": "etcd", "level": "write", "prefix": ""], ["scope": "consul", "level": "write", "prefix": ""],
                ["scope": "services", "level": "write", "prefix": "/"], ["scope": "leases", "level": "write"],
                ["scope": "cluster", "level": "write"],
            ]
            request.document = ["rights": rights]
            return request
        }
        // The response to an earlier attempt may have been lost.
        var request = APIRequest("PUT", "/v1/auth/tokens/{id}", "guest\(step)")
        request.document = ["roles": ["guests"], "secret": secret()]
        return request
    }

    func accessRequest() -> APIRequest {
        var request: APIRequest
        switch below(23) {
        case 20...: request = loginRuleRequest()
        case 0..<4: request = setRole(roleName())
        case 4..<7: request = createToken()
        case 7, 8:
            request = APIRequest("PATCH", "/v1/auth/tokens/{id}", tokenName())
            request.document = tokenSettings(of: request.names[0], needsRoles: false)
        case 9, 10:
            request = APIRequest("POST", "/v1/auth/tokens/{id}/rotate", tokenName())
            request.document = ["overlap": maybe(70, pick(["0s", "300ms"])), "secret": maybe(60, secret())]
        case 11, 12: request = APIRequest("DELETE", "/v1/auth/tokens/{id}", tokenName())
        case 13: request = APIRequest("DELETE", "/v1/auth/roles/{name}", roleName())
        case 14 where usesTokens && chance(30): request = initializeAccess()
        case 14..<17:
            request = APIRequest("GET", "/v1/auth/whoami")
            addConsistency(to: &request, takesMinimum: false)
        case 17:
            request = APIRequest("GET", pick(["/v1/auth/roles", "/v1/auth/tokens"]))
            request.add("next", maybe(40, pick(["r", "t"])))
        default:
            request =
                chance(40)
                ? APIRequest("GET", "/v1/auth/roles/{name}", roleName())
                : APIRequest("GET", "/v1/auth/tokens/{id}", tokenName())
        }
        return request
    }

    private func loginRuleRequest() -> APIRequest {
        guard chance(75) else { return APIRequest("GET", "/v1/auth/login-rules") }
        var request = APIRequest(chance(70) ? "PUT" : "DELETE", "/v1/auth/login-rules/{name}", pick(["k", "n"]))
        guard request.method == "PUT" else { return request }
        let key: JSON = [
            "kty": "OKP", "crv": "Ed25519", "kid": pick(["1", "2"]), "x": String(repeating: "A", count: 43),
        ]
        let keys: JSON = chance(50) ? ["keys": [key]] : ["keys_url": "https://issuer.example/keys"]
        let claims: JSON = ["sub": pick(["a", "*"])]
        let conditions: JSON = [
            "issuer": maybe(70, "https://issuer.example"), "audience": "concord", "claims": claims,
            "roles": pick([["r"], ["s"], ["r", "s"], ["admin"]]),
        ]
        request.document = conditions + keys
        return request
    }

    private func setRole(_ name: String) -> APIRequest {
        let prefixes = [
            "kv": ["/", "/", "/a/", "/a/b/", "/b/"], "locks": ["/", "/l/"], "services": ["/", "/web/"],
            "topics": ["/", "/t/"],
        ]
        let scopes = ["kv", "kv", "locks", "services", "topics", "leases", "cluster", "backups", "auth"].filter {
            chance($0 == "auth" ? 15 : 75)
        }
        let rights: [JSON] = scopes.map {
            ["scope": $0, "level": pick(["read", "write", "write", "admin"]), "prefix": prefixes[$0].map(pick)]
        }
        var request = APIRequest("PUT", "/v1/auth/roles/{name}", name)
        request.document = ["rights": rights]
        return request
    }

    private func createToken() -> APIRequest {
        var request = APIRequest("PUT", "/v1/auth/tokens/{id}", tokenName())
        let hasCertificate = request.names[0] != Self.limitedToken && chance(20)
        let proof: JSON = hasCertificate ? ["certificate": "client"] : ["secret": maybe(60, secret())]
        request.document = tokenSettings(of: request.names[0], needsRoles: true) + proof
        return request
    }

    private func tokenSettings(of id: String, needsRoles: Bool) -> JSON {
        let roles = pick([["r"], ["r"], ["s"], ["r", "s"], ["admin"]])
        let settings: JSON = [
            "roles": needsRoles ? roles : maybe(50, roles), "ttl": maybe(40, pick(["200ms", "1s", "1h", "never"])),
            "requests_per_second": maybe(40, id == Self.limitedToken ? 5 : 0), "trust_earlier": maybe(30, true),
        ]
        return settings == [:] ? ["roles": roles] : settings
    }

    // MARK: The cluster

    /// Mostly lowers limits so far that the run's few requests reach them.
    func changeSettings(isFirst: Bool) -> APIRequest {
        let low: KeyValuePairs = [
            "value_bytes_max": [2000], "path_bytes_max": [24, 28], "path_levels_max": [2, 3],
            "nodes_changed_max": [1, 2, 3],
            "state_nodes_max": [3, 8], "history_revisions_max": [0, 1, 5, 20], "history_bytes_max": [0, 2000],
            "clients_max": [2],
            "idempotency_keys_max": [10], "client_open_max": [1, 2], "service_panic_percent": [0, 50, 100],
        ]
        var settings = ["lease_ttl_min_ms": JSON.number(isFirst || chance(80) ? 100 : 600)]
        for (name, values) in low where chance(name == "history_revisions_max" ? 30 : 8) {
            settings[name] = isFirst || chance(50) ? pick(values).json : ClusterModel.defaultSettings[name]?.json
        }
        // These change nothing here, or only after longer than a run lasts.
        let others = [
            "state_bytes_max", "idempotency_bytes_max", "idempotency_kept_ms", "client_kept_ms",
            "etcd_request_bytes_max", "etcd_txn_ops_max",
        ]
        for name in others where chance(5) {
            settings[name] = ClusterModel.defaultSettings[name].map { .number($0 + 1) }
        }
        if profile == .tree {
            settings = settings.filter { !Self.settingsBeyondTree.contains($0.key) }
            // The model counts neither the registrants' instances nor the records that have expired.
            if conditions.hasRegistrants { settings["state_nodes_max"] = nil }
            if conditions.isLong {
                settings = settings.filter { !["clients_max", "idempotency_keys_max"].contains($0.key) }
            }
            if settings.isEmpty { settings["value_bytes_max"] = .number(1 << 20) }
        } else if profile == .besideGuests {
            settings = settings.filter { $0.key.hasPrefix("lease") || $0.key.hasPrefix("history") }
        }
        // The model checks the bytes of a quota after the size of the state, and ZooKeeper's two errors differ.
        if hasTightQuotas { settings["state_nodes_max"] = nil }
        if !isFirst, settings.count > 1, chance(50) { settings["lease_ttl_min_ms"] = nil }
        var request = APIRequest("PUT", "/v1/cluster/settings")
        request.document = ["settings": JSON.object(settings)]
        return request
    }

    func capacityRequest() -> APIRequest {
        let prefix = pick(["/a/", "/a/", "/a", "/a/b/", "/a/b/", "/a/c/", "/a/c/", "/a/b/c/", "/b/"])
        var request = APIRequest("GET", pick(["/v1/usage", "/v1/usage", "/v1/quotas"]))
        switch below(10) {
        case 0..<3:
            request = APIRequest("PUT", "/v1/quotas")
            let keys = maybe(85, pick([1, 2, 3, 5]))
            request.document = [
                "keys": keys, "bytes": keys == nil ? 1 << 30 : maybe(30, 1 << 30),
                "written_bytes_per_minute": maybe(30, 1 << 40),
            ]
            if hasTightQuotas {
                let bytes = maybe(70, pick([150, 250, 400, 700, 2500]))
                let written = maybe(bytes == nil ? 100 : 30, pick([400, 1500, 4000]))
                request.document = ["keys": maybe(20, keys), "bytes": bytes, "written_bytes_per_minute": written]
            }
            request.add("prefix", prefix)
        case 3:
            request = APIRequest("DELETE", "/v1/quotas")
            request.add("prefix", prefix)
        case 4: request = APIRequest("GET", pick(["/v1/doctor", "/v1/activity"]))
        default:
            addConsistency(to: &request, takesMinimum: false)
            guard request.template == "/v1/usage" else { break }
            request.add("prefix", maybe(75, prefix))
            request.add("limit", maybe(40, pick([1, 1000])))
        }
        return request
    }

    func clusterRequest() -> APIRequest {
        var request = APIRequest(
            "GET",
            pick([
                "/v1/cluster", "/v1/cluster", "/v1/status", "/v1/status", "/v1/version", "/metrics", "/livez",
                "/readyz", "/", "/openapi.yaml",
            ]))
        switch below(20) {
        case 0..<3: request = changeSettings(isFirst: false)
        case 3, 4:
            request = APIRequest("GET", "/v1/cluster/settings")
            addConsistency(to: &request, takesMinimum: false)
        case 5, 6:
            request = APIRequest("GET", "/v1/snapshot")
            addConsistency(to: &request)
        case 7:
            request = APIRequest("POST", "/v1/cluster/leader")
            request.document = maybe(80, ["to": maybe(70, pick(["member-1", "member-2", "nobody"]))])
        case 8, 9:
            guard !conditions.changesMembers else { break }
            request = APIRequest(pick(["POST", "POST", "DELETE"]), "/v1/cluster/change")
            guard request.method == "POST" else { break }
            let addition: [JSON]? = maybe(60, known.member).map {
                [["id": $0, "name": "again", "peer": "10.0.9.9:7401"]]
            }
            let stranger = "8".padded(to: 32)
            let assigned = addition == nil ? pick(["voters", "observers", "priorities", ""]) : ""
            let (removal, priorities): ([String], JSON) = (["7".padded(to: 32)], [stranger: 0])
            request.document = [
                "add": addition, "remove": addition == nil || chance(30) ? removal : nil,
                "voters": assigned == "voters" ? [stranger] : nil,
                "observers": assigned == "observers" ? [stranger] : nil,
                "priorities": assigned == "priorities" ? priorities : nil,
            ]
        case 10:
            request = APIRequest("PUT", "/v1/cluster/backup")
            request.document = ["every": pick(["24h", "never"]), "failure": maybe(50, "the share is gone")]
        default: break
        }
        return request
    }
}
