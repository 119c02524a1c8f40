/// A page of `?children`.
package struct ListingDocument: Codable, Equatable, Sendable {
    /// The path of the parent node.
    package var path: String
    /// The revision that all pages of this listing show.
    package var revision: UInt64
    package var nodes: [NodeDocument]
    /// The cursor of the next page; absent on the last.
    package var next: String?

    package init(path: String, revision: UInt64, nodes: [NodeDocument], next: String? = nil) {
        self.path = path
        self.revision = revision
        self.nodes = nodes
        self.next = next
    }
}

/// The response to `?children&count`.
package struct CountDocument: Codable, Equatable, Sendable {
    package var path: String
    package var revision: UInt64
    package var count: UInt64

    package init(path: String, revision: UInt64, count: UInt64) {
        self.path = path
        self.revision = revision
        self.count = count
    }
}

/// The response to DELETE: the deleted node without its value, and the number of nodes deleted.
package struct DeletionDocument: Codable, Equatable, Sendable {
    package var node: NodeDocument
    package var deletedCount: UInt64

    package init(node: NodeDocument, deletedCount: UInt64) {
        self.node = node
        self.deletedCount = deletedCount
    }

    private enum CodingKeys: String, CodingKey {
        case deletedCount = "deleted_count"
    }

    package init(from decoder: any Decoder) throws {
        node = try NodeDocument(from: decoder)
        deletedCount = try decoder.container(keyedBy: CodingKeys.self).decode(UInt64.self, forKey: .deletedCount)
    }

    package func encode(to encoder: any Encoder) throws {
        try node.encode(to: encoder)
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(deletedCount, forKey: .deletedCount)
    }
}

/// The response to `?recursive&batch` when nodes remain, in which case the client repeats the request.
package struct PartialDeletionDocument: Codable, Equatable, Sendable {
    package var path: String
    package var revision: UInt64
    /// The number of nodes deleted in this revision.
    package var deletedCount: UInt64
    /// Always true.
    package var more: Bool

    package init(path: String, revision: UInt64, deletedCount: UInt64) {
        self.path = path
        self.revision = revision
        self.deletedCount = deletedCount
        self.more = true
    }

    private enum CodingKeys: String, CodingKey {
        case path, revision, more
        case deletedCount = "deleted_count"
    }
}

/// The response to a retried write whose original revision has been compacted. It has the outcome but not the node.
package struct OmittedNodeDocument: Codable, Equatable, Sendable {
    package var path: String
    /// The revision of the write.
    package var revision: UInt64
    /// Always true.
    package var valuesOmitted: Bool
    /// For an increment, the new value.
    package var value: String?
    /// For a deletion, the number of nodes deleted.
    package var deletedCount: UInt64?

    package init(path: String, revision: UInt64, value: String? = nil, deletedCount: UInt64? = nil) {
        self.path = path
        self.revision = revision
        self.valuesOmitted = true
        self.value = value
        self.deletedCount = deletedCount
    }

    private enum CodingKeys: String, CodingKey {
        case path, revision, value
        case valuesOmitted = "values_omitted"
        case deletedCount = "deleted_count"
    }
}

/// A page of `?history`, newest change first.
package struct HistoryDocument: Decodable, Equatable, Sendable {
    package struct Entry: Decodable, Equatable, Sendable {
        package var event: EventDocument
        package var revision: UInt64
        /// Milliseconds since 1970 on the member that received the write.
        package var timeMilliseconds: UInt64

        private enum CodingKeys: String, CodingKey {
            case revision
            case timeMilliseconds = "time_ms"
        }

        package init(from decoder: any Decoder) throws {
            event = try EventDocument(from: decoder)
            let members = try decoder.container(keyedBy: CodingKeys.self)
            revision = try members.decode(UInt64.self, forKey: .revision)
            timeMilliseconds = try members.decode(UInt64.self, forKey: .timeMilliseconds)
        }
    }

    package var events: [Entry]
    /// Changes before this revision have been compacted.
    package var oldestRevision: UInt64
    /// With `time_ms`, the revision that was current then.
    package var revisionAtTime: UInt64?
    package var next: String?

    private enum CodingKeys: String, CodingKey {
        case events, next
        case oldestRevision = "oldest_revision"
        case revisionAtTime = "revision_at_time"
    }
}
