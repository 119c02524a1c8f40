package import ConcordModel

/// A verified caller with its rights, as of one version of the tokens and roles. It needs no table to answer a check.
package final class Identity: Sendable {
    /// Access control is off, or the caller uses the admin socket.
    package static let unrestricted = Identity(
        nil, roles: [CompiledRole(AccessRole(name: AccessRole.admin, rights: Right.all))], isUnrestricted: true)

    package let token: AccessToken?
    /// The times on the cluster clock at which the same claim proves this identity.
    package let validity: Range<UInt64>
    let tokenID: [UInt8]?
    let roles: [CompiledRole]
    let isUnrestricted: Bool
    /// The rights of all roles in one index.
    private let merged: RightIndex?

    init(
        _ token: AccessToken?, roles: [CompiledRole], validity: Range<UInt64> = 0..<UInt64.max,
        isUnrestricted: Bool = false, merged: RightIndex? = nil
    ) {
        self.token = token
        tokenID = token?.id
        self.roles = roles
        self.validity = validity
        self.isUnrestricted = isUnrestricted
        self.merged = merged
    }

    package var hasToken: Bool { if case .some = tokenID { true } else { false } }
    var isAnonymous: Bool { !hasToken && !isUnrestricted }
    var rights: [Right] { roles.flatMap(\.role.rights) }

    @inline(__always) func allows(_ right: Right) -> Bool { allows(right.scope, right.level, right.path) }

    package func allows(_ scope: Right.Scope, _ level: Right.Level, _ path: Key) -> Bool {
        if let merged { return merged.includes(scope, level, path) }
        for position in roles.indices where roles[position].paths.includes(scope, level, path) { return true }
        return isUnrestricted
    }

    func allows(_ level: Right.Level, onEtcdKey key: [UInt8]) -> Bool {
        for position in roles.indices where roles[position].etcdRanges[level].contains(key) { return true }
        return false
    }

    func hasEtcdRight(_ level: Right.Level) -> Bool {
        for position in roles.indices where !roles[position].etcdRanges[level].isEmpty { return true }
        return false
    }

    func hasRight(where predicate: (Right) -> Bool) -> Bool {
        roles.contains { $0.role.rights.contains(where: predicate) }
    }

    /// Returns the same caller in the form in which this many checks take least.
    @inline(__always) func prepared(forChecks count: @autoclosure () -> Int) -> Identity {
        roles.count > 1 && count() > StateLimits.unindexedChecksMax ? withMergedRights : self
    }

    private var withMergedRights: Identity {
        Identity(token, roles: roles, validity: validity, merged: merged ?? RightIndex(rights))
    }

    /// - Parameter right: one that the caller needs and lacks, if there is any.
    @inline(__always) func denial(lacking right: consuming Right?) -> AccessDenial? {
        guard let right, !isUnrestricted else { return nil }
        return hasToken ? .forbidden(right) : .unauthenticated
    }
}

/// A role with the indexes of its rights, which are built once, when it is stored.
final class CompiledRole: Sendable {
    let role: AccessRole
    let paths: RightIndex
    let etcdRanges: EtcdRanges

    init(_ role: AccessRole) {
        self.role = role
        paths = RightIndex(role.rights)
        etcdRanges = EtcdRanges(role.rights)
    }
}
