import ConcordBytes
import Testing

@Suite struct BytesMatchingTests {
    private let bytes = [UInt8]("Content-Length: 12".utf8)

    @Test(arguments: 0...17) func `every byte of a secret counts`(count: Int) {
        let (range, secret) = (1..<1 + count, Array(bytes[1..<1 + count]))
        #expect(bytes.matches(secret: secret, in: range) && !bytes.matches(secret: secret + [0], in: range))
        for position in secret.indices {
            var other = secret
            other[position] ^= 0x80
            #expect(!bytes.matches(secret: other, in: range))
        }
    }

    @Test func `a range matches only the exact text`() {
        #expect(bytes.matches("Content", in: 0..<7))
        #expect(!bytes.matches("content", in: 0..<7))
        #expect(!bytes.matches("Content", in: 0..<6))
        #expect(!bytes.matches("Content", in: 0..<8))
        #expect(bytes.matches("12", in: 16..<18))
        #expect(bytes.matches("", in: 5..<5))
    }

    @Test func `an out-of-bounds range matches nothing`() {
        #expect(!bytes.matches("12", in: 17..<19))
        #expect(!bytes.matches("Co", in: -1..<1))
        #expect(!bytes.matchesIgnoringCase("12", in: 17..<19))
        #expect(!bytes.matchesIgnoringCase("co", in: -1..<1))
        #expect(!bytes.matches("", in: 19..<19))
    }

    @Test func `letters of either case match lower-case text`() {
        #expect(bytes.matchesIgnoringCase("content-length", in: 0..<14))
        #expect(!bytes.matchesIgnoringCase("content_length", in: 0..<14))
        #expect(!bytes.matchesIgnoringCase("content-lengt", in: 0..<14))
        // These pairs differ only in the case bit, but they are not letters.
        #expect(![UInt8("@".utf8.first ?? 0)].matchesIgnoringCase("`", in: 0..<1))
        #expect(![UInt8("[".utf8.first ?? 0)].matchesIgnoringCase("{", in: 0..<1))
    }

    @Test func `a slice is compared from its own start index`() {
        let slice = bytes[8..<14]
        #expect(slice.equals("Length"))
        #expect(!slice.equals("Length:"))
        #expect(!slice.equals("Lengt"))
        #expect(slice.starts(with: "Len"))
        #expect(slice.starts(with: ""))
        #expect(!slice.starts(with: "Length:"))
        #expect(!slice.starts(with: "len"))
    }

    @Test func `ASCII case and digit conversions are correct for every byte`() {
        for byte in UInt8.min...UInt8.max {
            let isUpper = (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte)
            #expect(byte.asciiLowercased == (isUpper ? byte + 32 : byte))
            #expect(byte.isASCIIDigit == (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte))
            let character = Character(UnicodeScalar(byte))
            let isHexadecimal = byte < 0x80 && character.isHexDigit
            #expect(byte.hexadecimalValue.map(Int.init) == (isHexadecimal ? character.hexDigitValue : nil))
        }
    }
}
