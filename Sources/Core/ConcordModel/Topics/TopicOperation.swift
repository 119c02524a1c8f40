package import ConcordBytes

/// An operation on a topic. Topics have their own key space, in which the topic `a/b` has the key `/a/b`.
package enum TopicOperation: Equatable, Sendable {
    /// Appends a message, creating the topic if necessary.
    case publish(Key, [UInt8])
    /// Replaces the retention policy, creating the topic if necessary.
    case retain(Key, RetentionPolicy)
    case delete(Key)
    /// Evicts messages that have reached their topic's maximum age. Never proposed by a client.
    case expire

    package var topic: Key? {
        switch self {
        case .publish(let topic, _), .retain(let topic, _), .delete(let topic): topic
        case .expire: nil
        }
    }
}

/// How much a topic keeps. The oldest messages are evicted once any limit is exceeded.
package struct RetentionPolicy: Equatable, Sendable {
    package var messages: UInt64
    /// The total size of the messages' values.
    package var bytes: UInt64
    /// On the cluster clock; `nil` for no limit.
    package var ageMilliseconds: UInt64?

    package init(messages: UInt64? = nil, bytes: UInt64? = nil, ageMilliseconds: UInt64? = nil) {
        self.messages = messages ?? 10_000
        self.bytes = bytes ?? 16 << 20
        self.ageMilliseconds = ageMilliseconds
    }

    package var isValid: Bool {
        (1...ModelLimits.messagesPerTopicMax).contains(messages) && (1...ModelLimits.topicBytesMax).contains(bytes)
            && ageMilliseconds.map(ModelLimits.topicAgeMilliseconds.contains) != false
    }
}

// MARK: - Log encoding

extension TopicOperation {
    var kindByte: UInt8 {
        switch self {
        case .publish: 44
        case .retain: 45
        case .delete: 46
        case .expire: 47
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        writer.write(UInt16(0))
        if let topic { writer.write(key: topic) }
        switch self {
        case .publish(_, let value): writer.write(value: value)
        case .retain(_, let retention): retention.encode(into: &writer)
        case .delete, .expire: break
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        switch kind {
        case 44: self = .publish(try reader.readKey(), try reader.readBytes(limit: ModelLimits.valueBytesMax))
        case 45: self = .retain(try reader.readKey(), try RetentionPolicy(decoding: &reader))
        case 46: self = .delete(try reader.readKey())
        case 47: self = .expire
        default: throw .invalid
        }
    }
}

extension RetentionPolicy {
    package func encode(into writer: inout ByteWriter) {
        writer.write(messages)
        writer.write(bytes)
        writer.write(ageMilliseconds ?? 0)
    }

    package init(decoding reader: inout ByteReader) throws(ByteError) {
        let messages = try reader.readUInt64()
        let bytes = try reader.readUInt64()
        let age = try reader.readUInt64()
        self.init(messages: messages, bytes: bytes, ageMilliseconds: age == 0 ? nil : age)
    }
}
