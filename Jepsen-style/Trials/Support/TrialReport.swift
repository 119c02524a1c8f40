import ConcordCommandLine

/// The result of a trial, as text and as an exit code.
struct TrialReport {
    private(set) var lines: [(name: String, text: String)] = []
    /// Describes each violated guarantee.
    private(set) var violations: [String] = []
    /// The reasons why the trial is inconclusive.
    private(set) var inconclusiveReasons: [String] = []

    mutating func add(_ name: String, _ text: String) { lines.append((name, text)) }

    mutating func addViolation(_ text: String) { violations.append(text) }

    /// - Parameter examples: all occurrences; only the first three are printed.
    mutating func addViolations(_ what: String, _ examples: [String]) {
        guard !examples.isEmpty else { return }
        addViolation("\(examples.count) \(what): \(examples.prefix(3).joined(separator: "; "))")
    }

    mutating func addInconclusive(_ text: String) { inconclusiveReasons.append(text) }

    var code: ExitCode {
        if !violations.isEmpty { return .failure }
        return inconclusiveReasons.isEmpty ? .success : .usage
    }

    var text: String {
        let verdict =
            switch code {
            case .success: "held"
            case .failure: "BROKEN"
            case .usage, .partial, .unavailable, .noSpace, .outputFailed: "unknown"
            }
        let all =
            lines + violations.map { ("broken", $0) } + inconclusiveReasons.map { ("unclear", $0) } + [
                ("verdict", verdict)
            ]
        return all.map { name, text in
            name + String(repeating: " ", count: max(1, 14 - name.count)) + text + "\n"
        }.joined()
    }
}

/// A violation that prevents the trial from continuing.
struct GuaranteeViolation: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}

extension Duration {
    /// The duration formatted like `1.25 s`.
    var secondsText: String {
        let hundredths = Int((self / .milliseconds(10)).rounded())
        let (whole, rest) = hundredths.magnitude.quotientAndRemainder(dividingBy: 100)
        return "\(hundredths < 0 ? "-" : "")\(whole).\(rest < 10 ? "0" : "")\(rest) s"
    }
}
