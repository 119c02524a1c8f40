/// Checks reads of registers that may be stale. Every value is written once. docs/reference/histories.md lists the
/// functions.
package enum LocalReadChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let writes = Dictionary(grouping: operations.filter { $0.function == "write" }, by: \.key)
            var earlier: [HistoryValue: [RecordedOperation]] = [:]
            let reads = operations.filter { $0.function == "local-read" && $0.outcome == .ok }
            for read in reads.sorted(by: { $0.returned < $1.returned }) {
                if let found = wrongValue(read, writes[try read.requireKey()] ?? []) { return found }
                guard let revision = read.revision else { continue }
                if let minimum = read.argument["min_revision"]?.int, revision < minimum {
                    return .of("a read with min_revision \(minimum) was answered from revision \(revision)", [read])
                }
                guard let member = read.argument["member"] else { continue }
                // The list has only the reads that raised the member's revision, in the order of their answers.
                let before = earlier[member]?.last { $0.returned < read.invoked }
                if let before, let seen = before.revision, seen > revision {
                    return .of(
                        "local reads at one member went back from revision \(seen) to \(revision)", [before, read])
                }
                if earlier[member]?.last?.revision ?? -1 < revision { earlier[member, default: []].append(read) }
            }
            return nil
        }
    }

    private static func wrongValue(_ read: RecordedOperation, _ writes: [RecordedOperation]) -> HistoryViolation? {
        let source = writes.first { $0.argument == read.result && $0.outcome != .fail && $0.invoked < read.returned }
        guard source != nil || read.result == .null else {
            return .of("a local read returned \(read.result.label), which nobody had written", [read])
        }
        guard let revision = read.revision, source?.outcome != .unknown else { return nil }
        let latest = writes.filter { $0.revision ?? .max <= revision }.max { $0.revision ?? 0 < $1.revision ?? 0 }
        guard latest != source else { return nil }
        return .of(
            "a local read returned \(read.result.label) at revision \(revision), where the value was "
                + (latest?.argument ?? .null).label, [source, latest, read].compactMap { $0 })
    }
}
