import ConcordCommandLine
import ConcordLoad
import Foundation

/// A line chart. Its horizontal axis is logarithmic, with a tick at every measured value.
package struct Chart: Sendable {
    package struct Series: Sendable {
        var name: String
        var points: [(x: Double, y: Double)]

        package init(_ name: String, _ points: [(x: Double, y: Double)]) {
            self.name = name
            self.points = points
        }
    }

    private let title: String
    private let xTitle: String
    private let yTitle: String
    private let series: [Series]
    private let xAxis: ChartAxis
    private let yAxis: ChartAxis

    /// Points that the axes cannot show are left out.
    /// - Parameter isLogarithmic: whether the vertical axis is logarithmic too. Otherwise it starts at zero.
    package init(_ title: String, x: String, y: String, isLogarithmic: Bool = false, series: [Series]) {
        (self.title, xTitle, yTitle) = (title, x, y)
        self.series = series.map { series in
            let shown = series.points.filter { point in
                point.x.isFinite && point.y.isFinite && point.x > 0 && (isLogarithmic ? point.y > 0 : point.y >= 0)
            }
            return Series(series.name, shown.sorted { $0.x < $1.x })
        }
        let points = self.series.flatMap(\.points)
        xAxis = ChartAxis(at: points.map(\.x))
        yAxis = isLogarithmic ? ChartAxis(decadesAround: points.map(\.y)) : ChartAxis(fromZeroTo: points.map(\.y))
    }

    // MARK: SVG

    private static let size = (width: 720.0, height: 320.0)
    private static let area = (left: 84.0, right: 560.0, top: 44.0, bottom: 264.0)
    /// These stay distinct for colour-blind readers (Okabe and Ito).
    private static let colours = ["#0072b2", "#d55e00", "#009e73", "#cc79a7"]

    /// Renders the charts one below the other, as a document that needs no other file.
    /// - Parameter notes: lines of small text below the last chart.
    package static func svg(_ charts: [Chart], notes: [String]) -> String {
        let notes = notes.flatMap { wrapped($0, width: 104) }
        let bottom = size.height * Double(charts.count)
        let (width, height) = (Int(size.width), Int(bottom) + 16 * notes.count + 12)
        var lines = [
            #"<svg xmlns="http://www.w3.org/2000/svg" width="\#(width)" height="\#(height)" "#
                + #"viewBox="0 0 \#(width) \#(height)" font-family="sans-serif" font-size="12">"#,
            #"<rect width="\#(width)" height="\#(height)" fill="white"/>"#,
        ]
        for (index, chart) in charts.enumerated() {
            lines.append(#"<g transform="translate(0 \#(index * Int(size.height)))">"#)
            lines += chart.frame + chart.curves + ["</g>"]
        }
        for (index, note) in notes.enumerated() {
            lines.append(text(note, 16, bottom + 12 + 16 * Double(index), ##"font-size="11" fill="#555""##))
        }
        return (lines + ["</svg>\n"]).joined(separator: "\n")
    }

    private func x(_ value: Double) -> Double {
        Chart.area.left + 16 + xAxis.share(of: value) * (Chart.area.right - Chart.area.left - 32)
    }

    private func y(_ value: Double) -> Double {
        Chart.area.bottom - yAxis.share(of: value) * (Chart.area.bottom - Chart.area.top)
    }

    private var frame: [String] {
        let (area, centred) = (Chart.area, #"text-anchor="middle""#)
        var lines = [
            Chart.text(title, area.left, 26, #"font-size="15" font-weight="bold""#),
            Chart.text(xTitle, (area.left + area.right) / 2, area.bottom + 38, centred),
            Chart.text(yTitle, -(area.top + area.bottom) / 2, 22, centred + #" transform="rotate(-90)""#),
        ]
        for tick in yAxis.ticks {
            lines.append(Chart.line([(area.left, y(tick)), (area.right, y(tick))], "#ddd", width: 1))
            lines.append(Chart.text(Chart.label(tick), area.left - 8, y(tick) + 4, #"text-anchor="end""#))
        }
        for tick in xAxis.ticks {
            lines.append(Chart.line([(x(tick), area.bottom), (x(tick), area.bottom + 5)], "#555", width: 1))
            lines.append(Chart.text(Chart.label(tick), x(tick), area.bottom + 19, centred))
        }
        return lines + [Chart.line([(area.left, area.bottom), (area.right, area.bottom)], "#555", width: 1)]
    }

    /// A series without points keeps its colour unused, so that a service has the same colour in every chart.
    private var curves: [String] {
        var lines: [String] = []
        var legend = (x: Chart.area.right + 16, y: Chart.area.top + 6)
        for (index, series) in series.enumerated() where !series.points.isEmpty {
            let colour = Chart.colours[index % Chart.colours.count]
            let points = series.points.map { (x($0.x), y($0.y)) }
            lines.append(Chart.line(points, colour, width: 2))
            for (x, y) in points {
                lines.append(
                    #"<circle cx="\#(NumberFormat.text(x))" cy="\#(NumberFormat.text(y))" r="3.5" fill="\#(colour)"/>"#)
            }
            lines.append(Chart.line([(legend.x, legend.y), (legend.x + 18, legend.y)], colour, width: 3))
            lines.append(Chart.text(series.name, legend.x + 24, legend.y + 4, #"text-anchor="start""#))
            legend.y += 20
        }
        return lines
    }

    private static func line(_ points: [(Double, Double)], _ colour: String, width: Int) -> String {
        let list = points.map { "\(NumberFormat.text($0)),\(NumberFormat.text($1))" }.joined(separator: " ")
        return #"<polyline points="\#(list)" fill="none" stroke="\#(colour)" stroke-width="\#(width)"/>"#
    }

    private static func text(_ text: String, _ x: Double, _ y: Double, _ attributes: String) -> String {
        #"<text x="\#(NumberFormat.text(x))" y="\#(NumberFormat.text(y))" \#(attributes)>\#(escaped(text))</text>"#
    }

    private static func label(_ value: Double) -> String {
        value >= 1 || value == 0 ? NumberFormat.whole(value.rounded()) : "\(Float(value))"
    }

    /// Replaces markup with entities, and characters that XML forbids with spaces.
    private static func escaped(_ text: String) -> String {
        text.unicodeScalars.map { scalar in
            switch scalar {
            case "&": "&amp;"
            case "<": "&lt;"
            case ">": "&gt;"
            case "\0"..."\u{1F}", "\u{FFFE}", "\u{FFFF}": " "
            default: String(scalar)
            }
        }.joined()
    }

    private static func wrapped(_ text: String, width: Int) -> [String] {
        var lines: [String] = []
        for word in text.split(separator: " ") {
            if let last = lines.last, last.count + word.count < width {
                lines[lines.count - 1] += " \(word)"
            } else {
                lines.append(String(word))
            }
        }
        return lines
    }
}

/// The ticks of an axis, in ascending order. The first and the last are its ends.
package struct ChartAxis: Sendable {
    package let ticks: [Double]
    private var isLogarithmic = true

    /// A logarithmic axis with a tick at each of the positive values.
    package init(at values: [Double]) {
        ticks = Set(values).sorted()
    }

    /// A logarithmic axis between the powers of ten that enclose the positive values.
    package init(decadesAround values: [Double]) {
        let low = Int(log10(values.min() ?? 1).rounded(.down))
        let high = max(low + 1, Int(log10(values.max() ?? 1).rounded(.up)))
        ticks = (low...high).map { pow(10, Double($0)) }
    }

    /// A linear axis of at most five steps, each 1, 2 or 5 times a power of ten.
    package init(fromZeroTo values: [Double]) {
        let top = max(5, values.max() ?? 0)
        let power = pow(10, log10(top / 5).rounded(.down))
        let step = [power, 2 * power, 5 * power].first { $0 * 5 >= top } ?? 10 * power
        ticks = (0...Int((top / step).rounded(.up))).map { Double($0) * step }
        isLogarithmic = false
    }

    /// Returns the position of `value`, from 0 at the first tick to 1 at the last.
    package func share(of value: Double) -> Double {
        guard let low = ticks.first, let high = ticks.last, low < high else { return 0.5 }
        return isLogarithmic ? log10(value / low) / log10(high / low) : (value - low) / (high - low)
    }
}

extension Bench {
    /// Writes the charts to the file that `--plot` names, if any.
    func plot(_ charts: [Chart], note: String) throws {
        guard let path = parsed[BenchDeclaration.plot] else { return }
        do {
            try Data(Chart.svg(charts, notes: [note, Bench.commandLine]).utf8).write(to: URL(fileURLWithPath: path))
        } catch {
            throw BenchFailure(description: "cannot write \(path): \(error.localizedDescription)")
        }
    }
}
