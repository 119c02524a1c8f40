/// The samples of one response from `/metrics`, for computing rates and quantiles.
package struct MetricSamples: Sendable {
    /// The values by metric name and labels.
    private var series: [String: [[String: String]: Double]] = [:]

    /// Parses the Prometheus text format. Lines that are malformed, or whose value is negative or absurd, are skipped.
    package init(_ text: [UInt8]) {
        for line in text.split(separator: UInt8(ascii: "\n")) where line.first != UInt8(ascii: "#") {
            let name = line.prefix { $0 != UInt8(ascii: "{") && $0 != UInt8(ascii: " ") }
            var rest = line[name.endIndex...]
            guard let labels = Self.takeLabels(&rest), let number = rest.split(separator: UInt8(ascii: " ")).first,
                let value = Double(String(decoding: number, as: UTF8.self)), (0...1e20).contains(value)
            else { continue }
            series[String(decoding: name, as: UTF8.self), default: [:]][labels] = value
        }
    }

    /// Returns the sum of the matching series of a metric, or `nil` if the metric is absent.
    package func sum(_ name: String, where matches: ([String: String]) -> Bool = { _ in true }) -> Double? {
        series[name]?.reduce(0) { matches($1.key) ? $0 + $1.value : $0 }
    }

    /// Returns the growth of every counter. If the process has restarted in between, its counters started from zero.
    package func increase(since earlier: MetricSamples) -> MetricSamples {
        guard sum("process_start_time_seconds") == earlier.sum("process_start_time_seconds") else { return self }
        var result = self
        for (name, values) in series {
            for (labels, value) in values {
                let before = earlier.series[name]?[labels] ?? 0
                result.series[name]?[labels] = value >= before ? value - before : value
            }
        }
        return result
    }

    /// Estimates a quantile of a histogram by interpolating within a bucket. Returns `nil` without observations.
    package func quantile(
        _ fraction: Double, of name: String, where matches: ([String: String]) -> Bool = { _ in true }
    ) -> Double? {
        var counts: [Double: Double] = [:]
        for (labels, count) in series[name + "_bucket"] ?? [:] where matches(labels) {
            guard let bound = labels["le"].flatMap(Double.init), bound >= 0 else { continue }
            counts[bound > 1e20 ? .infinity : bound, default: 0] += count
        }
        let rank = fraction * (counts[.infinity] ?? 0)
        guard rank > 0 else { return nil }
        var lower = (bound: 0.0, count: 0.0)
        for (bound, count) in counts.sorted(by: { $0.key < $1.key }) where bound.isFinite {
            if count >= rank {
                return lower.bound + (bound - lower.bound) * ((rank - lower.count) / (count - lower.count))
            }
            lower = (bound, count)
        }
        return lower.bound
    }

    private static func takeLabels(_ rest: inout ArraySlice<UInt8>) -> [String: String]? {
        var labels: [String: String] = [:]
        guard rest.popFirst() == UInt8(ascii: "{") else { return labels }
        while rest.first != UInt8(ascii: "}") {
            let name = rest.prefix { $0 != UInt8(ascii: "=") }
            rest = rest.dropFirst(name.count + 1)
            guard rest.popFirst() == UInt8(ascii: "\"") else { return nil }
            var value: [UInt8] = []
            while var byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
                if byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() {
                    byte = escaped == UInt8(ascii: "n") ? UInt8(ascii: "\n") : escaped
                }
                value.append(byte)
            }
            labels[String(decoding: name, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
            if rest.first == UInt8(ascii: ",") { rest.removeFirst() }
        }
        rest.removeFirst()
        return labels
    }
}
