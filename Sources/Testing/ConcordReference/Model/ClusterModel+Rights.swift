// The right that each request needs, as docs/reference/rights.md lists them.

struct ModelCaller {
    /// The id of the token.
    var id: String?
    var roles: [String] = []
    var isUnrestricted = false

    static let anonymous = ModelCaller(roles: ["anonymous"])
}

extension ClusterModel {
    /// Returns `nil` if the request has a token that is not valid.
    func caller(of request: APIRequest) -> ModelCaller? {
        request.isLocal
            ? ModelCaller(isUnrestricted: true) : caller(showing: request.token, certificate: request.certificate)
    }

    func caller(showing text: String?, certificate: String? = nil) -> ModelCaller? {
        guard access.isEnabled else { return ModelCaller(isUnrestricted: true) }
        let certificate = certificate.flatMap { access.revokedCertificates[$0] == nil ? $0 : nil }
        let found = access.tokens.first { _, token in
            guard clock < token.expiresAt ?? .max else { return false }
            guard let text else { return token.certificate != nil && token.certificate == certificate }
            return token.text == text || token.previous?.text == text && clock < token.previous?.expiresAt ?? 0
        }
        return found.map { ModelCaller(id: $0, roles: $1.roles) } ?? (text == nil ? .anonymous : nil)
    }

    func allows(_ caller: ModelCaller?, _ scope: String, _ level: String, _ path: String = "/") -> Bool {
        guard let caller, access.isEnabled, !caller.isUnrestricted else { return caller != nil }
        let levels = ["read", "write", "admin"].drop { $0 != level }
        return caller.roles.flatMap { access.roles[$0] ?? [] }.contains { right in
            right["scope"]?.string == scope && levels.contains(right["level"]?.string ?? "")
                && path.child("").hasPrefix(right["prefix"]?.string ?? "/")
        }
    }

    /// A lease belongs to the token that was granted it, if there was one.
    func allows(_ caller: ModelCaller?, toUse lease: Int?) -> Bool {
        guard let lease else { return true }
        let owner = leases[lease]?.owner
        return allows(caller, "leases", owner == nil || owner == caller?.id ? "write" : "admin")
    }

    /// Returns the refusal of a request whose caller lacks a right.
    func denial(of request: APIRequest) -> ModelReply? {
        if request.template == "/v1/auth/init" { return request.isLocal ? nil : .problem("forbidden") }
        if APIRequest.openTemplates.contains(request.template) { return nil }
        let caller = caller(of: request)
        if let caller, allows(caller, request) { return nil }
        return .problem(caller?.id == nil ? "unauthenticated" : "forbidden")
    }

