package enum AccessLimits {
    /// The feature level that introduces tokens and roles.
    package static let featureLevel: UInt16 = 3
    /// The size of a SHA-256 digest.
    package static let digestBytes = 32
    /// The maximum length of a token's id or a role's name. The id is part of every logged write.
    package static let nameBytesMax = 64
    /// A certificate's common name has at most 64 characters (RFC 5280), of up to four bytes each.
    package static let certificateBytesMax = 256
    /// Deleting a role or an administrator scans all tokens within one command.
    package static let tokensMax: UInt64 = 10_000
    /// With the next two limits, this keeps all roles below 32 MiB, which do not count towards the state's quota.
    package static let rolesMax: UInt64 = 1000
    package static let rightsPerRoleMax = 64
    package static let prefixBytesMax = 512
    /// A check visits every right of every role of a token.
    package static let rolesPerTokenMax = 16
    /// Ten years, which keeps sums on the cluster clock far from overflow.
    package static let ttlMillisecondsMax: UInt64 = 87_600 * 3_600_000
    /// More than a member can serve.
    package static let requestsPerSecondMax: UInt64 = 10_000_000
    /// The number of tokens that one command expires.
    package static let tokensPerExpiryMax = 1000
    /// While an expiry is pending, an idle leader logs the cluster clock this often. A cluster that restarts resumes
    /// from the last logged time, so this bounds the lifetime that a token regains.
    package static let clockRecordMilliseconds: UInt64 = 60_000
    /// The feature level from which tokens also end by the wall clock.
    package static let wallEndsFeatureLevel: UInt16 = 7
    /// The feature level from which a revocation also shuts out the certificates that were issued before it.
    package static let revokedCertificatesFeatureLevel: UInt16 = 7
    /// The number of names for which that is remembered. The oldest revocation gives way, because none may be refused.
    package static let revokedCertificatesMax: UInt64 = 100_000
    /// Clocks that differ by no more than this agree. An end by the wall clock is later by as much, so it is never early.
    package static let clockToleranceMilliseconds: UInt64 = 5000
    /// The latest time that is told, in about the year 10000.
    package static let wallMillisecondsMax: UInt64 = 1 << 48
    /// The number of tokens or roles on a page, which keeps the largest page below 4 MiB.
    package static let pageMax = 100
}
