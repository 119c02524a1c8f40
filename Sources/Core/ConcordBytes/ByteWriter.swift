/// Appends little-endian values to a byte array. It is the counterpart of `ByteReader`.
@usableFromInline package struct ByteWriter: Sendable {
    @usableFromInline package var bytes: [UInt8]

    @inlinable package init() {
        bytes = []
    }

    @inlinable package init(capacity: Int) {
        bytes = []
        bytes.reserveCapacity(capacity)
    }

    @inlinable package var count: Int { bytes.count }

    @inlinable package mutating func write(_ value: UInt8) {
        bytes.append(value)
    }

    /// Makes space for `limit` bytes, and appends those that `body` writes. Use it for a run of short writes.
    @inlinable @inline(__always) package mutating func write(atMost limit: Int, _ body: (inout ReservedBytes) -> Void) {
        bytes.append(atMost: limit, body)
    }

    package mutating func write(_ value: UInt16) { write(atMost: 2) { $0.write(value) } }
    package mutating func write(_ value: UInt32) { write(atMost: 4) { $0.write(value) } }
    @usableFromInline package mutating func write(_ value: UInt64) { write(atMost: 8) { $0.write(value) } }
    package mutating func write(_ value: UInt128) { write(atMost: 16) { $0.write(value) } }
    @inlinable package mutating func write(_ value: Int64) { write(UInt64(bitPattern: value)) }
    @inlinable package mutating func write(_ value: Bool) { write(value ? 1 as UInt8 : 0) }

    /// Writes a number as ASCII digits.
    package mutating func writeDecimal(_ value: UInt64) {
        write(atMost: ReservedBytes.digitsMax) { $0.writeDecimal(value) }
    }

    /// Writes bytes without a length prefix.
    @inlinable package mutating func writeRaw(_ value: [UInt8]) { writeRaw(value, in: 0..<value.count) }

    @usableFromInline package mutating func writeRaw(_ value: [UInt8], in range: Range<Int>) {
        write(atMost: range.count) { $0.writeRaw(value, in: range) }
    }

    package mutating func writeRaw(_ value: ArraySlice<UInt8>) { bytes.append(contentsOf: value) }

    package mutating func writeRaw(_ value: StaticString) {
        // A literal of one character may have no buffer.
        guard value.hasPointerRepresentation else { return bytes += value.description.utf8 }
        write(atMost: value.utf8CodeUnitCount) { $0.writeRaw(value) }
    }

    /// Writes bytes with a 32-bit length prefix.
    @inlinable package mutating func writeBytes(_ value: [UInt8]) { writeBytes(value, in: 0..<value.count) }

    @usableFromInline package mutating func writeBytes(_ value: [UInt8], in range: Range<Int>) {
        precondition(range.count <= Int(UInt32.max), "a byte string of 4 GiB or more cannot be encoded")
        write(atMost: 4 + range.count) {
            $0.write(UInt32(range.count))
            $0.writeRaw(value, in: range)
        }
    }

    package mutating func writeBytes(slice value: ArraySlice<UInt8>) {
        precondition(value.count <= Int(UInt32.max), "a byte string of 4 GiB or more cannot be encoded")
        write(UInt32(value.count))
        bytes.append(contentsOf: value)
    }

    /// Writes a string as UTF-8 with a 32-bit length prefix.
    package mutating func writeString(_ value: String) { writeBytes([UInt8](value.utf8)) }

    /// Overwrites four bytes written earlier, to fill in a length or checksum.
    package mutating func patch(_ value: UInt32, at offset: Int) { bytes.overwrite(at: offset) { $0.write(value) } }

    /// Appends zeros until the length is a multiple of `alignment` bytes.
    package mutating func pad(to alignment: Int) {
        let excess = bytes.count % alignment
        if excess != 0 {
            bytes.append(contentsOf: repeatElement(0, count: alignment - excess))
        }
    }
}
