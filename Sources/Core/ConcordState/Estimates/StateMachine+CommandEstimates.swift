package import ConcordModel

// Counts the records that an entry writes before it is applied, because a write cannot be taken back. The result only
// decides where the entry is applied, so it may be wrong, and may differ between builds.

extension StateMachine {
    /// Returns about how many records the commands change. The events that they evict from the history are added if
    /// the sum could exceed `limit`. The estimate stops soon after it does, which bounds its own work.
    package func estimatedWork(of commands: [Command], limit: Int) -> Int {
        // The first attempt assumes the worst, so that most entries need no lookups and no walk over the history.
        let bound = estimate(commands, limit: limit, bodyBytes: tree.bodyBytesMax)
        if bound.left < 0 || evictionsSurelyFit(bound) { return bound.changes }
        let exact = estimate(commands, limit: limit, bodyBytes: nil)
        return exact.changes + evictedEvents(exact)
    }

    /// Returns the estimate for commands that each write one node, or `nil` if it needs a look at them.
    /// - Parameter bytes: the size of their keys and values.
    package mutating func estimatedWork(ofWrites count: Int, bytes: Int, limit: Int) -> Int? {
        guard count <= limit, tree.deadlines.next != 0 else { return nil }
        guard tree.history.events.count > limit - count else { return count }
        var bound = emptyEstimate(limit: limit, bodyBytes: nil)
        bound.addEvents(count, bytes: bytes + count * tree.bodyBytesMax)
        return evictionsSurelyFit(bound) ? count : nil
    }

    /// Returns about how many records one command changes, without the events that it evicts.
    package func estimatedChanges(of command: Command, limit: Int) -> Int {
        estimate([command], limit: limit, bodyBytes: 0).changes
    }

    private func emptyEstimate(limit: Int, bodyBytes: Int?) -> EntryEstimate {
        EntryEstimate(
            limit: limit, bodyBytes: bodyBytes, historyBytesMax: historyBytesMax,
            historyRevisionsMax: settings[.historyRevisionsMax])
    }

    private func estimate(_ commands: [Command], limit: Int, bodyBytes: Int?) -> EntryEstimate {
        var estimate = emptyEstimate(limit: limit, bodyBytes: bodyBytes)
        // Any command removes the containers that an earlier one had to leave.
        if tree.deadlines.next == 0 { add(.dueNodes, to: &estimate) }
        var targets: [OperationTarget] = []
        for index in commands.indices where estimate.left >= 0 {
            let before = estimate.changes
            // A closure that used `self` would copy the whole state machine for each command.
            targets.removeAll(keepingCapacity: true)
            commands[index].operation.forEachTarget { targets.append($0) }
            for target in targets where estimate.left >= 0 { add(target, to: &estimate) }
            estimate.changes = Swift.max(estimate.changes, before + 1)
        }
        return estimate
    }

