import ConcordBytes
package import ConcordModel

// The requests and responses under /v1/auth.

package struct RightDocument: Codable, Equatable, Sendable {
    package var scope: String
    package var level: String
    package var prefix: String?
    /// A right on etcd's keys that is no plain prefix has its range in URL-safe Base64. Only etcd's Auth
    /// service grants such a right, or one without reading.
    package var key: String?
    package var rangeEnd: String?
    package var writeOnly: Bool?

    private enum CodingKeys: String, CodingKey {
        case scope, level, prefix, key
        case rangeEnd = "range_end"
        case writeOnly = "write_only"
    }

    package init(scope: String, level: String, prefix: String?) {
        self.scope = scope
        self.level = level
        self.prefix = prefix
    }

    package init(_ right: Right) {
        self.init(scope: right.scope.name, level: right.level.name, prefix: right.prefix)
        guard right.scope == .etcd else { return }
        if right.isWriteOnly { writeOnly = true }
        guard prefix == nil else { return }
        key = String(decoding: Base64URL.encode(right.path.bytes), as: UTF8.self)
        rangeEnd = String(decoding: Base64URL.encode(right.end), as: UTF8.self)
    }

    package var text: String {
        let keys = prefix ?? key.map { "(from \($0) to \(rangeEnd ?? ""))" }
        return "\(scope):\(level)" + (keys.map { ":" + $0 } ?? "")
    }

    /// Validates the right. A prefix is never implied, so that a typing error cannot grant everything.
    package func right() throws(Problem) -> Right {
        guard let scope = Right.Scope.allCases.first(where: { $0.name == self.scope }) else {
            let names = Right.Scope.allCases.map(\.name).joined(separator: ", ")
            throw Problem(.invalidRequest, "the scope of a right must be one of \(names)")
        }
        guard let level = Right.Level.allCases.first(where: { $0.name == self.level }) else {
            throw Problem(.invalidRequest, "the level of a right must be read, write or admin")
        }
        if scope == .etcd || scope == .consul {
            guard let prefix, prefix.utf8.count <= AccessLimits.prefixBytesMax else {
                throw Problem(
                    .invalidRequest,
                    "a right on \(scope.name) needs a prefix of at most \(AccessLimits.prefixBytesMax) bytes, such as "
                        + "\(scope == .etcd ? "/registry/" : "vault/"), or an empty one for all keys")
            }
            let bytes = Array(prefix.utf8)
            return scope == .etcd ? Right(level, etcd: EtcdRange(prefix: bytes)) : Right(scope, level, Key(bytes))
        }
        guard scope.hasPaths else {
            guard prefix == nil else { throw Problem(.invalidRequest, "a right on \(scope.name) takes no prefix") }
            return Right(scope, level)
        }
        let bytes = [UInt8]((prefix ?? "").utf8)
        guard bytes.first == Key.separator, bytes.last == Key.separator, bytes.count != 2,
            bytes.count <= AccessLimits.prefixBytesMax
        else {
            throw Problem(
                .invalidRequest,
                "a right on \(scope.name) needs a prefix of at most \(AccessLimits.prefixBytesMax) bytes that starts "
                    + "and ends with a slash, such as /app/, or / for everything")
        }
        guard bytes.count > 1 else { return Right(scope, level) }
        do throws(PathError) {
            return Right(scope, level, Key(try NodePath(String(decoding: bytes.dropLast(), as: UTF8.self)).bytes))
        } catch {
            throw Problem(.invalidPath, error.detail)
        }
    }
}

/// The body of `PUT /v1/auth/roles/{name}`.
package struct RoleRequest: RequestDocument, Sendable {
    package var rights: [RightDocument]

    package static var members: [String] { ["rights"] }

    package init(rights: [RightDocument]) {
        self.rights = rights
    }

    /// Rejects unknown members of a right, which their sender may expect to restrict it.
    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        rights = try members.decode([RightDocument].self, forKey: .rights)
        let names = try members.decode([[String: String]].self, forKey: .rights).flatMap(\.keys)
        guard names.allSatisfy(["scope", "level", "prefix"].contains) else {
            throw DecodingError.dataCorruptedError(forKey: .rights, in: members, debugDescription: "unknown member")
        }
    }

    private enum CodingKeys: String, CodingKey {
        case rights
    }
}

