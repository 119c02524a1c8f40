import ConcordBytes
import ConcordModel

// Changes and queries of tokens and roles. The caller's rights have been checked by now.

extension StateMachine {
    mutating func perform(_ operation: AccessOperation, wallMilliseconds: UInt64) throws(RefusalError) -> Outcome {
        let revokedAt = revocationTime(wallMilliseconds)
        let isChange = try accessTable.perform(
            operation, clock: clock, wallMilliseconds: wallMilliseconds, revokedAt: revokedAt)
        if case .initialize(_, _, .keepingAnonymous) = operation, featureLevel >= EtcdLimits.featureLevel,
            var role = access.role(named: AccessRole.anonymous)
        {
            role.rights.append(.allOfEtcd)
            accessTable.set(role)
        }
        if isChange { revision = revision.next }
        var result = OperationResult(status: .accessChanged, key: .root, node: nil)
        if case .createToken(_, .certificate(let name), _) = operation {
            result.number = access.revokedCertificates.time(of: name).map { Int64(clamping: $0) }
        }
        return Outcome(revision: revision, verdict: .applied([result]))
    }
}

extension AccessTable {
    /// - Returns: whether the operation takes a revision.
    fileprivate mutating func perform(
        _ operation: AccessOperation, clock: UInt64, wallMilliseconds: UInt64, revokedAt: UInt64?
    ) throws(RefusalError) -> Bool {
        if case .initialize = operation {} else { try require(isEnabled, .notInitialized) }
        switch operation {
        case .initialize(let id, let digest, let start): try initialize(id, digest, start, revokedAt: revokedAt)
        case .setRole(let role):
            try require(role.name != AccessRole.admin, .adminRoleIsFixed)
            try require(
                role.name != AccessRole.anonymous || !role.rights.contains { $0.scope == .auth },
                .anonymousAdministrator)
            guard roles.count < AccessLimits.rolesMax || roles.find(role.name) != nil else {
                throw RefusalError(.limitExceeded, number: AccessLimits.rolesMax)
            }
            set(role)
        case .deleteRole(let name):
            try require(name != AccessRole.admin, .adminRoleIsFixed)
            try require(roles.find(name) != nil, .roleNotFound)
            try require(tokens.first(1) { $0.token.roles.contains(name) }.isEmpty, .roleInUse)
            try require(!allLoginRules.contains { $0.roles.contains(name) }, .roleInUse)
            removeRole(name)
        case .createToken(let id, let proof, let settings):
            try require(loginRule(ofToken: id) == nil, .tokenOfLogin)
            try require(tokens.find(id) == nil, .tokenExists)
            if case .certificate(let name) = proof { try require(certificates[name] == nil, .certificateTaken) }
            guard tokens.count < AccessLimits.tokensMax else {
                throw RefusalError(.limitExceeded, number: AccessLimits.tokensMax)
            }
            set(try applying(settings, to: AccessToken(id: id, proof: proof), clock: clock))
            if settings.trustsEarlierCertificates { trustEarlierCertificates(of: id) }
        case .updateToken(let id, let settings):
            let old = try liveToken(id, clock: clock)
            try require(loginRule(ofToken: id) == nil, .tokenOfLogin)
            let new = try applying(settings, to: old, clock: clock)
            if !isPermanentAdministrator(new) { try requireOtherAdministrator(than: old) }
            set(new)
            if settings.trustsEarlierCertificates { trustEarlierCertificates(of: id) }
        case .rotateToken(let id, let digest, let overlap):
            var token = try liveToken(id, clock: clock)
            try require(loginRule(ofToken: id) == nil, .tokenOfLogin)
            guard case .digest(let previous) = token.proof else { throw RefusalError(rule: .certificateHasNoSecret) }
            token.proof = .digest(digest)
            token.salt = []
            (token.previousDigest, token.previousExpiresAt) = overlap == 0 ? ([], nil) : (previous, clock + overlap)
            set(token)
        case .revokeToken(let id):
            let token = try liveToken(id, clock: clock)
            // Its holder's next request would bring it back.
            try require(token.proof != loginRule(ofToken: id).map { .digest($0.standInDigest) }, .tokenOfLogin)
            try requireOtherAdministrator(than: token)
            revokeToken(id, at: revokedAt)
        case .expire:
            let before = digest
            expire(clock: clock, revokedAt: revokedAt)
            return digest != before
        case .observeTime(let time, let isFinal):
            return observe(time: time, isFinal: isFinal, leaderTime: wallMilliseconds, clock: clock)
        case .login(let operation): return try perform(operation, clock: clock)
        }
        return true
    }

