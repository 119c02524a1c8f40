import ConcordAPI
import ConcordBytes
import ConcordText
import Foundation
import Testing

@Suite struct TextEncodingTests {
    @Test func `Base64 of every length is Foundation's`() {
        var random = SeededRandom(seed: 1)
        for count in 0..<70 {
            let bytes = (0..<count + 3).map { _ in UInt8(random.below(256)) }.dropFirst(3)
            var writer = ByteWriter()
            writer.writeBase64(bytes)
            #expect(writer.bytes == [UInt8](Data(bytes).base64EncodedData()))
        }
    }

    @Test func `a string with escapes at any place comes back from both readers`() throws {
        var random = SeededRandom(seed: 2)
        let letters = ["a", "b", " ", "!", "\"", "\\", "\n", "\u{0}", "\u{1F}", "\u{7F}", "ä", "€", "😀"]
        for count in Array(0..<40) + [2040, 2048, 2056, 9000] {
            let rarity = 1 + random.below(12)
            let text = (0..<count).map { _ in letters[random.below(rarity) == 0 ? Int(random.below(13)) : 0] }.joined()
            var writer = ByteWriter()
            writer.writeJSONStringLossy(Array(text.utf8))
            #expect(try JSONDecoder().decode(String.self, from: Data(writer.bytes)) == text)
            #expect(TrustedJSON(writer.bytes).string == Array(text.utf8))
        }
    }

    @Test func `a text full of quotation marks is escaped, and read back, as by Foundation`() throws {
        var random = SeededRandom(seed: 3)
        for count in Array(0..<40) + [250, 256, 270, 5000] {
            let text = (0..<count).map { _ in ["\"", "\\", "#", "]", "!", "a"][Int(random.below(6))] }.joined()
            var writer = ByteWriter()
            writer.writeJSONStringLossy(Array(text.utf8))
            #expect(try writer.bytes == [UInt8](JSONEncoder().encode(text)))
            var scanner = JSONScanner(writer.bytes + #","and a text after it""#.utf8)
            #expect(try scanner.string() == Array(text.utf8) && scanner.position == writer.count)
        }
    }

    @Test func `a stored document is read where it lies`() {
        let json = TrustedJSON(#"{"a":1,"list":["x",{"a":"}"},-2.5e3,null],"b\"":{},"a":65536}"#)
        func member(_ name: String) -> TrustedJSON { json[Array(name.utf8)] }
        #expect(member("a").integer() == 65_536 as UInt32 && (member("a").integer() as UInt16?) == nil)
        let elements = member("list").elements.map { String(decoding: $0.text, as: UTF8.self) }
        #expect(elements == [#""x""#, #"{"a":"}"}"#, "-2.5e3", "null"])
        #expect(member("b\"").isEmpty && !member("b\"").isNull && member("b").isNull)
    }

    @Test func `a document that is cut short lacks members, and traps nowhere`() {
        let whole = Array(#"{"list":["x",{"a":"\u00e4"},12],"last":true}"#.utf8)
        for count in 0..<whole.count {
            let json = TrustedJSON(Array(whole.prefix(count)))
            #expect(json[Array("last".utf8)].isNull && json.string == nil && json.elements.isEmpty)
            #expect([0, 3].contains(json[Array("list".utf8)].elements.count))
        }
    }
}
