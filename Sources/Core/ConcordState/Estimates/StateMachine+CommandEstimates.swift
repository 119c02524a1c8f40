package import ConcordModel

// Estimates the work of an entry before it is applied. The result only decides where the entry is applied, so it may
// be wrong, and may differ between builds.

extension StateMachine {
    /// Returns about how many records the commands change, plus the events that they evict from the history. The
    /// estimate stops soon after it exceeds `limit`, which bounds its own work.
    package func estimatedWork(of commands: [Command], limit: Int) -> Int {
        var estimate = EntryEstimate(
            limit: limit, historyBytesMax: settings[.historyBytesMax],
            historyRevisionsMax: settings[.historyRevisionsMax])
        // Any command removes the containers that an earlier one had to leave.
        if tree.deadlines.next == 0 { add(.dueNodes, to: &estimate) }
        for index in commands.indices where estimate.left >= 0 {
            let before = estimate.changes
            commands[index].operation.forEachTarget { if estimate.left >= 0 { add($0, to: &estimate) } }
            estimate.changes = Swift.max(estimate.changes, before + 1)
        }
        return estimate.changes + evictedEvents(estimate)
    }

    private func add(_ target: OperationTarget, to estimate: inout EntryEstimate) {
        switch target {
        case .node(let key, let valueBytes):
            // The new value counts too, because a later command of the entry may replace it.
            estimate.addEvents(1, bytes: valueBytes + (tree.nodes.record(key.bytes)?.body.bytes ?? key.bytes).count)
        case .sequentialNode(let valueBytes): estimate.addEvents(1, bytes: valueBytes)
        case .ancestors(let key):
            guard let count = Tree.parentCount(of: key.bytes, key.bytes.count), !tree.exists(key.bytes, count) else {
                return
            }
            let levels = key.bytes.count { $0 == Key.separator }
            estimate.addEvents(levels, bytes: levels * count)
        case .descendants(let key, let batch): addDescendants(of: key, batch: batch, to: &estimate)
        case .guards(let key):
            guard guards.records.count > 0 else { return }
            let (lower, upper) = Tree.range(below: key)
            estimate.changes += Int(guards.records.count(from: lower, before: upper))
        case .lease, .holder, .tokens: estimate.changes += 1
        case .health(let key):
            // Decoding the checks and updating the service's index cost about as much as the write.
            estimate.changes += 1
            add(.node(key, valueBytes: 0), to: &estimate)
        case .wholeLease(let lease):
            if let hidden = tree.services.hiddenLease(lease) { return add(.health(hidden.path), to: &estimate) }
            // Each of them changes the lease's record as well.
            estimate.changes += 1 + Int(tree.leases.record(lease)?.ownedCount ?? 0)
            guard estimate.left >= 0 else { return }
            for owned in tree.leases.paths(of: lease, .node) { add(.node(owned.path, valueBytes: 0), to: &estimate) }
        case .topic(let operation): estimate.changes += 1 + topics.evictedMessages(operation, limit: estimate.left)
        case .settings(let values):
            for change in values { estimate.lower(change) }
        case .dueNodes:
            let count = Swift.min(StateLimits.nodesPerExpiryMax, tree.deadlines.records.count)
            estimate.addEvents(Int(count), bytes: Int(count * (tree.bytes / tree.nodes.count)))
        }
    }

    private func addDescendants(of key: Key, batch: UInt32, to estimate: inout EntryEstimate) {
        let (lower, upper) = Tree.range(below: key)
        let limit = Swift.min(batch == 0 ? .max : Int(batch), estimate.left + 1)
        let count = Swift.min(Int(tree.nodes.count(from: lower, before: upper, limit: UInt64(limit))), limit)
        estimate.addEvents(count, bytes: 0)
        guard estimate.left >= 0 else { return }
        var cursor = tree.nodes.seek(lower)
        for _ in 0..<count {
            guard let body = tree.nodes.record(at: cursor)?.body else { return }
            estimate.addEvents(0, bytes: body.bytes.count)
            if body.hasLease { estimate.changes += 1 }
            tree.nodes.advance(&cursor)
        }
    }

    /// Follows `trimHistory`. A revision is evicted whole, so a single write may evict a huge one.
    private func evictedEvents(_ estimate: EntryEstimate) -> Int {
        let events = tree.history.events
        let end = revision.rawValue + UInt64(estimate.changes) + 1
        let floor = end - Swift.min(end, estimate.historyRevisionsMax)
        let excessEvents = Int(events.count) + estimate.changes - Int(StateLimits.eventsMax)
        var excessBytes = Int(tree.history.bytes) + estimate.historyBytes - Int(estimate.historyBytesMax)
        var count = 0
        var lastRevision: UInt64?
        while count <= estimate.left, events.contains(events.first + UInt64(count)) {
            let (revision, bytes) = events.read(events.first + UInt64(count)) { ($0.revision, $0.countedBytes) }
            guard excessBytes > 0 || revision < floor || count < excessEvents || revision == lastRevision else { break }
            excessBytes -= Int(bytes)
            lastRevision = revision
            count += 1
        }
        return count
    }

    /// The number of changes that `takeSettledClaims`, `takeChangedLocks` and `takeChangedTopics` would return.
    package var unreportedChangesCount: Int {
        locks.settledClaims.count + locks.changedLocks.count + topics.changedTopics.count
    }
}

private struct EntryEstimate {
    let limit: Int
    var historyBytesMax: UInt64
    var historyRevisionsMax: UInt64
    var changes = 0
    /// The bytes that the entry adds to the history.
    var historyBytes = 0

    /// Negative once the limit is exceeded.
    var left: Int { limit - changes }

    mutating func addEvents(_ count: Int, bytes: Int) {
        changes += count
        historyBytes += bytes + count * Int(StateLimits.eventBytes)
    }

    mutating func lower(_ change: SettingValue) {
        if change.setting == .historyBytesMax { historyBytesMax = min(historyBytesMax, change.value) }
        if change.setting == .historyRevisionsMax { historyRevisionsMax = min(historyRevisionsMax, change.value) }
    }
}

extension TopicTable {
    fileprivate func evictedMessages(_ operation: TopicOperation, limit: Int) -> Int {
        switch operation {
        case .expire: return Int(min(StateLimits.messagesPerExpiryMax, messages.count))
        case .delete(let key): return Int(record(key.bytes).messagesCount)
        case .retain(let key, let retention):
            let topic = record(key.bytes)
            let excess = topic.messagesCount - min(topic.messagesCount, retention.messages)
            return max(Int(excess), messagesCount(of: topic, beyond: retention.bytes, limit: limit))
        case .publish(let key, let value):
            let topic = record(key.bytes)
            let size = UInt64(value.count)
            let room = topic.retention.map { $0.bytes - min($0.bytes, size) } ?? .max
            let fromOthers = bytes + size > ModelLimits.topicBytesMax ? size / StateLimits.messageBytes : 0
            return Int(fromOthers) + messagesCount(of: topic, beyond: room, limit: limit)
        }
    }

    /// Returns how many of the oldest messages must go for the rest to fit in `bytesMax`.
    private func messagesCount(of topic: TopicRecord, beyond bytesMax: UInt64, limit: Int) -> Int {
        guard topic.valueBytes > bytesMax else { return 0 }
        var excess = Int(topic.valueBytes - bytesMax)
        var count = 0
        var cursor = messages.seek(MessageRecord.key(topic.key, 0))
        while excess > 0, count <= limit, let message = messages.record(at: cursor) {
            messages.advance(&cursor)
            excess -= message.value.count
            count += 1
        }
        return count
    }
}