    func add(_ target: OperationTarget, to estimate: inout EntryEstimate) {
        switch target {
        case .node(let key, let valueBytes):
            let bodyBytes = estimate.bodyBytes ?? tree.nodes.record(key.storage, key.count)?.body.bytes.count ?? 0
            estimate.changes += key.count / StateLimits.keyBytesPerChange
            // The new value counts too, because a later command of the entry may replace it.
            estimate.addEvents(1, bytes: valueBytes + Swift.max(bodyBytes, key.count))
        case .sequentialNode(let valueBytes): estimate.addEvents(1, bytes: valueBytes)
        case .ancestors(let key):
            guard let count = Tree.parentCount(of: key.storage, key.count), !tree.exists(key.storage, count) else {
                return
            }
            let levels = key.bytes.count { $0 == Key.separator }
            estimate.addEvents(levels, bytes: levels * count)
            estimate.changes += levels * count / StateLimits.keyBytesPerChange
        case .descendants(let key, let batch):
            let (lower, upper) = Tree.range(below: key)
            addDeletions(from: lower, before: upper, batch: batch, to: &estimate)
        case .guards(let key):
            guard guards.records.count > 0 else { return }
            let (lower, upper) = Tree.range(below: key)
            estimate.changes += Int(guards.records.count(from: lower, before: upper))
        case .lease, .holder: estimate.changes += 1
        // A token is decoded and hashed twice, with the names of its roles.
        case .tokens(let all): estimate.changes += 1 + (all ? 4 * Int(accessTable.tokens.count) : 0)
        case .health(let key):
            // Decoding the checks and updating the service's index cost about as much as the write.
            estimate.changes += 1
            addRewriting(of: key, to: &estimate)
            add(.node(key, valueBytes: 0), to: &estimate)
            addSpreading(of: key, to: &estimate)
        case .wholeLease(let lease):
            if let hidden = tree.services.hiddenLease(lease) { return add(.health(hidden.path), to: &estimate) }
            // Each of them changes the lease's record as well.
            estimate.changes += 1 + Int(tree.leases.record(lease)?.ownedCount ?? 0)
            guard estimate.left >= 0 else { return }
            if let machine = machine(owning: lease) { addSilence(of: machine, ending: lease, to: &estimate) }
            for owned in tree.leases.paths(of: lease, .node) {
                add(.node(owned.path, valueBytes: 0), to: &estimate)
                guard ConsulSpace(of: owned.path.bytes) == .key else { continue }
                // The key is copied and hashed when it is released, and gets a node for its lock delay.
                addRewriting(of: owned.path, to: &estimate)
                estimate.addEvents(1, bytes: owned.key.count)
            }
        case .topic(let operation): estimate.changes += 1 + topics.evictedMessages(operation, limit: estimate.left)
        case .settings(let values):
            for change in values { estimate.lower(change) }
        case .etcd(let operation): add(operation, to: &estimate)
        case .deletedPrefix(let prefix):
            let (lower, upper) = ConsulSubject.range(startingWith: prefix)
            addDeletions(from: lower, before: upper, to: &estimate)
        case .countedPrefix(let prefix):
            let (lower, upper) = ConsulSubject.range(startingWith: prefix)
            estimate.changes +=
                1 + Int(tree.nodes.count(from: lower, before: upper, limit: UInt64(estimate.left) * 4)) / 4
        case .checks(let count): estimate.changes += count / (isAccessEnabled ? 1 : 4)
        case .instances(let node, let countMax):
            let count = Swift.min(countMax, tree.services.instancesCount(on: node))
            estimate.changes += 1 + count
            estimate.addEvents(count, bytes: count * StateLimits.consulInstanceBytes)
            guard countMax == .max, estimate.left >= 0 else { return }
            for key in tree.services.instances(on: node) { addRewriting(of: key, to: &estimate) }
        case .owner(let part, let node):
            guard let key = tree.services.instance(with: part, on: node) else { return }
            addRewriting(of: key, to: &estimate)
            addSpreading(of: key, to: &estimate)
        case .dueNodes:
            let count = Swift.min(StateLimits.nodesPerExpiryMax, tree.deadlines.records.count)
            estimate.addEvents(Int(count), bytes: Int(count * (tree.bytes / tree.nodes.count)))
            estimate.changes += tree.deadlines.keyBytes(ofFirst: count) / StateLimits.keyBytesPerChange
        }
    }

    /// The node is copied and hashed, although the entry does not hold it.
    private func addRewriting(of key: Key, to estimate: inout EntryEstimate) {
        let bytes = tree.nodes.record(key.storage, key.count)?.body.bytes.count ?? 0
        estimate.changes += bytes / StateLimits.rewrittenBytesPerChange
    }

    private func addSpreading(of key: Key, to estimate: inout EntryEstimate) {
        if let node = node(checkedBy: key) { add(.instances(node: node, countMax: .max), to: &estimate) }
    }

