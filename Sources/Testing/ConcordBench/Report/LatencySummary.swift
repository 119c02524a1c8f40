import ConcordLoad

/// The figures that reports give for a histogram of nanoseconds, in milliseconds.
struct LatencySummary: Encodable {
    var count: UInt64
    var p50: Double
    var p99: Double
    var longest: Double

    private enum CodingKeys: String, CodingKey {
        case count
        case p50 = "p50_ms"
        case p99 = "p99_ms"
        case longest = "max_ms"
    }

    init(_ histogram: Histogram) {
        count = histogram.count
        p50 = histogram.milliseconds(0.5)
        p99 = histogram.milliseconds(0.99)
        longest = histogram.milliseconds(1)
    }

    /// - Returns: `nil` if either side is empty.
    func p99Ratio(to other: LatencySummary) -> Double? { count > 0 && other.count > 0 ? p99 / other.p99 : nil }

    var text: String {
        "\(count), p50 \(NumberFormat.text(p50)) ms, p99 \(NumberFormat.text(p99)) ms, "
            + "longest \(NumberFormat.text(longest)) ms"
    }
}
