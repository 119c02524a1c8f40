package import ConcordModel

/// The body of `PUT /v1/topics/{name}`. A limit that is left out gets its default.
package struct RetentionRequest: RequestDocument, Equatable, Sendable {
    package struct Limits: Codable, Equatable, Sendable {
        package var messages: UInt64?
        package var bytes: UInt64?
        /// A duration, such as `1h`.
        package var age: String?
    }

    package var retain: Limits

    package static var members: [String] { ["retain"] }

    package init(messages: UInt64?, bytes: UInt64?, ageMilliseconds: UInt64?) {
        retain = Limits(messages: messages, bytes: bytes, age: ageMilliseconds.map(DurationText.text))
    }
}

extension RetentionRequest.Limits {
    private enum CodingKeys: String, CodingKey {
        case messages, bytes, age
    }

    package init(from decoder: any Decoder) throws {
        try decoder.refuseMembers { CodingKeys(stringValue: $0) == nil }
        let members = try decoder.container(keyedBy: CodingKeys.self)
        messages = try members.decodeIfPresent(UInt64.self, forKey: .messages)
        bytes = try members.decodeIfPresent(UInt64.self, forKey: .bytes)
        age = try members.decodeIfPresent(String.self, forKey: .age)
    }
}

/// The response to `POST /v1/topics/{name}`.
package struct PublishDocument: Codable, Equatable, Sendable {
    package var offset: UInt64
    package var revision: UInt64
}

/// A page of `GET /v1/topics`.
package struct TopicListDocument: Codable, Equatable, Sendable {
    package struct Retention: Codable, Equatable, Sendable {
        package var messages: UInt64
        package var bytes: UInt64
        package var ageMilliseconds: UInt64?

        private enum CodingKeys: String, CodingKey {
            case messages, bytes
            case ageMilliseconds = "age_ms"
        }
    }

    package struct Entry: Codable, Equatable, Sendable {
        package var name: String
        package var firstOffset: UInt64
        package var nextOffset: UInt64
        package var messages: UInt64
        package var bytes: UInt64
        package var retain: Retention

        private enum CodingKeys: String, CodingKey {
            case name, messages, bytes, retain
            case firstOffset = "first_offset"
            case nextOffset = "next_offset"
        }
    }

    package var revision: UInt64
    package var topics: [Entry]
    package var next: String?

    package init(_ views: [TopicView], revision: UInt64, next: String?) {
        self.revision = revision
        self.next = next
        topics = views.map { view in
            let policy = view.retention
            return Entry(
                name: String(decoding: view.topic.bytes.dropFirst(), as: UTF8.self), firstOffset: view.firstOffset,
                nextOffset: view.nextOffset, messages: view.messagesCount, bytes: view.bytes,
                retain: Retention(
                    messages: policy.messages, bytes: policy.bytes, ageMilliseconds: policy.ageMilliseconds))
        }
    }
}

/// One line of `GET /v1/topics/{name}`.
package enum TopicLine: Decodable, Equatable, Sendable {
    case message(offset: UInt64, revision: UInt64, value: [UInt8])
    /// Everything before the offset `next` has been sent. `hasMore` is set at the end of a page that was cut short.
    case progress(next: UInt64, hasMore: Bool)
    case noLeader
    case end(reason: String)
    /// A type from a newer version, which clients ignore.
    case unknown

    private enum CodingKeys: String, CodingKey {
        case type, offset, revision, value, next, more, reason
        case valueBase64 = "value_base64"
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        switch try members.decode(String.self, forKey: .type) {
        case "message":
            self = .message(
                offset: try members.decode(UInt64.self, forKey: .offset),
                revision: try members.decode(UInt64.self, forKey: .revision),
                value: try members.decodeValue(text: .value, base64: .valueBase64) ?? [])
        case "progress":
            self = .progress(
                next: try members.decode(UInt64.self, forKey: .next),
                hasMore: try members.decodeIfPresent(Bool.self, forKey: .more) ?? false)
        case "no_leader": self = .noLeader
        case "end": self = .end(reason: try members.decode(String.self, forKey: .reason))
        default: self = .unknown
        }
    }
}
