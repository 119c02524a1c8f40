package enum BackupLimits {
    /// The target size of a backup piece, which may overshoot by one record. Encoding it takes about a millisecond.
    package static let pieceBytes = 256 << 10
    /// The times, in milliseconds since 1970, that a restore believes: from 2026 to 2100.
    package static let wallClock: Range<UInt64> = 1_767_225_600_000..<4_102_444_800_000
    /// Numbers in the API stay below this bound, so that every JSON parser represents them exactly.
    package static let numberMax: UInt64 = 1 << 53

    /// The zeros after a backup of this size that make it a multiple of 512 bytes, as `etcdctl` expects.
    package static func etcdPadding(after bytes: UInt64) -> Int { Int((0 &- bytes) % 512) }
}
