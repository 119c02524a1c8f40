import ConcordChecker
import ConcordCommandLine
import Foundation

extension RunReport {
    /// Writes `run.json`, which Jepsen-style/README.md describes.
    func write() throws {
        var reasons = failures
        var violation: HistoryValue?
        switch verdict {
        case .valid: break
        case .unknown(let reason): reasons.append(reason)
        case .violation(let found):
            violation = .object([
                "explanation": .text(found.explanation), "operations": .list(found.operations.map(Self.document)),
            ])
        }
        let operations = HistoryValue.object([
            "ok": Self.number(counts.ok), "failed": Self.number(counts.failed), "unknown": Self.number(counts.unknown),
            "deliveries": Self.number(counts.deliveries),
        ])
        let checked = properties.filter { $0.count > 0 }.map(\.name).joined(separator: "; ")
        let members = (1...options.membersCount).map { "m\($0)" }
        let document = HistoryValue.object([
            "target": .text(target), "workload": .text(options.workload), "nemeses": Self.list(options.nemeses),
            "seed": .int(Int64(options.seed)), "members": Self.list(members),
            "clients": Self.number(options.clientsCount), "process_stride": Self.number(options.clientsCount + 1),
            "started": .text(started.ISO8601Format()), "command": .text(options.command),
            "began": .int(began), "ended": .int(ended), "verdict": .text(label.lowercased()), "operations": operations,
            "faults": .list(faults.map(Self.document)), "skipped": Self.list(skipped), "problems": Self.list(problems),
            "subjects": Self.list(scope),
            "failures": Self.list(reasons), "violation": violation, "summary": summary.map(HistoryValue.text),
            "checked": code == .success ? .text(checked) : nil, "properties": .list(properties.map(Self.document)),
        ])
        try Data((document.json + "\n").utf8).write(to: URL(fileURLWithPath: directory + "/run.json"), options: .atomic)
    }

    private static func document(_ fault: FaultRecord) -> HistoryValue {
        .object([
            "name": .text(fault.name), "start": .int(fault.start), "end": .int(fault.end),
            "members": list(fault.members), "description": .text(fault.description),
            "effect": fault.effect.map(HistoryValue.text),
        ])
    }

    private static func document(_ property: TestedProperty) -> HistoryValue {
        .object(["name": .text(property.name), "tests": number(property.count)])
    }

    private static func document(_ operation: RecordedOperation) -> HistoryValue {
        .object([
            "process": operation.process, "f": .text(operation.function), "key": operation.key,
            "argument": operation.argument, "result": operation.result, "outcome": .text("\(operation.outcome)"),
            "invoked": operation.invokedTime.map(HistoryValue.int),
            "returned": operation.returnedTime.map(HistoryValue.int),
            "revision": operation.revision.map(HistoryValue.int), "member": operation.member.map(HistoryValue.text),
        ])
    }

    private static func list(_ texts: [String]) -> HistoryValue { .list(texts.map(HistoryValue.text)) }

    private static func number(_ count: Int) -> HistoryValue { .int(Int64(count)) }
}
