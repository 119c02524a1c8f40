#if os(Linux)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What a watch covers.
package enum WatchScopeName: String, Codable, Sendable, CaseIterable {
    case node, children, subtree
}

/// The body of `POST /v1/watch`: several watches on one stream.
package struct WatchListRequest: RequestDocument, Equatable, Sendable {
    package struct Watch: Equatable, Sendable {
        /// A client-chosen id that is echoed in every message for this watch.
        package var id: String
        package var path: String
        package var scope = WatchScopeName.node
        /// The first revision to send. `from`, `after` and `initial` are mutually exclusive.
        package var from: UInt64?
        /// The last revision the client has already seen.
        package var after: UInt64?
        /// Whether to send the current nodes before any changes.
        package var initial = false
        /// How long the stream may be idle before a `progress` message is sent.
        package var progressMilliseconds: UInt64?
        /// Whether to include the nodes' values.
        package var values = true

        package init(id: String, path: String) {
            self.id = id
            self.path = path
        }
    }

    package var watches: [Watch]

    package static var members: [String] { ["watches"] }

    package init(watches: [Watch]) {
        self.watches = watches
    }
}

extension WatchListRequest.Watch: Codable {
    private enum CodingKeys: String, CodingKey {
        case id, path, scope, from, after, initial, progress, values
    }

    package init(from decoder: any Decoder) throws {
        try decoder.refuseMembers { CodingKeys(stringValue: $0) == nil }
        let members = try decoder.container(keyedBy: CodingKeys.self)
        self.init(
            id: try members.decode(String.self, forKey: .id), path: try members.decode(String.self, forKey: .path))
        scope = try members.decodeIfPresent(WatchScopeName.self, forKey: .scope) ?? .node
        from = try members.decodeIfPresent(UInt64.self, forKey: .from)
        after = try members.decodeIfPresent(UInt64.self, forKey: .after)
        initial = try members.decodeIfPresent(Bool.self, forKey: .initial) ?? false
        progressMilliseconds = members.contains(.progress) ? try members.decodeDuration(forKey: .progress) : nil
        values = try members.decodeIfPresent(Bool.self, forKey: .values) ?? true
        guard (from == nil ? 0 : 1) + (after == nil ? 0 : 1) + (initial ? 1 : 0) <= 1 else {
            throw DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath, debugDescription: "from, after and initial exclude each other"))
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(id, forKey: .id)
        try members.encode(path, forKey: .path)
        try members.encode(scope, forKey: .scope)
        try members.encodeIfPresent(from, forKey: .from)
        try members.encodeIfPresent(after, forKey: .after)
        if initial { try members.encode(true, forKey: .initial) }
        if let progressMilliseconds {
            try members.encode(DurationText.text(milliseconds: progressMilliseconds), forKey: .progress)
        }
        if !values { try members.encode(false, forKey: .values) }
    }
}

/// One line of a watch stream.
package struct WatchDocument: Equatable, Sendable {
    package enum Message: Equatable, Sendable {
        /// One node of the initial state, sent before `synced`.
        case initial(NodeDocument)
        /// The initial state is complete as of this revision.
        case synced(revision: UInt64)
        case events(WatchEvents)
        /// All changes up to this revision have been sent.
        case progress(revision: UInt64)
        /// The member has not heard from a leader for a while. The stream stays open.
        case noLeader
        /// The stream ends. `reason` is `compacted`, `diverged`, `forbidden` or `stopping`; `revision` is the last one
        /// fully sent.
        case end(reason: String, revision: UInt64)
        /// A message type from a newer version, which clients ignore.
        case unknown(type: String)
    }

    /// For `POST /v1/watch`, the id of the watch this message belongs to; absent if it applies to all watches.
    package var id: String?
    package var message: Message

    package init(_ message: Message, id: String? = nil) {
        self.message = message
        self.id = id
    }
}

/// The changes made by one revision. Above 1 MiB they are split across several documents.
package struct WatchEvents: Equatable, Sendable {
    package var revision: UInt64
    package var events: [EventDocument]
    /// The part number, starting at 1, if the revision is split across several documents.
    package var part: UInt64?
    /// Whether this is the last document of the revision.
    package var isLast: Bool

    package init(revision: UInt64, events: [EventDocument], part: UInt64? = nil, isLast: Bool = true) {
        self.revision = revision
        self.events = events
        self.part = part
        self.isLast = isLast
    }
}

