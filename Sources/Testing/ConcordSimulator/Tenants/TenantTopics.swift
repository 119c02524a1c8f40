import ConcordModel

/// A reference model of topics.
struct TenantTopics {
    private struct Topic {
        /// `nil` if the topic does not exist.
        var retention: RetentionPolicy?
        var messages: [(message: PublishedMessage, clock: UInt64)] = []
        var next: UInt64 = 1
        /// The offset that readers hold while they wait for the topic, and the first offset that it then uses.
        var awaited: UInt64 = 1
        var start: UInt64 = 1
    }

    private var topics: [Key: Topic] = [:]

    mutating func perform(_ operation: TopicOperation, at revision: Revision, clock: UInt64) -> ModelOutcome {
        guard let name = operation.topic else {
            topics = topics.mapValues { expiring($0, clock: clock) }
            return .applied([ModelResult(status: .topicChanged)])
        }
        var topic = topics[name] ?? Topic()
        let isNew = topic.retention == nil
        if isNew, topics[name] != nil { (topic.start, topic.next) = (revision.rawValue + 1, revision.rawValue + 1) }
        var retention = topic.retention ?? RetentionPolicy()
        var result = ModelResult(status: isNew ? .topicCreated : .topicChanged)
        switch operation {
        case .publish(_, let value):
            guard value.count <= retention.bytes else { return .refused(step: nil) }
            topic.messages.append((PublishedMessage(offset: topic.next, revision: revision, value: value), clock))
            result = ModelResult(status: .published, number: Int64(topic.next))
            topic.next += 1
        case .retain(_, let policy): retention = policy
        case .delete, .expire:
            guard !isNew else { return .refused(step: nil) }
            let unused = revision.rawValue + 2
            topics[name] = Topic(next: unused, awaited: unused, start: unused)
            return .applied([ModelResult(status: .topicDeleted)])
        }
        while topic.messages.count > retention.messages
            || topic.messages.reduce(0, { $0 + $1.message.value.count }) > retention.bytes
        {
            topic.messages.removeFirst()
        }
        topic.retention = retention
        topics[name] = topic
        return .applied([result])
    }

    /// Messages expire on whole seconds of the cluster clock.
    private func expiring(_ topic: Topic, clock: UInt64) -> Topic {
        guard let age = topic.retention?.ageMilliseconds else { return topic }
        var topic = topic
        topic.messages.removeAll { $0.clock + age <= clock - clock % 1000 }
        return topic
    }

    func answer(_ read: TopicRead) -> TopicAnswer {
        let topic = topics[read.topic] ?? Topic()
        let first = topic.next - UInt64(topic.messages.count)
        let from =
            switch read.from {
            case .oldest: first
            case .next: topic.next
            case .offset(let offset): offset == topic.awaited ? topic.start : offset
            }
        guard from >= first else { return .compacted(first: first, isDeleted: topic.retention == nil) }
        guard from <= topic.next else { return .futureOffset(next: topic.next) }
        let messages = topic.messages.dropFirst(Int(from - first)).prefix(read.limit).map(\.message)
        let next = from + UInt64(messages.count)
        return .page(
            TopicPage(messages: messages, next: next, hasMore: next < topic.next, topicExists: topic.retention != nil))
    }
}
