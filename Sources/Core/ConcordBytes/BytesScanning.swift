// Finds special bytes, mostly eight at a time.

extension Array where Element == UInt8 {
    /// Returns the position of the first ASCII control character in `range`, or the end of the range.
    package func firstControl(in range: Range<Int>) -> Int {
        first(in: range) { word in ~word & ((word &- repeated(0x20)) | ((word ^ repeated(0x7F)) &- repeated(1))) }
    }

    /// Returns the position of the first byte in `range` that is not printable ASCII, or is a quotation mark or a
    /// backslash. Returns the end of the range if there is none.
    package func firstUnquotable(in range: Range<Int>) -> Int {
        first(in: range) { word in
            let quotes = (word ^ repeated(UInt8(ascii: "\""))) &- repeated(1)
            let backslashes = (word ^ repeated(UInt8(ascii: "\\"))) &- repeated(1)
            return word | (word &- repeated(0x20)) | (word &+ repeated(1)) | quotes | backslashes
        }
    }

    /// Returns the position of the last byte in `range` that is not zero.
    package func lastNonzero(in range: Range<Int>) -> Int? { self[range].lastIndex { $0 != 0 } }

    /// - Parameter marks: sets the high bit of the first special byte in a little-endian word, and of no earlier byte.
    @inline(__always) private func first(in range: Range<Int>, marks: (UInt64) -> UInt64) -> Int {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "a scan reaches beyond its bytes")
        // Safe: every load lies within the range checked above.
        return unsafe withUnsafeBytes { bytes in
            var position = range.lowerBound
            while position &+ 8 <= range.upperBound {
                let word = UInt64(littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self))
                let found = marks(word) & repeated(0x80)
                if found != 0 { return position &+ found.trailingZeroBitCount / 8 }
                position &+= 8
            }
            // The bytes of the last word that were seen already have no mark.
            if position < range.upperBound, range.count >= 8 {
                let word = unsafe bytes.loadUnaligned(fromByteOffset: range.upperBound &- 8, as: UInt64.self)
                return range.upperBound &- 8 &+ (marks(UInt64(littleEndian: word)) & repeated(0x80))
                    .trailingZeroBitCount / 8
            }
            while position < range.upperBound, marks(UInt64(unsafe bytes[position])) & 0x80 == 0 { position &+= 1 }
            return position
        }
    }

    /// Returns the position of the first byte in `range` that fails the test, or the end of the range.
    @inlinable @inline(__always) package func skip(_ range: Range<Int>, while test: (UInt8) -> Bool) -> Int {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "a scan reaches beyond its bytes")
        // Safe: every load lies within the range checked above.
        return unsafe withUnsafeBufferPointer { bytes in
            var position = range.lowerBound
            while position < range.upperBound, test(unsafe bytes[position]) { position &+= 1 }
            return position
        }
    }
}

@inline(__always) private func repeated(_ byte: UInt8) -> UInt64 { 0x0101_0101_0101_0101 &* UInt64(byte) }

extension Array where Element == UInt8 {
    /// Returns the position of the first byte in `range` that is not a lower-case letter, a digit or one of `-./:`, which
    /// make up most paths. Returns the end of the range if there is none.
    package func firstUnusual(in range: Range<Int>) -> Int { first(in: range, marks: unusual) }

    /// Like `firstUnusual`, but stops at a slash too.
    package func firstUnusualOrSlash(in range: Range<Int>) -> Int {
        first(in: range) { unusual($0) | (($0 ^ repeated(UInt8(ascii: "/"))) &- repeated(1)) }
    }
}

/// Sets the high bit of each byte that is a capital letter, and no other bit.
@inline(__always) func capitals(in word: UInt64) -> UInt64 {
    let low = word & repeated(0x7F)
    return (low &+ repeated(0x80 - 0x41)) & ~(low &+ repeated(0x7F - 0x5A)) & ~word & repeated(0x80)
}

@inline(__always) private func unusual(_ word: UInt64) -> UInt64 {
    let isDigit = (word &+ repeated(0x80 - 0x2D)) & ~(word &+ repeated(0x7F - 0x3A))
    let isLetter = (word &+ repeated(0x80 - 0x61)) & ~(word &+ repeated(0x7F - 0x7A))
    return word | ~(isDigit | isLetter)
}
