package import ConcordAPI

extension ConcordClient {
    /// Appends a message to a topic, which is created if necessary. Retries never publish it twice.
    /// - Parameter topic: a path without the leading slash, such as `orders` or `shop/orders`.
    /// - Returns: the message's offset, once it is durable on a majority.
    /// - Throws: `tooLarge`, `limitExceeded`, `noSpace`, or a common error.
    @discardableResult
    public func publish(_ value: ConcordValue, to topic: String) async throws(ConcordError) -> UInt64 {
        var request = TransportRequest(method: "POST", target: try RequestTarget(topic: topic).text, body: value.bytes)
        request.headers.append((name: "Content-Type", value: "application/octet-stream"))
        return try await changeTopic(request).decodeAfterWrite(PublishDocument.self).offset
    }

    /// Yields a topic's messages exactly once, in the same order for every subscriber. Waits if the topic does not
    /// exist yet.
    ///
    /// The sequence never skips a message. It throws `compacted` if the next one is no longer retained, the topic was
    /// deleted or the cluster rebuilt, and `invalidRequest` for an offset that the topic has not reached. To accept the
    /// loss, subscribe again from the error's `offset`.
    public func messages(of topic: String, from start: TopicStart = .next) -> ConcordSequence<TopicMessage> {
        let (executor, cluster) = (executor, executor.known.id)
        return ConcordSequence { MessageSource(executor, topic: topic, from: start, of: cluster, $0) }
    }

    /// Reads up to `limit` retained messages, at most 1,000, without waiting for new ones.
    /// - Throws: `notFound`, `compacted`, or a common error.
    public func readMessages(of topic: String, from start: TopicStart = .oldest, limit: Int? = nil)
        async throws(ConcordError) -> MessagePage
    {
        var target = try RequestTarget(topic: topic)
        target.add("from", start.text)
        if let limit { target.add("limit", "\(limit)") }
        var messages: [TopicMessage] = []
        for line in try await read(target).body.split(separator: UInt8(ascii: "\n")) {
            switch try TopicLine(Array(line)) {
            case .message(let offset, let revision, let value):
                messages.append(TopicMessage(offset: offset, revision: revision, value: ConcordValue(value)))
            case .progress(let next, let hasMore):
                return MessagePage(messages: messages, nextOffset: next, hasMore: hasMore)
            case .noLeader, .end, .unknown: break
            }
        }
        throw ConcordError(.invalidReply, detail: "a page of messages is incomplete")
    }

    /// Replaces all retention limits of a topic, which is created if necessary. Lower limits evict messages.
    /// - Throws: `invalidRequest` if a limit is out of range, or a common error.
    public func setRetention(_ retention: TopicRetention, of topic: String) async throws(ConcordError) {
        let age = retention.age.map { UInt64(clamping: $0.attoseconds / Duration.milliseconds(1).attoseconds) }
        let body = RetentionRequest(messages: retention.messages, bytes: retention.bytes, ageMilliseconds: age)
        _ = try await changeTopic(.json("PUT", try RequestTarget(topic: topic).text, JSONDocument.encode(body)))
    }

    /// Deletes a topic and its messages. A later topic of the same name does not reuse their offsets.
    /// - Throws: `notFound`, or a common error.
    public func deleteTopic(_ topic: String) async throws(ConcordError) {
        _ = try await changeTopic(TransportRequest(method: "DELETE", target: try RequestTarget(topic: topic).text))
    }

    /// Lists all topics, or the topic `prefix` and those below it, sorted by name.
    /// - Throws: a common error (see `ConcordClient`).
    public func topics(prefix: String? = nil) async throws(ConcordError) -> [TopicInfo] {
        try await topicList(prefix: prefix).topics.map(TopicInfo.init)
    }

    /// Joins all pages of the list of topics.
    package func topicList(prefix: String?) async throws(ConcordError) -> TopicListDocument {
        var first = RequestTarget("/v1/topics")
        if let prefix { first.add("prefix", prefix) }
        var list = try await read(first).decode(TopicListDocument.self)
        while let next = list.next {
            var target = first
            target.add("next", next)
            let page = try await read(target).decode(TopicListDocument.self)
            list.topics += page.topics
            list.next = page.next
        }
        return list
    }

    private func changeTopic(_ request: TransportRequest) async throws(ConcordError) -> TransportReply {
        var request = request
        fence(&request)
        return try await executor.run(
            RequestExecutor.Call(request: request, isWrite: true))
    }
}

extension RequestTarget {
    init(topic: String) throws(ConcordError) {
        guard let first = topic.utf8.first, first != UInt8(ascii: "/") else {
            throw ConcordError(.invalidArgument, detail: "a topic's name cannot be empty or begin with a slash")
        }
        try self.init("/v1/topics", path: "/" + topic)
    }
}

extension TopicLine {
    init(_ line: [UInt8]) throws(ConcordError) {
        guard let decoded = JSONDocument.decodeReply(TopicLine.self, from: line) else {
            throw ConcordError(.invalidReply, detail: "cannot decode a line of a topic")
        }
        self = decoded
    }
}
