import ConcordModel

/// The topics and their retained messages.
///
/// An offset never names two messages of one topic name. A deleted topic therefore leaves a tombstone, and its
/// successor starts above the revision that creates it. A tombstone with the empty key stands for all unknown names.
/// See docs/internals/decisions/0033-an-offset-is-never-reused.md.
struct TopicTable: Sendable {
    private(set) var records = OrderedIndex<TopicRecord>()
    private(set) var messages = OrderedIndex<MessageRecord>()
    /// The non-empty topics, largest first.
    private var bySize = OrderedIndex<TopicRank>()
    private(set) var byDeadline = OrderedIndex<TopicRank>()
    private(set) var topicsCount: UInt64 = 0
    private(set) var digest: UInt128 = 0
    private var recordBytes: UInt64 = 0
    private var messageBytes: UInt64 = 0
    /// The values of all messages that this member has removed. It is local, so neither hashed nor serialized.
    private(set) var droppedBytes: UInt64 = 0
    /// The topics whose readers have not been woken yet. Local, so neither hashed nor serialized.
    var changedTopics: Set<Key> = []

    /// The bytes this table counts towards `stateBytesMax`.
    var bytes: UInt64 { recordBytes + messageBytes }

    var level: PoolLevel { PoolLevel(pool: .topics, used: topicsCount, limit: StateLimits.topicsMax) }

    var nextDeadline: UInt64? { byDeadline.count == 0 ? nil : byDeadline.record(at: byDeadline.start)?.number }

    /// Returns the record for a name, whether or not such a topic has ever existed.
    func record(_ key: [UInt8]) -> TopicRecord {
        records.record(key) ?? TopicRecord(absent: key, waitingOffset: records.record([])?.waitingOffset ?? 1)
    }

    /// Returns a topic's first retained message at or after `offset`.
    func message(of topic: TopicRecord, from offset: UInt64 = 0) -> MessageRecord? {
        let found = messages.record(at: messages.seek(MessageRecord.key(topic.key, offset)))
        return found?.topic == topic.key[...] ? found : nil
    }

    // MARK: Commands

    /// Appends a message and returns its offset.
    mutating func publish(
        _ value: [UInt8], to key: Key, clock: UInt64, _ charges: ChargeTable, _ settings: ReplicatedSettings,
        _ change: ChangeContext
    ) throws(RefusalError) -> UInt64 {
        guard UInt64(value.count) <= settings[.valueBytesMax] else {
            throw RefusalError(.tooLarge, number: settings[.valueBytesMax], setting: .valueBytesMax)
        }
        var (topic, addedBytes) = try open(key, charges, change)
        if let retention = topic.retention, UInt64(value.count) > retention.bytes {
            throw RefusalError(.messageTooLarge, number: retention.bytes)
        }
        let message = MessageRecord(
            key: MessageRecord.key(topic.key, topic.nextOffset), revision: change.revision, clock: clock, value: value)
        let evicted = excess(of: topic, adding: message)
        addedBytes += message.countedBytes
        let evictedBytes = topic.countedBytes(ofMessages: evicted.count, valueBytes: evicted.valueBytes)
        try change.checkStateSize(added: addedBytes, removed: evictedBytes, settings)
        removeMessages(of: &topic, through: evicted.lastKey)
        insert(message, into: &topic)
        topic.nextOffset += 1
        store(topic)
        enforceTotalSize(keeping: message)
        changedTopics.insert(key)
        return message.offset
    }

    mutating func setRetention(
        _ retention: RetentionPolicy, of key: Key, _ charges: ChargeTable, _ settings: ReplicatedSettings,
        _ change: ChangeContext
    ) throws(RefusalError) {
        guard retention.isValid else { throw RefusalError(.invalidRequest) }
        var (topic, addedBytes) = try open(key, charges, change)
        try change.checkStateSize(added: addedBytes, settings)
        topic.retention = retention
        removeMessages(of: &topic, through: excess(of: topic, adding: nil).lastKey)
        store(topic)
    }

