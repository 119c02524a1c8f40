package import ConcordState
package import ConcordStorage

/// The reason a file is not a usable backup.
package enum BackupError: Error, Equatable, Sendable {
    case file(SnapshotDecodingError)
    /// The checksums are valid, but the content is not a valid cluster state. `offset` locates the offending piece, and
    /// is `nil` if the problem was found only at the end.
    case image(StateImageError, offset: UInt64?)
}

extension BackupError: CustomStringConvertible {
    /// Describes the problem. The text is meant to follow the file name in a sentence.
    package var description: String {
        switch self {
        case .file(.notASnapshot): "is not a snapshot: it has no snapshot header"
        case .file(.newerFormat(let found, let known)):
            "has format \(found), and this version knows formats up to \(known): use the newer version that wrote it"
        case .file(.truncated(0, _)): "is empty"
        case .file(.truncated(let offset, let part)):
            "is truncated: it ends at byte \(offset), in the middle of \(part)"
        case .file(.damaged(let offset, let what)): "is damaged at offset \(offset): \(what)"
        case .image(.newerVersion(let version), _):
            "holds a state of format \(version), which this version does not know: use the newer version that wrote it"
        case .image(.newerFeatureLevel(let level), _):
            "holds a state of feature level \(level), which this version does not know: use the version that wrote it"
        case .image(.malformed, .some(let offset)):
            "has valid checksums, but this version cannot read the state in the piece at offset \(offset)"
        case .image(.inconsistent(let what), .some(let offset)):
            "has valid checksums, but the state in the piece at offset \(offset) is inconsistent: \(what)"
        case .image(.malformed, .none): "has valid checksums, but this version cannot read its state"
        case .image(.inconsistent(let what), .none): "has valid checksums, but its state is inconsistent: \(what)"
        case .image(.otherHash(let hash), _):
            "has valid checksums, but its state differs from the one saved: its hash is \(HexadecimalNumber.text(hash))"
        }
    }
}

enum HexadecimalNumber {
    /// Formats `number` as 32 hexadecimal digits.
    static func text(_ number: UInt128) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 32 - digits.count) + digits
    }
}
