/// Checks total-order broadcast. All readers see one sequence without gaps or duplicates, which respects sender order
/// and real time and contains every acknowledged message. docs/reference/histories.md lists the functions.
package enum TopicChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            var topics: [HistoryValue] = []
            var parts: [HistoryValue: [RecordedOperation]] = [:]
            for operation in operations where ["publish", "subscribe", "message"].contains(operation.function) {
                let topic = try operation.requireKey()
                if parts[topic] == nil { topics.append(topic) }
                parts[topic, default: []].append(operation)
            }
            for topic in topics {
                if let found = try TopicHistory(parts[topic] ?? []).violation() { return found }
            }
            return nil
        }
    }
}

/// The operations in a history that concern one topic.
private struct TopicHistory {
    struct Message: Hashable {
        var sender: HistoryValue
        var sequence: Int64

        var label: String { "\(sender.label)'s message \(sequence)" }
    }

    /// A message's offset, with the acknowledgement or delivery that reported it.
    struct Position {
        var offset: Int64
        var message: Message
        var source: RecordedOperation
    }

    /// The messages that one subscription received.
    struct Stream {
        var opening: RecordedOperation
        var next: Int64?
        var messages: [Position] = []
        var ending: RecordedOperation?
    }

    private var publications: [Message: [RecordedOperation]] = [:]
    private var positions: [Position] = []
    private var streams: [Stream] = []
    /// A violation found while parsing the streams.
    private var early: HistoryViolation?

    init(_ operations: [RecordedOperation]) throws(MalformedHistory) {
        var streamOf: [HistoryValue: Int] = [:]
        for operation in operations.sorted(by: { $0.invoked < $1.invoked }) {
            switch operation.function {
            case "publish":
                let message = try TopicHistory.message(operation.argument, operation)
                publications[message, default: []].append(operation)
                guard operation.isAcknowledged else { continue }
                let offset = try TopicHistory.offset(operation)
                positions.append(Position(offset: offset, message: message, source: operation))
            case "subscribe":
                streamOf[operation.process] = streams.count
                streams.append(Stream(opening: operation, next: operation.argument["from"]?.int))
                if operation.refusal != nil { streams[streams.count - 1].ending = operation }
            default:
                guard let stream = streamOf[operation.process] else {
                    throw MalformedHistory("message at \(operation.invoked) has no subscription")
                }
                try deliver(operation, on: stream)
            }
        }
    }

    private mutating func deliver(_ operation: RecordedOperation, on stream: Int) throws(MalformedHistory) {
        if let ending = streams[stream].ending, early == nil {
            early = .of("a stream continued after reporting compacted", [streams[stream].opening, ending, operation])
        }
        if operation.result["type"]?.text == "compacted" {
            streams[stream].ending = operation
            return
        }
        if operation.result["type"]?.text == "progress" {
            let next = try operation.requireInteger("next", operation.result["next"])
            let due = streams[stream].messages.last.map { $0.offset + 1 } ?? streams[stream].next ?? next
            if streams[stream].messages.isEmpty { streams[stream].next = due }
            guard next != due, early == nil else { return }
            early = .of(
                "a stream had to read offset \(due) next, and was told to go on at \(next)",
                [streams[stream].opening, operation])
            return
        }
        let position = Position(
            offset: try TopicHistory.offset(operation),
            message: try TopicHistory.message(operation.result["value"] ?? .null, operation), source: operation)
        streams[stream].messages.append(position)
        positions.append(position)
    }

