import ConcordBytes
package import ConcordModel

/// The tokens, roles and login rules.
package struct AccessTable: Sendable {
    private(set) var roles = OrderedIndex<RoleRecord>()
    private(set) var tokens = OrderedIndex<TokenRecord>()
    private(set) var loginRules = OrderedIndex<LoginRuleRecord>()
    /// Token ids by certificate name. Derived, so neither hashed nor serialized.
    private(set) var certificates: [[UInt8]: [UInt8]] = [:]
    /// The tokens by their next expiry. Derived, so neither hashed nor serialized.
    private(set) var expiries = OrderedIndex<ExpiryRecord>()
    /// The same by the wall clock, and derived too.
    private(set) var wallEnds = WallEndIndex()
    var revokedCertificates = RevokedCertificates()
    private var recordsDigest: UInt128 = 0

    package var digest: UInt128 { recordsDigest &+ revokedCertificates.digest }

    package init() {}

    /// Whether rights are enforced, which they are while the role `admin` exists. Only etcd's `auth disable` deletes it.
    package private(set) var isEnabled = false

    /// The earliest time on the cluster clock at which a token or a previous secret expires.
    package var nextExpiry: UInt64? { expiries.count == 0 ? nil : expiries.record(at: expiries.start)?.clock }

    // MARK: Checks

    /// Verifies a principal's claim at a time on the cluster clock. Returns `nil` if the claim is false.
    /// - Parameter asEtcd: whether a certificate without a binding stands for the user of its name, as it does in etcd.
    package func identify(_ principal: Principal, clock: UInt64, asEtcd: Bool = false) -> Identity? {
        guard isEnabled else { return .unrestricted }
        switch principal.kind {
        case .local: return .unrestricted
        case .anonymous: return identity(of: nil, during: 0..<UInt64.max)
        case .invalid: return nil
        case .certificate:
            let (name, bound) = (Array(principal.name), certificates[Array(principal.name)])
            guard let token = tokens.record(bound ?? name)?.token, bound != nil || asEtcd && !token.salt.isEmpty,
                !isRevoked(principal)
            else { return identity(of: nil, during: 0..<UInt64.max) }
            let end = token.refusedAt ?? .max
            return clock < end ? identity(of: token, during: 0..<end) : identity(of: nil, during: end..<UInt64.max)
        case .token:
            guard let token = tokens.record(principal.bytes, principal.name.count)?.token,
                case .digest(let digest) = token.proof, clock < token.refusedAt ?? .max
            else { return nil }
            let (shown, end) = (principal.digest, token.refusedAt ?? .max)
            if shown.equalsInConstantTime(digest) { return identity(of: token, during: 0..<end) }
            let isPrevious = clock < token.previousRefusedAt ?? 0 && shown.equalsInConstantTime(token.previousDigest)
            return isPrevious ? identity(of: token, during: 0..<min(end, token.previousExpiresAt ?? 0)) : nil
        }
    }

    /// Whether a certificate was issued before a token with its name was revoked.
    package func isRevoked(_ certificate: Principal) -> Bool {
        revokedCertificates.time(of: Array(certificate.name)).map { certificate.issuedAt <= $0 } ?? false
    }

    private func identity(of token: AccessToken?, during validity: Range<UInt64>) -> Identity {
        var held: [CompiledRole] = []
        for name in token?.roles ?? [AccessRole.anonymous] {
            if let record = roles.record(name) { held.appendToFew(record.compiled) }
        }
        return Identity(token, roles: held, validity: validity)
    }

    /// The first tokens that end within a time, by either clock, in that order. Those of logins renew themselves.
    package func tokens(endingWithin span: UInt64, clock: UInt64, wallMilliseconds: UInt64, limit: Int)
        -> [(id: [UInt8], left: UInt64)]
    {
        var found: [[UInt8]: UInt64] = [:]
        for (index, now) in [(expiries, clock), (wallEnds.pending, wallMilliseconds)] {
            var (count, cursor) = (0, index.start)
            while count < limit, let expiry = index.record(at: cursor), expiry.clock < now + span {
                index.advance(&cursor)
                guard let token = token(named: expiry.name), let end = token.expiresAt,
                    loginRule(ofToken: token.id) == nil
                else { continue }
                let left = min(
                    end.reduced(by: clock), token.wallEnd?.milliseconds.reduced(by: wallMilliseconds) ?? .max)
                guard left < span else { continue }
                found[token.id] = left
                count += 1
            }
        }
        let sorted = found.sorted {
            $0.value == $1.value ? $0.key.lexicographicallyPrecedes($1.key) : $0.value < $1.value
        }
        return sorted.prefix(limit).map { ($0.key, $0.value) }
    }

    package func token(named id: [UInt8]) -> AccessToken? { tokens.record(id)?.token }
    package func role(named name: [UInt8]) -> AccessRole? { roles.record(name)?.role }
    package var tokenIDs: [[UInt8]] { tokens.first(.max) { _ in true }.map(\.token.id) }
    package var roleNames: [[UInt8]] { roles.first(.max) { _ in true }.map(\.role.name) }

    /// Whether a caller without a token may write anything.
    package var allowsAnonymousWrites: Bool {
        !isEnabled || roles.record(AccessRole.anonymous)?.role.rights.contains { $0.level != .read } == true
    }

    func grants(_ right: Right, byAnyOf names: [[UInt8]]) -> Bool {
        names.contains { roles.record($0)?.compiled.paths.includes(right) == true }
    }

    package func denial(of right: Right, to principal: Principal, clock: UInt64) -> AccessDenial? {
        guard let caller = identify(principal, clock: clock) else { return .unauthenticated }
        return caller.denial(lacking: caller.allows(right) ? nil : right)
    }

    // MARK: Records

    mutating func set(_ role: AccessRole) {
        removeRole(role.name)
        let record = RoleRecord(role)
        recordsDigest &+= record.digest
        roles.insert(record)
        if role.name == AccessRole.admin { isEnabled = true }
    }

    mutating func removeRole(_ name: [UInt8]) {
        if let record = roles.remove(name) { recordsDigest &-= record.digest }
        if name == AccessRole.admin { isEnabled = false }
    }

    mutating func set(_ token: AccessToken) {
        removeToken(token.id)
        let record = TokenRecord(token)
        recordsDigest &+= record.digest
        tokens.insert(record)
        if case .certificate(let name) = token.proof { certificates[name] = token.id }
        if let key = record.expiryKey { expiries.insert(ExpiryRecord(key: key)) }
        wallEnds.insert(token)
    }

    mutating func removeToken(_ id: [UInt8]) {
        guard let record = tokens.remove(id) else { return }
        recordsDigest &-= record.digest
        if case .certificate(let name) = record.token.proof { certificates[name] = nil }
        if let key = record.expiryKey { _ = expiries.remove(key) }
        wallEnds.remove(record.token)
    }

    mutating func set(_ rule: LoginRule) {
        removeLoginRule(rule.name)
        let record = LoginRuleRecord(rule)
        recordsDigest &+= record.digest
        loginRules.insert(record)
    }

    @discardableResult mutating func removeLoginRule(_ name: [UInt8]) -> LoginRule? {
        guard let record = loginRules.remove(name) else { return nil }
        recordsDigest &-= record.digest
        return record.rule
    }

    /// - Parameter time: since 1970; `nil` to leave the token's certificates as they are.
    mutating func revokeToken(_ id: [UInt8], at time: UInt64?) {
        if let time, let name = token(named: id)?.certificateName { revokedCertificates.add(name, at: time) }
        removeToken(id)
    }

    /// Adds a token from an image.
    mutating func restore(_ token: AccessToken) throws(StateImageError) {
        guard token.roles.allSatisfy({ roles.find($0) != nil }) else {
            throw .inconsistent("a token whose role is missing")
        }
        if case .certificate(let name) = token.proof, certificates[name] != nil {
            throw .inconsistent("two tokens for one certificate")
        }
        set(token)
    }
}

