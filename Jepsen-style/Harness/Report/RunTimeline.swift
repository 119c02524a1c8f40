import Foundation

/// Three plots on one time axis: the operations of each client, their latency, and the throughput.
///
/// The drawings stretch to any width, and their labels are HTML, which keeps its size on a phone. Marks that fall on
/// the same spot are merged, so the size of a plot is bounded however long the history is.
struct RunTimeline {
    private typealias Label = (y: Int, text: String)

    /// The horizontal resolution, enough for the largest zoom.
    private static let columns = 10_000
    private static let laneHeight = 18
    private static let plotHeight = 150

    private let run: StoredRun
    private let operations: [TimedOperation]
    private let seconds: Double

    init(run: StoredRun, operations: [TimedOperation]) {
        self.run = run
        self.operations = operations
        // The margin keeps a violation in the final reads off the edge.
        seconds = 1.01 * operations.reduce(max(1, run.ended)) { max($0, $1.end ?? $1.start) }
    }

    var section: Markup {
        var keys = [("ok", "ok"), ("fail", "failed"), ("unknown", "unknown")]
        if operations.contains(where: { $0.kind == .delivery }) { keys.append(("delivery", "delivery")) }
        if !run.faults.isEmpty { keys.append(("fault", "fault")) }
        if let time = run.violationTime { keys.append(("violated", "violation at \(time.fixed(2)) s")) }
        let legend: [Markup] = keys.map { "<span class=\"\($0)\">\($1)</span>" }
        return .section(
            "Timeline",
            """
            <div class="legend">\(legend)<div>Zoom
            <label><input type="radio" name="zoom" checked>1×</label>
            <label><input type="radio" name="zoom" id="zoom-4">4×</label>
            <label><input type="radio" name="zoom" id="zoom-16">16×</label></div></div>
            <div class="plots" tabindex="0">\(lanes)\(latency)\(throughput)</div>
            """)
    }

    private var lanes: Markup {
        var labels: [Label] = []
        var shapes: [Markup] = []
        func addLane(_ name: String) -> Int {
            let y = labels.count * Self.laneHeight + Self.laneHeight / 2
            labels.append((y, name))
            return y
        }
        for name in Set(run.faults.map(\.name)).sorted() {
            let spans = run.faults.filter { $0.name == name }.map { ($0.start, $0.end) }
            shapes.append(bars(spans, at: addLane(name), style: "fault"))
        }
        let groups = Dictionary(grouping: operations, by: \.client)
        let clients = groups.keys.sorted { ($0.count, $0) < ($1.count, $1) }
        var lanes = clients.prefix(ReportLimits.lanesMax).map { (name: $0, clients: [$0]) }
        if clients.count > lanes.count { lanes.append(("others", Array(clients.dropFirst(lanes.count)))) }
        for lane in lanes {
            let y = addLane(lane.name)
            let own = lane.clients.flatMap { groups[$0] ?? [] }
            for kind in TimedOperation.Kind.allCases {
                let spans = own.filter { $0.kind == kind }.map { ($0.start, $0.end ?? $0.start) }
                shapes.append(bars(spans, at: y, style: kind.rawValue))
            }
            let violating = run.counterexample.filter { lane.clients.contains($0.client) }
            shapes.append(bars(violating.map { ($0.start, $0.end ?? $0.start) }, at: y, style: "violated"))
        }
        return figure("Operations of each client", height: labels.count * Self.laneHeight, labels, shapes)
    }

    private func bars(_ spans: [(Double, Double)], at y: Int, style: String) -> Markup {
        var merged: [(left: Int, right: Int)] = []
        for (start, end) in spans.sorted(by: <) {
            if let last = merged.last, x(start) <= last.right {
                merged[merged.count - 1].right = max(last.right, x(end) + 1)
            } else {
                merged.append((x(start), x(end) + 1))
            }
        }
        return path("bars \(style)", merged.map { "M\($0.left) \(y - 5)H\($0.right)v10H\($0.left)z" })
    }

