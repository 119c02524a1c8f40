package enum SightingLimits {
    package static let featureLevel: UInt16 = 7
    /// The addresses that are remembered for each token.
    package static let usersMax = 256
    /// The secrets whose refusal counts at any address.
    static let marksMax = 4
    /// An IPv6 address with a zone fits.
    package static let addressBytesMax = 64
    package static let perCommandMax = 1024
    /// At this many records, those of tokens that no longer exist are dropped.
    package static let recordsMax = 2 * AccessLimits.tokensMax
    /// How often a use is logged again while it lasts, and how often an old or refused secret is.
    static let useMilliseconds: UInt64 = 600_000
    static let troubleMilliseconds: UInt64 = 60_000
    /// A refusal that comes again after this time is no longer a single try.
    static let repeatMilliseconds: UInt64 = 4000
    /// An old or refused secret counts for this long at an address that also shows the present one, since that may
    /// come from another program.
    static let sharedAddressMilliseconds: UInt64 = 300_000
    /// A refusal counts for this long at any other address, whose programs may have taken another token.
    static let refusalMilliseconds: UInt64 = 600_000
    /// An old or refused secret keeps its place from a present one for this long.
    static let placeMilliseconds: UInt64 = 3_600_000
}
