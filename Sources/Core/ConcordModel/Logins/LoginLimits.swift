package enum LoginLimits {
    package static let featureLevel: UInt16 = 7
    /// A member compares each new web token with every rule. With the limits below, all rules take less than 20 MiB.
    package static let rulesMax = 256
    /// A token's id has room for this beside the end of its subject and a digest.
    package static let nameBytesMax = 24
    /// An issuer, an audience, a URL, a key's id, and the name or value of a claim.
    package static let textBytesMax = 512
    package static let claimsMax = 16
    package static let keysMax = 32
    /// RSA with 2,048 to 8,192 bits.
    package static let modulusBytes = 256...1024
    package static let exponentBytesMax = 8
    package static let authoritiesBytesMax = 8 << 10
    /// Logins leave a tenth of the table of tokens to the operator.
    package static let tokensMax = AccessLimits.tokensMax / 10 * 9
    /// The longest life that one login gives its token. Web tokens may last a year.
    package static let ttlMillisecondsMax: UInt64 = 86_400_000
    /// How long the earlier secret lasts when a workload logs in again through Consul's API.
    package static let overlapMilliseconds: UInt64 = 86_400_000
}
