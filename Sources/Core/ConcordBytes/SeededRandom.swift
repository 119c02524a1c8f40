/// A deterministic random number generator (SplitMix64, Steele et al. 2014). A seed produces the same sequence on every
/// machine, so a run can be replayed from its seed.
package struct SeededRandom: RandomNumberGenerator, Equatable, Sendable {
    package private(set) var state: UInt64

    package init(seed: UInt64) {
        state = seed
    }

    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = state
        mixed = (mixed ^ mixed >> 30) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
        return mixed ^ mixed >> 31
    }

    /// Returns a number in `0..<bound`. `bound` must be positive.
    package mutating func below(_ bound: UInt64) -> UInt64 {
        precondition(bound > 0, "the bound must be positive")
        return next().multipliedFullWidth(by: bound).high
    }

    /// Returns true with a probability of `percent` percent.
    package mutating func chance(percent: UInt64) -> Bool {
        below(100) < percent
    }
}
