import ConcordBytes
import Testing

/// The scans that read eight bytes at a time agree with their definitions, for every byte at every position of a word.
@Suite struct BytesScanningTests {
    private static let usual = Set("abcdefghijklmnopqrstuvwxyz0123456789-./:".utf8)

    @Test(arguments: [1, 7, 8, 9, 16, 19]) func `a scan stops at the first special byte`(count: Int) {
        var wrong: [[UInt8]] = []
        for (position, byte) in (0..<count).flatMap({ position in (UInt8.min...UInt8.max).map { (position, $0) } }) {
            // The bytes around the range are special to every scan, and so is its last one in every other case.
            var bytes = [0] + [UInt8](repeating: UInt8(ascii: "z"), count: count) + [0]
            if position % 2 == 0 { bytes[count] = 0x1F }
            bytes[1 + position] = byte
            let range = 1..<1 + count
            func first(_ isSpecial: (UInt8) -> Bool) -> Int { bytes[range].firstIndex(where: isSpecial) ?? 1 + count }
            let found = [
                bytes.firstControl(in: range), bytes.firstUnquotable(in: range), bytes.firstUnusual(in: range),
                bytes.firstUnusualOrSlash(in: range),
            ]
            let expected = [
                first { $0 < 0x20 || $0 == 0x7F }, first { $0 < 0x20 || $0 >= 0x7F || $0 == 0x22 || $0 == 0x5C },
                first { !Self.usual.contains($0) }, first { !Self.usual.contains($0) || $0 == 0x2F },
            ]
            if found != expected { wrong.append(bytes) }
        }
        #expect(wrong.first == nil)
    }

    @Test(arguments: [0, 7, 8, 13, 254]) func `only the capital letters of the range become lower case`(count: Int) {
        for shift in UInt8.min...UInt8.max {
            var bytes = (UInt8.min...UInt8.max).map { $0 &+ shift }
            let expected = bytes.enumerated().map {
                (1..<1 + count).contains($0) && (65...90).contains($1) ? $1 + 32 : $1
            }
            bytes.lowercase(1..<1 + count)
            #expect(bytes == expected)
        }
    }
}
