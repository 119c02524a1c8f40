// Tokens and roles.

struct Access {
    struct Token {
        /// The whole bearer token, if anybody has learned it.
        var text: String?
        var certificate: String?
        var roles: [String]
        var expiresAt: Int?
        var previous: (text: String?, expiresAt: Int)?
        var requestsPerSecond = 0

        var isPermanentAdministrator: Bool { certificate == nil && expiresAt == nil && roles.contains("admin") }
    }

    /// The rights of each role, as the API shows them.
    var roles: [String: [JSON]] = [:]
    var tokens: [String: Token] = [:]
    /// As the API shows them.
    var loginRules: [String: JSON] = [:]
    /// When a token for each certificate name was last revoked. The clients' certificates are older.
    var revokedCertificates: [String: Int] = [:]

    static func roles(of rule: JSON) -> [String] { rule["roles"]?.elements.compactMap(\.string) ?? [] }

    var isEnabled: Bool { !roles.isEmpty }

    var nextExpiry: Int? { tokens.values.flatMap { [$0.expiresAt, $0.previous?.expiresAt] }.compactMap(\.self).min() }

    static let allRights: [JSON] = ["kv", "locks", "services", "topics", "leases", "cluster", "backups", "auth"]
        .enumerated().map { ["scope": $1, "level": "admin", "prefix": $0 < 4 ? "/" : nil] }
}

extension ClusterModel {
    mutating func serveAccess(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        guard request.method != "GET", !request.isHead else { return ModelReply(200, try readAccess(request)) }
        let id = request.names.first ?? request.body["id"]?.string ?? "admin"
        let issued = request.body["secret"]?.string.map { "concord_\(id)_\($0)" } ?? command?.issuedToken
        var reply = ModelReply(200, ["id": id, "revision": nextRevision])
        guard
            featureLevel >= 7
                || request.body["trust_earlier"] == nil && request.template != "/v1/auth/login-rules/{name}"
        else {
            throw .problem("conflict", ["retryable": true])
        }
        guard access.isEnabled || request.template == "/v1/auth/init" else { throw .problem("conflict") }
        switch request.route {
        case "POST /v1/auth/init": try initialize(request.body, id: id, issued)
        case "PUT /v1/auth/roles/{name}":
            let rights = request.body["rights"]?.elements ?? []
            guard id != "admin", id != "anonymous" || !rights.contains(where: { $0["scope"] == .string("auth") }) else {
                throw .problem("conflict")
            }
            access.roles[id] = rights
        case "DELETE /v1/auth/roles/{name}":
            guard id != "admin" else { throw .problem("conflict") }
            guard access.roles.removeValue(forKey: id) != nil else { throw .problem("not_found") }
            guard !access.tokens.values.contains(where: { $0.roles.contains(id) }),
                !access.loginRules.values.contains(where: { Access.roles(of: $0).contains(id) })
            else { throw .problem("conflict") }
        case "PUT /v1/auth/login-rules/{name}": try setLoginRule(id, request.body)
        case "DELETE /v1/auth/login-rules/{name}":
            guard access.loginRules.removeValue(forKey: id) != nil else { throw .problem("not_found") }
        case "PUT /v1/auth/tokens/{id}":
            let certificate = request.body["certificate"]?.string
            guard access.tokens[id] == nil,
                certificate == nil || !access.tokens.values.contains(where: { $0.certificate == certificate })
            else { throw .problem("conflict") }
            let token = Access.Token(text: certificate == nil ? issued : nil, certificate: certificate, roles: [])
            access.tokens[id] = try applying(request.body, to: token)
        default: try change(id, request, issued)
        }
        if let name = access.tokens[id]?.certificate, request.template == "/v1/auth/tokens/{id}" {
            if request.body["trust_earlier"]?.isTrue == true { access.revokedCertificates[name] = nil }
            if request.method == "PUT" { reply = reply.adding(["issued_after_ms": access.revokedCertificates[name]]) }
        }
        if ["POST /v1/auth/init", "PUT /v1/auth/tokens/{id}"].contains(request.route) { reply.status = 201 }
        if request.method == "POST" || reply.status == 201, request.body["certificate"] == nil {
            reply = reply.adding(["token": issued ?? "a token with the digest in the log"])
        }
        commit()
        return reply
    }

    private mutating func setLoginRule(_ name: String, _ body: JSON) throws(ModelReply) {
        guard Access.roles(of: body).allSatisfy({ access.roles[$0] != nil }) else { throw .problem("not_found") }
        let given = access.loginRules[name].flatMap { $0["keys_url"] == nil ? $0 : nil }
        let sharing = access.loginRules.sorted { $0.key < $1.key }.first { $1["keys_url"] != nil }?.value
        access.loginRules[name] = [
            "name": name, "issuer": body["issuer"], "audience": body["audience"], "claims": body["claims"],
            "roles": body["roles"], "keys_url": body["keys_url"],
            "key_ids": body["keys"]?.elements.compactMap { $0["kid"] } ?? (sharing ?? given)?["key_ids"]?.elements
                ?? [],
        ]
    }

