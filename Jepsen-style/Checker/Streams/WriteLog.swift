/// The changes of a history whose `put` and `delete` operations each change one node.
struct WriteLog {
    struct Change {
        enum Kind: String { case created, changed, deleted }

        var revision: Int64
        var path: WatchPath
        var kind: Kind
        var operation: RecordedOperation
    }

    /// In the order of their revisions, as are the lists in `byPath`.
    private var changes: [Change] = []
    private var byPath: [WatchPath: [Change]] = [:]
    /// The changes that were the newest acknowledged one when their answer came, in the order of the answers.
    private var records: [Change] = []
    private var unanswered: [(path: WatchPath, invoked: Int)] = []

    init(_ operations: [RecordedOperation]) throws(MalformedHistory) {
        for operation in operations where operation.function == "put" || operation.function == "delete" {
            let path = try operation.requirePath()
            if operation.outcome == .unknown { unanswered.append((path, operation.invoked)) }
            guard operation.isAcknowledged else { continue }
            let isNew = operation.result["created"] == .bool(true)
            let kind: Change.Kind = operation.function == "delete" ? .deleted : isNew ? .created : .changed
            changes.append(
                Change(revision: try operation.requireRevision(), path: path, kind: kind, operation: operation))
        }
        for change in changes.sorted(by: { $0.operation.returned < $1.operation.returned })
        where records.last?.revision ?? -1 < change.revision { records.append(change) }
        changes.sort { $0.revision < $1.revision }
        byPath = Dictionary(grouping: changes, by: \.path)
    }

    var paths: [WatchPath] { byPath.keys.sorted(by: <) }

    func changes(after: Int64, through: Int64) -> ArraySlice<Change> {
        changes.prefix(changes.prefixCount { $0.revision <= through })
            .dropFirst(changes.prefixCount { $0.revision <= after })
    }

    func lastChange(of path: WatchPath, through revision: Int64) -> Change? {
        byPath[path].flatMap { changes in changes.prefix(changes.prefixCount { $0.revision <= revision }).last }
    }

    /// The newest change that was acknowledged before `operation` began.
    func newest(before operation: RecordedOperation) -> Change? {
        records.prefix(records.prefixCount { $0.operation.returned < operation.invoked }).last
    }

    /// Whether a write of unknown outcome may have changed one of these paths before `operation` was answered.
    func isUncertain(at operation: RecordedOperation, where contains: (WatchPath) -> Bool) -> Bool {
        unanswered.contains { $0.invoked < operation.returned && contains($0.path) }
    }
}

extension RecordedOperation {
    func requirePath() throws(MalformedHistory) -> WatchPath {
        guard let path = try requireKey().text else { throw MalformedHistory("\(function) at \(invoked) has no path") }
        return WatchPath(path)
    }
}
