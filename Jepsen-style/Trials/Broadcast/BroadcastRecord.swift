/// What the publishers and subscribers of one topic observed.
package struct BroadcastRecord: Sendable {
    package struct Message: Equatable, Sendable {
        let offset: UInt64
        /// A number that no other message has.
        let id: Int

        package init(offset: UInt64, id: Int) {
            self.offset = offset
            self.id = id
        }
    }

    /// Each publisher's acknowledged messages, in the order it sent them.
    package var acknowledged: [[Message]]
    /// The ids of the messages whose publishers did not learn the outcome.
    package var uncertain: Set<Int> = []
    package var received: [[Message]]

    package init(acknowledged: [[Message]], received: [[Message]]) {
        self.acknowledged = acknowledged
        self.received = received
    }

    /// The kinds of violation that occurred, each with its occurrences.
    package var violations: [(what: String, examples: [String])] {
        let sequence = received.max { $0.count < $1.count } ?? []
        let ids = Dictionary(sequence.map { ($0.offset, $0.id) }) { first, _ in first }
        let sent = uncertain.union(acknowledged.joined().map(\.id))
        var seen: Set<Int> = []
        let found: [(String, [Message])] = [
            ("gaps", sequence.enumerated().filter { $1.offset != $0 + 1 }.map(\.element)),
            ("duplicates", sequence.filter { !seen.insert($0.id).inserted }),
            ("acknowledged messages missing", acknowledged.joined().filter { ids[$0.offset] != $0.id }),
            ("messages that nobody published", sequence.filter { !sent.contains($0.id) }),
            (
                "messages out of order",
                acknowledged.flatMap { own in zip(own, own.dropFirst()).filter { $0.offset >= $1.offset }.map(\.1) }
            ),
            (
                "subscribers that differ",
                received.compactMap { own in sequence.enumerated().first { $0 >= own.count || own[$0] != $1 }?.element }
            ),
        ]
        return found.filter { !$1.isEmpty }.map { ($0, $1.map { "message \($0.id) at offset \($0.offset)" }) }
    }
}
