import ConcordLinux
import Testing

@Suite struct TextFileTests {
    private static let text = "a=é\r\n\r\n"
    private static let wide = ("\u{FEFF}" + text).utf16.map { [UInt8($0 & 255), UInt8($0 >> 8)] }
    private static let readable: [[UInt8]] = [
        Array(text.utf8), Array(("\u{FEFF}" + text).utf8), Array(wide.joined()), wide.flatMap { $0.reversed() },
    ]
    /// Latin-1, UTF-16 without a mark, and UTF-16 that is cut short.
    private static let unreadable: [[UInt8]] = [[0x61, 0xE9], [0x61, 0, 0x62, 0], [0xFF, 0xFE, 0x61]]

    private func outcome(_ bytes: [UInt8], bytesMax: Int = 1024) throws -> String {
        let directory = try ScratchDirectory()
        defer { withExtendedLifetime(directory) {} }
        try Descriptor.appending("\(directory.path)/saved").writeAll(bytes)
        do { return try TextFile.read("\(directory.path)/saved", bytesMax: bytesMax) } catch { return "\(error)" }
    }

    @Test func `a file is read as its byte-order mark says, or refused with its name`() throws {
        for bytes in Self.readable { #expect(try outcome(bytes) == Self.text) }
        for bytes in Self.unreadable { #expect(try outcome(bytes).contains("/saved: the file is not UTF-8 text")) }
    }

    @Test func `a file or a device beyond the limit is refused`() throws {
        #expect(try outcome(Array(repeating: 0x61, count: 1024)).count == 1024)
        #expect(try outcome(Array(repeating: 0x61, count: 1025)).contains("larger than 1 KiB"))
        let failure = #expect(throws: SystemError.self) { try TextFile.read("/dev/zero", bytesMax: 1 << 20) }
        #expect(failure?.text == "the file is larger than 1 MiB")
    }
}
