/// Checks the watches of ZooKeeper's sessions. Each fires for exactly the changes that it is set for, before any reply
/// shows them. docs/reference/histories.md lists the functions.
package enum NotificationChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let log = try WriteLog(operations)
            var sessions: [HistoryValue: WatchingSession] = [:]
            // A reconnect begins with its invocation. Everything else counts in the order in which it arrived.
            let starts = operations.filter { $0.function == "watch-restore" }.map { ($0.invoked, $0, true) }
            let arrivals = operations.filter { $0.outcome == .ok }.map { ($0.returned, $0, false) }
            for (_, operation, isStart) in (starts + arrivals).sorted(by: { $0.0 < $1.0 }) {
                guard let name = operation.argument["session"] ?? operation.result["session"] else { continue }
                if isStart {
                    sessions[name, default: WatchingSession()].reconnect()
                } else if let found = try sessions[name, default: WatchingSession()].receive(operation, log) {
                    return found
                }
            }
            return nil
        }
    }
}

private struct SessionWatch {
    enum Kind: String {
        /// `absent` is a data watch that `exists` has set on a missing node.
        case data, absent, children, persistent, recursive
    }

    let kind: Kind
    let path: WatchPath
    let origin: RecordedOperation
    /// The watch owes nothing for the changes up to this revision.
    var revision: Int64

    var isOneShot: Bool { kind != .persistent && kind != .recursive }

    /// Whether a client passes a notification to this watch.
    func takes(_ type: String, _ other: WatchPath) -> Bool {
        switch kind {
        case .data, .absent: other == path && type != "children"
        case .children: other == path && (type == "children" || type == "deleted")
        case .persistent: other == path
        case .recursive: (other == path || other.isBelow(path)) && type != "children"
        }
    }

    /// The type and path of the notification that a change causes, if any.
    func notification(of change: WriteLog.Change) -> (type: String, path: WatchPath)? {
        if takes(change.kind.rawValue, change.path) { return (change.kind.rawValue, change.path) }
        let isListed = change.kind != .changed && change.path.isChild(of: path)
        return isListed && takes("children", path) ? ("children", path) : nil
    }

    func firstChange(through last: Int64, _ log: WriteLog) -> WriteLog.Change? {
        log.changes(after: revision, through: last).first { notification(of: $0) != nil }
    }
}

private struct WatchingSession {
    private var watches: [SessionWatch] = []
    /// Whether the session has a new connection, on which `setWatches` has not been answered yet.
    private var isRestoring = false
    private var lastNotification: RecordedOperation?

    mutating func reconnect() {
        isRestoring = true
        lastNotification = nil
    }

    mutating func receive(_ operation: RecordedOperation, _ log: WriteLog) throws(MalformedHistory) -> HistoryViolation?
    {
        let revision = try operation.requireRevision()
        if let lastNotification, let announced = lastNotification.revision, announced > revision {
            return .of(
                "a notification of revision \(announced) came before a packet of revision \(revision)",
                [lastNotification, operation])
        }
        if operation.function == "notification" { return try fire(operation, at: revision, log) }
        for watch in watches {
            guard let change = owed(by: watch, through: revision, at: operation, log) else { continue }
            return missed(change, by: watch, before: operation)
        }
        isRestoring = false
        for index in watches.indices { watches[index].revision = max(watches[index].revision, revision) }
        guard let kind = operation.result["watch"]?.text.flatMap(SessionWatch.Kind.init) else { return nil }
        let path = try operation.requirePath()
        watches.removeAll { $0.kind == kind && $0.path == path }
        watches.append(SessionWatch(kind: kind, path: path, origin: operation, revision: revision))
        return nil
    }

    private func owed(by watch: SessionWatch, through revision: Int64, at reply: RecordedOperation, _ log: WriteLog)
        -> WriteLog.Change?
    {
        guard let change = watch.firstChange(through: revision, log) else { return nil }
        guard isRestoring else { return change }
        // Between two connections, persistent watches miss everything, and no watch sees a node that came and went.
        guard watch.kind == .absent else { return watch.isOneShot ? change : nil }
        let isGone = log.lastChange(of: watch.path, through: revision)?.kind == .deleted
        return isGone || log.isUncertain(at: reply) { $0 == watch.path } ? nil : change
    }

    private mutating func fire(_ operation: RecordedOperation, at revision: Int64, _ log: WriteLog)
        throws(MalformedHistory) -> HistoryViolation?
    {
        let path = try operation.requirePath()
        let type = operation.result["type"]?.text ?? ""
        let isUncertain = log.isUncertain(at: operation) { type == "children" ? $0.isChild(of: path) : $0 == path }
        var isExplained = false
        for index in watches.indices where watches[index].takes(type, path) {
            let watch = watches[index]
            watches[index].revision = revision
            guard let change = watch.firstChange(through: revision, log) else {
                isExplained = isExplained || isUncertain && watch.revision < revision
                continue
            }
            // A notification of what happened between two connections has the member's current revision.
            if change.revision < revision, !isRestoring { return missed(change, by: watch, before: operation) }
            isExplained = isExplained || isRestoring || watch.notification(of: change) ?? ("", path) == (type, path)
        }
        watches.removeAll { $0.isOneShot && $0.takes(type, path) }
        lastNotification = operation
        guard !isExplained else { return nil }
        return .of("no watch was due for the notification '\(type)' of \(path) at revision \(revision)", [operation])
    }

    private func missed(_ change: WriteLog.Change, by watch: SessionWatch, before: RecordedOperation)
        -> HistoryViolation
    {
        .of(
            "the \(watch.kind.rawValue) watch of \(watch.path) had not fired for \(change.path), "
                + "\(change.kind.rawValue) at \(change.revision), when a packet of revision \(before.revision ?? 0) came"
                + (isRestoring ? " after a reconnect" : ""), [watch.origin, change.operation, before])
    }
}
