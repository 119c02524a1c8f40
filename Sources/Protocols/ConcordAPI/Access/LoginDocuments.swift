import ConcordBytes
package import ConcordModel

/// The body of `PUT /v1/auth/login-rules/{name}`.
package struct LoginRuleRequest: RequestDocument, Sendable {
    package static let nameRule =
        "1 to \(LoginLimits.nameBytesMax) letters, digits, '-', '_' and '.', starting with a letter or digit"

    package var issuer: String?
    package var audience: String
    package var claims: [String: String]
    package var roles: [String]
    package var keys: [WebKey]?
    package var keysURL: String?
    package var keysAuthorities: String?

    package static var members: [String] { CodingKeys.allCases.map(\.rawValue) }

    private enum CodingKeys: String, CodingKey, CaseIterable {
        case issuer, audience, claims, roles, keys
        case keysURL = "keys_url"
        case keysAuthorities = "keys_ca"
    }

    package init(issuer: String?, audience: String, claims: [String: String], roles: [String]) {
        self.issuer = issuer
        self.audience = audience
        self.claims = claims
        self.roles = roles
    }

    package static func isName(_ text: some Collection<UInt8>) -> Bool {
        TokenText.isName(text) && text.count <= LoginLimits.nameBytesMax && !text.contains { ":@".utf8.contains($0) }
    }

    /// Validates the request.
    package func rule(named name: [UInt8]) throws(Problem) -> LoginRule {
        func require(_ condition: Bool, _ text: @autoclosure () -> String) throws(Problem) {
            guard condition else { throw Problem(.invalidRequest, text()) }
        }
        try require(Self.isName(name), "a login rule's name has \(Self.nameRule)")
        try require(
            (1...LoginLimits.claimsMax).contains(claims.count),
            "a login rule needs 1 to \(LoginLimits.claimsMax) claims; sub=* admits every workload of the issuer")
        let texts = [audience] + claims.keys + claims.values + [issuer, keysURL].compactMap(\.self)
        try require(
            texts.allSatisfy { (1...LoginLimits.textBytesMax).contains($0.utf8.count) },
            "an issuer, an audience, a URL, and a claim's name and value have 1 to \(LoginLimits.textBytesMax) bytes")
        try require(
            !claims.values.contains { $0.dropLast().contains("*") }, "a * may stand only at the end of a claim's value")
        try require(
            (1...AccessLimits.rolesPerTokenMax).contains(roles.count) && roles.allSatisfy { TokenText.isName($0.utf8) },
            "a login rule needs 1 to \(AccessLimits.rolesPerTokenMax) roles, whose names have \(TokenText.nameRule)")
        try require(
            (keys == nil) != (keysURL == nil) && (keysAuthorities == nil || keysURL != nil),
            "a login rule needs either its keys or their URL, and only a URL has authorities")
        var rule = LoginRule(name: name)
        rule.issuer = Array((issuer ?? "").utf8)
        rule.audience = Array(audience.utf8)
        rule.claims = claims.map { LoginRule.Claim(name: Array($0.utf8), pattern: Array($1.utf8)) }
            .sorted { $0.name.lexicographicallyPrecedes($1.name) }
        rule.roles = roles.map { Array($0.utf8) }
        if let keys { rule.keys = try WebKeySet(keys: keys).usableKeys() }
        guard let keysURL else { return rule }
        let source = KeySource(url: Array(keysURL.utf8), authorities: Array((keysAuthorities ?? "").utf8))
        _ = try source.request()
        try require(
            keysAuthorities.map {
                $0.firstRange(of: "-----BEGIN CERTIFICATE-----") != nil && $0.firstRange(of: "PRIVATE KEY") == nil
            } ?? true
                && source.authorities.count <= LoginLimits.authoritiesBytesMax,
            "the authorities must be certificates in PEM, of at most \(LoginLimits.authoritiesBytesMax) bytes")
        rule.source = source
        return rule
    }
}

extension KeySource {
    /// The time that an issuer has to accept a connection, and again to answer.
    package static let patienceMilliseconds: UInt64 = 3000

    /// Describes the request for the keys. Whoever could change its answer could log in as anybody.
    package func request() throws(Problem) -> Probe {
        let probe = try Probe(
            http: String(decoding: url, as: UTF8.self), method: "GET", headers: [:], body: "",
            tls: Probe.TLS(serverName: nil, verifies: true), timeoutMilliseconds: Self.patienceMilliseconds)
        guard probe.tls != nil || probe.host == "localhost" || ProbeAllowList.isLoopback(probe.host) else {
            throw Problem(
                .invalidRequest, "the URL of the keys must use https, unless it is on each member's own machine")
        }
        return probe
    }
}

package struct LoginRuleListDocument: Codable, Sendable {
    package struct Rule: Codable, Sendable {
        package var name: String
        package var issuer: String?
        package var audience: String
        package var claims: [String: String]
        package var roles: [String]
        package var keysURL: String?
        package var keyIDs: [String]

        private enum CodingKeys: String, CodingKey {
            case name, issuer, audience, claims, roles
            case keysURL = "keys_url"
            case keyIDs = "key_ids"
        }
    }

    package var rules: [Rule]

    package init(_ rules: [LoginRule]) {
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        self.rules = rules.map { rule in
            Rule(
                name: text(rule.name), issuer: rule.issuer.isEmpty ? nil : text(rule.issuer),
                audience: text(rule.audience),
                claims: Dictionary(rule.claims.map { (text($0.name), text($0.pattern)) }) { $1 },
                roles: rule.roles.map(text),
                keysURL: rule.source.map { text($0.url) }, keyIDs: rule.keys.map { text($0.id) })
        }
    }
}