    mutating func delete(_ key: Key, _ change: ChangeContext) throws(RefusalError) {
        var topic = record(key.bytes)
        guard topic.exists else { throw RefusalError(.notFound) }
        removeMessages(of: &topic, through: MessageRecord.key(topic.key, .max))
        if let removed = records.remove(key.bytes) { unlink(removed) }
        let hasRoom = records.count - topicsCount < StateLimits.topicTombstonesMax
        // No reader of the deleted topic has reached this offset, so all of them learn of the deletion.
        store(TopicRecord(absent: hasRoom ? key.bytes : [], waitingOffset: change.revision + 2))
        changedTopics.insert(key)
    }

    /// Evicts a bounded number of overage messages and returns how many.
    mutating func expire(clock: UInt64) -> UInt64 {
        var count: UInt64 = 0
        while count < StateLimits.messagesPerExpiryMax, let due = byDeadline.record(at: byDeadline.start),
            due.number <= clock
        {
            removeOldest(of: due.topic)
            count += 1
        }
        return count
    }

    /// Moves all future offsets above `revision`, because the old cluster may have used lower ones after the backup.
    /// That includes topics of which the backup knows nothing.
    mutating func resetForNewCluster(revision: UInt64) {
        let old = records
        var cursor = old.start
        while var topic = old.record(at: cursor) {
            old.advance(&cursor)
            topic.nextOffset = Swift.max(topic.nextOffset, revision + 1)
            store(topic.exists ? topic : TopicRecord(absent: topic.key, waitingOffset: revision + 2))
        }
        store(TopicRecord(absent: [], waitingOffset: revision + 2))
    }

    /// Returns an existing topic, or a new one that is not stored yet and the bytes that storing it will add.
    private func open(_ key: Key, _ charges: ChargeTable, _ change: ChangeContext) throws(RefusalError) -> (
        TopicRecord, addedBytes: UInt64
    ) {
        var topic = record(key.bytes)
        guard !topic.exists else { return (topic, 0) }
        guard TopicTable.isName(key.bytes) else { throw RefusalError(.invalidRequest) }
        try charges.check(in: level, change.sender)
        topic.retention = RetentionPolicy()
        if topic.waitingOffset > 1 { topic.startOffset = change.revision + 1 }
        topic.nextOffset = topic.startOffset
        return (topic, records.find(key.bytes) == nil ? topic.countedBytes : 0)
    }

    private static func isName(_ key: [UInt8]) -> Bool {
        (1...ModelLimits.topicNameBytesMax).contains(key.count - 1) && !key.contains(0)
    }

    // MARK: Retention

    /// The oldest messages of a topic.
    private struct Excess {
        var count: UInt64 = 0
        var valueBytes: UInt64 = 0
        /// The key of the newest of them; `nil` if there are none.
        var lastKey: [UInt8]?
    }

    /// Returns the oldest messages, as many as must go for the topic to be within its count and size limits.
    private func excess(of topic: TopicRecord, adding new: MessageRecord?) -> Excess {
        var count = topic.messagesCount + (new == nil ? 0 : 1)
        var bytes = topic.valueBytes + UInt64(new?.value.count ?? 0)
        let retention = topic.retention ?? RetentionPolicy()
        var found = Excess()
        var cursor = messages.seek(MessageRecord.key(topic.key, 0))
        while count > retention.messages || bytes > retention.bytes, let message = messages.record(at: cursor) {
            messages.advance(&cursor)
            found.count += 1
            found.valueBytes += UInt64(message.value.count)
            found.lastKey = message.key
            count -= 1
            bytes -= UInt64(message.value.count)
        }
        return found
    }

