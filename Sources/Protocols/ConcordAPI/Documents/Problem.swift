/// An error document (RFC 9457, `application/problem+json`).
package struct Problem: Error, Equatable, Sendable {
    /// The machine-readable error code: a raw value of `ErrorCode`, or a code from a newer version.
    package var word: String
    /// The HTTP status.
    package var status: Int
    /// A human-readable explanation of the error and how to fix it.
    package var detail: String
    /// Whether the same request may succeed when it is sent again.
    package var retryable: Bool
    /// How long to wait before retrying.
    package var retryAfterMilliseconds: UInt64?
    /// Whether the request may have taken effect or may still do so.
    package var outcomeUnknown: Bool
    /// The path that the error refers to.
    package var path: String?
    /// For a failed condition, the node's revision. For `compacted`, the oldest retained revision.
    package var revision: UInt64?
    /// The index of the failed operation within a transaction.
    package var index: Int?
    /// For a topic that cannot be read from the requested offset, the nearest offset that can.
    package var offset: UInt64?
    /// The current node, if a condition failed.
    package var node: NodeDocument?
    /// Whether this is a replayed error whose node, present in the original reply, is no longer retained.
    package var valuesOmitted = false

    /// Creates an error. `status` and `retryable` default to the values for `code`.
    package init(
        _ code: ErrorCode, _ detail: String, status: Int? = nil, retryable: Bool? = nil,
        retryAfterMilliseconds: UInt64? = nil, outcomeUnknown: Bool = false, path: String? = nil,
        revision: UInt64? = nil, index: Int? = nil, node: NodeDocument? = nil
    ) {
        self.word = code.rawValue
        self.status = status ?? code.status
        self.detail = detail
        self.retryable = retryable ?? code.isRetryable
        self.retryAfterMilliseconds = retryAfterMilliseconds
        self.outcomeUnknown = outcomeUnknown
        self.path = path
        self.revision = revision
        self.index = index
        self.node = node
    }

    /// The parsed error code; `nil` if it comes from a newer version.
    package var code: ErrorCode? { ErrorCode(rawValue: word) }
}

extension Problem: Codable {
    private enum CodingKeys: String, CodingKey {
        case type, title, status, detail, code, retryable
        case retryAfterMilliseconds = "retry_after_ms"
        case outcome, path, revision, index, offset, node
        case valuesOmitted = "values_omitted"
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        self.init(
            .internal, try members.decodeIfPresent(String.self, forKey: .detail) ?? "",
            status: try members.decode(Int.self, forKey: .status),
            retryable: try members.decode(Bool.self, forKey: .retryable),
            retryAfterMilliseconds: try members.decodeIfPresent(UInt64.self, forKey: .retryAfterMilliseconds),
            outcomeUnknown: try members.decodeIfPresent(String.self, forKey: .outcome) == "unknown",
            path: try members.decodeIfPresent(String.self, forKey: .path),
            revision: try members.decodeIfPresent(UInt64.self, forKey: .revision),
            index: try members.decodeIfPresent(Int.self, forKey: .index),
            node: try members.decodeIfPresent(NodeDocument.self, forKey: .node))
        word = try members.decode(String.self, forKey: .code)
        offset = try members.decodeIfPresent(UInt64.self, forKey: .offset)
        valuesOmitted = try members.decodeIfPresent(Bool.self, forKey: .valuesOmitted) ?? false
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode("urn:concord:error:\(word)", forKey: .type)
        try members.encodeIfPresent(code?.title, forKey: .title)
        try members.encode(status, forKey: .status)
        try members.encode(detail, forKey: .detail)
        try members.encode(word, forKey: .code)
        try members.encode(retryable, forKey: .retryable)
        try members.encodeIfPresent(retryAfterMilliseconds, forKey: .retryAfterMilliseconds)
        if outcomeUnknown { try members.encode("unknown", forKey: .outcome) }
        try members.encodeIfPresent(path, forKey: .path)
        try members.encodeIfPresent(revision, forKey: .revision)
        try members.encodeIfPresent(index, forKey: .index)
        try members.encodeIfPresent(offset, forKey: .offset)
        try members.encodeIfPresent(node, forKey: .node)
        if valuesOmitted { try members.encode(true, forKey: .valuesOmitted) }
    }
}

extension Problem {
    /// Tells this overload from a member's own. Clients compare it with the text of released members, so it is fixed.
    package static let fullRetryTableDetail = "the table of clients and idempotency keys is full; send it again later"
}
