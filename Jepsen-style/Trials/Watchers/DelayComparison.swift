import Foundation

/// Compares p99 delivery latency with and without an idle watcher, from many pairs of short adjacent windows.
///
/// Slow changes in background load affect both windows of a pair alike. A stall of the machine spoils only one pair,
/// which rank statistics tolerate.
package struct DelayComparison {
    package enum Verdict: Equatable, Sendable {
        case held
        case broken
        /// The noise is too large to decide.
        case open
    }

    /// The maximum allowed slowdown of the other watchers.
    package static let ratioMax = 1.1
    /// The minimum number of pairs for which the normal approximations are good enough.
    package static let pairsMin = 20

    /// The sorted latencies of each window, in microseconds.
    private var pairs: [(without: [UInt32], with: [UInt32])] = []

    package init() {}

    /// - Returns: `false` if either sample is empty.
    package mutating func add(without: [UInt32], with: [UInt32]) -> Bool {
        guard !without.isEmpty, !with.isEmpty else { return false }
        pairs.append((without.sorted(), with.sorted()))
        return true
    }

    /// The confidence holds only if the number of pairs was fixed in advance.
    package var verdict: Verdict {
        guard pairs.count >= Self.pairsMin else { return .open }
        let ratio = ratio
        if ratio.low > Self.ratioMax || tailExcess > 3 { return .broken }
        return ratio.high <= Self.ratioMax ? .held : .open
    }

    /// A window's p99 with the idle watcher divided by that without it: the Hodges-Lehmann estimate, and the 95 %
    /// confidence interval of Wilcoxon's signed-rank test. There must be at least one pair.
    package var ratio: (low: Double, estimate: Double, high: Double) {
        let logarithms = pairs.map { log(Self.percentile99($0.with) / Self.percentile99($0.without)) }
        var averages: [Double] = []
        for (position, one) in logarithms.enumerated() {
            for other in logarithms[position...] { averages.append((one + other) / 2) }
        }
        averages.sort()
        let variance = Double(averages.count) * Double(2 * pairs.count + 1) / 12
        let middle = averages.count / 2
        let rank = max(0, middle - Int(1.96 * variance.squareRoot()) - 2)
        return (exp(averages[rank]), exp(averages[middle]), exp(averages[averages.count - 1 - rank]))
    }

    /// The p99 over all windows of each kind, in milliseconds.
    var pooled: (without: Double, with: Double) {
        let (without, with) = (pairs.flatMap(\.without).sorted(), pairs.flatMap(\.with).sorted())
        return (Self.percentile99(without) / 1000, Self.percentile99(with) / 1000)
    }

    /// The evidence, in standard deviations, that the pooled p99 exceeds the bound. This catches an idle watcher that
    /// causes stalls in too few windows to move `ratio`.
    private var tailExcess: Double {
        let threshold = Self.percentile99(pairs.flatMap(\.without).sorted())
        func share(of delays: [UInt32], above limit: Double) -> Double {
            Double(delays.count { Double($0) > limit }) / Double(delays.count)
        }
        var (sum, squares) = (0.0, 0.0)
        for (without, with) in pairs {
            let excess = share(of: with, above: threshold * Self.ratioMax) - share(of: without, above: threshold)
            sum += excess
            squares += excess * excess
        }
        return squares > 0 ? sum / squares.squareRoot() : 0
    }

    private static func percentile99(_ sorted: [UInt32]) -> Double { Double(max(1, sorted[sorted.count * 99 / 100])) }
}
