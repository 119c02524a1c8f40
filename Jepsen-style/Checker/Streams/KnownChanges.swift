/// The changes to the tree that are known from acknowledged writes and watch events.
struct KnownChanges {
    /// A client's write and its expected effect on the tree.
    struct Write {
        var operation: RecordedOperation
        var path: WatchPath
        var isPut: Bool
        /// The value written, or `nil` to match any value.
        var value: HistoryValue?
        /// Whether the write is an increment, so that the value must be a number.
        var isNumber = false
        /// Whether the write may create missing parents or delete descendants.
        var affectsOtherPaths: Bool
        /// Whether a batched delete may have reached its limit before it deleted the node itself.
        var mayHaveStopped = false

        /// The parent of an unanswered sequential create, whose full path is unknown.
        var parent: WatchPath?

        /// Whether this write could have caused `event`.
        func explains(_ event: WatchEvent) -> Bool {
            if let parent, affectsOtherPaths, event.path == parent {
                return event.isPut && event.value ?? .null == .null
            }
            if event.path == path {
                guard event.isPut == isPut, let delivered = event.value else { return event.isPut == isPut }
                return value.map { $0 == delivered } ?? (!isNumber || delivered.text.flatMap { Int64($0) } != nil)
            }
            guard affectsOtherPaths, event.isPut == isPut else { return false }
            guard isPut else { return event.path.isBelow(path) }
            return path.isBelow(event.path) && event.value ?? .null == .null
        }

        /// Whether `event` could be for the node that this unanswered sequential create added.
        func mayHaveNumbered(_ event: WatchEvent) -> Bool {
            guard let parent, event.isPut else { return false }
            if let value, let delivered = event.value, value != delivered { return false }
            let prefix = operation.argument["prefix"]?.text ?? ""
            let start = Array(((parent == .root ? "" : parent.text) + "/" + prefix).utf8)
            let number = event.path.text.utf8.dropFirst(start.count)
            let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
            return event.path.text.utf8.starts(with: start) && !number.isEmpty && number.allSatisfy { digits ~= $0 }
        }
    }

    struct Change {
        var revision: Int64
        var path: WatchPath
        var isPut: Bool
        var source: RecordedOperation
        var event: WatchEvent?
    }

    private struct ChangeKey: Hashable {
        var revision: Int64
        var path: WatchPath
    }

    /// Acknowledged deletes, in the order of their revisions.
    private typealias Deletions = [(key: Int64, value: Write)]

    private var acknowledged: [Int64: Write] = [:]
    /// Writes that were not acknowledged. Failed ones are included so that a violation can name them.
    private var others: [Write] = []
    private var changes: [ChangeKey: Change] = [:]

    init(_ operations: [RecordedOperation]) throws(MalformedHistory) {
        for operation in operations {
            guard let write = try KnownChanges.write(operation) else { continue }
            guard operation.isAcknowledged else {
                others.append(write)
                continue
            }
            if operation.result["number"] == .int(0) && operation.function == "delete" { continue }
            let revision = try operation.requireRevision()
            acknowledged[revision] = write
            if write.mayHaveStopped { continue }
            changes[ChangeKey(revision: revision, path: write.path)] = Change(
                revision: revision, path: write.path, isPut: write.isPut, source: operation)
        }
    }

    private static func write(_ operation: RecordedOperation) throws(MalformedHistory) -> Write? {
        guard ["put", "delete", "increment", "create-sequential"].contains(operation.function) else { return nil }
        guard let path = try operation.requireKey().text.map(WatchPath.init) else {
            throw MalformedHistory("\(operation.function) at \(operation.invoked) has no path")
        }
        let argument = operation.argument
        var write = Write(
            operation: operation, path: path, isPut: operation.function != "delete", value: argument["value"],
            affectsOtherPaths: argument["parents"] == .bool(true) || argument["recursive"] == .bool(true))
        if let batch = argument["batch"]?.int {
            write.mayHaveStopped = operation.result["number"]?.int.map { $0 >= batch } ?? true
        }
        if operation.function == "increment" {
            write.isNumber = true
            write.value = operation.result["number"]?.int.map { .text("\($0)") }
        }
        if operation.function == "create-sequential" {
            let made = operation.result["key"]?.text.map(WatchPath.init)
            guard made != nil || !operation.isAcknowledged else {
                throw MalformedHistory("create-sequential at \(operation.invoked) has no key in its result")
            }
            write.path = made ?? WatchPath(path.text + "/")
            if made == nil { write.parent = path }
        }
        return write
    }

    /// Records an event, or returns a violation if it contradicts the known changes.
    mutating func learn(_ event: WatchEvent) -> HistoryViolation? {
        let changeKey = ChangeKey(revision: event.revision, path: event.path)
        if let write = acknowledged[event.revision] {
            guard write.explains(event) else {
                return .of(
                    "revision \(event.revision) was \(write.operation.function) \(write.path); a watch received "
                        + event.label, [write.operation, event.operation])
            }
            if event.operation.invoked < write.operation.invoked {
                return .of(
                    "\(event.label) was delivered before the write was invoked", [write.operation, event.operation])
            }
        } else if event.cause == "client" {
            if let found = unexplained(event) { return found }
        }
        if let known = changes[changeKey]?.event, !known.agrees(with: event) {
            return .of(
                "two watches received different events for revision \(event.revision): \(known.label), and "
                    + event.label, [known.operation, event.operation])
        }
        if changes[changeKey]?.event == nil {
            let source = changes[changeKey]?.source ?? event.operation
            changes[changeKey] = Change(
                revision: event.revision, path: event.path, isPut: event.isPut, source: source, event: event)
        }
        return nil
    }

