/// A histogram of durations with fixed buckets. Recording never allocates.
package struct DurationHistogram: Sendable {
    /// The inclusive upper bounds, in nanoseconds.
    static let bounds: [UInt64] = [
        100, 250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
        5_000_000, 10_000_000,
    ].map { (microseconds: UInt64) in microseconds * 1000 }

    private(set) var buckets = [UInt64](repeating: 0, count: bounds.count)
    private(set) var count: UInt64 = 0
    private(set) var seconds = 0.0

    package init() {}

    package mutating func record(nanoseconds: UInt64) {
        if let bucket = DurationHistogram.bounds.firstIndex(where: { nanoseconds <= $0 }) { buckets[bucket] += 1 }
        count += 1
        seconds += Double(nanoseconds) / 1e9
    }
}

/// Writes the Prometheus text format, version 0.0.4.
package struct MetricsText {
    package enum Kind: String {
        case counter, gauge, histogram
    }

    package typealias Labels = [(name: String, value: String)]

    package private(set) var text = ""
    private var family = ""

    package init() {}

    /// Begins a metric, to which the following samples belong.
    package mutating func begin(_ kind: Kind, _ name: String, _ help: String) {
        family = name
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
    }

    /// Writes a metric with one sample.
    package mutating func add(
        _ kind: Kind, _ name: String, _ value: some Numeric & CustomStringConvertible, _ help: String
    ) {
        begin(kind, name, help)
        sample(value)
    }

    package mutating func sample(_ value: some Numeric & CustomStringConvertible, _ labels: Labels = []) {
        line("", encode(labels), value.description)
    }

    package mutating func sample(_ histogram: DurationHistogram, _ labels: Labels = []) {
        let labels = encode(labels)
        let prefix = labels.isEmpty ? "" : labels + ","
        var total: UInt64 = 0
        for (bound, count) in zip(DurationHistogram.bounds, histogram.buckets) {
            total += count
            line("_bucket", "\(prefix)le=\"\(Double(bound) / 1e9)\"", "\(total)")
        }
        line("_bucket", "\(prefix)le=\"+Inf\"", "\(histogram.count)")
        line("_sum", labels, "\(histogram.seconds)")
        line("_count", labels, "\(histogram.count)")
    }

    private mutating func line(_ suffix: String, _ labels: String, _ value: String) {
        text += labels.isEmpty ? "\(family)\(suffix) \(value)\n" : "\(family)\(suffix){\(labels)} \(value)\n"
    }

    private func encode(_ labels: Labels) -> String {
        var text = ""
        for (name, value) in labels {
            text += text.isEmpty ? "\(name)=\"" : ",\(name)=\""
            for scalar in value.unicodeScalars {
                if scalar == "\"" || scalar == "\\" || scalar == "\n" { text += "\\" }
                text.unicodeScalars.append(scalar == "\n" ? "n" : scalar)
            }
            text += "\""
        }
        return text
    }
}
