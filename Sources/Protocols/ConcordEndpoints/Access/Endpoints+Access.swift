import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for tokens and roles, under /v1/auth. No error quotes a name or value, which could be a misplaced token.

extension Resource {
    /// Matches a path under `/v1/auth/`.
    init?(access path: ArraySlice<UInt8>) {
        let names = Array(path.split(separator: Key.separator, omittingEmptySubsequences: false).dropFirst(3))
        switch names.count {
        case 1 where names[0].equals("whoami"): self = .identity
        case 1 where names[0].equals("init"): self = .accessInit
        case 1...2 where names[0].equals("roles"): self = names.count == 1 ? .roles : .role
        case 1...2 where names[0].equals("tokens"): self = names.count == 1 ? .tokens : .token
        case 1...2 where names[0].equals("login-rules"): self = names.count == 1 ? .loginRules : .loginRule
        case 3 where names[0].equals("tokens") && names[2].equals("rotate"): self = .rotation
        default: return nil
        }
    }
}

extension Endpoints {
    func readAccess(
        _ resource: Resource, _ request: HTTPRequest, _ parameters: QueryParameters, _ caller: Caller
    ) throws(Problem) -> EndpointDecision {
        let query: AccessQuery =
            switch resource {
            case .roles: .roles(after: parameters.next)
            case .tokens: .tokens(after: parameters.next)
            case .loginRules: .loginRules
            case .role: .role(try AccessChange.name(in: request))
            case .token: .token(try AccessChange.name(in: request))
            default: .identity(caller.principal)
            }
        return .submit(
            .read(.access(query), parameters.consistency, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.access(.read), .root, request))
    }

    func changeAccess(
        _ resource: Resource, _ request: HTTPRequest, _ parameters: QueryParameters, _ caller: Caller
    ) throws(Problem) -> EndpointDecision {
        try EndpointLimits.check(
            documentOf: request,
            bytesMax: resource == .role || resource == .loginRule
                ? EndpointLimits.roleBytesMax : EndpointLimits.documentBytesMax)
        var change = AccessChange(request: request, randomBytes: caller.randomBytes)
        if resource != .accessInit { change.id = try AccessChange.name(in: request) }
        let operation: AccessOperation =
            switch (resource, request.method) {
            case (.role, .put): try change.setRole()
            case (.role, .delete): .deleteRole(change.id)
            case (.loginRule, .put): .login(.setRule(try change.body(LoginRuleRequest.self).rule(named: change.id)))
            case (.loginRule, .delete): .login(.deleteRule(change.id))
            case (.token, .put): try change.createToken()
            case (.token, .patch): try change.updateToken()
            case (.token, .delete): .revokeToken(change.id)
            case (.rotation, .post): try change.rotateToken()
            case (.accessInit, .post): try change.initialize()
            default: preconditionFailure("a route under /v1/auth has no handler")
            }
        let isCreation = resource == .accessInit || resource == .token && request.method == .put
        let roles: [[UInt8]]? =
            switch operation {
            case .createToken(_, _, let settings), .updateToken(_, let settings): settings.roles
            case .login(.setRule(let rule)): rule.roles
            default: nil
            }
        let reply = AccessReply.change(
            id: change.id, token: change.token, status: isCreation ? 201 : 200, roles: roles ?? [])
        return try write(.access(operation), .access(reply), .root, request, parameters)
    }
}

/// Turns a request body into an operation. A new token stays here, and only its digest goes into the operation.
private struct AccessChange {
    let request: HTTPRequest
    let randomBytes: [UInt8]
    var id: [UInt8] = []
    var token: String?

    static func name(in request: HTTPRequest) throws(Problem) -> [UInt8] {
        let text = request.path.split(separator: Key.separator, omittingEmptySubsequences: false)[4]
        return try name(URLComponent.decode(text) ?? [])
    }

    private static func name(_ text: some Collection<UInt8>) throws(Problem) -> [UInt8] {
        guard TokenText.isName(text) else {
            throw Problem(.invalidRequest, "a token's id or a role's name has \(TokenText.nameRule)")
        }
        return Array(text)
    }

    mutating func initialize() throws(Problem) -> AccessOperation {
        let document = try body(AccessInitRequest.self)
        guard document.reset != true || document.keepAnonymous != true else {
            throw Problem(.invalidRequest, "a reset leaves all roles as they are; leave out keep_anonymous")
        }
        id = try AccessChange.name((document.id ?? "admin").utf8)
        let start: AccessOperation.Start =
            document.reset == true ? .reset : document.keepAnonymous == true ? .keepingAnonymous : .closed
        return .initialize(id: id, digest: try issue(document.secret), start)
    }