/// A change to a single node.
package struct EventDocument: Equatable, Sendable {
    /// `put` or `delete`.
    package var type: String
    package var path: String
    /// The new value of a put. Omitted for deletions and for watches without values.
    package var value: NodeDocument.Value
    /// The node's version after a put or before a deletion.
    package var version: UInt64
    package var createRevision: UInt64
    /// The revision of the node's previous change; `nil` for a creation.
    package var previousRevision: UInt64?
    /// 16 hexadecimal digits.
    package var lease: String?
    /// `client`, `lease_expired`, `lease_revoked`, `ttl` or `container`.
    package var cause: String

    package init(
        type: String, path: String, value: NodeDocument.Value, version: UInt64, createRevision: UInt64,
        previousRevision: UInt64?, lease: String? = nil, cause: String = "client"
    ) {
        self.type = type
        self.path = path
        self.value = value
        self.version = version
        self.createRevision = createRevision
        self.previousRevision = previousRevision
        self.lease = lease
        self.cause = cause
    }
}

extension WatchDocument: Codable {
    private enum CodingKeys: String, CodingKey {
        case id, type, node, revision, events, part, last, reason
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        id = try members.decodeIfPresent(String.self, forKey: .id)
        let type = try members.decode(String.self, forKey: .type)
        func revision() throws -> UInt64 { try members.decode(UInt64.self, forKey: .revision) }
        switch type {
        case "initial": message = .initial(try members.decode(NodeDocument.self, forKey: .node))
        case "synced": message = .synced(revision: try revision())
        case "progress": message = .progress(revision: try revision())
        case "no_leader": message = .noLeader
        case "end":
            message = .end(reason: try members.decode(String.self, forKey: .reason), revision: try revision())
        case "events":
            let part = try members.decodeIfPresent(UInt64.self, forKey: .part)
            message = .events(
                WatchEvents(
                    revision: try revision(), events: try members.decode([EventDocument].self, forKey: .events),
                    part: part, isLast: try members.decodeIfPresent(Bool.self, forKey: .last) ?? (part == nil)))
        default: message = .unknown(type: type)
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encodeIfPresent(id, forKey: .id)
        switch message {
        case .initial(let node):
            try members.encode("initial", forKey: .type)
            try members.encode(node, forKey: .node)
        case .synced(let revision):
            try members.encode("synced", forKey: .type)
            try members.encode(revision, forKey: .revision)
        case .progress(let revision):
            try members.encode("progress", forKey: .type)
            try members.encode(revision, forKey: .revision)
        case .noLeader:
            try members.encode("no_leader", forKey: .type)
        case .end(let reason, let revision):
            try members.encode("end", forKey: .type)
            try members.encode(reason, forKey: .reason)
            try members.encode(revision, forKey: .revision)
        case .events(let events):
            try members.encode("events", forKey: .type)
            try members.encode(events.revision, forKey: .revision)
            try members.encode(events.events, forKey: .events)
            if let part = events.part {
                try members.encode(part, forKey: .part)
                try members.encode(events.isLast, forKey: .last)
            }
        case .unknown(let type):
            try members.encode(type, forKey: .type)
        }
    }
}

extension EventDocument: Codable {
    private enum CodingKeys: String, CodingKey {
        case type, path, value, version, lease, cause
        case valueBase64 = "value_base64"
        case valueHidden = "value_hidden"
        case createRevision = "create_revision"
        case previousRevision = "previous_revision"
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        let bytes = try members.decodeValue(text: .value, base64: .valueBase64)
        let missing: NodeDocument.Value = members.contains(.valueHidden) ? .hidden : .omitted
        self.init(
            type: try members.decode(String.self, forKey: .type), path: try members.decode(String.self, forKey: .path),
            value: bytes.map { .bytes($0) } ?? (members.contains(.value) ? .none : missing),
            version: try members.decode(UInt64.self, forKey: .version),
            createRevision: try members.decode(UInt64.self, forKey: .createRevision),
            previousRevision: try members.decodeIfPresent(UInt64.self, forKey: .previousRevision),
            lease: try members.decodeIfPresent(String.self, forKey: .lease),
            cause: try members.decode(String.self, forKey: .cause))
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(type, forKey: .type)
        try members.encode(path, forKey: .path)
        switch value {
        case .omitted: break
        case .hidden: try members.encode(true, forKey: .valueHidden)
        case .none: try members.encodeNil(forKey: .value)
        case .bytes(let bytes): try members.encodeValue(bytes, text: .value, base64: .valueBase64)
        }
        try members.encode(version, forKey: .version)
        try members.encode(createRevision, forKey: .createRevision)
        try members.encode(previousRevision, forKey: .previousRevision)
        try members.encode(lease, forKey: .lease)
        try members.encode(cause, forKey: .cause)
    }
}

extension Decoder {
    /// Rejects unknown fields in a nested object, as `decodeRequest` does at the top level.
    func refuseMembers(where isUnknown: (String) -> Bool) throws {
        for key in try container(keyedBy: AnyMemberName.self).allKeys where isUnknown(key.stringValue) {
            throw DecodingError.dataCorrupted(.init(codingPath: codingPath + [key], debugDescription: "is not known"))
        }
    }
}

private struct AnyMemberName: CodingKey {
    var stringValue: String
    var intValue: Int? { nil }

    init?(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
}
