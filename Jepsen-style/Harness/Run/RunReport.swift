import ConcordChecker
import ConcordCommandLine
import Foundation

/// The human-readable result of a run.
struct RunReport {
    let options: TrialRun.Options
    let counts: HistoryRecorder.Counts
    let seconds: Double
    var verdict = Verdict.unknown("the history was not checked")
    var history: History?
    /// Cluster failures that the history does not show, such as members that crashed or did not recover.
    var problems: [String] = []
    /// Harness failures that make the run inconclusive.
    var failures: [String] = []

    init(options: TrialRun.Options, counts: HistoryRecorder.Counts, seconds: Double) {
        self.options = options
        self.counts = counts
        self.seconds = seconds
    }

    var code: ExitCode {
        if case .violation = verdict { return .failure }
        if !problems.isEmpty { return .failure }
        guard case .valid = verdict, failures.isEmpty, counts.ok > 0 else { return .usage }
        return .success
    }

    var text: String {
        let faults = counts.faults.sorted { $0.key < $1.key }.map { "\($0.value) × \($0.key)" }
        let rate = Int(Double(counts.ok) / max(seconds, 0.001))
        var text = """
            workload    \(options.workload), \(options.membersCount) members, \(options.clientsCount) clients, \
            seed \(options.seed), \(String(format: "%.0f", seconds)) s
            operations  \(counts.ok) ok (\(rate) a second), \(counts.failed) failed, \(counts.unknown) unknown

            """
        if counts.deliveries > 0 { text += "deliveries  \(counts.deliveries)\n" }
        text += "faults      \(faults.isEmpty ? "none" : faults.joined(separator: ", "))\n"
        for problem in problems { text += "problem     \(problem.printable)\n" }
        for failure in failures { text += "run         \(failure.printable)\n" }
        text += "history     \(options.directory)/history.jsonl\n"
        text += "logs        \(options.directory)/m1.log and so on\n"
        switch code {
        case .success: text += "verdict     valid\n"
        case .failure: text += "verdict     VIOLATED\n"
        case .usage, .partial, .unavailable, .noSpace, .outputFailed: text += "verdict     unknown\n"
        }
        return text + explanation
    }

    private var explanation: String {
        switch verdict {
        case .valid: ""
        case .unknown(let reason): "\n\(reason.printable)\n"
        case .violation(let violation): "\n" + Report.text(violation, in: history)
        }
    }
}
