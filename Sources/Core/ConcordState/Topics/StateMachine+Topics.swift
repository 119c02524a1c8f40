import ConcordBytes
package import ConcordModel

// Commands and queries for topics.

extension StateMachine {
    mutating func perform(_ operation: TopicOperation, _ change: ChangeContext) throws(RefusalError) -> Outcome {
        var result = OperationResult(status: .topicChanged, key: operation.topic ?? .root, node: nil)
        let countBefore = topics.topicsCount
        switch operation {
        case .publish(let topic, let value):
            result.status = .published
            result.number = Int64(
                clamping: try topics.publish(value, to: topic, clock: clock, tree.charges, settings, change))
        case .retain(let topic, let retention):
            if !topics.record(topic.bytes).exists { result.status = .topicCreated }
            try topics.setRetention(retention, of: topic, tree.charges, settings, change)
        case .delete(let topic):
            result.status = .topicDeleted
            try topics.delete(topic, change)
            tree.charges.release(.topics, topic.bytes)
        case .expire:
            guard topics.expire(clock: clock) > 0 else {
                return Outcome(revision: revision, verdict: .applied([result]))
            }
        }
        if topics.topicsCount > countBefore { tree.charges.charge(.topics, result.key.bytes, to: sender.account) }
        revision = Revision(change.revision)
        return Outcome(revision: revision, verdict: .applied([result]))
    }

    package var topicsCount: UInt64 { topics.topicsCount }

    /// When the next message expires, on the cluster clock; `nil` if none will.
    package var nextMessageDeadline: UInt64? { topics.byDeadline.count == 0 ? nil : topics.nextDeadline }

    /// Returns the topics that gained a message or were deleted since the last call.
    package mutating func takeChangedTopics() -> Set<Key> {
        guard !topics.changedTopics.isEmpty else { return [] }
        defer { topics.changedTopics = [] }
        return topics.changedTopics
    }
}

extension TopicTable {
    func answer(_ query: TopicQuery, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> TopicAnswer {
        switch query {
        case .messages(let read): return try answer(read, &budget)
        case .list(let prefix, let after, let limit):
            var views: [TopicView] = []
            var cursor = records.seek(after.map { $0.bytes + [0] } ?? prefix.bytes)
            while let topic = records.record(at: cursor), topic.key.starts(with: prefix.bytes) {
                records.advance(&cursor)
                try budget.spend(1)
                let key = Key(topic.key)
                guard let retention = topic.retention, key == prefix || key.isBelow(prefix) else { continue }
                guard views.count < limit else { return .topics(views, hasMore: true) }
                try budget.spend(StateLimits.stepsPerNode)
                try budget.spendFromTurn(StateLimits.extraStepsPerView)
                views.append(
                    TopicView(
                        topic: key, firstOffset: message(of: topic)?.offset ?? topic.nextOffset,
                        nextOffset: topic.nextOffset, messagesCount: topic.messagesCount, bytes: topic.valueBytes,
                        retention: retention))
            }
            return .topics(views, hasMore: false)
        }
    }

    private func answer(_ read: TopicRead, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> TopicAnswer {
        let topic = record(read.topic.bytes)
        var offset =
            switch read.from {
            case .oldest: message(of: topic)?.offset ?? topic.nextOffset
            case .next: topic.nextOffset
            case .offset(let offset): offset == topic.waitingOffset ? topic.startOffset : offset
            }
        guard offset <= topic.nextOffset else { return .futureOffset(next: topic.nextOffset) }
        let first = message(of: topic, from: offset)?.offset ?? topic.nextOffset
        guard first == offset else { return .compacted(first: first, isDeleted: !topic.exists) }
        var (found, bytes) = ([PublishedMessage](), 0)
        var cursor = messages.seek(MessageRecord.key(topic.key, offset))
        // The page ends at the gap that a restore leaves, so that the next read reports it.
        while found.count < read.limit, bytes < read.bytesMax, let message = messages.record(at: cursor),
            message.offset == offset, message.topic == topic.key[...]
        {
            messages.advance(&cursor)
            try budget.spend(StateLimits.stepsPerNode)
            found.append(PublishedMessage(offset: offset, revision: Revision(message.revision), value: message.value))
            bytes += message.value.count
            offset += 1
        }
        return .page(
            TopicPage(messages: found, next: offset, hasMore: offset < topic.nextOffset, topicExists: topic.exists))
    }
}