    private static func offset(_ operation: RecordedOperation) throws(MalformedHistory) -> Int64 {
        let offset = try operation.requireInteger("offset", operation.result["offset"])
        guard (0..<Int64.max).contains(offset) else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has an invalid offset")
        }
        return offset
    }

    private static func message(
        _ value: HistoryValue, _ operation: RecordedOperation
    ) throws(MalformedHistory) -> Message {
        guard let sender = value["sender"] else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) names no sender")
        }
        return Message(sender: sender, sequence: try operation.requireInteger("sequence", value["sequence"]))
    }

    func violation() throws(MalformedHistory) -> HistoryViolation? {
        if let early { return early }
        return unpublished() ?? disagreement() ?? duplicate() ?? gap() ?? outOfOrderInTime() ?? outOfOrderOfSender()
    }

    private func unpublished() -> HistoryViolation? {
        for position in positions where position.source.function == "message" {
            let attempts = publications[position.message] ?? []
            guard let first = attempts.first, attempts.contains(where: { $0.outcome != .fail }) else {
                return .of(
                    "\(position.source.place) read \(position.message.label), which nobody published successfully",
                    attempts + [position.source])
            }
            if position.source.invoked < first.invoked {
                return .of("\(position.message.label) was read before it was published", [first, position.source])
            }
            if attempts.allSatisfy({ $0.refusal != nil || $0.outcome == .fail }) {
                return .of("\(position.message.label) was refused but still delivered", attempts + [position.source])
            }
        }
        return nil
    }

    private func disagreement() -> HistoryViolation? {
        var known: [Int64: Position] = [:]
        for position in positions {
            guard let other = known[position.offset] else {
                known[position.offset] = position
                continue
            }
            if other.message == position.message { continue }
            let verbs = [other, position].map { $0.source.function == "publish" ? "was acknowledged" : "was read" }
            return .of(
                "\(other.message.label) \(verbs[0]) at offset \(position.offset), and \(position.message.label) "
                    + "\(verbs[1]) there: no single sequence has both", [other.source, position.source])
        }
        return nil
    }

    private func duplicate() -> HistoryViolation? {
        var known: [Message: Position] = [:]
        for position in positions {
            guard let other = known[position.message] else {
                known[position.message] = position
                continue
            }
            if other.offset == position.offset { continue }
            return .of(
                "\(position.message.label) appears in two places: offsets \(other.offset) and \(position.offset)",
                [other.source, position.source])
        }
        return nil
    }

    private func gap() -> HistoryViolation? {
        for stream in streams {
            var next = stream.next
            var last = stream.opening
            for position in stream.messages {
                if let next, position.offset != next {
                    return .of(
                        "\(stream.opening.place) had to read offset \(next) next and read \(position.offset)",
                        [stream.opening, last, position.source])
                }
                next = position.offset + 1
                last = position.source
            }
            if let ending = stream.ending, let next, let first = ending.result["first_available"]?.int, first <= next {
                return .of(
                    "a stream received compacted, but its next offset \(next) was not gone (the first is \(first))",
                    [stream.opening, last, ending])
            }
        }
        return nil
    }

    /// Each message with a known offset: its first publish attempt, all its attempts and its position.
    private var placed: [(first: RecordedOperation, attempts: [RecordedOperation], position: Position)] {
        var seen: Set<Message> = []
        return positions.compactMap { position in
            guard seen.insert(position.message).inserted, let attempts = publications[position.message],
                let first = attempts.first
            else { return nil }
            return (first, attempts, position)
        }
    }

    private func outOfOrderInTime() -> HistoryViolation? {
        let placed = placed
        let begun = placed.sorted { $0.first.invoked < $1.first.invoked }
        let done = placed.compactMap { place in
            place.attempts.filter(\.isAcknowledged).min { $0.returned < $1.returned }.map { ($0, place.position) }
        }.sorted { $0.0.returned < $1.0.returned }
        var next = 0
        var highest: (operation: RecordedOperation, position: Position)?
        for place in begun {
            while next < done.count && done[next].0.returned < place.first.invoked {
                if highest.map({ $0.position.offset < done[next].1.offset }) ?? true { highest = done[next] }
                next += 1
            }
            guard let highest, highest.position.offset > place.position.offset else { continue }
            return .of(
                "\(place.position.message.label) was sent after \(highest.position.message.label) was acknowledged, "
                    + "but is ordered before it: offsets \(place.position.offset) and \(highest.position.offset)",
                [highest.operation, place.first, place.position.source])
        }
        return nil
    }

    private func outOfOrderOfSender() -> HistoryViolation? {
        var latest: [HistoryValue: (first: RecordedOperation, position: Position)] = [:]
        for place in placed.sorted(by: { $0.position.offset < $1.position.offset }) {
            let message = place.position.message
            guard let before = latest[message.sender], before.position.message.sequence > message.sequence else {
                latest[message.sender] = (place.first, place.position)
                continue
            }
            // A publish of unknown outcome may take effect after the sender's later messages.
            guard place.attempts.allSatisfy({ $0.outcome == .ok }) else { continue }
            return .of(
                "\(before.position.message.label) is at offset \(before.position.offset), before "
                    + "\(message.label) at \(place.position.offset)",
                [before.first, before.position.source, place.first, place.position.source])
        }
        return nil
    }
}