    private func allows(_ caller: ModelCaller, _ request: APIRequest) -> Bool {
        guard !caller.isUnrestricted else { return true }
        func may(_ scope: String, _ level: String, _ path: String? = nil) -> Bool {
            allows(caller, scope, level, path ?? "/")
        }
        guard request.fencingTokens.allSatisfy({ may("locks", "read", $0.lock) }) else { return false }
        guard request.shownRun == nil || may("cluster", "admin") else { return false }
        let (path, isRead) = (request.path, request.method == "GET" || request.isHead)
        let lease = (request["lease"] ?? request.body["lease"]?.string)?.lease
        switch request.template.split(separator: "/").prefix(2).last {
        case "kv": return isRead ? may("kv", "read", path) : allows(caller, NodeWrite(request))
        case "txn": return allows(caller, transaction: request)
        case "undo": return allows(caller, undo: request)
        case "import" where request.body["min_revision"] != nil: return may("cluster", "admin")
        case "import":
            let paths = request.body["nodes"]?.elements.map { $0["path"]?.string } ?? []
            return (paths.isEmpty ? ["/"] : paths).allSatisfy { may("kv", "admin", $0) }
        case "watch": return request.watches.allSatisfy { may("kv", "read", $0.scope.path) }
        case "leases": return allows(caller, leases: request)
        case "locks" where isRead, "schedules" where isRead: return may("locks", "read", request["prefix"] ?? path)
        case "schedules":
            if request.method == "DELETE" { return may("locks", "admin", path) }
            return may("locks", "write", path) && allows(caller, toUse: request.claimingLease)
        case "machines" where request.names.isEmpty: return may("services", "read")
        case "machines" where request["neighbours"] != nil || request.agentReport?["unreached"] != nil:
            return may("services", "admin", "/@machines")
        case "machines":
            return may("services", "admin", "/@machines" + path.lowercased())
                && (request.method != "PUT" || may("leases", "write"))
        case "services" where isRead: return may("services", "read", path)
        case "locks", "services":
            let scope = request.template.hasPrefix("/v1/locks") ? "locks" : "services"
            // An administrator may also end the claims and registrations of others.
            if request["lease"] != nil, may(scope, "admin", path) { return true }
            return may(scope, "write", path) && (request.names.count == 3 || allows(caller, toUse: lease))
        case "guards":
            return may("kv", isRead ? "read" : "admin", request["prefix"] ?? path)
                && request.body["lock"].map { may("locks", "read", $0.string) } ?? true
        case "topics":
            return may(
                "topics", isRead ? "read" : request.method == "POST" ? "write" : "admin",
                request["prefix"].map { "/" + $0 } ?? path)
        case "auth": return request.template == "/v1/auth/whoami" || may("auth", isRead ? "read" : "admin")
        case "usage" where request["prefix"] != nil: return may("kv", "read", request["prefix"])
        case "cluster" where request.template == "/v1/cluster/backup", "snapshot": return may("backups", "read")
        default: return may("cluster", isRead ? "read" : request.movesLeader ? "write" : "admin")
        }
    }

    private func allows(_ caller: ModelCaller, _ write: NodeWrite) -> Bool {
        let created = sequence(first: write.path, next: \.parent).dropFirst().prefix {
            write.createsParents && nodes[$0] == nil
        }
        return ([write.path] + created).allSatisfy { allows(caller, "kv", "write", $0) }
            && allows(caller, toUse: write.owner?.lease)
            && write.tokens.allSatisfy { allows(caller, "locks", "read", $0.lock) }
    }

    /// Both branches count, so that a refusal does not reveal which one would have run.
    private func allows(_ caller: ModelCaller, transaction request: APIRequest) -> Bool {
        var hasWrite = false
        for element in ["if", "then", "else"].flatMap({ request.body[$0]?.elements ?? [] }) {
            if let write = NodeWrite(step: element, of: request) {
                hasWrite = true
                guard allows(caller, write) else { return false }
            } else {
                let lock = element["lock"]?.string
                guard allows(caller, lock == nil ? "kv" : "locks", "read", lock ?? element["path"]?.string ?? "") else {
                    return false
                }
            }
        }
        return hasWrite || caller.id != nil || allows(caller, "kv", "write")
    }

    private func allows(_ caller: ModelCaller, leases request: APIRequest) -> Bool {
        if request.template.hasSuffix("keepalive") {
            return request.renewedLeases.contains { allows(caller, toUse: $0) }
        }
        let level = request.method == "GET" || request.isHead ? "read" : "write"
        guard let id = request.names.first?.lease else { return allows(caller, "leases", level) }
        guard level == "read" ? allows(caller, "leases", "read") : allows(caller, toUse: id) else { return false }
        guard let lease = leases[id], caller.id == nil || lease.owner != caller.id, !allows(caller, "leases", "admin")
        else { return true }
        // Inspecting a lease lists what it holds, and ending it removes that.
        return paths(ownedBy: id).allSatisfy {
            allows(caller, "kv", level, $0) && (level == "read" || aclsAllow(caller, toDelete: $0))
        }
            && instanceNames(ownedBy: id).allSatisfy { allows(caller, "services", level, "/" + $0.service) }
            && machines.allSatisfy { $1.lease != id || allows(caller, "services", level, "/@machines/" + $0) }
            && locks.paths(claimedBy: id).allSatisfy { allows(caller, "locks", level, $0) }
    }
}
