package import ConcordModel

// Change detection for long polls and watches.

/// A position in this member's history. It is local, so neither hashed nor serialized.
package struct HistoryMark: Sendable {
    var events: UInt64 = 0
    var bytes: UInt64 = 0
    var revision = Revision.zero

    package init() {}

    init(events: UInt64, bytes: UInt64, revision: Revision) {
        (self.events, self.bytes, self.revision) = (events, bytes, revision)
    }
}

extension StateMachine {
    /// The maximum number of events scanned per call. Beyond it, a change is assumed, which costs a spurious wakeup.
    package static let scannedEventsMax = 2000
    /// The same for the keys of the changed subjects, which include every ancestor.
    private static let subjectBytesMax = 4 << 20

    /// The current end of the history.
    package var historyMark: HistoryMark {
        HistoryMark(events: tree.history.next, bytes: tree.history.bytesSeen, revision: revision)
    }

    /// A copy that only answers reads of the current nodes. It keeps no history, messages or retry records in memory.
    package var nodesOnly: StateMachine {
        var copy = self
        copy.tree.history = EventHistory()
        copy.tree.tombstones = OrderedIndex()
        copy.topics = TopicTable()
        copy.idempotency = IdempotencyTables()
        return copy
    }

    /// Returns whether the changes since `mark` take up more than half of any history limit.
    package func fillsHistory(since mark: HistoryMark) -> Bool {
        let present = historyMark
        // The counters can go backwards when a snapshot replaces the state.
        func isLarge(_ now: UInt64, _ before: UInt64, _ limit: UInt64) -> Bool {
            now > before && now - before > limit / 2
        }
        return isLarge(present.bytes, mark.bytes, historyBytesMax)
            || isLarge(present.events, mark.events, StateLimits.eventsMax)
            || isLarge(present.revision.rawValue, mark.revision.rawValue, settings[.historyRevisionsMax])
    }

    /// Returns whether a subject changed after `revision`. False positives are possible; false negatives are not.
    package func hasChanged(_ subject: WatchSubject, since revision: Revision) -> Bool {
        guard revision < self.revision else { return revision > self.revision }
        switch subject {
        case .lock(let lock): return lockView(lock).changeRevision > revision
        // Readers of a topic compare offsets instead.
        case .topic: return true
        case .node(let key):
            if let node = tree.nodes.record(key.bytes) { return node.modifyRevision > revision.rawValue }
            if let tombstone = tree.tombstones.record(key.bytes) {
                return tree.history.events.read(tombstone.lastEvent) { $0.revision } > revision.rawValue
            }
            return revision.rawValue + 1 < tree.history.floor
        case .children, .subtree:
            if panicMayHaveChanged(subject, since: revision) { return true }
            guard revision.rawValue + 1 >= tree.history.floor else { return true }
            var number = tree.history.firstNumber(after: revision.rawValue)
            var scannedCount = 0
            while tree.history.events.contains(number) {
                if scannedCount == StateMachine.scannedEventsMax { return true }
                if subject.contains(tree.history.events[number].body.key) { return true }
                number += 1
                scannedCount += 1
            }
            return false
        }
    }

    /// Returns a subject's events after `revision`, and the last revision scanned. The caller must check that the
    /// history reaches back far enough.
    ///
    /// The scan stops at the first revision boundary after `limit` events or `bytesMax` bytes of values, and before a
    /// large revision. For a subject with few nodes, it visits only their events.
    package func events(
        of subject: WatchSubject, after revision: Revision, limit: Int, bytesMax: Int = .max
    ) -> ([Event], through: Revision) {
        changes(of: subject, after: revision, limit: limit, bytesMax: bytesMax, as: tree.event)
    }

