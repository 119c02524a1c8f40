import ConcordChecker
import ConcordCommandLine
import Foundation

/// Formats a verdict as human-readable text.
enum Report {
    static func text(_ result: CheckedHistory, file: String) -> String {
        let history = result.history
        let processes = Set(history.operations.map(\.process)).count
        let what = "\(history.operations.count) operations of \(processes) processes, \(history.format.rawValue)"
        let time = String(format: "%.3f s", result.seconds)
        var head = "\(file.printable): \(result.verdict.label) as \(result.subject) (\(what), \(time))\n"
        for property in result.properties {
            let (label, text) = property.line(isValid: result.verdict == .valid)
            head += "\(label.capitalized): \(text).\n"
        }
        if let summary = result.summary { head += "Covered: \(summary).\n" }
        switch result.verdict {
        case .valid where history.operations.allSatisfy({ $0.outcome != .ok }):
            return head + "No client operation succeeded, so this history is trivially valid and shows nothing.\n"
        case .valid: return head
        case .unknown(let reason): return head + "Unknown: \(reason.printable)\n"
        case .violation(let violation):
            return head + "\n" + text(violation, in: history)
        }
    }

    /// Formats the counterexample and its location in the history.
    static func text(_ violation: HistoryViolation, in history: History?) -> String {
        "\(violation.explanation.printable)\n\n" + table(violation) + (history.map { place(violation, in: $0) } ?? "")
    }

    private static func table(_ violation: HistoryViolation) -> String {
        let hasMembers = violation.operations.contains { $0.member != nil }
        var columns: [(title: String, alignment: TextTable.Alignment)] = [
            ("begins", .right), ("ends", .right), ("process", .right), ("operation", .left), ("answer", .left),
        ]
        if hasMembers { columns.insert(("member", .left), at: 3) }
        var table = TextTable(columns)
        for operation in violation.operations.sorted(by: { $0.invoked < $1.invoked }) {
            var name = operation.function
            if let key = operation.key { name += " \(key)" }
            if operation.argument != .null { name += " \(operation.argument)" }
            var cells = [
                "\(operation.invoked)", operation.returned == .max ? "…" : "\(operation.returned)",
                "\(operation.process)".printable, shortened(name), shortened(answer(of: operation)),
            ]
            if hasMembers { cells.insert(shortened(operation.member ?? ""), at: 3) }
            table.append(cells)
        }
        return table.text()
    }

    private static func answer(of operation: RecordedOperation) -> String {
        switch operation.outcome {
        case .unknown: return "unknown"
        case .fail: return "failed"
        case .ok:
            let isRead = operation.function == "read" || operation.function == "get"
            let saysMore = operation.result != .null && operation.result != operation.argument
            return isRead || saysMore ? "ok \(operation.result)" : "ok"
        }
    }

    private static func shortened(_ text: String) -> String {
        let text = text.printable
        return text.count <= 100 ? text : "\(text.prefix(60)) … \(text.suffix(35))"
    }

    private static func place(_ violation: HistoryViolation, in history: History) -> String {
        guard let span = violation.span else { return "" }
        var text = "\nEvents \(span.lowerBound) to \(span.upperBound) of \(history.eventCount)"
        let times = violation.operations.flatMap { [$0.invokedTime, $0.returnedTime] }.compactMap { $0 }
        if let first = times.min(), let last = times.max() {
            text += String(
                format: ", %.6f s to %.6f s", Double(first) / 1_000_000_000, Double(last) / 1_000_000_000)
        }
        return text + ".\n"
    }
}

extension String {
    /// The string with control characters escaped, safe to print to a terminal.
    var printable: String {
        var printable = ""
        for scalar in unicodeScalars {
            switch scalar.properties.generalCategory {
            case .control, .format, .lineSeparator, .paragraphSeparator:
                printable += scalar.escaped(asASCII: true)
            default: printable.unicodeScalars.append(scalar)
            }
        }
        return printable
    }
}