package struct RoleDocument: Codable, Equatable, Sendable {
    package var name: String
    package var rights: [RightDocument]

    package init(_ role: AccessRole) {
        name = String(decoding: role.name, as: UTF8.self)
        rights = role.rights.map { RightDocument($0) }
    }
}

package struct RoleListDocument: Codable, Sendable {
    package var roles: [RoleDocument]
    package var next: String?

    package init(roles: [RoleDocument], hasMore: Bool) {
        self.roles = roles
        next = hasMore ? roles.last?.name : nil
    }
}

/// The body of `PUT` and `PATCH /v1/auth/tokens/{id}`.
package struct TokenRequest: RequestDocument, Sendable {
    package var roles: [String]?
    /// A duration, or `never`.
    package var ttl: String?
    package var requestsPerSecond: UInt64?
    package var certificate: String?
    package var trustEarlier: Bool?
    /// Chosen by the member if absent. A client that chooses it can retry the request.
    package var secret: String?
    /// The `SecretID` of a token of Consul, from which the id must be derived.
    package var consulSecret: String?

    package static var members: [String] {
        ["roles", "ttl", "requests_per_second", "certificate", "trust_earlier", "secret", "consul_secret"]
    }

    package init(roles: [String]?, ttl: String?, requestsPerSecond: UInt64?) {
        self.roles = roles
        self.ttl = ttl
        self.requestsPerSecond = requestsPerSecond
    }

    private enum CodingKeys: String, CodingKey {
        case roles, ttl, certificate, secret
        case trustEarlier = "trust_earlier"
        case consulSecret = "consul_secret"
        case requestsPerSecond = "requests_per_second"
    }
}

/// The body of `POST /v1/auth/tokens/{id}/rotate`.
package struct RotationRequest: RequestDocument, Sendable {
    package var overlap: String?
    package var secret: String?

    package static var members: [String] { ["overlap", "secret"] }

    package init(overlap: String?, secret: String?) {
        self.overlap = overlap
        self.secret = secret
    }
}

/// The body of `POST /v1/auth/init`.
package struct AccessInitRequest: RequestDocument, Sendable {
    package var id: String?
    package var keepAnonymous: Bool?
    package var reset: Bool?
    package var secret: String?

    package static var members: [String] { ["id", "keep_anonymous", "reset", "secret"] }

    package init(id: String? = nil, keepAnonymous: Bool? = nil, reset: Bool? = nil, secret: String?) {
        self.id = id
        self.keepAnonymous = keepAnonymous
        self.reset = reset
        self.secret = secret
    }

    private enum CodingKeys: String, CodingKey {
        case id, reset, secret
        case keepAnonymous = "keep_anonymous"
    }
}

/// The response to any change of a token or role.
package struct AccessChangeDocument: Codable, Sendable {
    /// The token's id or the role's name.
    package var id: String
    /// The new bearer token, which is shown only here.
    package var token: String?
    package var revision: UInt64
    /// When a token for the same certificate name was last revoked, since 1970.
    package var issuedAfterMilliseconds: UInt64?

    package init(id: String, token: String?, revision: UInt64) {
        self.id = id
        self.token = token
        self.revision = revision
    }

    private enum CodingKeys: String, CodingKey {
        case id, token, revision
        case issuedAfterMilliseconds = "issued_after_ms"
    }
}

