/// Space at the end of a `ByteWriter`. A write to it costs a bounds check, whereas each write to the writer also checks
/// whether its array is shared and must grow.
@safe @usableFromInline package struct ReservedBytes: ~Copyable {
    // Safe here and below: only this file makes this type, around space that outlives it. Every store goes to
    // bytes that `claim` has checked, and fills all of them.
    @usableFromInline let space: UnsafeMutableRawBufferPointer
    /// The number of bytes written to this space.
    @usableFromInline var count = 0

    /// The length of the longest decimal number.
    @inlinable package static var digitsMax: Int { 20 }

    @inlinable init(_ space: UnsafeMutableRawBufferPointer) {
        unsafe self.space = space
    }

    @inlinable @inline(__always) mutating func claim(_ size: Int) -> UnsafeMutableRawPointer {
        precondition(unsafe size >= 0 && size <= space.count &- count, "more bytes were written than were reserved")
        defer { count &+= size }
        return unsafe space.baseAddress.unsafelyUnwrapped + count
    }

    /// Writes a number in little-endian order.
    @inlinable @inline(__always)
    package mutating func write<Value: FixedWidthInteger & UnsignedInteger & BitwiseCopyable>(_ value: Value) {
        unsafe claim(MemoryLayout<Value>.size).storeBytes(of: value.littleEndian, as: Value.self)
    }

    @inlinable @inline(__always) package mutating func writeRaw(_ text: StaticString) {
        let size = text.utf8CodeUnitCount
        unsafe claim(size).copyMemory(from: text.utf8Start, byteCount: size)
    }

    @inlinable @inline(__always) package mutating func writeRaw(_ bytes: [UInt8]) {
        writeRaw(bytes, in: 0..<bytes.count)
    }

    @inlinable @inline(__always) package mutating func writeRaw(_ bytes: [UInt8], in range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= bytes.count, "a range lies outside its bytes")
        let target = unsafe claim(range.count)
        unsafe bytes.withUnsafeBytes {
            unsafe target.copyMemory(from: $0.baseAddress.unsafelyUnwrapped + range.lowerBound, byteCount: range.count)
        }
    }

    @inlinable @inline(__always) package mutating func writeDecimal(_ value: UInt64) {
        guard value >= 10 else { return write(UInt8(truncatingIfNeeded: value) | 0x30) }
        guard value >= 100_000_000 else { return writeShortDecimal(value) }
        let digits = ReservedBytes.digitsCount(of: value)
        unsafe ReservedBytes.store(value, digits: digits, at: claim(digits))
    }

    /// Writes 2 to 8 digits. It splits the number into halves, quarters and eighths within one word, and divides by
    /// multiplying: 10,486 / 2²⁰ stands for 1 / 100, and 103 / 2¹⁰ for 1 / 10.
    @inlinable @inline(__always) mutating func writeShortDecimal(_ value: UInt64) {
        let halves = value / 10_000 | (value % 10_000) << 32
        let hundreds = (halves &* 10_486) >> 20 & 0x0000_007F_0000_007F
        let quarters = hundreds | (halves &- hundreds &* 100) << 16
        let tens = (quarters &* 103) >> 10 & 0x000F_000F_000F_000F
        let digits = tens | (quarters &- tens &* 10) << 8
        let (zeros, text) = (digits.trailingZeroBitCount / 8, digits | 0x3030_3030_3030_3030)
        let target = unsafe claim(8 &- zeros)
        // The first and the last digits are stored apart, and may overlap.
        if zeros <= 4 {
            unsafe target.storeBytes(
                of: UInt32(truncatingIfNeeded: text &>> (8 &* zeros)).littleEndian, as: UInt32.self)
            unsafe (target + (4 &- zeros)).storeBytes(of: UInt32(text >> 32).littleEndian, as: UInt32.self)
        } else {
            unsafe target.storeBytes(of: UInt8(truncatingIfNeeded: text &>> (8 &* zeros)), as: UInt8.self)
            unsafe (target + (6 &- zeros)).storeBytes(of: UInt16(text >> 48).littleEndian, as: UInt16.self)
        }
    }

    @inlinable package static func digitsCount(of value: UInt64) -> Int {
        var digits = 1
        var bound: UInt64 = 10
        while digits < digitsMax, value >= bound {
            digits &+= 1
            bound &*= 10
        }
        return digits
    }

    @usableFromInline
    static func store(_ value: UInt64, digits: Int, at target: UnsafeMutableRawPointer) {
        var rest = value
        var position = digits
        while position > 0 {
            position &-= 1
            unsafe target.storeBytes(
                of: UInt8(truncatingIfNeeded: rest % 10) | 0x30, toByteOffset: position, as: UInt8.self)
            rest /= 10
        }
    }
}

extension Array where Element == UInt8 {
    @inlinable @inline(__always) package mutating func append(atMost limit: Int, _ body: (inout ReservedBytes) -> Void)
    {
        append(addingCapacity: limit) { span in
            unsafe span.withUnsafeMutableBufferPointer { buffer, count in
                var reserved = unsafe ReservedBytes(UnsafeMutableRawBufferPointer(buffer))
                body(&reserved)
                count = reserved.count
            }
        }
    }

    /// Creates an array of the bytes that `body` writes, which are at most `limit`.
    @inlinable @inline(__always) package init(atMost limit: Int, _ body: (inout ReservedBytes) -> Void) {
        // `init(unsafeUninitializedCapacity:)` would look up the element's type at run time.
        self = []
        reserveCapacity(limit)
        append(atMost: limit, body)
    }

    package init(copying bytes: borrowing [UInt8], in range: Range<Int>) {
        let source = copy bytes
        self = range.isEmpty ? [] : [UInt8](atMost: range.count) { $0.writeRaw(source, in: range) }
    }

    /// Lets `body` write over the bytes from `offset` on.
    @inlinable @inline(__always) package mutating func overwrite(at offset: Int, _ body: (inout ReservedBytes) -> Void)
    {
        precondition(offset >= 0 && offset <= count, "a patch lies outside of what was written")
        unsafe withUnsafeMutableBytes { buffer in
            var reserved = unsafe ReservedBytes(UnsafeMutableRawBufferPointer(rebasing: buffer[offset...]))
            body(&reserved)
        }
    }

    /// Replaces the contents with the `newCount` bytes that `body` writes. This allocates only if the array is shared
    /// or too small.
    @inlinable @inline(__always) package mutating func refill(
        count newCount: Int, _ body: (inout ReservedBytes) -> Void
    ) {
        if count != newCount { resize(to: newCount) }
        overwrite(at: 0) {
            body(&$0)
            precondition($0.count == newCount, "old bytes were left in a buffer")
        }
    }

    @usableFromInline mutating func resize(to newCount: Int) {
        if count > newCount {
            removeLast(count - newCount)
        } else {
            append(contentsOf: repeatElement(0, count: newCount - count))
        }
    }

    package mutating func refill(from bytes: [UInt8], in range: Range<Int>) {
        refill(count: range.count) { $0.writeRaw(bytes, in: range) }
    }
}
