import ConcordText
import Testing

@Suite struct JSONScannerTests {
    @Test func `a string is read with its escapes resolved, or as it is written`() throws {
        let written = #"a long é\n\"\u00e9\uD83D\uDE00\\"#
        let bytes = Array(" \"\(written)\" ".utf8)
        var (first, second) = (JSONScanner(bytes), JSONScanner(bytes))
        #expect(try first.string() == Array("a long é\n\"é😀\\".utf8))
        #expect(try Array(bytes[second.rawString()]) == Array(written.utf8))
        #expect(first.peek() == nil && second.peek() == nil)
    }

    @Test func `a trusted value is skipped whole, and one that is cut short is an error`() throws {
        let value = Array(#"{"a]":["}\"",-1.5,null],"b":{}}"#.utf8)
        var scanner = JSONScanner(value + ",1".utf8)
        #expect(try scanner.skipTrustedValue() == 0..<value.count)
        for count in value.indices {
            var cut = JSONScanner(Array(value[..<count]))
            #expect((try? cut.skipTrustedValue()) == nil)
        }
    }

    @Test func `the strict check names the members of the document and of one list`() throws {
        let bytes = Array(#"{"\u0061":{"l":[{"x":1}]},"l":[{"b":{"y":1}},[{"z":1}],{"c":1}],"m":[{"w":1}]}"#.utf8)
        let names = try StrictJSON.memberNames(of: bytes, list: "l")
        #expect(names?.own == [[0x61], [0x6C], [0x6D]] && names?.inList == [[0x62], [0x63]])
        #expect(try StrictJSON.memberNames(of: Array("[{}]".utf8)) == nil)
    }
}
