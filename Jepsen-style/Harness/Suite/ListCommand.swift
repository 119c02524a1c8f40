package import ConcordCommandLine

/// Implements `concord-jepsen list`.
package struct ListCommand {
    private let arguments: ParsedArguments

    package init(_ arguments: ParsedArguments) { self.arguments = arguments }

    package func run() -> CheckCommand.Outcome {
        let adapter: AdapterTarget?
        do { adapter = try RunCommand.adapter(arguments) } catch {
            return CheckCommand.Outcome(code: .usage, error: "concord-jepsen list: \("\(error)".printable)\n")
        }
        var workloads = TextTable([("--workload", .left), ("what clients do", .left)])
        for (name, summary) in Workloads.summaries where adapter?.workloads.contains(name) ?? true {
            workloads.append([name, summary])
        }
        var faults = TextTable([("--nemesis", .left), ("fault", .left), ("skipped", .left)])
        for kind in NemesisKind.all {
            faults.append([
                kind.name, kind.summary, kind.obstacle(adapter: adapter, hasOldServer: false)?.printable ?? "",
            ])
        }
        return CheckCommand.Outcome(code: .success, output: workloads.text() + "\n" + faults.text())
    }
}
