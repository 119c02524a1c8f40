// Long inputs pass through NH before SipHash, as in UMAC (Black et al. 1999) and VMAC. See docs/formats.md, "Condensed
// values".

extension SipHashStream {
    private static let blockBytes = 1024
    private static let pairBytes = 16

    /// One word for each of a block's, and two more for the second sum, whose key is shifted by a pair.
    private static let condensingKey: [UInt64] = (0..<UInt64(blockBytes / 8 + 2)).map { position in
        var stream = SipHashStream()
        stream.add(position)
        return UInt64(truncatingIfNeeded: stream.finish())
    }

    /// Adds the length of `range`, two sums of 128 bits for each block, and the bytes after the last whole pair of words.
    ///
    /// Two blocks that differ without regard to the key have the same sums with a probability of 2⁻¹²⁸. Two that differ
    /// in a single word never have.
    package mutating func addCondensed(_ bytes: [UInt8], in range: Range<Int>) {
        precondition(range.lowerBound >= 0 && range.upperBound <= bytes.count, "a hash reaches beyond its bytes")
        add(UInt64(range.count))
        let end = range.upperBound - range.count % Self.pairBytes
        for start in stride(from: range.lowerBound, to: end, by: Self.blockBytes) {
            let (first, second) = Self.sums(
                of: bytes, from: start, pairs: min(Self.blockBytes, end - start) / Self.pairBytes)
            add(first)
            add(second)
        }
        add(bytes, from: end, count: range.upperBound - end)
    }

    private static func sums(of bytes: [UInt8], from start: Int, pairs: Int) -> (UInt128, UInt128) {
        // Safe: both buffers outlive the closures, and the caller passes at most a block within its checked range.
        unsafe bytes.withUnsafeBytes { buffer in
            unsafe condensingKey.withUnsafeBufferPointer { key in
                var (first, second) = (UInt128.zero, UInt128.zero)
                for pair in 0..<pairs {
                    let (offset, word) = (start &+ pair &* pairBytes, pair &* 2)
                    let left = UInt64(
                        littleEndian: unsafe buffer.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
                    let right = UInt64(
                        littleEndian: unsafe buffer.loadUnaligned(fromByteOffset: offset &+ 8, as: UInt64.self))
                    second &+= unsafe UInt128(right &+ key[word &+ 3]) &* UInt128(left &+ key[word &+ 2])
                    first &+= unsafe UInt128(right &+ key[word &+ 1]) &* UInt128(left &+ key[word])
                }
                return (first, second)
            }
        }
    }
}
