package import ConcordBytes

/// The serialized state, which is the payload of a snapshot. See `docs/formats.md` for the layout.
///
/// Derived data (event links, expiry queues, totals and digests) is omitted and rebuilt on load. An event stores only
/// the value it replaced. The value it wrote comes from the key's next event or the live node, so each value is stored
/// once.
package enum StateImage {
    /// The newest format version this build reads and writes.
    package static let version: UInt16 = 6
    /// The oldest format version this build reads. It is also written while the feature level requires it.
    package static let oldestVersion: UInt16 = 1

    /// Returns the format version that all members can read at a feature level.
    static func version(at featureLevel: UInt16) -> UInt16 {
        min(max(featureLevel, oldestVersion), version)
    }

    /// The location of the state hash in the first record, so that tests can patch it in a mutated image.
    package static let hashBytes = 37..<53

    /// The type of a record. An image groups its records by kind, in this order.
    enum Kind: UInt8, CaseIterable {
        case globals = 1
        case node = 2
        case directory = 3
        case event = 4
        case origin = 5
        case client = 6
        case outcome = 7
        case lease = 8
        case lock = 9
        case waiter = 10
        case pathGuard = 11
        case topic = 12
        case message = 13
        case deadline = 14
        case role = 16
        case token = 17
        case etcd = 18
        case room = 19
        case quota = 20
        case charge = 21
        case revocation = 22
        case users = 23
        case backups = 24
        case move = 25
        case loginRule = 26

        /// Whether the globals declare the number of such records. For later kinds, the state hash reveals a missing one.
        var isCounted: Bool { rawValue <= Kind.pathGuard.rawValue }

        /// Returns the counted record kinds that a format version contains.
        static func all(in version: UInt16) -> [Kind] {
            allCases.filter { version >= 3 ? $0.isCounted : $0.rawValue <= Kind.outcome.rawValue }
        }
    }

    enum NodeFlag {
        static let hasValue: UInt8 = 1
        static let isCounted: UInt8 = 2
        static let hasLease: UInt8 = 4
        static let hasAttributes: UInt8 = 8
        static let isCondensed: UInt8 = 16
        static let all: UInt8 = 31
    }

    enum EventFlag {
        static let isCreation: UInt8 = 1
        static let isDeletion: UInt8 = 2
        static let isCounted: UInt8 = 4
        static let changesChildren: UInt8 = 8
        static let hadValue: UInt8 = 16
        static let hadLease: UInt8 = 32
        static let hadAttributes: UInt8 = 64
        static let wasCondensed: UInt8 = 128
        static let all: UInt8 = 255
    }

    enum OutcomeFlag {
        static let hasNumber: UInt8 = 1
        static let wasReplay: UInt8 = 2
        static let hasStepResults: UInt8 = 4
        static let hasAccount: UInt8 = 8
        static let withoutAccount: UInt8 = 7
    }

    /// A client's record has no flags, so this bit of its count of outcomes says that an account follows.
    static let clientHasAccount: UInt64 = 1 << 63

    /// The upper bound on decoded counters, so that adding two of them cannot overflow.
    static let numberMax: UInt64 = 1 << 62
}

package enum StateImageError: Error, Equatable, Sendable {
    /// The image was written in a newer format.
    case newerVersion(UInt16)
    /// The image has a higher feature level than this build supports.
    case newerFeatureLevel(UInt16)
    /// The bytes cannot be decoded.
    case malformed(ByteError)
    /// The records decode but violate the described invariant.
    case inconsistent(String)
    /// The loaded state has this hash, which differs from the one recorded in the image.
    case otherHash(UInt128)
}