    private mutating func initialize(_ body: JSON, id: String, _ issued: String?) throws(ModelReply) {
        guard access.isEnabled == (body["reset"]?.isTrue ?? false) else { throw .problem("conflict") }
        for (id, token) in access.tokens where allows(ModelCaller(id: id, roles: token.roles), "auth", "admin") {
            revoke(id)
        }
        for (name, rule) in access.loginRules
        where allows(ModelCaller(id: name, roles: Access.roles(of: rule)), "auth", "admin") {
            access.loginRules[name] = nil
        }
        guard access.tokens[id] == nil else { throw .problem("conflict") }
        access.tokens[id] = Access.Token(text: issued, roles: ["admin"])
        access.roles["admin"] = Access.allRights
        guard body["keep_anonymous"]?.isTrue == true else { return }
        access.roles["anonymous"] = Access.allRights.dropLast() + [["scope": "etcd", "level": "write", "prefix": ""]]
    }

    private mutating func revoke(_ id: String) {
        guard let name = access.tokens.removeValue(forKey: id)?.certificate, featureLevel >= 7 else { return }
        access.revokedCertificates[name] = max(wallMilliseconds, access.revokedCertificates[name] ?? 0)
    }

    /// Updates, rotates or revokes a token.
    private mutating func change(_ id: String, _ request: APIRequest, _ issued: String?) throws(ModelReply) {
        guard var token = access.tokens[id], clock < token.expiresAt ?? .max else { throw .problem("not_found") }
        switch request.method {
        case "PATCH": access.tokens[id] = try applying(request.body, to: token)
        case "DELETE": revoke(id)
        default:
            guard token.certificate == nil else { throw .problem("conflict") }
            let overlap = (request.body["overlap"]?.string ?? "24h").milliseconds ?? 0
            token.previous = overlap == 0 ? nil : (token.text, clock + overlap)
            token.text = issued
            access.tokens[id] = token
        }
        guard access.tokens.values.contains(where: \.isPermanentAdministrator) else { throw .problem("conflict") }
    }

    private func applying(_ body: JSON, to token: Access.Token) throws(ModelReply) -> Access.Token {
        var token = token
        token.roles = body["roles"]?.elements.compactMap(\.string) ?? token.roles
        guard token.roles.allSatisfy({ access.roles[$0] != nil }) else { throw .problem("not_found") }
        if let ttl = body["ttl"]?.string { token.expiresAt = ttl.milliseconds.map { clock + $0 } }
        token.requestsPerSecond = body["requests_per_second"]?.number ?? token.requestsPerSecond
        return token
    }

    mutating func expireTokens() {
        guard access.nextExpiry ?? .max <= clock else { return }
        for (id, token) in access.tokens {
            if token.previous?.expiresAt ?? .max <= clock { access.tokens[id]?.previous = nil }
            if token.expiresAt ?? .max <= clock { revoke(id) }
        }
        commit()
    }

    private func readAccess(_ request: APIRequest) throws(ModelReply) -> JSON {
        func role(_ name: String) -> JSON { ["name": name, "rights": access.roles[name]] }
        let (name, after) = (request.names.first ?? "", request["next"] ?? "")
        switch request.template {
        case "/v1/auth/roles": return ["roles": access.roles.keys.filter { $0 > after }.sorted().map(role)]
        case "/v1/auth/login-rules": return ["rules": access.loginRules.sorted { $0.key < $1.key }.map(\.value)]
        case "/v1/auth/tokens":
            return ["tokens": access.tokens.keys.filter { $0 > after }.sorted().map(document(ofToken:))]
        case "/v1/auth/roles/{name}" where access.roles[name] != nil: return role(name)
        case "/v1/auth/tokens/{id}" where access.tokens[name] != nil: return document(ofToken: name)
        case "/v1/auth/whoami":
            let caller = caller(of: request) ?? .anonymous
            let roles = caller.isUnrestricted ? ["admin"] : caller.roles.filter { access.roles[$0] != nil }
            let kind =
                request.isLocal
                ? "local" : caller.id == nil ? "anonymous" : request.token == nil ? "certificate" : "token"
            return [
                "enabled": access.isEnabled, "kind": kind, "id": caller.id, "roles": roles,
                "rights": roles.flatMap { access.roles[$0] ?? Access.allRights },
                "expires_in_ms": caller.id.flatMap { document(ofToken: $0)["expires_in_ms"] },
            ]
        default: throw .problem("not_found")
        }
    }

    private func document(ofToken id: String) -> JSON {
        func rest(until time: Int?) -> JSON? { time.map { .within(0...max(0, $0 - clock)) } }
        let token = access.tokens[id]
        return [
            "id": id, "roles": token?.roles, "certificate": token?.certificate,
            "expires_in_ms": rest(until: token?.expiresAt),
            "previous_expires_in_ms": rest(until: token?.previous?.expiresAt),
            "requests_per_second": token?.requestsPerSecond == 0 ? nil : token?.requestsPerSecond,
        ]
    }
}