    func setRole() throws(Problem) -> AccessOperation {
        let document = try body(RoleRequest.self)
        guard document.rights.count <= AccessLimits.rightsPerRoleMax else {
            throw Problem(.invalidRequest, "a role has at most \(AccessLimits.rightsPerRoleMax) rights")
        }
        var role = AccessRole(name: id, rights: [])
        for right in document.rights { role.rights.append(try right.right()) }
        return .setRole(role)
    }

    mutating func createToken() throws(Problem) -> AccessOperation {
        var document = try body(TokenRequest.self)
        document.roles = document.roles ?? []
        let settings = try settings(document)
        if let secret = document.consulSecret {
            let claim = TokenText.principal(ofConsul: ArraySlice(secret.utf8))
            guard claim.name.elementsEqual(id), !secret.isEmpty, document.secret == nil, document.certificate == nil
            else {
                throw Problem(
                    .invalidRequest,
                    "consul_secret needs the id that is derived from it, and excludes secret and certificate")
            }
            return .createToken(id: id, .digest(Array(claim.digest)), settings)
        }
        guard let name = document.certificate else {
            return .createToken(id: id, .digest(try issue(document.secret)), settings)
        }
        guard document.secret == nil, (1...AccessLimits.certificateBytesMax).contains(name.utf8.count) else {
            throw Problem(
                .invalidRequest,
                "certificate is a common name of 1 to \(AccessLimits.certificateBytesMax) bytes, and excludes secret")
        }
        return .createToken(id: id, .certificate([UInt8](name.utf8)), settings)
    }

    func updateToken() throws(Problem) -> AccessOperation {
        let document = try body(TokenRequest.self)
        let settings = try settings(document)
        guard document.secret == nil, document.consulSecret == nil, document.certificate == nil,
            settings != TokenSettings()
        else {
            throw Problem(
                .invalidRequest,
                "send one or more of roles, ttl, requests_per_second and trust_earlier, and nothing else")
        }
        return .updateToken(id: id, settings)
    }

    mutating func rotateToken() throws(Problem) -> AccessOperation {
        let document = try body(RotationRequest.self)
        guard let overlap = duration(document.overlap ?? "24h") else {
            throw Problem(.invalidRequest, "overlap must be a duration from 0s to 87600h")
        }
        return .rotateToken(id: id, digest: try issue(document.secret), overlapMilliseconds: overlap)
    }

    private func settings(_ document: TokenRequest) throws(Problem) -> TokenSettings {
        var settings = TokenSettings(requestsPerSecond: document.requestsPerSecond)
        settings.trustsEarlierCertificates = document.trustEarlier == true
        guard document.requestsPerSecond ?? 0 <= AccessLimits.requestsPerSecondMax else {
            throw Problem(.invalidRequest, "requests_per_second must be at most \(AccessLimits.requestsPerSecondMax)")
        }
        if let roles = document.roles {
            guard (1...AccessLimits.rolesPerTokenMax).contains(roles.count) else {
                throw Problem(.invalidRequest, "a token needs 1 to \(AccessLimits.rolesPerTokenMax) roles")
            }
            settings.roles = try roles.map { role throws(Problem) in try AccessChange.name(role.utf8) }
        }
        if let ttl = document.ttl {
            settings.ttlMilliseconds = duration(ttl) ?? 0
            guard settings.ttlMilliseconds != 0 || ttl == "never" else {
                throw Problem(.invalidRequest, "ttl must be a duration from 1ms to 87600h, or never")
            }
        }
        return settings
    }

    private func duration(_ text: String) -> UInt64? {
        DurationText.milliseconds([UInt8](text.utf8)[...]).flatMap { $0 <= AccessLimits.ttlMillisecondsMax ? $0 : nil }
    }

    /// Makes the token and returns its digest.
    private mutating func issue(_ chosen: String?) throws(Problem) -> [UInt8] {
        let isRetried = try IdempotencyToken(request.headers) != .none
        guard chosen != nil || !isRetried else {
            throw Problem(
                .invalidRequest,
                "secrets are not stored, so a request that may be retried must bring its own \"secret\"")
        }
        let secret = chosen ?? TokenText.secret(of: randomBytes)
        guard TokenText.isSecret(secret.utf8) else {
            throw Problem(.invalidRequest, "secret must be 64 random hexadecimal digits (openssl rand -hex 32)")
        }
        let text = TokenText.token(id: String(decoding: id, as: UTF8.self), secret: secret)
        token = text
        return SHA256.digest([UInt8](text.utf8)[...])
    }

    func body<Document: RequestDocument>(_ type: Document.Type) throws(Problem) -> Document {
        try JSONDocument.decodeRequest(type, from: request.body.isEmpty ? [UInt8]("{}".utf8) : request.body)
    }
}
