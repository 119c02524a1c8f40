import ConcordAPI
import ConcordBytes
import ConcordModel
import ConcordReplica
import Foundation
import Testing

@Suite struct ListTests {
    private let api = EndpointFixture()

    private func query(_ line: String) -> ListQuery? {
        guard case .list(let query) = api.ask(line)?.query else { return nil }
        return query
    }

    private func next(_ line: String, after path: String) throws -> String {
        let nodes = [EndpointFixture.node(path)]
        let page = ListPage(revision: Revision(60), childRevision: Revision(9), nodes: nodes, count: 1, hasMore: true)
        let answer = try #require(api.answer(line, when: .answer(.page(page))))
        return try #require(JSONDocument.decodeReply(ListingDocument.self, from: answer.body)?.next)
    }

    @Test func `by default a page has 1000 nodes or 4 MiB`() throws {
        let names = try #require(query("GET /v1/kv/a?children"))
        #expect(names.nodesMax == 1000 && names.bytesMax == 4 << 20)
    }

    /// Consecutive pages may be served by different builds, so the format must be stable. The expected cursor was
    /// computed by a separate program from docs/formats.md.
    @Test func `a cursor is encoded and decoded in format version 1`() throws {
        let golden = "ATwAAAAAAAAAL2KXiGv45dc4unqmesEycgPM"
        #expect(try next("GET /v1/kv/a?children", after: "/a/b") == golden)
        #expect(query("GET /v1/kv/a?children&next=\(golden)")?.after == key("/a/b"))
        #expect(query("GET /v1/kv/a?children&next=\(golden)")?.at == Revision(60))
    }

    @Test func `the limit may change from page to page`() throws {
        let cursor = try next("GET /v1/kv/a?children&limit=3", after: "/a/b")
        #expect(query("GET /v1/kv/a?children&limit=5&next=\(cursor)")?.nodesMax == 5)
    }

    @Test func `a modified cursor is refused`() throws {
        let cursor = try next("GET /v1/kv/a?children", after: "/a/b")
        let bytes = try #require(Base64URL.decode([UInt8](cursor.utf8)[...]))
        for index in bytes.indices {
            for bit in 0..<8 {
                var forged = bytes
                forged[index] ^= 1 << UInt8(bit)
                let text = String(decoding: Base64URL.encode(forged), as: UTF8.self)
                #expect(api.answer("GET /v1/kv/a?children&next=\(text)")?.status == 400, "bit \(bit) of byte \(index)")
            }
            let cut = String(decoding: Base64URL.encode([UInt8](bytes[..<index])), as: UTF8.self)
            #expect(api.answer("GET /v1/kv/a?children&next=\(cut)")?.status == 400, "cut to \(index)")
        }
        for text in ["", "x", "AAAA", cursor + "A", "A" + cursor, "%00", cursor.uppercased(), cursor + "="]
        where text != cursor {
            #expect(api.answer("GET /v1/kv/a?children&next=\(text)")?.status == 400, "\(text)")
        }
    }
}