package struct TokenDocument: Codable, Equatable, Sendable {
    package var id: String
    package var roles: [String]
    package var certificate: String?
    package var expiresInMilliseconds: UInt64?
    package var previousExpiresInMilliseconds: UInt64?
    package var requestsPerSecond: UInt64?
    package var usedAgoMilliseconds: UInt64?
    package var previousUsedAgoMilliseconds: UInt64?
    package var refusedAgoMilliseconds: UInt64?
    /// The addresses that have yet to follow a rotation.
    package var previousUsers: [String]?
    /// Whether the token has so many users that there may be more of those.
    package var previousUsersIncomplete: Bool?

    /// Names who has yet to follow a rotation; `nil` if nobody has.
    package var laggards: String? {
        let named = previousUsers.map(TokenDocument.abridged)
        guard previousUsersIncomplete == true else { return named }
        return (named.map { $0 + ", and " } ?? "") + "perhaps some of more than \(SightingLimits.usersMax) addresses"
    }

    package static func abridged(_ addresses: [String]) -> String {
        addresses.prefix(10).joined(separator: ", ") + (addresses.count > 10 ? " and \(addresses.count - 10) more" : "")
    }

    /// - Parameter clock: the current time on the cluster clock.
    package init(_ token: AccessToken, _ users: TokenUsers = TokenUsers(), clock: UInt64) {
        func age(_ time: UInt64) -> UInt64? { time == 0 ? nil : clock.reduced(by: time) }
        usedAgoMilliseconds = age(users.usedAt)
        previousUsedAgoMilliseconds = age(users.oldUsedAt)
        refusedAgoMilliseconds = age(users.refusedAt)
        let behind = users.behind(token, clock: clock).map { String(decoding: $0.address, as: UTF8.self) }
        previousUsers = behind.isEmpty ? nil : behind.sorted()
        if users.isCrowded, clock < token.previousRefusedAt ?? 0 { previousUsersIncomplete = true }
        id = String(decoding: token.id, as: UTF8.self)
        roles = token.roles.map { String(decoding: $0, as: UTF8.self) }
        if case .certificate(let name) = token.proof { certificate = String(decoding: name, as: UTF8.self) }
        expiresInMilliseconds = token.refusedAt.map { $0 - min($0, clock) }
        previousExpiresInMilliseconds = token.previousRefusedAt.map { $0 - min($0, clock) }
        requestsPerSecond = token.requestsPerSecond == 0 ? nil : token.requestsPerSecond
    }

    private enum CodingKeys: String, CodingKey {
        case id, roles, certificate
        case expiresInMilliseconds = "expires_in_ms"
        case previousExpiresInMilliseconds = "previous_expires_in_ms"
        case usedAgoMilliseconds = "used_ago_ms"
        case previousUsedAgoMilliseconds = "previous_used_ago_ms"
        case refusedAgoMilliseconds = "refused_ago_ms"
        case previousUsers = "previous_users"
        case previousUsersIncomplete = "previous_users_incomplete"
        case requestsPerSecond = "requests_per_second"
    }
}

package struct TokenListDocument: Codable, Sendable {
    package var tokens: [TokenDocument]
    package var next: String?

    package init(tokens: [TokenDocument], hasMore: Bool) {
        self.tokens = tokens
        next = hasMore ? tokens.last?.id : nil
    }
}

/// The response to `GET /v1/auth/whoami`.
package struct IdentityDocument: Codable, Sendable {
    package var enabled: Bool
    package var kind: String
    package var id: String?
    package var roles: [String]
    package var rights: [RightDocument]
    package var expiresInMilliseconds: UInt64?

    package init(enabled: Bool, kind: Principal.Kind, token: TokenDocument?, roles: [RoleDocument]) {
        self.enabled = enabled
        self.kind = "\(kind)"
        id = token?.id
        expiresInMilliseconds = token?.expiresInMilliseconds
        self.roles = roles.map(\.name)
        rights = roles.flatMap(\.rights)
    }

    private enum CodingKeys: String, CodingKey {
        case enabled, kind, id, roles, rights
        case expiresInMilliseconds = "expires_in_ms"
    }
}