    /// Checks that a write of unknown outcome explains an event whose revision has no acknowledged write.
    private func unexplained(_ event: WatchEvent) -> HistoryViolation? {
        var failed: [RecordedOperation] = []
        for write in others {
            guard write.explains(event) || write.mayHaveNumbered(event) else { continue }
            if write.operation.outcome == .unknown && write.operation.invoked < event.operation.invoked { return nil }
            failed.append(write.operation)
        }
        return .of(
            "a watch received \(event.label) at revision \(event.revision), which "
                + (failed.isEmpty ? "nobody asked for" : "had failed, or had not been asked for yet"),
            failed.prefix(1) + [event.operation])
    }

    /// Whether `path` may have had unobserved changes between the known ones.
    private func mayHaveUnseen(_ path: WatchPath) -> Bool {
        others.contains { write in
            write.operation.outcome == .unknown
                && (write.path == path || write.affectsOtherPaths || write.parent != nil)
        }
            || acknowledged.values.contains { write in
                write.affectsOtherPaths && write.path != path
                    && (write.isPut ? write.path.isBelow(path) : path.isBelow(write.path))
                    || write.path == path && write.mayHaveStopped
                    || write.path == path
                        && ["lease", "ttl_ms", "kind"].contains { write.operation.argument[$0] != nil }
            }
    }

    /// Finds an event whose `previous_revision` does not match the preceding change to its path.
    func wrongPrevious() -> HistoryViolation? {
        var before: Change?
        for change in byPath {
            if before?.path != change.path { before = nil }
            defer { before = change }
            guard let event = change.event, let previous = event.previous else { continue }
            let number = previous == .null ? 0 : previous.int ?? -1
            let there = before.map { $0.isPut ? $0.revision : 0 }
            if number >= 0, number < event.revision {
                guard let before, let there, number != there else { continue }
                // An unobserved change in between can explain an absent or newer revision, but not an older one.
                if number == 0 || number > before.revision, mayHaveUnseen(change.path) { continue }
            }
            return .of(
                "\(event.label) at revision \(event.revision) said it replaced \(previous.label); before it was "
                    + (there.map { $0 == 0 ? "nothing" : "the change of \($0)" } ?? "something older"),
                [before?.event?.operation ?? before?.source, event.operation].compactMap { $0 })
        }
        return nil
    }

    /// Finds a change that a stream skipped.
    func missing(in streams: [RecordedStream]) -> HistoryViolation? {
        let changes = inOrder
        let deletions = acknowledged.filter { $0.value.operation.function == "delete" }.sorted { $0.key < $1.key }
        for stream in streams {
            if let found = outdatedListing(in: stream, of: changes) { return found }
            if let found = missing(in: stream, of: changes, deletions) { return found }
        }
        return nil
    }

    /// Finds a node of the initial listing that had changed again by the revision of `synced`.
    private func outdatedListing(in stream: RecordedStream, of changes: [Change]) -> HistoryViolation? {
        guard stream.from == nil, let first = stream.first else { return nil }
        let known = changes.prefix(changes.prefixCount { $0.revision < first })
        for case (.initial(let path, let revision?), let operation) in stream.documents {
            let later = known.dropFirst(changes.prefixCount { $0.revision <= revision })
            guard let change = later.first(where: { $0.path == path }) else { continue }
            return .of(
                "the initial state at revision \(first - 1) has \(path) of revision \(revision), which had changed at "
                    + "\(change.revision)", [stream.opening, operation, change.source])
        }
        return nil
    }

    private func missing(in stream: RecordedStream, of changes: [Change], _ deletions: Deletions) -> HistoryViolation? {
        guard let first = stream.first, let horizon = stream.progressMarks.max(by: { $0.revision < $1.revision }) else {
            return nil
        }
        let delivered = Set(stream.events.map { ChangeKey(revision: $0.revision, path: $0.path) })
        let later = changes.dropFirst(changes.prefixCount { $0.revision < first })
        for change in later.prefix(while: { $0.revision <= horizon.revision }) {
            guard stream.scope.contains(change.path),
                !delivered.contains(ChangeKey(revision: change.revision, path: change.path))
            else { continue }
            let how = change.source.function == "event" ? "another watch received" : "was acknowledged"
            return .of(
                "\(stream.opening.place), watching \(stream.scope.path) from \(first), received everything up to "
                    + "\(horizon.revision), but not \(change.isPut ? "put" : "delete") \(change.path) at "
                    + "\(change.revision), which \(how)", [stream.opening, change.source, horizon.operation])
        }
        return incomplete(deletions, in: stream, from: first, to: horizon)
    }

    /// Checks that a stream covering a deleted subtree has one event for each node that the delete counted.
    private func incomplete(
        _ deletions: Deletions, in stream: RecordedStream, from first: Int64, to horizon: RecordedStream.ProgressMark
    )
        -> HistoryViolation?
    {
        guard stream.scope.kind == .subtree, first <= horizon.revision else { return nil }
        var delivered: [Int64: Int] = [:]
        for event in stream.events { delivered[event.revision, default: 0] += 1 }
        for (revision, write) in deletions where first...horizon.revision ~= revision {
            guard let number = write.operation.result["number"]?.int, stream.scope.contains(write.path) else {
                continue
            }
            if delivered[revision] ?? 0 == number { continue }
            return .of(
                "delete \(write.path) at \(revision) deleted \(number), and \(stream.opening.place), watching "
                    + "\(stream.scope.path), received \(delivered[revision] ?? 0) delete events",
                [stream.opening, write.operation, horizon.operation])
        }
        return nil
    }

    private var inOrder: [Change] {
        changes.values.sorted { ($0.revision, $0.path) < ($1.revision, $1.path) }
    }

    private var byPath: [Change] {
        changes.values.sorted { ($0.path, $0.revision) < ($1.path, $1.revision) }
    }
}
