import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel

// Tokens and their rights.

extension ConsulScenario {
    struct Access {
        var isEnabled = false
        var anonymous = Caller(id: nil, token: nil, grants: [])
        var revoked: [String] = []
    }

    struct Caller {
        /// The token that the caller proves, if any.
        let id: String?
        let token: String?
        /// The beginnings of the rights that it has.
        let grants: [String]

        static let admin = Caller(named: "admin", grants: [""])
        /// It has come from Consul, where a secret may be any text.
        static let viewer = Caller(
            id: TokenText.id(ofConsulSecret: ArraySlice("viewer-secret".utf8)), token: "viewer-secret",
            grants: ["consul:read:", "leases:read", "services:read:/"])
        static let idle = Caller(named: "idle", grants: [])
        static let app = Caller(
            named: "app",
            grants: ["read", "write"].flatMap { ["consul:\($0):a", "leases:\($0)", "services:\($0):/web/"] })

        var digest: [UInt8] { SHA256.digest(Array((token ?? "").utf8)[...]) }
    }

    func drawCaller() -> Caller {
        guard chance(access.isEnabled ? 50 : 90) else { return .admin }
        let guess = Caller(id: nil, token: pick("word", "concord_app_" + String(repeating: "0", count: 64)), grants: [])
        return pick(.app, .app, .app, .app, .viewer, .idle, access.anonymous, guess)
    }

    func isKnown(_ caller: Caller) -> Bool { access.isEnabled && caller.id.map(access.revoked.contains) == false }

    /// Throws the answer to a caller that lacks one of the rights. A final `*` stands for any right that begins so.
    func authorize(_ caller: Caller, _ rights: [String], namesRight: Bool = true) throws {
        guard access.isEnabled else { return }
        guard isKnown(caller) else {
            throw Answer(403, phrase: caller.token == nil ? "Permission denied: a token is needed" : "ACL not found")
        }
        for right in rights {
            let isVague = right.hasSuffix("*")
            if caller.grants.contains(where: { right.hasPrefix($0) || isVague && $0.hasPrefix(right.dropLast()) }) {
                continue
            }
            throw Answer(
                403, phrase: "Permission denied" + (namesRight && !isVague ? ": the token needs \(right)" : ""))
        }
    }

    func requireTokens() throws {
        if chance(40) {
            gateway.member = MemberView(status: cluster.status, requiresTokens: true)
            try wake()
            for line in ["GET kv/a", "PUT kv/a", "GET status/leader"] { try call(Request(line), 403, "no token yet") }
        }
        try administer(.access(.initialize(id: Array("admin".utf8), digest: Caller.admin.digest, .closed)))
        access.isEnabled = true
        let (prefix, service) = (Key(Array("a".utf8)), Key(Array("/web".utf8)))
        let roles = [
            "app": [Right(.consul, .write, prefix), Right(.leases, .write), Right(.services, .write, service)],
            "viewer": [Right(.consul, .read, Key([])), Right(.leases, .read), Right(.services, .read)],
        ]
        for (name, rights) in roles.sorted(by: { $0.key < $1.key }) {
            try administer(.access(.setRole(AccessRole(name: Array(name.utf8), rights: rights))))
        }
        try create(.app, role: "app")
        try create(.viewer, role: "viewer")
        try create(.idle, role: nil)
        guard chance(40) else { return }
        access.anonymous = Caller(id: "port", token: nil, grants: Caller.viewer.grants)
        try create(access.anonymous, role: "viewer")
    }

    private func create(_ caller: Caller, role: String?, requestsPerSecond: UInt64? = nil) throws {
        let settings = TokenSettings(roles: role.map { [Array($0.utf8)] } ?? [], requestsPerSecond: requestsPerSecond)
        let proof: AccessToken.Proof =
            caller.token == nil ? .certificate(Array("port:consul".utf8)) : .digest(caller.digest)
        try administer(.access(.createToken(id: Array((caller.id ?? "").utf8), proof, settings)))
    }

    /// A caller without rights gives the worker nothing to do, and does not learn whether a node exists.
    func refuseEarly() throws {
        guard access.isEnabled else { return }
        try change("b", bytes: 900)
        caller = .idle
        try countingJobs(0) { try read(query(ofKey: "b")) }
        try call(Request("PUT catalog/register", body: #"{"Node":"new","SkipNodeUpdate":true}"#), 403, "denied")
        caller = .admin
    }

    /// A token uses up its rate, which leaves it its renewals, and is revoked while its query is blocked.
    func useTemporaryToken() throws {
        guard access.isEnabled else { return }
        let id = "guest\(stepsCount)"
        caller = Caller(named: id, grants: [""])
        try create(caller, role: "admin", requestsPerSecond: 2)
        try block(query(ofKey: "b"))
        try call(Request("GET status/peers"))
        try call(Request(pick("GET kv/", "PUT kv/"), "a")) { link in
            audit(link, "overloaded", isDenial: true)
            return Answer(429, phrase: "limited to 2 requests a second")
        }
        try call(Request("PUT session/renew/", ConsulScenario.unknownSession), 404, "not found")
        try administer(.access(.revokeToken(Array(id.utf8))))
        access.revoked.append(id)
        try change("b")
    }
}

extension ConsulScenario.Caller {
    init(named id: String, grants: [String]) {
        self.init(id: id, token: "concord_\(id)_" + String(repeating: "5e", count: 32), grants: grants)
    }
}
