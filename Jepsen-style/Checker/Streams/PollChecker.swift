/// Checks long polls. An answer is a linearizable read, comes when the subject has changed or the wait is over, and does
/// not come before. docs/reference/histories.md lists the functions.
package enum PollChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let log = try WriteLog(operations)
            for operation in operations where operation.function == "poll" && operation.outcome == .ok {
                let poll = try RecordedPoll(operation, log)
                if let found = try poll.late() { return found }
                guard operation.result["nodes"] != nil else { continue }
                let revision = try operation.requireRevision()
                if let found = poll.wrongState(at: revision) { return found }
                if let found = try poll.early(at: revision) { return found }
            }
            return nil
        }
    }
}

private struct RecordedPoll {
    private let operation: RecordedOperation
    private let log: WriteLog
    private let scope: WatchedPart
    private let wait: Int64

    init(_ operation: RecordedOperation, _ log: WriteLog) throws(MalformedHistory) {
        guard let kind = WatchedPart.Kind(rawValue: operation.argument["scope"]?.text ?? "node") else {
            throw MalformedHistory("poll at \(operation.invoked) has an unknown scope")
        }
        self.operation = operation
        self.log = log
        scope = WatchedPart(path: try operation.requirePath(), kind: kind)
        wait = try operation.requireInteger("wait_ms", operation.argument["wait_ms"])
    }

    func late() throws(MalformedHistory) -> HistoryViolation? {
        var pending: [(observation: Observation, revision: Int64)] = []
        for read in operation.result["pending"]?.list ?? [] {
            let observation = Observation(calm: read["calm"], time: try operation.requireInteger("time", read["time"]))
            pending.append((observation, try operation.requireInteger("revision", read["revision"])))
        }
        if Observation.areOverdue(pending.map(\.observation), after: wait) {
            return .of("a poll of \(scope.path) was not answered after its wait of \(wait) ms", [operation])
        }
        guard let after = operation.argument["after"]?.int, let last = pending.last,
            let change = log.changes(after: after, through: last.revision).first(where: { scope.contains($0.path) }),
            Observation.areOverdue(pending.filter { $0.revision >= change.revision }.map(\.observation), after: 0)
        else { return nil }
        return .of(
            "a poll of \(scope.path) after \(after) slept through the change of \(change.path) at \(change.revision)",
            [change.operation, operation])
    }

    func wrongState(at revision: Int64) -> HistoryViolation? {
        if let newest = log.newest(before: operation), newest.revision > revision {
            return .of(
                "a poll was answered from revision \(revision), though \(newest.revision) was acknowledged before it",
                [newest.operation, operation])
        }
        // A listing leaves out the node that it lists.
        for path in log.paths where scope.contains(path) && (scope.kind == .node || path != scope.path) {
            guard let change = log.lastChange(of: path, through: revision),
                operation.result["nodes"]?[path.text]?.int != (change.kind == .deleted ? nil : change.revision),
                !log.isUncertain(at: operation, where: { $0 == path })
            else { continue }
            return .of(
                "a poll's answer at revision \(revision) does not show that \(path) was \(change.kind.rawValue) at "
                    + "\(change.revision)", [change.operation, operation])
        }
        return nil
    }

    func early(at revision: Int64) throws(MalformedHistory) -> HistoryViolation? {
        let after = operation.argument["after"]?.int ?? log.newest(before: operation)?.revision ?? 0
        let horizon = try operation.requireInteger("horizon", operation.argument["horizon"])
        guard operation.result["undisturbed"] == .bool(true), try operation.isAnswered(within: wait, of: operation),
            (0...max(0, revision)).contains(after), revision - after < horizon,
            !log.changes(after: after, through: revision).contains(where: { scope.contains($0.path) }),
            !log.isUncertain(at: operation, where: scope.contains)
        else { return nil }
        return .of(
            "a poll of \(scope.path) returned before its wait of \(wait) ms was over, though nothing had changed "
                + "between revisions \(after) and \(revision)", [operation])
    }
}
