package enum TopicQuery: Equatable, Sendable {
    case messages(TopicRead)
    /// Lists the topics at and below a key, sorted by name.
    case list(Key, after: Key?, limit: Int)
}

/// Where a reader starts.
package enum TopicCursor: Equatable, Sendable {
    case oldest
    /// The first message published after the read.
    case next
    case offset(UInt64)
}

package struct TopicRead: Equatable, Sendable {
    package var topic: Key
    package var from: TopicCursor
    /// With 0, the read only resolves and checks `from`.
    package var limit: Int
    /// The page ends with the message that reaches this total size.
    package var bytesMax: Int

    package init(topic: Key, from: TopicCursor, limit: Int, bytesMax: Int = .max) {
        self.topic = topic
        self.from = from
        self.limit = limit
        self.bytesMax = bytesMax
    }
}

package enum TopicAnswer: Equatable, Sendable {
    case page(TopicPage)
    /// The requested message is gone. `first` is the nearest later offset that can be read.
    case compacted(first: UInt64, isDeleted: Bool)
    /// The requested offset is beyond the end of the topic, so it comes from another topic or cluster.
    case futureOffset(next: UInt64)
    case topics([TopicView], hasMore: Bool)
}

package struct PublishedMessage: Equatable, Sendable {
    package var offset: UInt64
    package var revision: Revision
    package var value: [UInt8]

    package init(offset: UInt64, revision: Revision, value: [UInt8]) {
        self.offset = offset
        self.revision = revision
        self.value = value
    }
}

/// Messages with consecutive offsets.
package struct TopicPage: Equatable, Sendable {
    package var messages: [PublishedMessage]
    /// The offset at which to continue, even if the topic does not exist yet.
    package var next: UInt64
    package var hasMore: Bool
    package var topicExists: Bool

    package init(messages: [PublishedMessage], next: UInt64, hasMore: Bool, topicExists: Bool) {
        self.messages = messages
        self.next = next
        self.hasMore = hasMore
        self.topicExists = topicExists
    }
}

package struct TopicView: Equatable, Sendable {
    package var topic: Key
    /// Equal to `nextOffset` if the topic is empty.
    package var firstOffset: UInt64
    package var nextOffset: UInt64
    package var messagesCount: UInt64
    package var bytes: UInt64
    package var retention: RetentionPolicy

    package init(
        topic: Key, firstOffset: UInt64, nextOffset: UInt64, messagesCount: UInt64, bytes: UInt64,
        retention: RetentionPolicy
    ) {
        self.topic = topic
        self.firstOffset = firstOffset
        self.nextOffset = nextOffset
        self.messagesCount = messagesCount
        self.bytes = bytes
        self.retention = retention
    }
}
