#if os(Linux)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The API representation of a node.
package struct NodeDocument: Equatable, Sendable {
    /// A node's value, distinguishing a missing value from one that the reply omits.
    package enum Value: Equatable, Sendable {
        /// The reply omits values, as for a write or a names-only listing.
        case omitted
        /// The node has no value (a directory).
        case none
        /// An ACL keeps the value from the reader.
        case hidden
        /// Encoded as `"value"` if the bytes are UTF-8, and as `"value_base64"` otherwise.
        case bytes([UInt8])
    }

    /// The absolute path, `/` for the root.
    package var path: String
    package var value: Value
    /// `persistent`, `ephemeral`, `container` or `ttl`.
    package var kind: String
    /// The time after which a childless container or TTL node is removed; `nil` for the other kinds.
    package var ttlMilliseconds: UInt64?
    /// The revision at which the value was last modified.
    package var revision: UInt64
    package var createRevision: UInt64
    /// Starts at 1 and increases with each write.
    package var version: UInt64
    /// The id of the lease that owns an ephemeral node, 16 hexadecimal digits.
    package var lease: String?
    /// The revision of the last creation or removal of a child.
    package var childRevision: UInt64
    package var childrenCount: UInt64

    package init(
        path: String, value: Value = .omitted, kind: String = "persistent", revision: UInt64, createRevision: UInt64,
        version: UInt64, lease: String? = nil, childRevision: UInt64, childrenCount: UInt64 = 0,
        ttlMilliseconds: UInt64? = nil
    ) {
        self.path = path
        self.value = value
        self.kind = kind
        self.ttlMilliseconds = ttlMilliseconds
        self.revision = revision
        self.createRevision = createRevision
        self.version = version
        self.lease = lease
        self.childRevision = childRevision
        self.childrenCount = childrenCount
    }

    /// The value's bytes; `nil` if the node has no value or the reply omits it.
    package var bytes: [UInt8]? {
        guard case .bytes(let bytes) = value else { return nil }
        return bytes
    }

    /// The value as text; `nil` when there is none or it is not UTF-8.
    package var text: String? {
        bytes.flatMap { String(validating: $0, as: UTF8.self) }
    }
}

extension NodeDocument: Codable {
    private enum CodingKeys: String, CodingKey {
        case path, value
        case valueBase64 = "value_base64"
        case valueHidden = "value_hidden"
        case kind, revision
        case ttlMilliseconds = "ttl_ms"
        case createRevision = "create_revision"
        case version, lease
        case childRevision = "child_revision"
        case childrenCount = "children_count"
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        self.init(
            path: try members.decode(String.self, forKey: .path), value: try NodeDocument.value(members),
            kind: try members.decode(String.self, forKey: .kind),
            revision: try members.decode(UInt64.self, forKey: .revision),
            createRevision: try members.decode(UInt64.self, forKey: .createRevision),
            version: try members.decode(UInt64.self, forKey: .version),
            lease: try members.decodeIfPresent(String.self, forKey: .lease),
            childRevision: try members.decode(UInt64.self, forKey: .childRevision),
            childrenCount: try members.decode(UInt64.self, forKey: .childrenCount),
            ttlMilliseconds: try members.decodeIfPresent(UInt64.self, forKey: .ttlMilliseconds))
    }

    private static func value(_ members: KeyedDecodingContainer<CodingKeys>) throws -> Value {
        if let text = try members.decodeIfPresent(String.self, forKey: .value) { return .bytes([UInt8](text.utf8)) }
        if let data = try members.decodeIfPresent(Data.self, forKey: .valueBase64) { return .bytes([UInt8](data)) }
        return members.contains(.value) ? .none : members.contains(.valueHidden) ? .hidden : .omitted
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(path, forKey: .path)
        switch value {
        case .omitted: break
        case .hidden: try members.encode(true, forKey: .valueHidden)
        case .none: try members.encodeNil(forKey: .value)
        case .bytes(let bytes):
            if let text = String(validating: bytes, as: UTF8.self) {
                try members.encode(text, forKey: .value)
            } else {
                try members.encode(Data(bytes), forKey: .valueBase64)
            }
        }
        try members.encode(kind, forKey: .kind)
        try members.encodeIfPresent(ttlMilliseconds, forKey: .ttlMilliseconds)
        try members.encode(revision, forKey: .revision)
        try members.encode(createRevision, forKey: .createRevision)
        try members.encode(version, forKey: .version)
        try members.encode(lease, forKey: .lease)
        try members.encode(childRevision, forKey: .childRevision)
        try members.encode(childrenCount, forKey: .childrenCount)
    }
}
