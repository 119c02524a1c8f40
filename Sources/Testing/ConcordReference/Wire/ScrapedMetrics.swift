/// Reads the Prometheus text format, and checks what holds for every page.
package struct ScrapedMetrics {
    private struct Sample {
        let name: String
        let labels: [String: String]
        let value: Double
    }

    private var samples: [Sample] = []
    private var types: [String: String] = [:]
    private var malformed: String?

    package init(_ text: String) {
        for line in text.utf8.split(separator: 0x0A) {
            let words = line.split(separator: 0x20).map(\.text)
            if words.starts(with: ["#", "TYPE"]), words.count == 4 { types[words[2]] = words[3] }
            guard words.first != "#" else { continue }
            let name = line.prefix { $0 != 0x20 && $0 != UInt8(ascii: "{") }
            let pieces = line.dropFirst(name.count).split(separator: 0x22, omittingEmptySubsequences: false)
            let pairs = stride(from: 1, to: pieces.count, by: 2).map {
                (pieces[$0 - 1].dropFirst().dropLast().text, pieces[$0].text)
            }
            let value = words.last.flatMap(Double.init)
            let family = [0, 4, 6, 7].map { String(name.text.dropLast($0)) }.first { types[$0] != nil }
            if value == nil || family == nil || pieces.count.isMultiple(of: 2) { malformed = line.text }
            samples.append(Sample(name: name.text, labels: Dictionary(pairs) { $1 }, value: value ?? 0))
        }
    }

    /// Adds up the samples that have these labels. Returns `nil` if the page does not declare the metric.
    package func total(_ name: String, _ labels: [String: String] = [:]) -> Int? {
        guard types[name] != nil || types[String(name.dropLast("_count".count))] != nil else { return nil }
        let found = samples.filter { sample in sample.name == name && labels.allSatisfy { sample.labels[$0] == $1 } }
        return Int(found.reduce(0) { $0 + $1.value })
    }

    package var problem: String? {
        if let malformed { return "this is no sample of a declared metric: \(malformed)" }
        for (name, type) in types.sorted(by: { $0.key < $1.key }) {
            let own = samples.filter { $0.name == name }
            if Set(own.map(\.labels)).count < own.count { return "\(name) repeats a sample" }
            if type == "gauge", own.isEmpty { return "\(name) has no sample" }
            if type == "histogram", !isConsistent(histogram: name) { return "the samples of \(name) disagree" }
        }
        return nil
    }

    /// The buckets must grow to the count, and bound the sum.
    private func isConsistent(histogram name: String) -> Bool {
        var (bound, count, sums, pending) = (0.0, 0.0, (low: 0.0, high: 0.0), 0)
        for sample in samples where sample.name.hasPrefix(name) {
            switch sample.name.dropFirst(name.count) {
            case "_bucket":
                let next = sample.labels["le"].flatMap(Double.init) ?? 0
                guard next > bound, sample.value >= count else { return false }
                sums.low += (sample.value - count) * bound
                if sample.value > count { sums.high += (sample.value - count) * next }
                (bound, count, pending) = (next, sample.value, 2)
            case "_sum":
                guard bound == .infinity, (sums.low - 1e-6...sums.high + 1e-6).contains(sample.value) else {
                    return false
                }
                pending -= 1
            default:
                guard sample.value == count, count > 0, pending == 1 else { return false }
                (bound, count, sums, pending) = (0, 0, (0, 0), 0)
            }
        }
        return pending == 0
    }
}
