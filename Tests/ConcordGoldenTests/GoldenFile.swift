import ConcordBytes
import ConcordState
import Foundation
import Testing

/// A golden file, `Tests/Golden/*.hex`. Existing examples never change, because members have already written these
/// bytes. Each example is a `= NAME` line followed by lines of hexadecimal digits. Spaces are ignored, and lines that
/// start with `#` are comments.
struct GoldenFile {
    struct Example: Equatable {
        var name: String
        var bytes: [UInt8]
    }

    let name: String
    let examples: [Example]

    static let directory = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().appendingPathComponent("Golden")

    init(_ name: String) throws {
        let url = GoldenFile.directory.appendingPathComponent("\(name).hex")
        let text = try String(contentsOf: url, encoding: .utf8)
        self.name = name
        examples = try GoldenFile.parse(text)
    }

    /// Returns the sorted names of all golden files.
    static func names() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory.path)
            .filter { $0.hasSuffix(".hex") }.map { String($0.dropLast(4)) }.sorted()
    }

    struct Malformed: Error {
        var line: String
    }

    static func parse(_ text: String) throws -> [Example] {
        var examples: [Example] = []
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            if line.hasPrefix("= ") {
                examples.append(Example(name: String(line.dropFirst(2)), bytes: []))
                continue
            }
            let digits = line.utf8.filter { $0 != UInt8(ascii: " ") }.map { digit -> UInt8? in
                switch digit {
                case 0x30...0x39: digit - 0x30
                case 0x61...0x66: digit - 0x61 + 10
                default: nil
                }
            }
            guard !examples.isEmpty, digits.count % 2 == 0, !digits.contains(nil) else {
                throw Malformed(line: String(line))
            }
            for place in stride(from: 0, to: digits.count, by: 2) {
                examples[examples.count - 1].bytes.append((digits[place] ?? 0) << 4 | (digits[place + 1] ?? 0))
            }
        }
        return examples
    }

    /// Checks the current encoder and decoder against this file.
    /// - Parameters:
    ///   - values: the name and expected value of each example, in file order.
    ///   - write: the encoder; `nil` for a version that is still read but no longer written.
    func verify<Value: Equatable>(
        _ values: [(name: String, value: Value)], write: ((Value) -> [UInt8])?, read: ([UInt8]) throws -> Value
    ) throws {
        #expect(examples.map(\.name) == values.map(\.name), "Tests/Golden/\(name).hex and the values differ in names")
        for (name, value) in values {
            if let write {
                let now = hexadecimal(write(value))
                let golden = examples.first { $0.name == name }.map { hexadecimal($0.bytes) }
                #expect(now == golden, "\(self.name): the encoding of '\(name)' differs from the golden bytes")
            }
        }
        for (example, (_, value)) in zip(examples, values) {
            #expect(try read(example.bytes) == value, "\(name): '\(example.name)' decodes to a different value")
        }
    }
}

extension GoldenFile {
    /// Checks a file that holds one state image.
    func verify(imageOf state: StateMachine, named name: String) throws {
        var (writer, image) = (StateImageWriter(state), [UInt8]())
        while let piece = writer.next(bytes: 1 << 20) { image += piece }
        try verify([(name, state.stateHash)], write: { _ in image }) { bytes in
            var reader = StateImageReader()
            try reader.read(bytes)
            return try reader.finish().stateHash
        }
    }
}

func hexadecimal(_ bytes: [UInt8]) -> String {
    bytes.map { byte in
        let digits = String(byte, radix: 16)
        return digits.count == 1 ? "0" + digits : digits
    }.joined()
}

func encoded(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
    var writer = ByteWriter()
    body(&writer)
    return writer.bytes
}

func decoded<Value>(_ bytes: [UInt8], _ body: (inout ByteReader) throws(ByteError) -> Value) throws(ByteError) -> Value
{
    var reader = ByteReader(bytes)
    let value = try body(&reader)
    try reader.finish()
    return value
}

/// Returns the kind bytes that a decoder recognizes. Unknown kinds throw `.invalid`, whereas known kinds succeed or
/// fail only because the body is missing.
func knownKinds(_ decode: (UInt8) throws(ByteError) -> Void) -> Set<UInt8> {
    var known: Set<UInt8> = []
    for kind in UInt8.min...UInt8.max {
        do throws(ByteError) {
            try decode(kind)
            known.insert(kind)
        } catch {
            if error != .invalid { known.insert(kind) }
        }
    }
    return known
}

@Suite struct GoldenFileTests {
    /// A golden file protects nothing unless a test reads it.
    @Test func `every golden file is covered by a test`() throws {
        let covered = [
            "access-image", "calendar-image", "capacity-image", "commands", "consensus", "consul-image", "entries",
            "etcd-image",
            "handshake",
            "health-image", "lease-image", "login-image", "machine-image", "machine-owners-image", "members-image",
            "moves-image",
            "operations",
            "peer-messages", "revocation-image",
            "schedule-image",
            "shares-image", "sightings-image", "state-image",
            "topics-image",
            "zookeeper-image",
        ]
        #expect(try GoldenFile.names() == covered)
    }

    @Test func `golden files are parsed and malformed lines are refused`() throws {
        let examples = try GoldenFile.parse("# a\n= one\n01 ff\n0a\n= none\n")
        #expect(examples == [.init(name: "one", bytes: [1, 255, 10]), .init(name: "none", bytes: [])])
        for wrong in ["01", "= a\n1", "= a\n0g", "= a\nAB"] {
            #expect(throws: GoldenFile.Malformed.self) { try GoldenFile.parse(wrong) }
        }
    }

    @Test func `knownKinds returns the kinds that a decoder does not reject as invalid`() {
        let kinds = knownKinds { kind throws(ByteError) in
            if kind == 3 { return }
            throw kind == 7 ? .truncated : .invalid
        }
        #expect(kinds == [3, 7])
    }
}
