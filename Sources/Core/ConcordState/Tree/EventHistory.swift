import ConcordModel

/// A change to one node, with the version it replaced and links to earlier events.
struct RetainedEvent: Blankable {
    // There is one of these for most nodes, so the fields are ordered to leave no padding.
    var digest: UInt128 = 0
    let revision: UInt64
    var wallMilliseconds: UInt64
    /// The new contents; `nil` for a deletion.
    var after: Body?
    let cause: EventCause
    /// Whether the node is included in its parent's child counters.
    let isCounted: Bool
    /// Whether the event added or removed a child of a parent key.
    let changesChildren: Bool
    /// The previous contents; `nil` for a creation.
    let before: Body?
    /// The revision at which the node was created.
    let createRevision: UInt64
    /// The node's version after a put, or before a deletion.
    let version: UInt64
    /// The node's previous modify revision; unused for a creation.
    let previousRevision: UInt64
    /// The number of the previous event for this key; 0 if none.
    var previousOfKey: UInt64
    /// The number of the previous event that created or deleted a child of the same parent; 0 if none.
    var previousOfParent: UInt64
    /// If `changesChildren` is set, the parent's child counters before the event.
    let parentBefore: ChildCounters
    /// A deletion keeps `ownBefore` here, and a put keeps `writtenDigest`.
    private(set) var detail: (low: UInt64, high: UInt64)

    /// For a deletion, the node's own final child counters.
    var ownBefore: ChildCounters {
        isDeletion ? ChildCounters(childRevision: detail.low, childVersion: detail.high, childrenCount: 0) : .none
    }

    /// The digest of the version that a put wrote, if that is large. It is stored under the body's `outline`, so it
    /// comes out wrong if `after` has been damaged.
    var writtenDigest: UInt128? {
        guard let after, after.isLarge else { return nil }
        return UInt128(detail.high) << 64 | UInt128(detail.low ^ after.outline)
    }

    /// Sets the digests from those of the versions that the event wrote and replaced, which are 0 if there is none.
    @inline(__always) mutating func seal(written: UInt128, replaced: UInt128) {
        digest = StateHash.digest(of: self, after: written, before: replaced)
        guard after?.isLarge == true, let outline = after?.outline else { return }
        detail = (UInt64(truncatingIfNeeded: written) ^ outline, UInt64(written >> 64))
    }

    var isCreation: Bool { before == nil }
    var isDeletion: Bool { after == nil }
    var body: Body { after ?? before ?? .empty }

    /// The bytes this event counts towards `historyBytesMax`.
    @inline(__always) var countedBytes: UInt64 {
        guard let before else { return UInt64(body.keyCount) + StateLimits.eventBytes }
        let attributes = before.hasAttributes ? before.attributesRange.count : 0
        return UInt64(before.keyCount + before.valueCount + attributes) + StateLimits.eventBytes
    }

    static let blank = RetainedEvent(
        revision: 0, wallMilliseconds: 0, after: nil, before: nil, createRevision: 0, version: 0, previousRevision: 0,
        cause: .client, isCounted: false, changesChildren: false, previousOfKey: 0, previousOfParent: 0,
        parentBefore: .none, ownBefore: .none)
}

extension RetainedEvent {
    @inline(__always) init(
        revision: UInt64, wallMilliseconds: UInt64, after: Body?, before: Body?, createRevision: UInt64,
        version: UInt64, previousRevision: UInt64, cause: EventCause, isCounted: Bool, changesChildren: Bool,
        previousOfKey: UInt64, previousOfParent: UInt64, parentBefore: ChildCounters, ownBefore: ChildCounters
    ) {
        precondition(ownBefore.childrenCount == 0, "a deleted node had children")
        self.init(
            revision: revision, wallMilliseconds: wallMilliseconds, after: after, cause: cause, isCounted: isCounted,
            changesChildren: changesChildren, before: before, createRevision: createRevision, version: version,
            previousRevision: previousRevision, previousOfKey: previousOfKey, previousOfParent: previousOfParent,
            parentBefore: parentBefore, detail: (ownBefore.childRevision, ownBefore.childVersion))
    }
}

/// The queue of events, oldest first.
struct EventHistory: Sendable {
    private(set) var events = PagedQueue<RetainedEvent>()
    private(set) var bytes: UInt64 = 0
    /// The total size of all events this member has appended, including evicted ones.
    private(set) var bytesSeen: UInt64 = 0
    /// The oldest revision whose events are all retained.
    private(set) var floor: UInt64 = 0
    private(set) var digest: UInt128 = 0

    /// The number assigned to the next event.
    var next: UInt64 { events.next }

    /// Adds an event with the digests of the node versions that it wrote and replaced, which are 0 if there is none.
    @inline(__always) mutating func append(_ event: consuming RetainedEvent, after: UInt128, before: UInt128) {
        event.seal(written: after, replaced: before)
        append(consume event)
    }

