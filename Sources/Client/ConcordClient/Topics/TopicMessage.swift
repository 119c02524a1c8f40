import ConcordAPI

/// A message of a topic.
public struct TopicMessage: Hashable, Sendable {
    /// The message's position in its topic. To resume after it, start at `.offset(offset + 1)`.
    public let offset: UInt64
    /// The revision at which the message was published, which orders it relative to all other writes.
    public let revision: UInt64
    /// The published bytes.
    public let value: ConcordValue
}

/// Where to start reading a topic.
public enum TopicStart: Hashable, Sendable {
    /// At the oldest retained message.
    case oldest
    /// At the first message published after a member has accepted the subscription.
    case next
    /// At exactly this offset.
    case offset(UInt64)

    var text: String {
        switch self {
        case .oldest: "oldest"
        case .next: "next"
        case .offset(let offset): "\(offset)"
        }
    }
}

/// Messages with consecutive offsets.
public struct MessagePage: Hashable, Sendable {
    /// The messages, oldest first.
    public let messages: [TopicMessage]
    /// The offset at which to continue.
    public let nextOffset: UInt64
    /// Whether the page ended before the topic did.
    public let hasMore: Bool
}

/// How much a topic keeps. The oldest messages are evicted once any limit is exceeded.
public struct TopicRetention: Hashable, Sendable {
    /// The number of messages, up to 100,000.
    public var messages: UInt64
    /// The total size of the messages, up to 256 MiB.
    public var bytes: UInt64
    /// The maximum age, from a second to a year; `nil` for no limit.
    public var age: Duration?

    /// Creates limits. The defaults are those of a new topic.
    public init(messages: UInt64 = 10_000, bytes: UInt64 = 16 << 20, age: Duration? = nil) {
        self.messages = messages
        self.bytes = bytes
        self.age = age
    }
}

/// A topic and what it currently retains.
public struct TopicInfo: Hashable, Sendable {
    /// The topic's name.
    public let name: String
    /// The offset of the oldest retained message; equal to `nextOffset` if there is none.
    public let firstOffset: UInt64
    /// The offset that the next message will get.
    public let nextOffset: UInt64
    /// The number of retained messages.
    public let messagesCount: UInt64
    /// The total size of the retained messages.
    public let bytes: UInt64
    /// The topic's limits.
    public let retention: TopicRetention

    init(_ entry: TopicListDocument.Entry) {
        name = entry.name
        firstOffset = entry.firstOffset
        nextOffset = entry.nextOffset
        messagesCount = entry.messages
        bytes = entry.bytes
        retention = TopicRetention(
            messages: entry.retain.messages, bytes: entry.retain.bytes,
            age: entry.retain.ageMilliseconds.map { .milliseconds($0) })
    }
}