struct RoleRecord: EncodedRecord {
    /// Only the role in it is hashed and serialized.
    let compiled: CompiledRole
    private(set) var digest: UInt128 = 0

    init(_ role: AccessRole) {
        compiled = CompiledRole(role)
        digest = rehashed.digest
    }

    var role: AccessRole { compiled.role }
    var keyBytes: [UInt8] { role.name }
    var keyCount: Int { role.name.count }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.role.rawValue)
        role.encode(into: &writer)
    }
}

struct TokenRecord: EncodedRecord {
    let token: AccessToken
    private(set) var digest: UInt128 = 0

    init(_ token: AccessToken) {
        self.token = token
        digest = rehashed.digest
    }

    var keyBytes: [UInt8] { token.id }
    var keyCount: Int { token.id.count }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.token.rawValue)
        token.encode(into: &writer)
    }

    fileprivate var expiryKey: [UInt8]? {
        let next = min(token.expiresAt ?? .max, token.previousExpiresAt ?? .max)
        return next == .max ? nil : IdempotencyTables.expiryKey(next, token.id)
    }
}

/// A record whose digest is the hash of its encoding.
protocol EncodedRecord: IndexedRecord, StateRecord {}

extension EncodedRecord {
    var rehashed: RehashedRecord {
        var writer = ByteWriter()
        encode(into: &writer)
        return (SipHash128.hash(writer.bytes), writer.bytes.count)
    }
}
