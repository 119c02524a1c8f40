import ConcordBytes
import ConcordModel

extension AccessTable {
    /// Takes from the tokens and roles what a later table has taken from them. Nothing is added, because the later table
    /// may be a thief's work.
    /// - Parameter clocks: the cluster clocks of the two states.
    mutating func keepRevocations(of later: AccessTable, clocks: (own: UInt64, later: UInt64), at level: UInt16) {
        // Below that level, a name's earlier certificates cannot be shut out, so the whole token goes.
        let remembersCertificates = level >= AccessLimits.revokedCertificatesFeatureLevel
        for record in later.revokedCertificates.records.first(.max, where: { _ in remembersCertificates }) {
            revokedCertificates.add(record.name, at: record.milliseconds)
        }
        for var token in tokens.first(.max, where: { _ in true }).map(\.token) {
            let wasRevoked = token.certificateName.flatMap(later.revokedCertificates.time) != nil
            guard let now = later.token(named: token.id), remembersCertificates || !wasRevoked else {
                removeToken(token.id)
                continue
            }
            token.keepLosses(of: now, clocks: clocks, keepsDates: level >= AccessLimits.wallEndsFeatureLevel)
            set(token)
        }
        keepLoginLosses(of: later)
        for name in roleNames where name != AccessRole.admin {
            guard let own = role(named: name) else { continue }
            if let now = later.role(named: name) { set(own.limited(to: now)) } else { removeRole(name) }
        }
    }
}

extension AccessToken {
    fileprivate mutating func keepLosses(of now: AccessToken, clocks: (own: UInt64, later: UInt64), keepsDates: Bool) {
        typealias End = (expiry: UInt64?, date: WallEnd?)
        /// An end that has come closer since is taken over, with the time that it still had.
        func earlier(_ own: End, _ later: End) -> End {
            guard let expiry = later.expiry, expiry != own.expiry else { return own }
            let dates = [own.date, keepsDates ? later.date : nil].compactMap(\.self)
            let resumed = clocks.own + expiry.reduced(by: clocks.later)
            return (min(own.expiry ?? .max, resumed), dates.min { $0.milliseconds < $1.milliseconds })
        }
        roles.removeAll { !now.roles.contains($0) }
        requestsPerSecond = [requestsPerSecond, now.requestsPerSecond].filter { $0 > 0 }.min() ?? 0
        (expiresAt, wallEnd) = earlier((expiresAt, wallEnd), (now.expiresAt, now.wallEnd))
        if ![now.proof, .digest(now.previousDigest)].contains(.digest(previousDigest)) {
            (previousDigest, previousExpiresAt) = ([], nil)
        }
        guard proof != now.proof else { return }
        if proof == .digest(now.previousDigest) {
            previousDigest = now.previousDigest
            (previousExpiresAt, previousWallEnd) = earlier((nil, nil), (now.previousExpiresAt, now.previousWallEnd))
        }
        // No secret has this digest. The token keeps its roles, and works again after a rotation.
        proof = .digest([UInt8](repeating: 0, count: AccessLimits.digestBytes))
    }
}

extension AccessRole {
    /// The role with only the rights that both have.
    fileprivate func limited(to other: AccessRole) -> AccessRole {
        func has(_ role: AccessRole, _ right: Right) -> Bool {
            role.rights.contains { $0 == right || right.scope != .etcd && $0.includes(right) }
        }
        let kept = rights.filter { has(other, $0) }
        guard kept != rights else { return self }
        let narrowed = other.rights.filter { has(self, $0) && !kept.contains($0) }
        return AccessRole(name: name, rights: Array((kept + narrowed).prefix(AccessLimits.rightsPerRoleMax)))
    }
}