    /// The same in any form, for a caller that needs no copies of the values.
    func changes<Change>(
        of subject: WatchSubject, after revision: Revision, limit: Int, bytesMax: Int = .max,
        as form: (RetainedEvent) -> Change
    ) -> ([Change], through: Revision) {
        var found: [Change] = []
        var number = tree.history.firstNumber(after: revision.rawValue)
        var (scannedCount, last, bytes) = (0, revision.rawValue, 0)
        let below = if case .node = subject { nil as ([UInt8], [UInt8])? } else { Tree.range(below: subject.key) }
        var own = tree.eventNumbers(of: subject.key.bytes, and: below, in: number..<tree.history.next)?[...]
        if own != nil { number = own?.popFirst() ?? tree.history.next }
        while tree.history.events.contains(number) {
            let event = tree.history.events[number]
            if event.revision != last,
                found.count >= limit || scannedCount >= StateMachine.scannedEventsMax
                    || bytes >= bytesMax || own == nil && scannedCount > 0 && beginsLargeRevision(number)
            {
                return (found, Revision(last))
            }
            last = event.revision
            if subject.contains(event.body.key) {
                found.append(form(event))
                bytes += event.after?.valueCount ?? 0
            }
            number = own == nil ? number + 1 : own?.popFirst() ?? tree.history.next
            scannedCount += 1
        }
        return (found, self.revision)
    }

    /// Returns the number of events after `revision`, or `nil` if some are compacted.
    package func eventsCount(after revision: Revision) -> Int? {
        guard revision.next >= historyFloor else { return nil }
        return Int(tree.history.next - tree.history.firstNumber(after: revision.rawValue))
    }

    /// Returns the revision of the first event after `revision` if it has too many events to be scanned in one turn.
    package func largeRevision(after revision: Revision) -> Revision? {
        let number = tree.history.firstNumber(after: revision.rawValue)
        return beginsLargeRevision(number) ? Revision(tree.history.events.read(number) { $0.revision }) : nil
    }

    private func beginsLargeRevision(_ number: UInt64) -> Bool {
        let later = number + UInt64(StateMachine.scannedEventsMax)
        return tree.history.events.contains(later)
            && tree.history.events.read(later) { $0.revision } == tree.history.events.read(number) { $0.revision }
    }

    /// Returns the events of several subjects in one scan, which has no limit.
    package func events(of subjects: Set<WatchSubject>, after: Revision, through: Revision) -> [WatchSubject: [Event]] {
        var found: [WatchSubject: [Event]] = [:]
        let first = tree.history.firstNumber(after: after.rawValue)
        for position in first..<tree.history.firstNumber(after: through.rawValue) {
            let event = tree.history.events[position]
            for subject in WatchSubject.all(touchedBy: event.body.key) where subjects.contains(subject) {
                found[subject, default: []].append(tree.event(event))
            }
        }
        return found
    }

    /// Returns the subjects that changed after `revision`, or `nil` if the events are too many or compacted, or if a
    /// setting may have changed the lists of services.
    package func subjectsChanged(since revision: Revision) -> Set<WatchSubject>? {
        guard revision.rawValue + 1 >= tree.history.floor else { return nil }
        guard tree.services.endangered.count == 0 || tree.services.panicSettingRevision <= revision else { return nil }
        var (subjects, bytes) = (Set<WatchSubject>(), 0)
        var number = tree.history.firstNumber(after: revision.rawValue)
        guard tree.history.next - number <= UInt64(StateMachine.scannedEventsMax) else { return nil }
        while tree.history.events.contains(number) {
            let body = tree.history.events[number].body
            let touched = Key.isFlat(body.bytes) ? [] : WatchSubject.all(touchedBy: body.key)
            bytes += touched.count * body.keyCount
            guard bytes <= StateMachine.subjectBytesMax else { return nil }
            subjects.formUnion(touched)
            number += 1
        }
        return subjects
    }

    /// Returns the locks whose holder or queue changed since the last call.
    package mutating func takeChangedLocks() -> [Key] {
        guard !locks.changedLocks.isEmpty else { return [] }
        defer { locks.changedLocks = [] }
        return locks.changedLocks
    }
}

extension StateMachine {
    @inline(__always) var nextDeadline: UInt64? {
        let next = min(nextWaitDeadline ?? .max, nextMessageDeadline ?? .max, nextNodeDeadline ?? .max)
        return next == .max ? nil : next
    }
}

extension StateMachine {
    /// Returns about how many events `hasChanged` looks at.
    package func scannedEventsCount(of subject: WatchSubject, since past: Revision) -> Int {
        switch subject {
        case .children, .subtree:
            guard past < revision else { return 0 }
            let count = Int(tree.history.next - tree.history.firstNumber(after: past.rawValue))
            return min(count, StateMachine.scannedEventsMax)
        case .node, .lock, .topic: return 0
        }
    }
}