    @inline(__always) mutating func append(_ event: consuming RetainedEvent) {
        let counted = event.countedBytes
        bytes += counted
        bytesSeen += counted
        digest &+= event.digest
        events.append(event)
    }

    /// Sets the floor directly, without evicting events.
    mutating func restore(floor: UInt64) {
        self.floor = floor
    }

    /// Adds an event from an image. Until a put is completed, its digest is that of the version it replaced.
    mutating func restore(_ event: RetainedEvent, replaced: UInt128) {
        var event = event
        event.digest = event.isDeletion ? StateHash.digest(of: event, after: 0, before: replaced) : replaced
        append(event)
    }

    /// Gives a restored put the version that it wrote.
    mutating func complete(_ number: UInt64, after body: Body, digest written: UInt128) {
        digest &+= events.update(number) { event in
            let replaced = event.digest
            event.after = body
            event.seal(written: written, replaced: replaced)
            return event.digest &- replaced
        }
    }

    /// Corrupts an event for testing. With `isConsistent`, the digest is updated too, simulating a divergent `apply`.
    mutating func damage(_ number: UInt64, isConsistent: Bool) {
        let change = events.update(number) { event in
            let before = event.digest
            event.wallMilliseconds ^= 1
            if isConsistent { event.digest = StateHash.recomputed(event) }
            return event.digest &- before
        }
        digest &+= change
    }

    /// Corrupts the version that a put wrote, for testing. The next event or the node keeps an intact one.
    mutating func damageWritten(_ number: UInt64, byte offset: Int) {
        events.update(number) { $0.after?.flipBit(ofByte: offset) }
    }

    mutating func removeFirst() {
        let event = events[events.first]
        bytes -= event.countedBytes
        digest &-= event.digest
        events.removeFirst()
        floor = event.revision + 1
    }

