import ConcordModel

extension AccessTable {
    /// Takes from the tokens what a later table of the same cluster has taken from them. Nothing is added, because the
    /// later table may be a thief's work.
    /// - Parameter remembersCertificates: whether the feature level can shut out a name's earlier certificates. If not,
    ///   the whole token goes.
    mutating func keepRevocations(of later: AccessTable, remembersCertificates: Bool) {
        for record in later.revokedCertificates.records.first(.max, where: { _ in remembersCertificates }) {
            revokedCertificates.add(record.name, at: record.milliseconds)
        }
        for var token in tokens.first(.max, where: { _ in true }).map(\.token) {
            let wasRevoked = token.certificateName.flatMap(later.revokedCertificates.time) != nil
            guard let now = later.token(named: token.id), remembersCertificates || !wasRevoked else {
                removeToken(token.id)
                continue
            }
            token.roles.removeAll { !now.roles.contains($0) }
            let secrets = [now.proof, .digest(now.previousDigest)]
            if !secrets.contains(.digest(token.previousDigest)) {
                (token.previousDigest, token.previousExpiresAt) = ([], nil)
            }
            // No secret has this digest. The token keeps its roles, and works again after a rotation.
            if !secrets.contains(token.proof) {
                token.proof = .digest([UInt8](repeating: 0, count: AccessLimits.digestBytes))
            }
            set(token)
        }
    }
}
