/// An error in decoding untrusted bytes.
@usableFromInline package enum ByteError: Error, Equatable, Sendable {
    /// The input ended in the middle of a value.
    case truncated
    /// A length or count is greater than the caller's limit.
    case tooLong
    /// A tag, version or reserved bit has a value that this build does not know.
    case invalid
    /// Bytes remain after the end of the value.
    case trailing
}

/// Reads little-endian values from a byte array. Every read is bounds-checked, because input from a disk or peer is
/// untrusted.
@usableFromInline package struct ByteReader: Sendable {
    @usableFromInline package let bytes: [UInt8]
    @usableFromInline package var position: Int
    @usableFromInline package let end: Int

    /// Reads all of `bytes`.
    @inlinable package init(_ bytes: [UInt8]) {
        self.bytes = bytes
        self.position = 0
        self.end = bytes.count
    }

    /// Reads only `range` of `bytes`.
    @inlinable package init(_ bytes: [UInt8], in range: Range<Int>) {
        precondition(
            range.lowerBound >= 0 && range.upperBound <= bytes.count, "a reader's range lies outside its bytes")
        self.bytes = bytes
        self.position = range.lowerBound
        self.end = range.upperBound
    }

    /// How many bytes have not been read yet.
    @inlinable package var remaining: Int { end - position }

    @inlinable @inline(__always) package mutating func advance(_ count: Int) throws(ByteError) -> Int {
        guard count >= 0, count <= end &- position else { throw .truncated }
        let start = position
        position &+= count
        return start
    }

    @inlinable package mutating func readUInt8() throws(ByteError) -> UInt8 {
        bytes[try advance(1)]
    }

    @inlinable package mutating func readUInt16() throws(ByteError) -> UInt16 {
        try readInteger()
    }

    @inlinable package mutating func readUInt32() throws(ByteError) -> UInt32 {
        try readInteger()
    }

    @inlinable package mutating func readUInt64() throws(ByteError) -> UInt64 {
        try readInteger()
    }

    @inlinable package mutating func readUInt128() throws(ByteError) -> UInt128 {
        let low: UInt64 = try readInteger()
        let high: UInt64 = try readInteger()
        return UInt128(high) << 64 | UInt128(low)
    }

    @inlinable package mutating func readInt64() throws(ByteError) -> Int64 {
        Int64(bitPattern: try readUInt64())
    }

    /// Reads a one-byte boolean. Only 0 and 1 are accepted, so that each value has a single encoding.
    @inlinable package mutating func readBool() throws(ByteError) -> Bool {
        switch try readUInt8() {
        case 0: return false
        case 1: return true
        default: throw .invalid
        }
    }

    package mutating func readBytes(count: Int) throws(ByteError) -> [UInt8] {
        let start = try advance(count)
        return [UInt8](copying: bytes, in: start..<start + count)
    }

    /// Reads up to `limit` bytes with a 32-bit length prefix.
    package mutating func readBytes(limit: Int) throws(ByteError) -> [UInt8] {
        let count = Int(try readUInt32())
        guard count <= limit else { throw .tooLong }
        return try readBytes(count: count)
    }

    /// Like `readBytes(limit:)`, but returns where the bytes are instead of copying them.
    @inlinable @inline(__always) package mutating func skipBytes(limit: Int) throws(ByteError) -> Range<Int> {
        let count = Int(try readInteger() as UInt32)
        guard count <= limit else { throw .tooLong }
        return try advance(count)..<position
    }

    /// Reads a string of up to `limit` bytes with a 32-bit length prefix. Invalid UTF-8 is rejected.
    package mutating func readString(limit: Int) throws(ByteError) -> String {
        let bytes = try readBytes(limit: limit)
        guard let string = String(validating: bytes, as: UTF8.self) else { throw .invalid }
        return string
    }

    /// Reads a 32-bit count of elements of at least `bytesEach` bytes. Throws if they cannot fit in the remaining
    /// input, so the caller can safely reserve memory for them.
    @inlinable package mutating func readCount(limit: Int, bytesEach: Int) throws(ByteError) -> Int {
        let count = Int(try readUInt32())
        guard count <= limit else { throw .tooLong }
        guard count <= remaining / Swift.max(1, bytesEach) else { throw .truncated }
        return count
    }

    /// Throws if any bytes remain unread.
    @inlinable package func finish() throws(ByteError) {
        guard position == end else { throw .trailing }
    }

    @inlinable @inline(__always)
    package mutating func readInteger<Value: FixedWidthInteger & BitwiseCopyable>() throws(ByteError) -> Value {
        integer(at: try advance(MemoryLayout<Value>.size))
    }

    /// Returns the value at a position that `advance` has passed. A run of fixed fields needs only one such call.
    @inlinable @inline(__always)
    package func integer<Value: FixedWidthInteger & BitwiseCopyable>(at start: Int) -> Value {
        precondition(start >= 0 && start <= bytes.count &- MemoryLayout<Value>.size, "a reader has left its bytes")
        // Safe: the value lies within the buffer, as checked above.
        return unsafe bytes.withUnsafeBytes {
            Value(littleEndian: unsafe $0.loadUnaligned(fromByteOffset: start, as: Value.self))
        }
    }
}
