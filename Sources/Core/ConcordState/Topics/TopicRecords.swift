import ConcordBytes
import ConcordModel

/// A topic, or the tombstone of a deleted one.
struct TopicRecord: IndexedRecord {
    let key: [UInt8]
    /// `nil` for a tombstone.
    var retention: RetentionPolicy?
    /// The offset given to readers who waited for the topic's creation. It is an alias of `startOffset`.
    var waitingOffset: UInt64
    /// The offset of the first message since the topic's creation.
    var startOffset: UInt64
    var nextOffset: UInt64
    /// The remaining fields are derived from the messages, so neither hashed nor serialized.
    var messagesCount: UInt64 = 0
    var valueBytes: UInt64 = 0
    /// When the oldest message expires, on the cluster clock.
    var deadline: UInt64?

    /// Creates the record of a topic that does not exist.
    init(absent key: [UInt8], waitingOffset: UInt64) {
        self.key = key
        (self.waitingOffset, startOffset, nextOffset) = (waitingOffset, waitingOffset, waitingOffset)
    }

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var exists: Bool { retention != nil }
    var countedBytes: UInt64 { UInt64(key.count) + StateLimits.topicBytes }
    /// The sum of `countedBytes` over the topic's messages.
    var messageBytes: UInt64 { countedBytes(ofMessages: messagesCount, valueBytes: valueBytes) }

    func countedBytes(ofMessages count: UInt64, valueBytes: UInt64) -> UInt64 {
        valueBytes + count * (UInt64(key.count) + StateLimits.messageBytes)
    }
}

struct MessageRecord: IndexedRecord {
    /// The topic's key, a zero byte and the big-endian offset.
    let key: [UInt8]
    let revision: UInt64
    /// When the message was published, on the cluster clock.
    let clock: UInt64
    let value: [UInt8]
    var digest: UInt128 = 0

    static func key(_ topic: [UInt8], _ offset: UInt64) -> [UInt8] { topic + [0] + UInt64.recordKey(offset) }

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var topic: ArraySlice<UInt8> { key.dropLast(9) }
    var offset: UInt64 { key.suffix(8).reduce(0) { $0 << 8 | UInt64($1) } }
    var countedBytes: UInt64 { UInt64(topic.count + value.count) + StateLimits.messageBytes }
}

/// An index entry that orders topics by a number and then by name. Derived, so neither hashed nor serialized.
struct TopicRank: IndexedRecord {
    let keyBytes: [UInt8]
    let number: UInt64

    init(_ number: UInt64, _ topic: [UInt8]) {
        keyBytes = UInt64.recordKey(number) + topic
        self.number = number
    }

    var keyCount: Int { keyBytes.count }
    var topic: [UInt8] { Array(keyBytes[8...]) }
}

// MARK: - Image encoding

extension TopicRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.topic.rawValue)
        writer.writeBytes(key)
        writer.write(waitingOffset)
        writer.write(exists)
        guard let retention else { return }
        writer.write(startOffset)
        writer.write(nextOffset)
        retention.encode(into: &writer)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(absent: try reader.readKey(), waitingOffset: try reader.readNumber())
        guard try reader.readBool() else { return }
        (startOffset, nextOffset) = (try reader.readNumber(), try reader.readNumber())
        retention = try RetentionPolicy(decoding: &reader)
    }
}

extension MessageRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.message.rawValue)
        writer.writeBytes(Array(topic))
        writer.write(offset)
        writer.write(revision)
        writer.write(clock)
        writer.writeBytes(value)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let key = MessageRecord.key(try reader.readKey(), try reader.readNumber())
        let (revision, clock) = (try reader.readNumber(), try reader.readNumber())
        self.init(
            key: key, revision: revision, clock: clock, value: try reader.readBytes(limit: ModelLimits.valueBytesMax))
    }
}
