// Topics. An offset never names two messages of one topic name.

struct Topic {
    struct Message {
        let offset: Int
        let revision: Int
        let clock: Int
        let value: [UInt8]

        var document: JSON { ["type": "message", "offset": offset, "revision": revision] + JSON(value: value) }
    }

    struct Retention {
        var messages = 10_000
        var bytes = 16 << 20
        var ageMilliseconds: Int?
    }

    /// `nil` while the topic does not exist.
    var retention: Retention?
    var messages: [Message] = []
    /// The offset that readers were given before the topic existed. It stands for `startOffset`.
    var waitingOffset = 1
    var startOffset = 1
    var nextOffset = 1

    var firstOffset: Int { messages.first?.offset ?? nextOffset }
    var bytes: Int { messages.reduce(0) { $0 + $1.value.count } }

    /// When the oldest message is too old. The age is rounded up to the next second of the cluster clock.
    var deadline: Int? {
        guard let age = retention?.ageMilliseconds, let oldest = messages.first else { return nil }
        return (oldest.clock + age + 999) / 1000 * 1000
    }

    /// Returns the offset that a `from` parameter stands for.
    func offset(from text: String?) throws(ModelReply) -> Int {
        guard var offset = text.flatMap({ Int($0) }) else { return text == "next" ? nextOffset : firstOffset }
        if offset == waitingOffset { offset = startOffset }
        guard offset <= nextOffset else { throw .problem("invalid_request", ["offset": nextOffset]) }
        guard offset >= firstOffset else { throw .problem("compacted", ["offset": firstOffset]) }
        return offset
    }
}

extension ClusterModel {
    mutating func serveTopics(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        if request.template == "/v1/topics" { return listTopics(request) }
        var topic = topics[request.path] ?? Topic()
        let isNew = topic.retention == nil
        var reply = ModelReply(200, ["name": request.names[0], "revision": nextRevision])
        switch request.method {
        case "GET", "HEAD": return try read(topic, request)
        case "DELETE":
            guard !isNew else { throw .problem("not_found") }
            topic = Topic(waitingOffset: revision + 3, startOffset: revision + 3, nextOffset: revision + 3)
        case "PUT":
            let limits = request.body["retain"] ?? [:]
            open(&topic)
            topic.retention = Topic.Retention(
                messages: limits["messages"]?.number ?? 10_000, bytes: limits["bytes"]?.number ?? 16 << 20,
                ageMilliseconds: limits["age"]?.string?.milliseconds)
            if isNew { reply.status = 201 }
        default:
            open(&topic)
            guard request.value.count <= min(setting("value_bytes_max"), topic.retention?.bytes ?? 0) else {
                throw .problem("too_large")
            }
            reply = ModelReply(200, ["offset": topic.nextOffset, "revision": nextRevision])
            topic.messages.append(
                Topic.Message(offset: topic.nextOffset, revision: nextRevision, clock: clock, value: request.value))
            topic.nextOffset += 1
        }
        while let limits = topic.retention, topic.messages.count > limits.messages || topic.bytes > limits.bytes {
            topic.messages.removeFirst()
        }
        if request.method != "PUT" { draft.topics.insert(request.path) }
        topics[request.path] = topic
        commit()
        return reply
    }

    private func open(_ topic: inout Topic) {
        guard topic.retention == nil else { return }
        topic.retention = Topic.Retention()
        if topic.waitingOffset > 1 { topic.startOffset = nextRevision + 1 }
        topic.nextOffset = topic.startOffset
    }

    private func read(_ topic: Topic, _ request: APIRequest) throws(ModelReply) -> ModelReply {
        let offset = try topic.offset(from: request["from"])
        if request.flag("follow") { return .stream }
        guard topic.retention != nil || request["wait"] != nil else { throw .problem("not_found") }
        let (page, hasMore) = topic.messages.filter { $0.offset >= offset }.page(limit: request.number("limit"))
        let last: JSON = [
            "type": "progress", "next": offset + page.count, "revision": revision, "more": hasMore.ifTrue,
        ]
        return ModelReply(200, .lines(page.map(\.document) + [last]))
    }

    private func listTopics(_ request: APIRequest) -> ModelReply {
        let all = topics.filter {
            $1.retention != nil && $0.isAtOrBelow("/" + (request["prefix"] ?? "")) && $0 > request.cursor?.after ?? ""
        }
        let (page, hasMore) = all.sorted { $0.key < $1.key }.page(limit: request.number("limit"))
        let documents: [JSON] = page.map { path, topic in
            let retain: JSON = [
                "messages": topic.retention?.messages, "bytes": topic.retention?.bytes,
                "age_ms": topic.retention?.ageMilliseconds,
            ]
            return [
                "name": String(path.dropFirst()), "first_offset": topic.firstOffset, "next_offset": topic.nextOffset,
                "messages": topic.messages.count, "bytes": topic.bytes, "retain": retain,
            ]
        }
        return ModelReply(200, ["revision": revision, "topics": documents, "next": hasMore ? JSON.any : nil])
    }

    mutating func expireMessages() {
        var hasChanged = false
        for path in topics.keys {
            while topics[path]?.deadline ?? .max <= clock {
                topics[path]?.messages.removeFirst()
                hasChanged = true
            }
        }
        if hasChanged { commit() }
    }
}
