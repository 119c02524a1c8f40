import ConcordChecker
import Foundation

/// The self-contained HTML report of one run, made from the files in its directory.
package struct RunPage {
    let run: StoredRun
    let operations: [TimedOperation]
    /// Why the history cannot be shown. The verdict is reported regardless.
    private let historyError: String?

    /// Writes `report.html` in the run's directory.
    package static func write(directory: String) throws {
        try RunPage(directory: directory).html.write(
            toFile: "\(directory)/report.html", atomically: true, encoding: .utf8)
    }

    package init(directory: String) throws {
        let run = try StoredRun(directory: directory)
        self.run = run
        switch Result(catching: run.readOperations) {
        case .success(let read): (operations, historyError) = (read, nil)
        case .failure(let error): (operations, historyError) = ([], "\(error)")
        }
    }

    package var html: String {
        var body: [Markup] = ["<h1>\(run.title)</h1>", summary]
        if let time = run.violationTime { body.append(counterexample(endingAt: time)) }
        if operations.isEmpty {
            body.append(.section("Timeline", note: historyError ?? "No operation was recorded.", ""))
        } else {
            body.append(RunTimeline(run: run, operations: operations).section)
            if !run.faults.isEmpty { body.append(recovery) }
            body.append(latencies)
        }
        if run.verdict != .valid { body.append(logs) }
        return Markup.document(title: "\(run.verdict.rawValue): \(run.title)", body).html
    }

    private var summary: Markup {
        let deliveries = run.count("deliveries") > 0 ? ", \(run.count("deliveries")) deliveries" : ""
        let facts: KeyValuePairs<String, String> = [
            "Operations":
                "\(run.count("ok")) ok, \(run.count("failed")) failed, \(run.count("unknown")) unknown\(deliveries)",
            "Faults": "\(run.faults.count)", "Duration": "\((run.ended - run.began).fixed(0)) s",
            "Members": "\(run.texts("members").count)", "Clients": run.text("clients"), "Seed": run.text("seed"),
            "Started": run.text("started"),
        ]
        let items: [Markup] = facts.map { "<div><dt>\($0.key)</dt><dd>\($0.value)</dd></div>" }
        var lines = run.verdict == .valid ? ["The checker found no violation in this history."] : run.findings
        for property in run.properties {
            let (label, text) = property.line(isValid: run.verdict == .valid)
            lines.append("\(label.capitalized): \(text).")
        }
        // The runs of earlier releases have no counts.
        if run.properties.isEmpty, run.verdict == .valid, !run.text("checked").isEmpty {
            lines.append("Checked: \(run.text("checked")).")
        }
        if !run.text("summary").isEmpty { lines.append("Covered: \(run.text("summary")).") }
        lines += run.texts("subjects").map { "Subject: \($0)." }
        lines += run.texts("skipped").map { "Skipped \($0)" }
        return """
            <section class="verdict \(run.verdict.rawValue)"><h2>\(run.verdict.rawValue.capitalized)</h2>
            \(Markup.paragraphs(lines))<dl>\(items)</dl><pre class="command">\(run.text("command"))</pre></section>
            """
    }

    private var recovery: Markup {
        let successes = operations.filter { $0.kind == .ok && !$0.recorded.isExternal }
            .map { (start: $0.start, end: $0.end ?? $0.start) }.sorted { $0.end < $1.end }
        let rows: [[Markup]] = run.faults.map { fault in
            var previous = fault.start
            var longestGap = 0.0
            var during = 0
            var recovered: Double?
            for success in successes.drop(while: { $0.end < fault.start }) {
                longestGap = max(longestGap, success.end - previous)
                previous = success.end
                if success.end <= fault.end { during += 1 }
                if success.start >= fault.end {
                    recovered = success.end - fault.end
                    break
                }
            }
            if recovered == nil { longestGap = max(longestGap, run.ended - previous) }
            // The last fault is healed when the clients stop, so their next success does not time a recovery.
            let outcome = fault.end >= run.ended ? "run ended" : recovered?.durationText ?? "not seen"
            return [
                "<b class=\"fault\">\(fault.name)</b> · \(fault.description)<br><small>\(fault.effect)</small>",
                "<time>\(fault.start.fixed(2)) s</time>", "<time>\((fault.end - fault.start).durationText)</time>",
                "\(during)", "<time>\(longestGap.durationText)</time>", "<time>\(outcome)</time>",
            ]
        }
        return .section(
            "Faults and recovery",
            note: """
                Recovery is the time from healing until an operation begun afterwards succeeds. The longest gap is \
                the longest time without any success, from the fault until then.
                """,
            .table(["Fault", "Began at", "Lasted", "Ok meanwhile", "Longest gap", "Recovery"], rows))
    }

    private var latencies: Markup {
        let groups = Dictionary(grouping: operations.filter { $0.kind != .delivery }, by: \.recorded.function)
        let rows: [[Markup]] = groups.keys.sorted().map { function in
            let group = groups[function] ?? []
            let sorted = group.filter { $0.kind == .ok }.compactMap(\.latency).sorted()
            var row: [Markup] = ["<code>\(function)</code>"]
            for kind in [TimedOperation.Kind.ok, .fail, .unknown] { row.append("\(group.count { $0.kind == kind })") }
            for percent in [50, 99, 100] {
                let rank = (sorted.count * percent + 99) / 100
                row.append(sorted.isEmpty ? "–" : "\(sorted[rank - 1].durationText)")
            }
            return row
        }
        return .section(
            "Operations", note: "Latencies are those of successful operations.",
            .table(["Function", "Ok", "Failed", "Unknown", "Median", "p99", "Maximum"], rows))
    }

    private var logs: Markup {
        let members: [Markup] = run.texts("members").map { member in
            let lines: [Markup] = run.readLog(of: member).map { "\($0)\n" }
            return "<details><summary>\(member), last \(lines.count) lines</summary><pre>\(lines)</pre></details>"
        }
        return .section("Logs", "\(members)")
    }
}
