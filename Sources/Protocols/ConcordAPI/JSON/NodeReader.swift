import ConcordText

/// Reads a node or a listing in exactly the form that members write, at a fraction of the cost of `JSONDecoder`.
/// Anything else, such as a new member, is left to `JSONDecoder`.
package struct NodeReader {
    package typealias Document = (node: NodeDocument, deletedCount: UInt64?)

    private var scanner: JSONScanner

    /// - Returns: `nil` if the bytes have any other form, valid or not.
    package static func read(_ bytes: [UInt8]) -> Document? {
        guard let scanner = try? JSONScanner(document: bytes) else { return nil }
        var reader = NodeReader(scanner: scanner)
        guard let document = reader.document(), reader.scanner.peek() == nil else { return nil }
        return document
    }

    /// - Returns: `nil` if the bytes have any other form, valid or not.
    package static func read(listing bytes: [UInt8]) -> ListingDocument? {
        guard let scanner = try? JSONScanner(document: bytes) else { return nil }
        var reader = NodeReader(scanner: scanner)
        guard let listing = reader.listing(), reader.scanner.peek() == nil else { return nil }
        return listing
    }

    private mutating func listing() -> ListingDocument? {
        guard take(#"{"path":"#), let path = string(), take(#","revision":"#), let revision = number(),
            take(#","nodes":["#)
        else { return nil }
        var listing = ListingDocument(path: path, revision: revision, nodes: [])
        while !take("]") {
            guard listing.nodes.isEmpty || take(","), let node = document()?.node else { return nil }
            listing.nodes.append(node)
        }
        if take(#","next":"#) {
            guard let next = string() else { return nil }
            listing.next = next
        }
        return take("}") ? listing : nil
    }

    private mutating func document() -> Document? {
        guard take(#"{"path":"#), let path = string(), let value = value(),
            take(#","kind":"#), let kind = string()
        else { return nil }
        var ttl: UInt64?
        if !take(#","revision":"#) {
            guard take(#","ttl_ms":"#), let milliseconds = number(), take(#","revision":"#) else { return nil }
            ttl = milliseconds
        }
        guard let revision = number(),
            take(#","create_revision":"#), let createRevision = number(),
            take(#","version":"#), let version = number(),
            take(#","lease":"#)
        else { return nil }
        var lease: String?
        if !take("null") {
            guard let id = string() else { return nil }
            lease = id
        }
        guard take(#","child_revision":"#), let childRevision = number(),
            take(#","children_count":"#), let childrenCount = number()
        else { return nil }
        var deletedCount: UInt64?
        if take(#","deleted_count":"#) {
            guard let count = number() else { return nil }
            deletedCount = count
        }
        guard take("}") else { return nil }
        let node = NodeDocument(
            path: path, value: value, kind: kind, revision: revision, createRevision: createRevision, version: version,
            lease: lease, childRevision: childRevision, childrenCount: childrenCount, ttlMilliseconds: ttl)
        return (node, deletedCount)
    }

    private mutating func value() -> NodeDocument.Value? {
        if take(#","value_base64":"#) { return (try? scanner.string()).flatMap(Base64.decode).map { .bytes($0) } }
        guard take(#","value":"#) else { return .omitted }
        return take("null") ? NodeDocument.Value.none : (try? scanner.string()).map { .bytes($0) }
    }

    private mutating func take(_ token: StaticString) -> Bool { scanner.take(token) }
    private mutating func number() -> UInt64? { scanner.digits() }

    /// Most strings have no escapes, and need no array of their own.
    private mutating func string() -> String? {
        let start = scanner.position
        guard let range = try? scanner.rawString() else { return nil }
        let raw = scanner.bytes[range]
        guard raw.contains(UInt8(ascii: "\\")) else { return String(decoding: raw, as: UTF8.self) }
        scanner.position = start
        return (try? scanner.string()).map { String(decoding: $0, as: UTF8.self) }
    }
}
