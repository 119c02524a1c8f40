import ConcordBytes
import Testing

@Suite struct CondensedHashTests {
    private func hash(_ bytes: [UInt8], from start: Int = 0) -> UInt128 {
        var stream = SipHashStream()
        stream.addCondensed(bytes, in: start..<bytes.count)
        return stream.finish()
    }

    /// A second implementation of the format has computed this number.
    @Test func `a condensed value hashes as the format says`() {
        #expect(hash((0..<2110).map { UInt8($0 % 251) }, from: 3) == 0x60E8_5968_6A88_059C_F21F_F63C_CD71_5E40)
    }

    @Test(arguments: [0, 255] as [UInt8])
    func `every flipped bit and every length has a hash of its own`(filler: UInt8) {
        let bytes = [UInt8](repeating: filler, count: 2075)
        var hashes = (0...bytes.count).map { hash(bytes, from: $0) }
        for bit in 0..<bytes.count * 8 {
            var damaged = bytes
            damaged[bit / 8] ^= 1 << UInt8(bit % 8)
            hashes.append(hash(damaged))
        }
        #expect(Set(hashes).count == hashes.count)
    }
}
