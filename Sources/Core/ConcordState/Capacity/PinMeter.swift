import ConcordBytes
import ConcordModel

/// Measures the memory that only a copy of the state keeps alive, by following the changes of the state itself.
///
/// A new copy pins nothing. It comes to pin the pages that later writes have copied, and the versions that they have
/// replaced, once the history has evicted those.
package struct PinMeter: Sendable {
    /// The tables that a copy has.
    package enum Scope: Sendable {
        case nodes, withoutHistory, whole
    }

    /// A write copies one leaf of the index, which has about this much for each of its nodes.
    private static let leafBytes: UInt64 = 4096
    private static let leafBytesPerNode = StateLimits.uncountedNodeBytes

    private let start: HistoryMark
    private var seen: HistoryMark
    /// The most that the copy can pin of each kind.
    private let own: (nodes: UInt64, pages: UInt64, history: UInt64, messages: UInt64)
    private let droppedMessageBytes: UInt64
    private var replacedBytes: UInt64 = 0
    private var changedCount: UInt64 = 0
    /// Whether a snapshot has replaced the state, which then shares nothing with the copy.
    private var isAlone = false
    package private(set) var bytes = 0

    package init(_ state: StateMachine, _ scope: Scope) {
        start = state.historyMark
        seen = start
        own = (
            state.tree.bytes, state.tree.nodes.count * PinMeter.leafBytesPerNode,
            scope == .whole ? state.tree.history.bytes : 0, scope == .nodes ? 0 : state.topics.bytes
        )
        droppedMessageBytes = state.topics.droppedBytes
    }

    /// - Parameter eventsMax: how many new events to look at. Any others count as if each had replaced one of the copy's
    ///   versions.
    package mutating func follow(_ state: StateMachine, eventsMax: Int) {
        // A backup of the log is ahead of the state.
        guard state.revision >= start.revision else { return }
        let (present, history) = (state.historyMark, state.tree.history)
        isAlone = isAlone || present.events < seen.events || present.bytes < seen.bytes
        guard !isAlone else { return bytes = Int(own.nodes + own.pages + own.history + own.messages) }
        var (unseenBytes, unseenCount) = (present.bytes - seen.bytes, present.events - seen.events)
        for number in (max(seen.events, history.events.first)..<present.events).prefix(eventsMax) {
            let (counted, previous, isCreation) = history.events.read(number) {
                ($0.countedBytes, $0.previousRevision, $0.isCreation)
            }
            unseenBytes -= min(counted, unseenBytes)
            unseenCount -= 1
            if isCreation || previous <= start.revision.rawValue { changedCount += 1 }
            if !isCreation, previous <= start.revision.rawValue { replacedBytes += counted }
        }
        replacedBytes += unseenBytes
        changedCount += unseenCount
        seen = present
        let evicted = present.bytes - history.bytes
        let values = min(own.nodes, replacedBytes, evicted.reduced(by: start.bytes))
        let events = own.history - min(own.history, start.bytes.reduced(by: evicted))
        let messages = min(own.messages, state.topics.droppedBytes.reduced(by: droppedMessageBytes))
        bytes = Int(values + events + messages + min(own.pages, changedCount * PinMeter.leafBytes))
    }
}
