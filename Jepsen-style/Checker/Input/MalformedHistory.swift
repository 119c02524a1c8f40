/// Thrown when a checker cannot interpret a history. The verdict is then unknown, never valid.
struct MalformedHistory: Error {
    var reason: String

    init(_ reason: String) { self.reason = reason }
}

extension Verdict {
    /// Runs `check` and converts its result to a verdict; `nil` means valid.
    static func of(_ check: () throws(MalformedHistory) -> HistoryViolation?) -> Verdict {
        do {
            return try check().map { .violation($0) } ?? .valid
        } catch {
            return .unknown(error.reason)
        }
    }
}

extension HistoryViolation {
    /// Creates a violation with the operations deduplicated and sorted by invocation.
    static func of(_ explanation: String, _ operations: [RecordedOperation]) -> HistoryViolation {
        var ordered: [RecordedOperation] = []
        for operation in operations.sorted(by: { ($0.invoked, $0.returned) < ($1.invoked, $1.returned) })
        where ordered.last != operation { ordered.append(operation) }
        return HistoryViolation(explanation, ordered)
    }
}

extension RecordedOperation {
    /// The error code if the system refused the operation, otherwise `nil`.
    var refusal: String? { outcome == .ok ? result["refused"]?.text : nil }

    /// Whether the operation completed and was not refused.
    var isAcknowledged: Bool { outcome == .ok && refusal == nil }

    /// Identifies the operation in violation messages.
    var place: String { "process \(process.label), event \(invoked)" }

    func requireInteger(_ name: String, _ value: HistoryValue?) throws(MalformedHistory) -> Int64 {
        guard let number = value?.int else {
            throw MalformedHistory("\(function) at \(invoked) has no number \"\(name)\"")
        }
        return number
    }

    func requireKey() throws(MalformedHistory) -> HistoryValue {
        guard let key else { throw MalformedHistory("\(function) at \(invoked) has no key") }
        return key
    }

    func requireRevision() throws(MalformedHistory) -> Int64 {
        guard let revision else { throw MalformedHistory("\(function) at \(invoked) has no revision") }
        return revision
    }
}
