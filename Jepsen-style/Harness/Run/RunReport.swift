import ConcordChecker
import ConcordCommandLine
import Foundation

/// The result of a run.
struct RunReport {
    let options: RunOptions
    let directory: String
    let target: String
    let started = Date()
    /// When the clients began and ended their work, on the history's clock.
    var began: Int64 = 0
    var ended: Int64 = 0
    var counts = HistoryRecorder.Counts()
    /// In a run on the user's cluster, the successful operations that `counts` omits because they never went there.
    var externalCount = 0
    var faults: [FaultRecord] = []
    var skipped: [String] = []
    /// The cluster and its members, if the harness has not started them itself.
    var subjects: [String] = []
    var verdict = Verdict.unknown("the history was not checked")
    var history: History?
    var summary: String?
    /// Those of the history, and then those that were judged during the faults.
    var properties: [TestedProperty] = []
    /// Cluster failures that the history does not show, such as members that crashed or did not recover.
    var problems: [String] = []
    /// Harness failures that make the run inconclusive.
    var failures: [String] = []

    var code: ExitCode {
        if case .violation = verdict { return .failure }
        if !problems.isEmpty { return .failure }
        guard case .valid = verdict, failures.isEmpty, counts.ok > 0 else { return .usage }
        return .success
    }

    var label: String { code == .success ? "valid" : code == .failure ? "VIOLATED" : "unknown" }

    /// What a run on the user's cluster has tested, and which of its operations say nothing about that cluster.
    var scope: [String] {
        guard externalCount > 0 else { return subjects }
        return subjects + ["\(externalCount) more operations went to a resource in the harness, and are not counted"]
    }

    var text: String {
        let seconds = Double(ended - began) / 1e9
        let rate = Int(Double(counts.ok) / max(seconds, 0.001))
        var text = """
            workload    \(options.workload), \(options.membersCount) members, \(options.clientsCount) clients, \
            seed \(options.seed), \(String(format: "%.0f", seconds)) s
            operations  \(counts.ok) ok (\(rate) a second), \(counts.failed) failed, \(counts.unknown) unknown

            """
        for subject in scope { text += "subject     \(subject.printable)\n" }
        if counts.deliveries > 0 { text += "deliveries  \(counts.deliveries)\n" }
        if let sizes = ClusterSizes(options) { text += "sizes       \(sizes)\n" }
        if let summary { text += "covered     \(summary)\n" }
        if counts.faults.isEmpty { text += "faults      none\n" }
        for (name, count) in counts.faults.sorted(by: { $0.key < $1.key }) {
            let effects = faults.filter { $0.name == name }.compactMap(\.effect)
            let example = effects.last.map { " (last: \($0.printable))" } ?? ""
            text += "faults      \(count) × \(name), \(effects.count) with a visible effect\(example)\n"
        }
        for fault in faults where options.remote != nil {
            text += "fault       \(fault.description): \(fault.effect ?? "no visible effect on that member")\n"
        }
        for problem in problems { text += "problem     \(problem.printable)\n" }
        for failure in failures { text += "run         \(failure.printable)\n" }
        let logs = options.remote == nil ? "logs        \(directory)/m1.log and so on\n" : ""
        for property in properties {
            let line = property.line(isValid: code == .success)
            text += line.label.padding(toLength: 12, withPad: " ", startingAt: 0) + line.text + "\n"
        }
        text += """
            command     \(options.command)
            history     \(directory)/history.jsonl
            \(logs)report      \(directory)/report.html
            verdict     \(label)

            """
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
