import ConcordBytes
package import ConcordModel

// The login rules, and the tokens that they make. See docs/internals/decisions/0083.

extension AccessTable {
    package var allLoginRules: [LoginRule] { loginRules.first(.max) { _ in true }.map(\.rule) }

    /// Returns the rule that has made the token with this id, or would.
    package func loginRule(ofToken id: [UInt8]) -> LoginRule? {
        loginRules.count == 0 ? nil : LoginRule.name(inTokenID: id).flatMap { loginRules.record($0)?.rule }
    }

    /// - Returns: whether the operation takes a revision.
    mutating func perform(_ operation: LoginOperation, clock: UInt64) throws(RefusalError) -> Bool {
        let before = digest
        switch operation {
        case .setRule(let rule):
            try replace(with: rule)
            return true
        case .deleteRule(let name):
            try require(loginRules.find(name) != nil, .loginRuleNotFound)
            endLoginRule(name)
        case .learnKeys(let source, let keys):
            for var rule in allLoginRules where rule.source == source {
                rule.keys = keys
                set(rule)
            }
        case .admit(let admission): try admit(admission, clock: clock)
        }
        return digest != before
    }

    private mutating func replace(with given: LoginRule) throws(RefusalError) {
        var rule = given
        try require(rule.roles.allSatisfy { roles.find($0) != nil }, .roleNotFound)
        let old = loginRules.record(rule.name)?.rule
        if let source = rule.source {
            // Keys that the operator has given serve until the source has been read.
            rule.keys = (allLoginRules.first { $0.source == source } ?? (old?.source == nil ? old : nil))?.keys ?? []
        }
        if let old {
            // The claims that its workloads have shown are not kept, so they must all log in again.
            if old.mark != rule.mark { endLoginRule(rule.name) }
        } else {
            try require(tokens(of: rule).isEmpty, .loginPrefixTaken)
            guard loginRules.count < LoginLimits.rulesMax else {
                throw RefusalError(.limitExceeded, number: UInt64(LoginLimits.rulesMax))
            }
        }
        set(rule)
        for var token in tokens(of: rule) where token.roles != rule.roles {
            token.roles = rule.roles
            set(token)
        }
    }

    private mutating func admit(_ admission: LoginOperation.Admission, clock: UInt64) throws(RefusalError) {
        guard let rule = loginRule(ofToken: admission.id), rule.mark == admission.ruleMark,
            rule.keys.contains(where: { $0.mark == admission.keyMark })
        else { throw RefusalError(rule: .loginRuleNotFound) }
        let old = token(named: admission.id)
        guard old != nil || tokens.count < LoginLimits.tokensMax else {
            throw RefusalError(.limitExceeded, number: LoginLimits.tokensMax)
        }
        var token = AccessToken(id: admission.id, proof: .digest(rule.standInDigest), roles: rule.roles)
        switch admission.access {
        case .bearer(let ttl):
            // Another holder of the same subject may have a web token that lasts longer.
            guard old?.proof != token.proof || old?.refusedAt ?? 0 < clock + ttl else { return }
            token.expiresAt = clock + ttl
        case .secret(let digest):
            token.proof = .digest(digest)
            if case .digest(let previous)? = old?.proof {
                token.previousDigest = previous
                token.previousExpiresAt = clock + LoginLimits.overlapMilliseconds
            }
        }
        set(token)
    }

    /// Removes a rule with its tokens.
    mutating func endLoginRule(_ name: [UInt8]) {
        guard let rule = removeLoginRule(name) else { return }
        for token in tokens(of: rule) { removeToken(token.id) }
    }

    /// Takes from the rules what a later table has taken from them.
    mutating func keepLoginLosses(of later: AccessTable) {
        for var rule in allLoginRules {
            guard let now = later.loginRules.record(rule.name)?.rule, now.mark == rule.mark else {
                endLoginRule(rule.name)
                continue
            }
            rule.roles.removeAll { !now.roles.contains($0) }
            rule.keys.removeAll { !now.keys.contains($0) }
            if rule.source != now.source { rule.source = nil }
            set(rule)
        }
    }

    private func tokens(of rule: LoginRule) -> [AccessToken] {
        let prefix = rule.tokenPrefix
        var (found, cursor) = ([AccessToken](), tokens.seek(prefix))
        while let token = tokens.record(at: cursor)?.token, token.id.starts(with: prefix) {
            found.append(token)
            tokens.advance(&cursor)
        }
        return found
    }
}

struct LoginRuleRecord: EncodedRecord {
    let rule: LoginRule
    private(set) var digest: UInt128 = 0

    init(_ rule: LoginRule) {
        self.rule = rule
        digest = rehashed.digest
    }

    var keyBytes: [UInt8] { rule.name }
    var keyCount: Int { rule.name.count }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.loginRule.rawValue)
        rule.encode(into: &writer)
    }
}
