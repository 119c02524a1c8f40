// Turns bytes into text, several at a time.

extension ByteWriter {
    /// Makes space for this many more bytes, so that a large write and the small ones after it move the buffer only once.
    package mutating func expect(_ count: Int) { write(atMost: count) { _ in } }

    /// Writes the contents of a JSON string, escaping only quotation marks, backslashes and control characters (RFC 8259
    /// §7).
    package mutating func writeJSONEscaped(_ text: [UInt8], in range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= text.count, "a range lies outside its bytes")
        expect(range.count + range.count / 8)
        // One byte may become six, so the space is reserved piece by piece.
        for start in stride(from: range.lowerBound, to: range.upperBound, by: 2048) {
            let piece = start..<min(start + 2048, range.upperBound)
            write(atMost: 6 * piece.count) { $0.writeEscaped(text, in: piece) }
        }
    }

    /// Writes the contents of a JSON string with `\"` and `\\` resolved, as long as nothing but those and printable ASCII come.
    /// - Returns: where it has stopped, which may be a few bytes early.
    package mutating func writeJSONUnquoted(_ text: [UInt8], from start: Int) -> Int {
        precondition(start >= 0 && start <= text.count, "a position lies outside its bytes")
        var (position, isStopped) = (start, false)
        while !isStopped, text.count - position > 9 {
            let end = min(position + 256, text.count - 9)
            write(atMost: end - position + 16) { position = $0.writeUnquoted(text, in: position..<end) }
            isStopped = position < end
        }
        return position
    }

    /// Writes Base64 with padding (RFC 4648 §4).
    package mutating func writeBase64(_ value: ArraySlice<UInt8>) {
        write(atMost: (value.count + 2) / 3 * 4) { $0.writeBase64(value) }
    }
}

/// The two digits of Base64 for each number of 12 bits, in the order in which they are stored.
private let base64Pairs: [UInt16] = {
    let digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    return (0..<4096).map { UInt16(digits[$0 >> 6]) | UInt16(digits[$0 & 63]) << 8 }
}()

/// Sets the high bit of exactly those bytes that are zero.
@inline(__always) private func zeros(in word: UInt64) -> UInt64 {
    let low: UInt64 = 0x7F7F_7F7F_7F7F_7F7F
    return ~(((word & low) &+ low) | word | low)
}

extension ReservedBytes {
    @inline(__always) fileprivate mutating func writeEscaped(_ text: [UInt8], in range: Range<Int>) {
        let ones: UInt64 = 0x0101_0101_0101_0101
        // Safe: every load lies within the range, which the caller has checked.
        unsafe text.withUnsafeBytes { bytes in
            var position = range.lowerBound
            while position < range.upperBound {
                if position &+ 8 <= range.upperBound {
                    let word = UInt64(
                        littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self))
                    let quotes = (zeros(in: word ^ (ones &* 0x22)) | zeros(in: word ^ (ones &* 0x5C))) >> 7
                    let controls = ((word &- ones &* 0x20) | ((word ^ (ones &* 0x7F)) &- ones)) & ~word & (ones &* 0x80)
                    if quotes != 0, controls == 0 {
                        writeQuoting(word, marked: quotes)
                        position &+= 8
                        continue
                    }
                    let plain = (quotes | controls).trailingZeroBitCount / 8
                    // The whole word is stored, and only its plain bytes are kept.
                    write(word)
                    count &-= 8 &- plain
                    position &+= plain
                    if plain == 8 { continue }
                }
                writeEscaped(unsafe bytes[position])
                position &+= 1
            }
        }
    }

    /// JSON within JSON has a quotation mark every few bytes, so a branch for each would be mispredicted all the time.
    /// - Parameter marked: has 1 in each byte that needs a backslash.
    @inline(__always) private mutating func writeQuoting(_ word: UInt64, marked: UInt64) {
        // Each byte of the product counts the backslashes up to its own.
        let shifts = marked &* 0x0101_0101_0101_0101
        // Safe: the last store is at an offset of at most 15, within the claimed bytes.
        let target = unsafe claim(16)
        unsafe target.initializeMemory(as: UInt8.self, repeating: 0x5C, count: 16)
        for index in 0..<8 {
            let offset = index &+ Int(shifts >> (8 * index) & 0xFF)
            unsafe target.storeBytes(
                of: UInt8(truncatingIfNeeded: word >> (8 * index)), toByteOffset: offset, as: UInt8.self)
        }
        count &-= 8 &- Int(shifts >> 56)
    }

    @inline(__always) private mutating func writeEscaped(_ byte: UInt8) {
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"): write(0x5C | UInt16(byte) << 8)
        case 0x08: writeRaw("\\b")
        case 0x09: writeRaw("\\t")
        case 0x0A: writeRaw("\\n")
        case 0x0C: writeRaw("\\f")
        case 0x0D: writeRaw("\\r")
        case ..<0x20, 0x7F:
            writeRaw("\\u00")
            write(0x30 + byte >> 4)
            write(byte & 15 + (byte & 15 < 10 ? 0x30 : 0x57))
        default: write(byte)
        }
    }

    /// Nine more bytes must follow the range, and the returned position may lie among them.
    @inline(__always) fileprivate mutating func writeUnquoted(_ text: [UInt8], in range: Range<Int>) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        // Safe: every load begins within the range, and ends within the nine bytes after it.
        return unsafe text.withUnsafeBytes { bytes in
            var position = range.lowerBound
            while position < range.upperBound {
                let word = UInt64(littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self))
                let quotes = ((word ^ (ones &* 0x22)) &- ones) | ((word ^ (ones &* 0x5C)) &- ones)
                let others = word | (word &- ones &* 0x20) | (word &+ ones)
                let plain = ((quotes | others) & (ones &* 0x80)).trailingZeroBitCount / 8
                write(word)
                count &-= 8 &- plain
                position &+= plain
                if plain == 8 { continue }
                let next = unsafe bytes[position &+ 1]
                guard unsafe bytes[position] == 0x5C, next == 0x22 || next == 0x5C else { break }
                write(next)
                position &+= 2
            }
            return position
        }
    }

    @inline(__always) fileprivate mutating func writeBase64(_ value: ArraySlice<UInt8>) {
        let pairs = base64Pairs
        // Safe: a word is loaded only where eight bytes are left, and the table has an entry for every 12 bits.
        unsafe pairs.withUnsafeBufferPointer { pairs in
            @inline(__always) func pair(_ bits: UInt64) -> UInt64 { UInt64(unsafe pairs[Int(bits & 0xFFF)]) }
            unsafe value.withUnsafeBytes { bytes in
                var position = 0
                while position &+ 8 <= bytes.count {
                    let word = UInt64(bigEndian: unsafe bytes.loadUnaligned(fromByteOffset: position, as: UInt64.self))
                    write(pair(word >> 52) | pair(word >> 40) << 16 | pair(word >> 28) << 32 | pair(word >> 16) << 48)
                    position &+= 6
                }
                while position < bytes.count {
                    let length = Swift.min(3, bytes.count - position)
                    var group: UInt64 = 0
                    for offset in 0..<length { group |= UInt64(unsafe bytes[position + offset]) << (16 - 8 * offset) }
                    let last = pair(group)
                    write(UInt16(pair(group >> 12)))
                    write(length > 1 ? UInt8(last & 0xFF) : UInt8(ascii: "="))
                    write(length > 2 ? UInt8(last >> 8) : UInt8(ascii: "="))
                    position += length
                }
            }
        }
    }
}
