import Foundation

/// Sizes the tests that repeat one check for many seeds or byte offsets.
///
/// A test target uses this file through a symbolic link in its `Support` folder. `.ci/test --sweeps` finds the
/// targets by that link and runs them at full size.
enum Sweep {
    static let isShort = ProcessInfo.processInfo.environment["TEST_SWEEPS"] != "full"

    static func size<Number: BinaryInteger>(_ full: Number, short: Number) -> Number { isShort ? short : full }
}
