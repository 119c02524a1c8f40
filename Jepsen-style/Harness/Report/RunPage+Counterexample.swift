import ConcordChecker

extension RunPage {
    /// Shows the violating operations in order, the faults around them, and what other clients did meanwhile.
    func counterexample(endingAt time: Double) -> Markup {
        var shown = run.counterexample
        var note = """
            The checker's counterexample, with its last answer in red. The bars show order and overlap, not duration.
            """
        if shown.contains(where: { $0.kind == .unknown }) {
            note += " An operation with an unknown outcome may take effect at any later time."
        }
        if shown.count > ReportLimits.stepsMax {
            note += " Of its \(shown.count) operations, the first and last \(ReportLimits.stepsMax / 2) are shown."
            shown.removeSubrange(ReportLimits.stepsMax / 2..<shown.count - ReportLimits.stepsMax / 2)
        }
        return .section(
            "What went wrong", note: note, "\(steps(shown, faults(before: time)))\(context(around: time))")
    }

    /// Returns the last few faults that overlap the counterexample or, if none does, the one before it.
    private func faults(before time: Double) -> [StoredRun.Fault] {
        let start = run.counterexample.first?.start ?? time
        let earlier = run.faults.filter { $0.start <= time }
        let overlapping = earlier.filter { $0.end >= start }
        return overlapping.isEmpty ? earlier.suffix(1) : overlapping.suffix(4)
    }

    private func steps(_ shown: [TimedOperation], _ faults: [StoredRun.Fault]) -> Markup {
        var steps: [(start: Double, end: Double, style: String, label: Markup)] = []
        let violationTime = run.violationTime
        for operation in shown {
            let end = operation.kind == .unknown ? Double.infinity : operation.end ?? operation.start
            var details = "\(operation.client), process \(operation.recorded.process.json)"
            // The checker's explanations refer to operations by their position in the history.
            if let match = operations.first(where: { $0.start == operation.start && $0.client == operation.client }) {
                details += ", event \(match.recorded.invoked)"
            }
            if let member = operation.recorded.member { details += " · member \(member)" }
            details += " · at \(operation.start.fixed(6)) s"
            if let latency = operation.latency { details += " for \(latency.durationText)" }
            if let revision = operation.recorded.revision { details += " · revision \(revision)" }
            let label: Markup =
                "<code>\(operation.request) → <b>\(operation.answer)</b></code><br><small>\(details)</small>"
            steps.append((operation.start, end, end == violationTime ? "violated" : operation.kind.rawValue, label))
        }
        for fault in faults {
            let label: Markup = """
                <b>\(fault.name)</b> · \(fault.description)<br>\
                <small>fault · at \(fault.start.fixed(6)) s for \((fault.end - fault.start).durationText)</small>
                """
            steps.append((fault.start, fault.end, "fault", label))
        }
        // Microseconds and seconds matter alike, so each instant gets a slot of the same width.
        let instants = Set(steps.flatMap { [$0.start, $0.end] }).sorted()
        let slot = 100 / Double(instants.count)
        let items: [Markup] = steps.sorted { $0.start < $1.start }.map { step in
            let first = Double(instants.firstIndex(of: step.start) ?? 0)
            let last = Double(instants.firstIndex(of: step.end) ?? 0)
            let (left, width) = ((first + 0.25) * slot, (last - first + 0.5) * slot)
            return """
                <li class="\(step.style)"><div>\(step.label)</div>\
                <div class="track"><i style="margin-left:\(left.fixed(2))%;width:\(width.fixed(2))%"></i></div></li>

                """
        }
        return "<ol class=\"steps\">\(items)</ol>"
    }

    private func context(around time: Double) -> Markup {
        let keys = Set(run.counterexample.map(\.recorded.key))
        let starts = Set(run.counterexample.map(\.start))
        let related = operations.filter { keys.contains($0.recorded.key) }
        let middle = related.firstIndex { $0.start > time } ?? related.count
        let nearby = related.prefix(middle + ReportLimits.contextOperations).suffix(2 * ReportLimits.contextOperations)
        guard !nearby.isEmpty else { return "" }
        let rows: [[Markup]] = nearby.map { operation in
            let call: Markup = "<code>\(operation.request) → \(operation.answer)</code>"
            return [
                starts.contains(operation.start) ? "<b class=\"violated\">\(call)</b>" : call, "\(operation.client)",
                "\(operation.recorded.member ?? "")",
                "<time>\(operation.start.fixed(6)) s</time>", "<time>\(operation.latency?.durationText ?? "")</time>",
                "\(operation.recorded.revision?.description ?? "")",
            ]
        }
        let table = Markup.table(["Operation", "Client", "Member", "Began at", "Took", "Revision"], rows)
        return "<details><summary>All operations on the same keys around that time</summary>\(table)</details>"
    }
}
