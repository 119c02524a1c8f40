import ConcordClient
import Foundation
import Testing

@Suite struct TextInputTests {
    private static let text = "a=é\r\n\r\n"
    private static let wide = ("\u{FEFF}" + text).utf16.map { [UInt8($0 & 255), UInt8($0 >> 8)] }
    private static let readable: [[UInt8]] = [
        Array(text.utf8), Array(("\u{FEFF}" + text).utf8), Array(wide.joined()), wide.flatMap { $0.reversed() },
    ]
    /// Latin-1, UTF-16 without a mark, and UTF-16 that is cut short.
    private static let unreadable: [[UInt8]] = [[0x61, 0xE9], [0x61, 0, 0x62, 0], [0xFF, 0xFE, 0x61]]

    private func outcome(_ bytes: [UInt8]) throws -> String {
        let file = FileManager.default.temporaryDirectory.appendingPathComponent(UUID().uuidString)
        try Data(bytes).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        do { return try TextInput.read(file.path, bytesMax: 64) } catch { return error.reason }
    }

    @Test func `a file is read as its byte-order mark says, or refused`() throws {
        for bytes in Self.readable { #expect(try outcome(bytes) == Self.text) }
        for bytes in Self.unreadable { #expect(try outcome(bytes).contains("not UTF-8 text")) }
        #expect(try outcome(Array(repeating: 0x61, count: 65)) == "is too large")
    }

    @Test func `a stream is UTF-8, with or without a mark`() {
        #expect(Self.readable.map { try? TextInput.text(ofStream: $0) } == [Self.text, Self.text, nil, nil])
    }
}