    private mutating func initialize(
        _ id: [UInt8], _ digest: [UInt8], _ start: AccessOperation.Start, revokedAt: UInt64?
    ) throws(RefusalError) {
        switch start {
        case .closed, .keepingAnonymous:
            try require(!isEnabled, .alreadyInitialized)
            // Anybody may have added users through etcd's API until now.
            self = AccessTable()
            set(AccessRole(name: AccessRole.admin, rights: Right.all))
            if start == .keepingAnonymous {
                set(AccessRole(name: AccessRole.anonymous, rights: Right.all.filter { $0.scope != .auth }))
            }
        case .reset:
            try require(isEnabled, .notInitialized)
            let revoked = tokens.first(.max) { grants(Right(.auth, .admin), byAnyOf: $0.token.roles) }.map(\.token.id)
            try require(tokens.find(id) == nil || revoked.contains(id), .tokenExists)
            try require(loginRule(ofToken: id) == nil, .tokenOfLogin)
            for id in revoked { revokeToken(id, at: revokedAt) }
            for rule in allLoginRules where grants(Right(.auth, .admin), byAnyOf: rule.roles) {
                endLoginRule(rule.name)
            }
        }
        set(AccessToken(id: id, proof: .digest(digest), roles: [AccessRole.admin]))
    }

    private mutating func trustEarlierCertificates(of id: [UInt8]) {
        if let name = token(named: id)?.certificateName { revokedCertificates.remove(name) }
    }

    private mutating func expire(clock: UInt64, revokedAt: UInt64?) {
        for _ in 0..<AccessLimits.tokensPerExpiryMax {
            guard let next = expiries.record(at: expiries.start), next.clock <= clock,
                var token = tokens.record(next.name)?.token
            else { return }
            (token.previousDigest, token.previousExpiresAt) = ([], nil)
            if clock < token.expiresAt ?? .max { set(token) } else { revokeToken(token.id, at: revokedAt) }
        }
    }

    private func applying(
        _ settings: TokenSettings, to token: AccessToken, clock: UInt64
    ) throws(RefusalError) -> AccessToken {
        var token = token
        if let names = settings.roles {
            try require(names.allSatisfy { roles.find($0) != nil }, .roleNotFound)
            token.roles = names
        }
        if let ttl = settings.ttlMilliseconds { token.expiresAt = ttl == 0 ? nil : clock + ttl }
        if let rate = settings.requestsPerSecond { token.requestsPerSecond = rate }
        return token
    }

    /// An expired token that has not been removed yet cannot be revived.
    private func liveToken(_ id: [UInt8], clock: UInt64) throws(RefusalError) -> AccessToken {
        guard let token = tokens.record(id)?.token, clock < token.expiresAt ?? .max else {
            throw RefusalError(rule: .tokenNotFound)
        }
        return token
    }

    func requireOtherAdministrator(than token: AccessToken) throws(RefusalError) {
        guard isPermanentAdministrator(token) else { return }
        try require(tokens.first(2) { isPermanentAdministrator($0.token) }.count == 2, .lastAdministrator)
    }

    /// A certificate or a login does not count, because it ends outside the cluster's control.
    private func isPermanentAdministrator(_ token: AccessToken) -> Bool {
        guard case .digest = token.proof else { return false }
        return token.expiresAt == nil && token.roles.contains(AccessRole.admin) && loginRule(ofToken: token.id) == nil
    }

    func require(_ condition: Bool, _ rule: AccessRule) throws(RefusalError) {
        guard condition else { throw RefusalError(rule: rule) }
    }

    // MARK: Queries

    func answer(_ query: AccessQuery, clock: UInt64, _ sightings: SightingTable) -> AccessAnswer {
        let limit = AccessLimits.pageMax
        switch query {
        case .barrier: return .barrier
        case .loginRules: return .loginRules(allLoginRules)
        case .role(let name): return .role(roles.record(name)?.role)
        case .token(let id): return .token(tokens.record(id)?.token, sightings.users(of: id))
        case .roles(let after):
            let found = roles.first(limit + 1, after: after) { _ in true }
            return .roles(found.prefix(limit).map(\.role), hasMore: found.count > limit)
        case .tokens(let after):
            let found = tokens.first(limit + 1, after: after) { _ in true }
            let page = found.prefix(limit).map(\.token)
            return .tokens(page, users: page.map { sightings.users(of: $0.id) }, hasMore: found.count > limit)
        case .identity(let principal):
            let identity = identify(principal, clock: clock)
            let held = (identity ?? identify(.anonymous, clock: clock))?.roles.map(\.role) ?? []
            let kind = identity?.token != nil || principal.kind == .local ? principal.kind : .anonymous
            return .identity(kind, identity?.token, held, isEnabled: isEnabled)
        }
    }
}

extension RefusalError {
    init(rule: AccessRule) {
        self.init(.accessRule, number: rule.rawValue)
    }
}

extension OrderedIndex {
    /// Returns up to `limit` matching records in key order.
    func first(_ limit: Int, after key: [UInt8]? = nil, where matches: (Record) -> Bool) -> [Record] {
        var found: [Record] = []
        var cursor = key.map { seek($0 + [0]) } ?? start
        while found.count < limit, let record = record(at: cursor) {
            if matches(record) { found.append(record) }
            advance(&cursor)
        }
        return found
    }
}