    private var latency: Markup {
        let decades = ["≥ 10 s", "1 s", "100 ms", "10 ms", "1 ms", "≤ 0.1 ms"]
        let step = Self.plotHeight / (decades.count - 1)
        let shapes: [Markup] = TimedOperation.Kind.allCases.map { kind in
            var taken: Set<Int> = []
            var dots: [Markup] = []
            for operation in operations where operation.kind == kind {
                guard let latency = operation.latency else { continue }
                let y = Int((1 - log10(min(10, max(0.0001, latency)))) * Double(step))
                let spot = y / 2 * Self.columns + x(operation.start) / 10
                if taken.insert(spot).inserted { dots.append("M\(x(operation.start)) \(y)h.1") }
            }
            return path("dots \(kind.rawValue)", dots)
        }
        return figure("Latency", height: Self.plotHeight, decades.enumerated().map { ($0 * step, $1) }, shapes)
    }

    private var throughput: Markup {
        let interval = Self.roundNumber(atLeast: max(0.1, seconds / 150))
        let kinds: [TimedOperation.Kind] = [.unknown, .fail, .ok]
        let rates: [[Double]] = kinds.map { kind in
            var rates = [Double](repeating: 0, count: Int(seconds / interval) + 1)
            for operation in operations where operation.kind == kind {
                rates[Int((operation.end ?? operation.start) / interval)] += 1 / interval
            }
            return rates
        }
        let peak = max(1, rates.joined().max() ?? 0)
        let step = Self.roundNumber(atLeast: max(1, peak / 5))
        let top = (peak / step).rounded(.up) * step
        func y(_ rate: Double) -> Int { 1 + Int(Double(Self.plotHeight - 2) * (1 - rate / top)) }
        let shapes: [Markup] = zip(kinds, rates).map { kind, rates in
            let points: [Markup] = rates.enumerated().map { "\(x((Double($0) + 0.5) * interval)) \(y($1)) " }
            return path("curve \(kind.rawValue)", ["M\(points)"])
        }
        let labels: [Label] = stride(from: 0, through: top, by: step).map { (y($0), $0.fixed(0)) }
        return figure("Operations per second", height: Self.plotHeight, labels, shapes)
    }

    /// Adds the axes, the shading of faults and the line of the violation to a drawing.
    private func figure(_ title: String, height: Int, _ labels: [Label], _ shapes: [Markup]) -> Markup {
        let shading: [Markup] = run.faults.map { fault in
            """
            <rect x="\(x(fault.start))" width="\(x(fault.end) - x(fault.start) + 1)" height="\(height)">\
            <title>\(fault.description)</title></rect>
            """
        }
        let grid = path("grid", labels.map { "M0 \($0.y)H\(Self.columns)" })
        let violation = run.violationTime.map { path("curve violated", ["M\(x($0)) 0V\(height)"]) } ?? ""
        let names: [Markup] = labels.map { "<small style=\"top:\($0.y)px\">\($0.text)</small>" }
        let step = Self.roundNumber(atLeast: seconds / 7) / 5
        let ticks: [Markup] = stride(from: 0, to: seconds * 0.95, by: step).enumerated().map { index, time in
            let style: String = index % 5 == 0 ? "" : "fine"
            let left = (100 * time / seconds).fixed(3)
            let text = String(format: "%g s", time)
            return "<small class=\"\(style)\" style=\"left:\(left)%\">\(text)</small>"
        }
        return """
            <figure><figcaption>\(title)</figcaption><div class="y">\(names)</div>
            <svg height="\(height)" viewBox="0 0 \(Self.columns) \(height)" preserveAspectRatio="none" role="img" \
            aria-label="\(title)">\(shading)\(grid)\(shapes)\(violation)</svg><div class="x">\(ticks)</div></figure>

            """
    }

    private func path(_ style: String, _ commands: [Markup]) -> Markup {
        commands.isEmpty ? "" : "<path class=\"\(style)\" d=\"\(commands)\"/>\n"
    }

    private func x(_ time: Double) -> Int { Int(min(1, time / seconds) * Double(Self.columns)) }

    /// Rounds up to 1, 2 or 5 times a power of ten.
    private static func roundNumber(atLeast value: Double) -> Double {
        let power = pow(10, log10(value).rounded(.down))
        let factors: [Double] = [1, 2, 5]
        return power * (factors.first { $0 * power >= value } ?? 10)
    }
}
