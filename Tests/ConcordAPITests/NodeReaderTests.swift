import ConcordAPI
import ConcordBytes
import ConcordModel
import Foundation
import Testing

@Suite struct NodeReaderTests {
    private struct Deletion: Decodable {
        var count: UInt64?

        private enum CodingKeys: String, CodingKey {
            case count = "deleted_count"
        }
    }

    private static let pieces = ["a", "/", " ", "\"", "\\", "\n", "\r", "\t", "é", "😀", "\u{FEFF}", "null", "}"]
    private static let damage = [UInt8]("\"\\{}[],: \n019-+.eEunt".utf8) + [0, 0x1F, 0x7F, 0x80, 0xC0, 0xED, 0xFF]

    /// Returns a document as a member writes it.
    private func document(_ random: inout SeededRandom) -> [UInt8] {
        func number() -> UInt64 { random.next() >> (1 + random.below(64)) }
        let text = (0..<random.below(6)).compactMap { _ in Self.pieces.randomElement(using: &random) }.joined()
        let isLeased = random.chance(percent: 30)
        let node = Node(
            key: .root,
            value: random.chance(percent: 10) ? nil : text.utf8 + (random.chance(percent: 20) ? [0xFF] : []),
            kind: isLeased ? .ephemeral : .persistent, createRevision: Revision(number()),
            modifyRevision: Revision(number()), version: number(),
            lease: isLeased ? LeaseID(number() | 1) : nil, childRevision: Revision(number()),
            childVersion: 0, childrenCount: number())
        var writer = ByteWriter()
        switch random.below(5) {
        case 0: writer.writeDeletionDocument(node, deletedCount: number())
        case 1: writer.writeCounterDocument(node, number: -Int64(number()))
        case let form: writer.writeNodeDocument(node, withValue: form > 2)
        }
        return writer.bytes
    }

    private func listing(_ random: inout SeededRandom) -> [UInt8] {
        let nodes = (0..<random.below(3)).map { _ in document(&random) }.joined(separator: ",".utf8)
        let end = random.chance(percent: 50) ? "]}" : #"],"next":"AQ"}"#
        return Array(#"{"path":"/a\"b","revision":7,"nodes":["#.utf8) + nodes + end.utf8
    }

    /// - Returns: `nil` if the reader declines the bytes.
    private func agrees(_ bytes: [UInt8]) throws -> Bool? {
        if let listing = NodeReader.read(listing: bytes) {
            return try listing == JSONDecoder().decode(ListingDocument.self, from: Data(bytes))
        }
        guard let read = NodeReader.read(bytes) else { return nil }
        return try read.node == JSONDecoder().decode(NodeDocument.self, from: Data(bytes))
            && read.deletedCount == JSONDecoder().decode(Deletion.self, from: Data(bytes)).count
    }

    @Test func `the reader accepts what members write and never differs from JSONDecoder`() throws {
        var random = SeededRandom(seed: 1)
        var wrong: [[UInt8]] = []
        for _ in 0..<1000 {
            let whole = random.chance(percent: 30) ? listing(&random) : document(&random)
            if try agrees(whole) != true { wrong.append(whole) }
            for _ in 0..<30 {
                var bytes = whole
                let start = Int.random(in: 0...bytes.count, using: &random)
                let end = random.chance(percent: 10) ? bytes.count : min(bytes.count, start + Int(random.below(3)))
                let inserted = (0..<random.below(3)).compactMap { _ in Self.damage.randomElement(using: &random) }
                bytes.replaceSubrange(start..<end, with: inserted)
                if try agrees(bytes) == false { wrong.append(bytes) }
            }
        }
        let first = wrong.first.map { String(decoding: $0, as: UTF8.self) }
        #expect(first == nil)
    }
}