    /// Evicts from the largest topics, so that a busy topic cannot displace the messages of a small one.
    private mutating func enforceTotalSize(keeping new: MessageRecord) {
        while messageBytes > ModelLimits.topicBytesMax {
            var cursor = bySize.start
            if let largest = bySize.record(at: cursor), message(of: record(largest.topic))?.key == new.key {
                bySize.advance(&cursor)
            }
            guard let largest = bySize.record(at: cursor) else { return }
            removeOldest(of: largest.topic)
        }
    }

    private mutating func removeOldest(of key: [UInt8]) {
        var topic = record(key)
        guard let oldest = message(of: topic) else { preconditionFailure("an empty topic was chosen for eviction") }
        removeMessages(of: &topic, through: oldest.key)
        store(topic)
    }

    // MARK: Loading an image

    mutating func restore(_ topic: TopicRecord, revision: UInt64) throws(StateImageError) {
        guard 1 <= topic.waitingOffset, topic.waitingOffset <= topic.startOffset, topic.startOffset <= topic.nextOffset,
            topic.nextOffset <= revision + 2, topic.retention?.isValid != false,
            TopicTable.isName(topic.key) || topic.key.isEmpty && !topic.exists
        else { throw .inconsistent("an invalid topic") }
        store(topic)
    }

    mutating func restore(_ message: MessageRecord, revision: UInt64) throws(StateImageError) {
        var topic = record(Array(message.topic))
        guard (topic.startOffset..<topic.nextOffset).contains(message.offset), message.revision <= revision else {
            throw .inconsistent("a message outside its topic")
        }
        insert(message, into: &topic)
        store(topic)
    }

    // MARK: Bookkeeping

    private mutating func insert(_ message: MessageRecord, into topic: inout TopicRecord) {
        var message = message
        message.digest = StateHash.digest(of: message)
        digest &+= message.digest
        messages.insert(message)
        topic.messagesCount += 1
        topic.valueBytes += UInt64(message.value.count)
    }

    /// Removes a topic's oldest messages a leaf at a time, because one command can remove 100,000 of them.
    private mutating func removeMessages(of topic: inout TopicRecord, through lastKey: [UInt8]?) {
        guard let lastKey else { return }
        var removed: UInt128 = 0
        let bytesBefore = topic.valueBytes
        messages.remove(from: topic.key + [0], through: lastKey) { message in
            removed &+= message.digest
            topic.messagesCount -= 1
            topic.valueBytes -= UInt64(message.value.count)
        }
        digest &-= removed
        droppedBytes += bytesBefore - topic.valueBytes
    }

    /// Inserts or replaces a record, and updates the totals and indexes.
    private mutating func store(_ topic: TopicRecord) {
        var topic = topic
        topic.deadline = nil
        if let age = topic.retention?.ageMilliseconds, let oldest = message(of: topic) {
            let step = StateLimits.messageExpiryMilliseconds
            topic.deadline = (oldest.clock + age + step - 1) / step * step
        }
        if let location = records.find(topic.key) {
            unlink(records[location])
            records.update(location) { $0 = topic }
        } else {
            records.insert(topic)
        }
        digest &+= StateHash.digest(of: topic)
        recordBytes += topic.countedBytes
        messageBytes += topic.messageBytes
        if topic.exists { topicsCount += 1 }
        if topic.messagesCount > 0 { bySize.insert(TopicRank(~topic.messageBytes, topic.key)) }
        if let deadline = topic.deadline { byDeadline.insert(TopicRank(deadline, topic.key)) }
    }

    /// Takes a stored record out of the totals and indexes.
    private mutating func unlink(_ topic: TopicRecord) {
        digest &-= StateHash.digest(of: topic)
        recordBytes -= topic.countedBytes
        messageBytes -= topic.messageBytes
        if topic.exists { topicsCount -= 1 }
        if topic.messagesCount > 0 { bySize.remove(TopicRank(~topic.messageBytes, topic.key).keyBytes) }
        if let deadline = topic.deadline { byDeadline.remove(TopicRank(deadline, topic.key).keyBytes) }
    }
}
