/// Checks watches as a client library presents them: one stream for many connections, which begins anew with the full
/// state only if the history no longer has its changes. docs/reference/histories.md lists the functions.
package enum ResumedWatchChecker {
    /// How much a history has exercised.
    package struct Coverage: Equatable, Sendable {
        /// Revisions that were the first on a new connection.
        package var resumed = 0
        /// Full states that followed an earlier one in the same program.
        package var repeatedStates = 0
    }

    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        let verdict = WatchChecker.check(operations)
        guard verdict == .valid else { return verdict }
        return .of { () throws(MalformedHistory) in
            let streams = try RecordedStream.all(operations.sorted { $0.invoked < $1.invoked })
            if let found = try needlessState(in: streams) ?? wrongState(in: streams) { return found }
            let coverage = coverage(operations)
            if operations.hasFault("lost-answers"), coverage.resumed == 0 {
                throw MalformedHistory("no watch resumed after its connection broke")
            }
            if operations.hasFault("library-cut"), coverage == Coverage() {
                throw MalformedHistory("no watch had to reconnect")
            }
            return nil
        }
    }

    package static func coverage(_ operations: [RecordedOperation]) -> Coverage {
        Coverage(
            resumed: operations.count { $0.function == "event" && $0.result["resumed"] == .bool(true) },
            repeatedStates: operations.count { $0.function == "watch" && $0.argument["history"] != nil })
    }

    /// Finds a full state in place of changes that the cluster still had.
    private static func needlessState(in streams: [RecordedStream]) throws(MalformedHistory) -> HistoryViolation? {
        var latest: [HistoryValue: RecordedStream.ProgressMark] = [:]
        for stream in streams {
            let (opening, marks) = (stream.opening, stream.progressMarks)
            defer { latest[opening.process] = marks.last }
            guard opening.argument["history"] != nil, let before = latest[opening.process], let state = marks.first
            else { continue }
            // The member that gave the state may lag behind the one that reported the gap.
            let retained = try opening.requireInteger("history", opening.argument["history"]) / 2
            guard state.revision - before.revision < retained else { continue }
            return .of(
                "\(opening.place) had revision \(before.revision), and got the full state of \(state.revision) "
                    + "although the history still had the changes", [before.operation, opening, state.operation])
        }
        return nil
    }

    /// Finds a full state that differs from what another stream had at that revision.
    private static func wrongState(in streams: [RecordedStream]) -> HistoryViolation? {
        let spans = streams.map { (stream: $0, marks: $0.progressMarks) }
        for (stream, marks) in spans {
            guard let state = marks.first else { continue }
            let nodes = stream.nodes(at: state.revision)
            for (other, otherMarks) in spans {
                guard let first = otherMarks.first, let last = otherMarks.last, first.revision <= state.revision,
                    state.revision <= last.revision
                else { continue }
                let expected = other.nodes(at: state.revision)
                let paths = Set(nodes.keys).union(expected.keys)
                guard let path = paths.filter({ nodes[$0] != expected[$0] }).min() else { continue }
                return .of(
                    "at revision \(state.revision), \(path) is \(nodes[path]?.label ?? "missing") in the full state of "
                        + "\(stream.opening.place), and \(expected[path]?.label ?? "missing") for \(other.opening.place)",
                    [stream.opening, state.operation, other.opening])
            }
        }
        return nil
    }
}

extension RecordedStream {
    /// The value of each node, by the full state and the changes up to `revision`.
    fileprivate func nodes(at revision: Int64) -> [WatchPath: HistoryValue] {
        var nodes: [WatchPath: HistoryValue] = [:]
        for (document, operation) in documents {
            if case .initial(let path, _) = document { nodes[path] = operation.result["node"]?["value"] ?? .null }
            guard case .events(let changed, _, _, let events) = document else { continue }
            guard changed <= revision else { break }
            for event in events { nodes[event.path] = event.isPut ? .some(event.value ?? .null) : .none }
        }
        return nodes
    }
}

extension [RecordedOperation] {
    /// Whether the harness has noted a fault of this kind.
    func hasFault(_ name: String) -> Bool { contains { $0.function == "fault" && $0.argument["name"] == .text(name) } }
}
