// Compares input bytes with string literals without allocating a `String`.

extension Array where Element == UInt8 {
    /// Whether the bytes of `range` are exactly those of `text`. A range outside the array matches nothing.
    @inlinable package func matches(_ text: StaticString, in range: Range<Int>) -> Bool {
        range.count == text.utf8CodeUnitCount && has(text, at: range.lowerBound)
    }

    /// Whether the bytes of `range`, are exactly `other`.
    package func matches(bytes other: [UInt8], in range: Range<Int>) -> Bool {
        guard range.count == other.count, range.lowerBound >= 0, range.upperBound <= count else { return false }
        // Safe: both buffers live during the closures, and the range was checked above.
        return unsafe other.withUnsafeBytes { expected in
            unsafe withUnsafeBytes { unsafe Array.begins($0, at: range.lowerBound, with: expected) }
        }
    }

    /// The same for secrets and their digests, in a time that depends only on their length.
    @inline(never) package func matches(secret other: [UInt8], in range: Range<Int>) -> Bool {
        guard range.count == other.count, range.lowerBound >= 0, range.upperBound <= count else { return false }
        // Safe: both buffers live during the closures, and the range was checked above.
        return unsafe other.withUnsafeBytes { expected in
            unsafe withUnsafeBytes { bytes in
                var (difference, offset) = (0 as UInt64, 0)
                while offset &+ 8 <= expected.count {
                    difference |=
                        unsafe bytes.loadUnaligned(fromByteOffset: range.lowerBound &+ offset, as: UInt64.self)
                        ^ expected.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                    offset &+= 8
                }
                if expected.count >= 8 {
                    // The last word overlaps the one before.
                    let last = unsafe bytes.loadUnaligned(fromByteOffset: range.upperBound &- 8, as: UInt64.self)
                    return unsafe difference
                        | (last ^ expected.loadUnaligned(fromByteOffset: expected.count &- 8, as: UInt64.self)) == 0
                }
                while offset < expected.count {
                    difference |= UInt64(unsafe bytes[range.lowerBound &+ offset] ^ expected[offset])
                    offset &+= 1
                }
                return difference == 0
            }
        }
    }

    /// Whether the bytes from `start` on begin with `text`.
    @usableFromInline package func has(_ text: StaticString, at start: Int) -> Bool {
        hasInlined(text, at: start)
    }

    /// Like `has`, for the few comparisons that every request makes. It compiles to comparisons with constants.
    @inlinable @inline(__always) package func hasInlined(_ text: StaticString, at start: Int) -> Bool {
        guard start >= 0, text.utf8CodeUnitCount <= count &- start else { return false }
        // Safe: a static string lives as long as the program, and the counts were checked above.
        let expected = unsafe UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)
        return unsafe withUnsafeBytes { unsafe Array.begins($0, at: start, with: expected) }
    }

    // Safe: the caller has checked that `expected` fits into `bytes` from `start` on.
    @inlinable @inline(__always)
    static func begins(_ bytes: UnsafeRawBufferPointer, at start: Int, with expected: UnsafeRawBufferPointer)
        -> Bool
    {
        @inline(__always) func differs(at offset: Int) -> Bool {
            unsafe bytes.loadUnaligned(fromByteOffset: start &+ offset, as: UInt32.self)
                != expected.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
        }
        var offset = 0
        guard expected.count >= 4 else {
            while offset < expected.count, unsafe bytes[start &+ offset] == expected[offset] { offset &+= 1 }
            return offset == expected.count
        }
        while offset < expected.count &- 4 {
            if differs(at: offset) { return false }
            offset &+= 4
        }
        return !differs(at: expected.count &- 4)
    }

    /// Like `matches`, but ignores ASCII case in the array. `text` must be lower case.
    package func matchesIgnoringCase(_ text: StaticString, in range: Range<Int>) -> Bool {
        guard range.count == text.utf8CodeUnitCount, range.lowerBound >= 0, range.upperBound <= count else {
            return false
        }
        let start = range.lowerBound
        return text.withUTF8Buffer { expected in
            var offset = 0
            // Safe: the buffer lives during the closure, and `offset` stays below its count.
            while offset < expected.count {
                guard unsafe self[start + offset].asciiLowercased == expected[offset] else { return false }
                offset += 1
            }
            return true
        }
    }
}

extension Array where Element == UInt8 {
    /// Turns the ASCII letters of `range` into lower case.
    package mutating func lowercase(_ range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "a range lies outside its bytes")
        // Safe: the range was checked above.
        unsafe withUnsafeMutableBufferPointer { bytes in
            var position = range.lowerBound
            while range.count >= 8, position < range.upperBound {
                // The last word may overlap the one before.
                let start = Swift.min(position, range.upperBound &- 8)
                let raw = UnsafeMutableRawBufferPointer(bytes)
                let word = unsafe raw.loadUnaligned(fromByteOffset: start, as: UInt64.self)
                unsafe raw.storeBytes(of: word | capitals(in: word) >> 2, toByteOffset: start, as: UInt64.self)
                position = start &+ 8
            }
            while position < range.upperBound {
                if unsafe bytes[position] &- UInt8(ascii: "A") < 26 { unsafe bytes[position] |= 0x20 }
                position &+= 1
            }
        }
    }
}

extension ArraySlice where Element == UInt8 {
    /// Whether the slice is exactly `text`.
    @inlinable package func equals(_ text: StaticString) -> Bool {
        count == text.utf8CodeUnitCount && starts(with: text)
    }

    /// Whether the slice begins with `text`.
    @inlinable package func starts(with text: StaticString) -> Bool {
        guard count >= text.utf8CodeUnitCount else { return false }
        let start = startIndex
        return text.withUTF8Buffer { expected in
            var offset = 0
            // Safe: the buffer lives during the closure, and `offset` stays below its count.
            while offset < expected.count {
                guard unsafe self[start + offset] == expected[offset] else { return false }
                offset += 1
            }
            return true
        }
    }
}

extension StaticString {
    /// The last byte of a literal that has several.
    @inlinable package var lastByte: UInt8 {
        precondition(utf8CodeUnitCount > 0, "an empty text has no last byte")
        // Safe: a static string lives as long as the program, and has that many bytes.
        return unsafe utf8Start[utf8CodeUnitCount &- 1]
    }
}

extension UInt8 {
    /// The byte in lower case if it is an ASCII letter, and unchanged otherwise.
    @inlinable package var asciiLowercased: UInt8 {
        self &- UInt8(ascii: "A") < 26 ? self | 0x20 : self
    }

    @inlinable package var isASCIIDigit: Bool { self &- UInt8(ascii: "0") < 10 }

    /// The value of a hexadecimal digit.
    @inlinable package var hexadecimalValue: UInt8? {
        if isASCIIDigit { return self &- UInt8(ascii: "0") }
        let letter = asciiLowercased &- UInt8(ascii: "a")
        return letter < 6 ? letter &+ 10 : nil
    }
}