    /// The number of the first event after `revision`.
    func firstNumber(after revision: UInt64) -> UInt64 {
        var (low, high) = (events.first, events.next)
        while low < high {
            let middle = low + (high - low) / 2
            if events.read(middle, { $0.revision }) <= revision { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

// MARK: - Historical reads

extension Tree {
    /// Returns the current version of a node, or `nil` if it does not exist.
    func currentVersion(_ bytes: [UInt8], _ count: Int) -> NodeVersion? {
        guard let record = nodes.record(bytes, count) else { return nil }
        return currentVersion(record)
    }

    @inline(__always) func currentVersion(_ record: NodeRecord) -> NodeVersion {
        NodeVersion(
            body: record.body, createRevision: record.createRevision, modifyRevision: record.modifyRevision,
            version: record.version, children: childCounters(of: record))
    }

    @inline(__always) func childCounters(of record: NodeRecord) -> ChildCounters {
        (record.hasDirectory ? directoryCounters(of: record.body) : nil)
            ?? ChildCounters(childRevision: record.createRevision, childVersion: 0, childrenCount: 0)
    }

    @inline(__always) private func directoryCounters(of body: Body) -> ChildCounters? {
        directories.counters(of: body)
    }

    /// Returns a node as of `revision` by undoing its later events, newest first. All events after `revision` must
    /// still be in the history.
    func version(
        of bytes: [UInt8], _ count: Int, at revision: UInt64, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> NodeVersion? {
        let record = nodes.record(bytes, count)
        var number = record?.lastEvent ?? tombstones.record(bytes, count)?.lastEvent ?? 0
        var counters = record.map { childCounters(of: $0) } ?? .none
        /// The first event after the revision.
        var first: UInt64?
        while history.events.contains(number) {
            try budget.spend(1)
            let (at, previous, own) = history.events.read(number) {
                ($0.revision, $0.previousOfKey, $0.isDeletion ? $0.ownBefore : nil)
            }
            guard at > revision else { break }
            if let own { counters = own }
            first = number
            number = previous
        }
        var version = record.map { currentVersion($0) }
        if let first {
            let event = history.events[first]
            version = event.before.map { before in
                NodeVersion(
                    body: before, createRevision: event.createRevision, modifyRevision: event.previousRevision,
                    version: event.isDeletion ? event.version : event.version - 1, children: counters)
            }
        }
        guard var version, version.children.childRevision > revision else { return version }
        version.children = try children(of: bytes, count, at: revision, latest: version.children, &budget)
        return version
    }

    /// Returns a node's child counters as of `revision`, taken from the first child change after that revision. That
    /// change belongs to the same incarnation of the node, because `latest.childRevision > revision`.
    private func children(
        of bytes: [UInt8], _ count: Int, at revision: UInt64, latest: ChildCounters, _ budget: inout StepBudget
    ) throws(StepBudgetExceeded) -> ChildCounters {
        var counters = latest
        var number = directories.record(bytes, count)?.lastChildChange ?? 0
        while history.events.contains(number) {
            try budget.spend(1)
            let step = history.events.read(number) { ($0.revision, $0.parentBefore, $0.previousOfParent) }
            guard step.0 > revision else { break }
            counters = step.1
            number = step.2
        }
        return counters
    }
}

// MARK: - Compaction

extension Tree {
    /// Evicts the oldest revisions until the history is within its limits or this command's eviction budget is spent.
    /// - Parameter revision: the current revision.
    /// - Parameter keptRevision: events after this revision are kept regardless of the limits.
    /// - Parameter added: the number of events the command appended.
    @inline(__always) mutating func trimHistory(
        to revision: Revision, keepingAfter keptRevision: Revision, bytesMax: UInt64, revisionsMax: UInt64,
        added: UInt64
    ) {
        var budget = StateLimits.eventsDroppedMax + added * StateLimits.eventsDroppedForEachAdded
        while !history.events.isEmpty, budget > 0,
            history.exceeds(bytes: bytesMax, revisions: revisionsMax, at: revision)
        {
            let oldest = history.events.read(history.events.first) { $0.revision }
            guard oldest <= keptRevision.rawValue else { return }
            // Lease and lock revisions have no events, so the floor can move past them without evicting any.
            if history.bytes <= bytesMax, history.events.count <= StateLimits.eventsMax,
                oldest > Swift.max(history.floor, 1)
            {
                history.restore(floor: Swift.min(oldest, revision.rawValue + 1 - revisionsMax))
                continue
            }
            while !history.events.isEmpty, history.events.read(history.events.first, { $0.revision }) == oldest {
                dropOldestEvent()
                budget = budget > 0 ? budget - 1 : 0
            }
        }
    }

    /// Evicts all events and sets the floor.
    mutating func dropHistory(floor: UInt64) {
        while !history.events.isEmpty { dropOldestEvent() }
        history.restore(floor: floor)
    }

    @inline(never) private mutating func dropOldestEvent() {
        let number = history.events.first
        let event = history.events[number]
        let body = event.body
        if event.isDeletion, let gone = tombstones.record(body.bytes, body.keyCount), gone.lastEvent == number {
            tombstones.remove(body.bytes, body.keyCount)
        }
        if hasACLs, event.isDeletion { noteDeletion(of: body, number: number, isRetained: false) }
        // Remove an orphaned directory with its last event, which is a deletion or an uncounted node's creation.
        if event.changesChildren, event.isDeletion || !event.isCounted,
            let parentCount = Tree.parentCount(of: body.bytes, body.keyCount),
            let directory = directories.record(body.bytes, parentCount),
            !directory.nodeExists, directory.lastChildChange == number
        {
            directories.remove(body.bytes, parentCount)
            orphanedDirectories -= 1
        }
        if body.isEtcd { etcd.evicted = event.revision + 1 }
        history.removeFirst()
    }
}

// MARK: - Events

extension Tree {
    /// Returns the events after `revision`: as many whole revisions as fit in `limit`, but at least one revision.
    func events(after revision: UInt64, limit: Int) -> [Event] {
        var found: [Event] = []
        var number = history.firstNumber(after: revision)
        var whole = 0
        while history.events.contains(number) {
            let event = history.events[number]
            if let last = found.last, last.revision.rawValue != event.revision {
                whole = found.count
                if whole >= limit { break }
            }
            found.append(self.event(event))
            if found.count > limit, whole > 0 {
                found.removeSubrange(whole...)
                return found
            }
            number += 1
        }
        return found
    }

    func event(_ event: RetainedEvent) -> Event {
        var shown = Event(
            revision: Revision(event.revision), kind: event.isDeletion ? .delete : .put, key: event.body.key,
            value: event.after?.value, version: event.version, createRevision: Revision(event.createRevision),
            previousRevision: event.isCreation ? nil : Revision(event.previousRevision), lease: event.body.lease,
            cause: event.cause, wallMilliseconds: event.wallMilliseconds)
        if hasACLs, let body = event.after {
            shown.acls = readingACLs(
                of: shown.key, own: body.acl, createRevision: event.createRevision, after: event.previousOfKey)
        }
        return shown
    }
}

extension OrderedIndex<DirectoryRecord> {
    @inline(never) fileprivate func counters(of body: Body) -> ChildCounters? {
        find(body.bytes, body.keyCount).map { read($0) { $0.counters } }
    }
}

extension EventHistory {
    @inline(__always) func exceeds(bytes bytesMax: UInt64, revisions revisionsMax: UInt64, at revision: Revision)
        -> Bool
    {
        bytes > bytesMax || events.count > StateLimits.eventsMax
            || revision.rawValue + 1 - Swift.max(floor, 1) > revisionsMax
    }
}
