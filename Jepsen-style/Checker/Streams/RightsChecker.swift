/// Checks that each use of a token is judged by the rights that it had at that point. The changes of one token must not
/// overlap. docs/reference/histories.md lists the functions.
package enum RightsChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let changes = operations.filter {
                $0.function == "token-change" && $0.outcome != .fail && $0.refusal == nil
            }
            let tokens = Dictionary(grouping: changes, by: \.key)
            let uses = operations.filter { $0.function == "token-use" && $0.outcome == .ok }
            for use in uses {
                if let found = try judge(use, tokens[try use.requireKey()] ?? []) { return found }
            }
            return refusedWriteThatWasRead(uses) ?? missedExpiry(changes, uses)
        }
    }

    private static func judge(_ use: RecordedOperation, _ changes: [RecordedOperation]) throws(MalformedHistory)
        -> HistoryViolation?
    {
        let begun = changes.filter { $0.invoked < use.returned }
        guard !begun.contains(where: { $0.outcome == .unknown }) else { return nil }
        guard let first = begun.lastIndex(where: { $0.returned < use.invoked }) else {
            throw MalformedHistory("token-use at \(use.invoked) comes before its token")
        }
        let action = use.argument["action"]?.text ?? ""
        let subject = "a \(action) with the token \(try use.requireKey().label)"
        var possible = begun[first...]
        if let revision = use.result["through"]?.int {
            // A stream's batch is checked against the state in which it is sent, which may be newer than its events.
            let current = max(first, begun.lastIndex { $0.revision ?? .max <= revision } ?? first)
            possible = action == "watch" ? begun[current...] : begun[current...current]
            guard possible.contains(where: { refusal(of: use, after: $0) == nil }) else {
                return .of("\(subject) was served at revision \(revision) without the right", possible + [use])
            }
        }
        guard let code = use.refusal else { return nil }
        var expected = possible.compactMap { refusal(of: use, after: $0) }
        if begun[0].argument["ttl_ms"] != nil { expected.append("unauthenticated") }
        guard !expected.contains(code), code != "ended" || expected.isEmpty else { return nil }
        return .of("\(subject) was refused (\(code)), which its rights do not explain", possible + [use])
    }

    /// The code with which a use is refused in the state that a change leaves, if it is.
    private static func refusal(of use: RecordedOperation, after change: RecordedOperation) -> String? {
        guard use.argument["secret"] == change.argument["secret"] else { return "unauthenticated" }
        let level = change.argument["level"]?.text
        return level == "write" || level == "read" && use.argument["action"] != .text("write") ? nil : "forbidden"
    }

    private static func refusedWriteThatWasRead(_ uses: [RecordedOperation]) -> HistoryViolation? {
        let refused = Dictionary(grouping: uses.filter { $0.refusal != nil }) { $0.argument["value"] }
        for use in uses {
            for value in use.result["values"]?.list ?? [] {
                guard let write = refused[value]?.first else { continue }
                return .of("the write of \(value.label) was refused, and took effect", [write, use])
            }
        }
        return nil
    }

    private static func missedExpiry(_ changes: [RecordedOperation], _ uses: [RecordedOperation]) -> HistoryViolation? {
        let served = Dictionary(grouping: uses.filter { $0.refusal == nil && $0.result["calm"] != nil }, by: \.key)
        for change in changes {
            let reads = (served[change.key] ?? []).sorted { $0.returned < $1.returned }
            guard let milliseconds = change.argument["ttl_ms"]?.int,
                Observation.areOverdue(reads.map(\.observation), after: milliseconds)
            else { continue }
            return .of("a token did not expire after its \(milliseconds) ms", [change] + reads.suffix(1))
        }
        return nil
    }
}
