import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel

// Encodes responses to topic requests, and the lines that pages and streams of messages share.

extension ReplyWriter {
    func write(topic outcome: Outcome, for pending: PendingReply, into writer: inout ByteWriter) {
        switch outcome.verdict {
        case .refused(let refusal):
            write(
                refusal.code == .notFound ? Problem(missingTopic: pending.key) : Problem(refusal, for: pending),
                into: &writer)
        case .applied(let results):
            guard let result = results.first else { return writeMismatch(into: &writer) }
            begin(result.status == .topicCreated ? 201 : 200, into: &writer)
            finishJSON(into: &writer) { writer in
                if result.status == .published {
                    writer.writeRaw("{\"offset\":")
                    writer.writeJSONNumber(UInt64(clamping: result.number ?? 0))
                } else {
                    writer.writeRaw("{\"name\":")
                    writer.writeJSONStringLossy(Array(pending.key.bytes.dropFirst()))
                }
                writer.writeRaw(",\"revision\":")
                writer.writeJSONNumber(outcome.revision.rawValue)
                writer.writeRaw("}")
            }
        }
    }

    func write(_ answer: TopicAnswer, for pending: PendingReply, into writer: inout ByteWriter) {
        func refuse(_ code: ErrorCode, _ detail: String, offset: UInt64) {
            var problem = Problem(code, detail, path: pending.key.text)
            problem.offset = offset
            write(problem, into: &writer)
        }
        switch answer {
        case .page(let page):
            if !page.topicExists, case .topic(waits: false) = pending.kind {
                return write(Problem(missingTopic: pending.key), into: &writer)
            }
            begin(200, into: &writer)
            writer.writeHeader("Content-Type", "application/x-ndjson")
            let mark = writer.beginBody()
            WatchLines.messages(page.messages, into: &writer)
            WatchLines.progress(revision, next: page.next, hasMore: page.hasMore, into: &writer)
            writer.endBody(mark, keepingBody: !isHead)
        case .compacted(let first, let isDeleted):
            let cause = isDeleted ? "the topic was deleted" : "the message at this offset is not retained"
            refuse(.compacted, "\(cause); the next offset that can be read is \(first)", offset: first)
        case .futureOffset(let next):
            refuse(.invalidRequest, "the topic has not reached this offset; its next offset is \(next)", offset: next)
        case .topics(let views, let hasMore):
            let next = (hasMore ? views.last : nil).map {
                String(decoding: Base64URL.encode($0.topic.bytes), as: UTF8.self)
            }
            begin(200, into: &writer)
            write(
                json: JSONDocument.encode(TopicListDocument(views, revision: revision.rawValue, next: next)),
                into: &writer)
        }
    }
}

extension Problem {
    fileprivate init(missingTopic key: Key) {
        self.init(.notFound, "there is no such topic; the first message published creates it", path: key.text)
    }
}

extension WatchLines {
    static func messages(_ messages: [PublishedMessage], into writer: inout ByteWriter) {
        for message in messages {
            writer.writeRaw("{\"type\":\"message\",\"offset\":")
            writer.writeJSONNumber(message.offset)
            writer.writeRaw(",\"revision\":")
            writer.writeJSONNumber(message.revision.rawValue)
            writer.writeRaw(",")
            writer.writeJSONValueMember(message.value)
            writer.writeRaw("}\n")
        }
    }
}