    private func addSilence(of machine: [UInt8], ending lease: LeaseID, to estimate: inout EntryEstimate) {
        add(.instances(node: machine, countMax: .max), to: &estimate)
        for session in sessions(boundTo: machine) where estimate.left >= 0 && session != lease {
            add(.wholeLease(session), to: &estimate)
        }
    }

    func addDeletions(from lower: [UInt8], before upper: [UInt8], batch: UInt32 = 0, to estimate: inout EntryEstimate) {
        let limit = Swift.min(batch == 0 ? .max : Int(batch), estimate.left + 1)
        let count = Swift.min(Int(tree.nodes.count(from: lower, before: upper, limit: UInt64(limit))), limit)
        estimate.addEvents(count, bytes: 0)
        guard estimate.left >= 0 else { return }
        var cursor = tree.nodes.seek(lower)
        for _ in 0..<count {
            guard let body = tree.nodes.record(at: cursor)?.body else { return }
            estimate.addEvents(0, bytes: body.bytes.count)
            estimate.changes += (body.hasLease ? 1 : 0) + body.keyCount / StateLimits.keyBytesPerChange
            tree.nodes.advance(&cursor)
        }
    }

    /// Returns the oldest revision that the history may keep after the entry, and by how much it is too large.
    private func historyExcess(after estimate: EntryEstimate) -> (floor: UInt64, events: Int, bytes: Int) {
        let end = revision.rawValue + UInt64(estimate.changes) + 1
        return (
            floor: end - Swift.min(end, estimate.historyRevisionsMax),
            events: Int(tree.history.events.count) + estimate.changes - Int(StateLimits.eventsMax),
            bytes: Int(tree.history.bytes) + estimate.historyBytes - Int(estimate.historyBytesMax)
        )
    }

    /// Whether the evictions stay within the limit even if every event is as small as can be. Reads only two events.
    private func evictionsSurelyFit(_ estimate: EntryEstimate) -> Bool {
        guard tree.history.events.count > estimate.left else { return true }
        let excess = historyExcess(after: estimate)
        let eventBytes = Int(StateLimits.eventBytes)
        let count = Swift.max(excess.events, (excess.bytes + eventBytes - 1) / eventBytes)
        let kept = revisionOfEvent(at: estimate.left)
        guard kept >= excess.floor, count <= estimate.left else { return false }
        return count <= 0 || revisionOfEvent(at: count - 1) < kept
    }

    private func revisionOfEvent(at position: Int) -> UInt64 {
        tree.history.events.read(tree.history.events.first + UInt64(position)) { $0.revision }
    }

    /// Follows `trimHistory`. A revision is evicted whole, so a single write may evict a huge one.
    private func evictedEvents(_ estimate: EntryEstimate) -> Int {
        let events = tree.history.events
        var excess = historyExcess(after: estimate)
        var count = 0
        var lastRevision: UInt64?
        while count <= estimate.left, events.contains(events.first + UInt64(count)) {
            let (revision, bytes) = events.read(events.first + UInt64(count)) { ($0.revision, $0.countedBytes) }
            let isExcess = excess.bytes > 0 || revision < excess.floor || count < excess.events
            guard isExcess || revision == lastRevision else { break }
            excess.bytes -= Int(bytes)
            lastRevision = revision
            count += 1
        }
        return count
    }

    /// A counter that grows by one for each event that leaves the history.
    package var eventsEvicted: UInt64 { tree.history.events.first }

    /// The number of changes that `takeSettledClaims`, `takeChangedLocks` and `takeChangedTopics` would return.
    package var unreportedChangesCount: Int {
        locks.settledClaims.count + locks.changedLocks.count + topics.changedTopics.count
    }
}

struct EntryEstimate {
    let limit: Int
    /// The size to assume for every node that is replaced or deleted; `nil` looks it up.
    let bodyBytes: Int?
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
