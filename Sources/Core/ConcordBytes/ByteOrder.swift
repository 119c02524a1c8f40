/// Lexicographic ordering of byte strings. Bytes are unsigned, and a prefix sorts before any longer string.
@usableFromInline package enum ByteOrder {
    /// Compares the first `leftCount` bytes of `left` with the first `rightCount` bytes of `right`. The result is
    /// negative, zero or positive, like that of `memcmp`.
    @inlinable package static func compare(
        _ left: [UInt8], _ leftCount: Int, _ right: [UInt8], _ rightCount: Int
    ) -> Int {
        compare(left, from: 0, leftCount, right, rightCount)
    }

    /// The same for `leftCount` bytes of `left` from `offset` on.
    @inlinable @inline(__always) package static func compare(
        _ left: [UInt8], from offset: Int, _ leftCount: Int, _ right: [UInt8], _ rightCount: Int
    ) -> Int {
        precondition(
            offset >= 0 && leftCount >= 0 && rightCount >= 0 && leftCount <= left.count &- offset
                && rightCount <= right.count,
            "a comparison reaches beyond its bytes")
        let common = Swift.min(leftCount, rightCount)
        // Safe: both buffers outlive the closures and every load lies within both checked counts.
        return unsafe left.withUnsafeBytes { left in
            unsafe right.withUnsafeBytes { right in
                var position = 0
                while position < common, common >= 8 {
                    // The last word overlaps bytes that are known to be equal.
                    let start = Swift.min(position, common &- 8)
                    let one = unsafe left.loadUnaligned(fromByteOffset: offset &+ start, as: UInt64.self)
                    let other = unsafe right.loadUnaligned(fromByteOffset: start, as: UInt64.self)
                    if one != other { return UInt64(bigEndian: one) < UInt64(bigEndian: other) ? -1 : 1 }
                    position &+= 8
                }
                while position < common {
                    let (one, other) = unsafe (left[offset &+ position], right[position])
                    if one != other { return one < other ? -1 : 1 }
                    position &+= 1
                }
                return leftCount &- rightCount
            }
        }
    }

    /// Returns the last position of `byte` in `bytes[..<count]`.
    @inlinable @inline(__always) package static func lastIndex(of byte: UInt8, in bytes: [UInt8], _ count: Int) -> Int?
    {
        let (ones, low): (UInt64, UInt64) = (0x0101_0101_0101_0101, 0x7F7F_7F7F_7F7F_7F7F)
        var end = count
        while end >= 8 {
            let differences = word(bytes, from: end &- 8, count: end) ^ (ones &* UInt64(byte))
            // Only a byte without differences has no high bit, and carries none from its lower bits.
            let matches = ~(((differences & low) &+ low) | differences | low)
            if matches != 0 { return end &- 1 &- matches.trailingZeroBitCount / 8 }
            end &-= 8
        }
        while end > 0 {
            end -= 1
            if bytes[end] == byte { return end }
        }
        return nil
    }

    /// Returns the length of the common prefix of `left[..<leftCount]` and `right[..<rightCount]`.
    @inlinable package static func commonPrefix(
        _ left: [UInt8], _ leftCount: Int, _ right: [UInt8], _ rightCount: Int
    ) -> Int {
        let common = Swift.min(leftCount, rightCount)
        var position = 0
        while position + 8 <= common,
            word(left, from: position, count: common) == word(right, from: position, count: common)
        {
            position += 8
        }
        while position < common, left[position] == right[position] { position += 1 }
        return position
    }
}

extension ByteOrder {
    /// Returns the eight bytes at `start` as a big-endian sort key, using zeros for bytes at or after `count`. Equal
    /// keys do not imply equal strings.
    @inlinable @inline(__always) package static func word(_ bytes: [UInt8], from start: Int, count: Int) -> UInt64 {
        precondition(start >= 0 && count <= bytes.count, "a word reaches beyond its bytes")
        guard count >= 8, start < count else { return shortWord(bytes, from: start, count: count) }
        let loaded = Swift.min(start, count &- 8)
        // Safe: the eight bytes lie within the count checked above.
        let word = unsafe bytes.withUnsafeBytes { unsafe $0.loadUnaligned(fromByteOffset: loaded, as: UInt64.self) }
        return UInt64(bigEndian: word) &<< UInt64(truncatingIfNeeded: (start &- loaded) &* 8)
    }

    @usableFromInline static func shortWord(_ bytes: [UInt8], from start: Int, count: Int)
        -> UInt64
    {
        var word: UInt64 = 0
        var shift: UInt64 = 64
        var position = start
        while position < count {
            shift -= 8
            word |= UInt64(bytes[position]) << shift
            position += 1
        }
        return word
    }
}
