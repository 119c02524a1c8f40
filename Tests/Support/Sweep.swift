import Foundation
import Testing

/// Sizes the tests that repeat one check for many seeds or byte offsets.
///
/// A test target uses this file through a symbolic link in its `Support` folder. `.ci/test --sweeps` finds the
/// targets by that link and runs them at full size.
enum Sweep {
    static let isShort = ProcessInfo.processInfo.environment["TEST_SWEEPS"] != "full"

    /// Whether the product is a debug build, which is about twenty times as slow.
    #if DEBUG
        static let isSlow = isShort
    #else
        static let isSlow = false
    #endif

    static func size<Number: BinaryInteger>(_ full: Number, short: Number) -> Number { isShort ? scaled(short) : full }

    /// A debug build runs a fifth of the cases.
    static func scaled<Number: BinaryInteger>(_ count: Number) -> Number { isSlow ? (count + 4) / 5 : count }

    /// A debug build tries every fifth place.
    static func sample<Place>(_ places: some Sequence<Place>) -> [Place] {
        places.enumerated().filter { !isSlow || $0.offset % 5 == 0 }.map(\.element)
    }

    /// For a single large case, which a debug build runs in miniature.
    static func size(_ usual: Int, debug: Int) -> Int { isSlow ? debug : usual }

    /// The distance between the places that a sweep tries. A full sweep tries them all.
    static func stride(short: Int) -> Int { isSlow ? 97 : isShort ? short : 1 }
}

extension Trait where Self == ConditionTrait {
    /// For a test whose size is its point, such as a limit of the product or a whole simulated run.
    static var optimized: Self { .enabled(if: !Sweep.isSlow, "too large for a debug build; .ci/test runs it") }
}
