package import ConcordModel

/// Reads etcd's events from a copy of the history, so that it may be kept for several turns.
package struct EtcdEventCursor: Sendable {
    private let events: PagedQueue<RetainedEvent>
    private var numbers: Range<UInt64>
    /// If the cursor follows a few keys, the numbers of their events, which take the place of `numbers`.
    private var own: ArraySlice<UInt64>?

    /// The caller must check `etcdEventsStart`.
    /// - Parameter range: lets the cursor leave out events of other keys.
    package init(_ state: StateMachine, from first: UInt64, through last: UInt64, of range: EtcdRange? = nil) {
        events = state.tree.history.events
        let end = state.tree.history.firstNumber(after: last)
        numbers = min(state.tree.history.firstNumber(after: max(first, 1) - 1), end)..<end
        guard let range else { return }
        let (key, keys) = range.isSingle ? (range.lower, nil) : (nil, (range.lower, range.upper))
        own = state.tree.eventNumbers(of: key, and: keys, in: numbers)?[...]
    }

    /// The revision of the next event; `nil` at the end.
    package var revision: UInt64? { (own == nil ? numbers.first : own?.first).map { events.read($0) { $0.revision } } }

    /// Passes one event, which must exist, and returns it if it concerns an etcd key.
    package mutating func advance() -> EtcdEvent? {
        guard let number = own == nil ? numbers.popFirst() : own?.popFirst() else { return nil }
        let event = events[number]
        guard event.body.isEtcd else { return nil }
        let current =
            event.after?.keyValue(created: event.createRevision, modified: event.revision, version: event.version)
            ?? EtcdKeyValue(
                storage: event.body.bytes, keyEnd: event.body.keyCount, value: 0..<0, created: 0,
                modified: event.revision, version: 0, lease: 0)
        guard event.previousRevision == event.revision else {
            return EtcdEvent(current, previous: event.replacedKeyValue)
        }
        // A transaction may put a key and then delete it, or the reverse.
        var first = event
        while !event.isCreation, events.contains(first.previousOfKey), first.previousRevision == event.revision {
            first = events[first.previousOfKey]
        }
        if first.isCreation, event.isDeletion, events.contains(first.previousOfKey),
            events[first.previousOfKey].revision == event.revision
        {
            first = events[first.previousOfKey]
        }
        return EtcdEvent(current, previous: first.replacedKeyValue)
    }
}
