import ConcordChecker
import Foundation

/// An operation as a report shows it: by client instead of process, with times in seconds.
struct TimedOperation {
    /// The cases are also class names in the style sheet. Later ones are drawn over earlier ones.
    enum Kind: String, CaseIterable {
        case delivery
        case ok
        case fail
        case unknown
    }

    let recorded: RecordedOperation
    let kind: Kind
    let client: String
    let start: Double
    /// When the answer arrived or the client gave up, if the history says so.
    let end: Double?

    /// - Parameter stride: a client's process number grows by this much after each unknown outcome.
    init(_ operation: RecordedOperation, stride: Int64?) {
        recorded = operation
        switch operation.outcome {
        case .ok: kind = RecordedOperation.deliveryFunctions.contains(operation.function) ? .delivery : .ok
        case .fail: kind = .fail
        case .unknown: kind = .unknown
        }
        if let process = operation.process.int {
            client = "client \(process % max(1, stride ?? .max))"
        } else {
            client = operation.process.text ?? operation.process.json
        }
        let invoked = operation.invokedTime ?? 0
        start = Double(nanoseconds: invoked)
        end = operation.returnedTime.map { Double(nanoseconds: max(invoked, $0)) }
    }

    /// Reads an operation of the counterexample in `run.json`.
    init(fields: HistoryValue, stride: Int64?) {
        let outcomes: [String?: RecordedOperation.Outcome] = ["ok": .ok, "fail": .fail]
        var operation = RecordedOperation(
            process: fields["process"] ?? .null, function: fields["f"]?.text ?? "", key: fields["key"],
            argument: fields["argument"] ?? .null, result: fields["result"] ?? .null,
            outcome: outcomes[fields["outcome"]?.text] ?? .unknown, invoked: 0, returned: 0,
            invokedTime: fields["invoked"]?.int, returnedTime: fields["returned"]?.int,
            revision: fields["revision"]?.int)
        operation.member = fields["member"]?.text
        self.init(operation, stride: stride)
    }

    var latency: Double? { kind == .delivery ? nil : end.map { $0 - start } }

    var request: String {
        var words = [recorded.function]
        if let key = recorded.key { words.append(key.text ?? key.json) }
        if recorded.argument != .null { words.append(recorded.argument.json) }
        return TimedOperation.shortened(words.joined(separator: " "))
    }

    var answer: String {
        let saysMore = recorded.result != .null && recorded.result != recorded.argument
        let result = TimedOperation.shortened(recorded.result.json)
        switch kind {
        case .delivery: return saysMore ? "received \(result)" : "received"
        case .ok: return saysMore || ["read", "get"].contains(recorded.function) ? "ok \(result)" : "ok"
        case .fail: return saysMore ? "failed \(result)" : "failed"
        case .unknown: return "unknown"
        }
    }

    private static func shortened(_ text: String) -> String {
        let half = ReportLimits.valueCharactersMax / 2
        return text.count <= 2 * half ? text : "\(text.prefix(half)) … \(text.suffix(half))"
    }
}

extension Double {
    /// Converts a time of the history to seconds. No event precedes the start of the run.
    init(nanoseconds: Int64) { self = Double(Swift.max(0, nanoseconds)) / 1e9 }

    func fixed(_ decimals: Int) -> String { String(format: "%.\(decimals)f", self) }

    /// This many seconds, in a suitable unit.
    var durationText: String { self >= 1 ? "\(fixed(2)) s" : "\((self * 1000).fixed(self < 0.01 ? 2 : 0)) ms" }
}

extension RecordedOperation {
    /// Whether the operation was no request to the cluster, so that its success says nothing about it.
    var isExternal: Bool {
        function == "fenced-write" && argument["lock"] == nil || function.hasPrefix("instance-")
            || ["fault", "strike", "outage", "cut", "follow", "settle"].contains(function)
    }
}
