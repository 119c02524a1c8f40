import ConcordHarness
import Foundation

/// Measures delivery latency in pairs of windows, one with an idle watcher and one without, in random order.
struct DelayMeasurement {
    /// Short windows make many pairs, of which the machine's own stalls spoil few.
    private static let writesPerWindow = 5
    /// This leaves time to deliver one write before the next, so that the watchers' threads do not queue for the CPU.
    private static let writeInterval = Duration.milliseconds(20)
    /// A member's socket stops reporting that it is writable at this many unsent bytes.
    private static let fullSocketBytes = 32 << 10

    let path: String
    /// The idle watcher asks for the history after this revision.
    let firstRevision: Int64
    let watchers: [SubtreeWatcher]

    func run(pairs: Int, on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) throws {
        var random = random
        var comparison = DelayComparison()
        var table = "pair,idle_watcher,start_ms,deliveries,p50_us,p90_us,p99_us,max_us\n"
        let start = ContinuousClock.now
        // Every delivery depends on the leader, so an idle watcher can do the most harm there.
        let leader = try cluster.leader()
        let client = MemberClient(cluster.ports, first: leader)
        for watcher in watchers { watcher.beginTiming() }
        measuring: for pair in 0..<pairs {
            var (without, with): ([UInt32], [UInt32]) = ([], [])
            for hasIdler in [false, true].shuffled(using: &random) {
                let time = Int((ContinuousClock.now - start) / .milliseconds(1))
                guard let delays = try window(hasIdler: hasIdler, port: cluster.ports[leader], client) else {
                    report.addInconclusive("the idle watcher's socket was not full; try more --writes")
                    if pair == 0 { return }
                    break measuring
                }
                if hasIdler { with = delays } else { without = delays }
                table += "\(pair),\(hasIdler ? 1 : 0),\(time),\(Self.columns(delays.sorted()))\n"
            }
            guard comparison.add(without: without, with: with) else { throw RunError("no delivery was measured") }
        }
        try table.write(toFile: cluster.directory + "/windows.csv", atomically: false, encoding: .utf8)
        Self.describe(comparison, in: &report)
    }

    /// Returns the latencies of one window, or `nil` if the idle watcher did not block its connection.
    private func window(hasIdler: Bool, port: UInt16, _ client: MemberClient) throws -> [UInt32]? {
        // Both kinds of window begin with the same work, so that they differ only in whether the watcher stays.
        let idler = try IdleWatcher(path, after: firstRevision, port: port)
        defer { idler.close() }
        guard try idler.wait(until: { $0.bytes >= Self.fullSocketBytes }) else { return nil }
        if !hasIdler { idler.close() }
        var sent = ContinuousClock.now
        var newest = Int64(0)
        for node in 0..<Self.writesPerWindow {
            Thread.sleep(forTimeInterval: max(0, (sent + Self.writeInterval - .now) / .seconds(1)))
            sent = .now
            newest = try client.answer(to: .put("\(path)/\(node)", EventLine.timedValue())).revision ?? newest
        }
        try waitUntilDelivered(newest, watchers)
        if hasIdler, try !idler.wait(until: { $0.isBlocked && $0.bytes >= Self.fullSocketBytes }) { return nil }
        return watchers.flatMap { $0.takeDelays() }
    }

    private static func columns(_ sorted: [UInt32]) -> String {
        guard let slowest = sorted.last else { return "0,,,," }
        let percentiles = [50, 90, 99].map { (rank: Int) in "\(sorted[sorted.count * rank / 100])" }
        return "\(sorted.count),\(percentiles.joined(separator: ",")),\(slowest)"
    }

    private static func describe(_ comparison: DelayComparison, in report: inout TrialReport) {
        func percent(_ ratio: Double) -> String { String(format: "%+.1f %%", (ratio - 1) * 100) }
        let (pooled, ratio) = (comparison.pooled, comparison.ratio)
        report.add(
            "delivery",
            String(format: "overall p99 %.1f ms, with a watcher that never reads %.1f ms", pooled.without, pooled.with))
        report.add(
            "difference",
            "\(percent(ratio.estimate)) in a window's p99 (95 %: \(percent(ratio.low)) to \(percent(ratio.high)))")
        switch comparison.verdict {
        case .held: break
        case .broken: report.addViolation("a watcher that never reads delays the others by more than 10 %")
        case .open: report.addInconclusive("the noise hides a difference of 10 %; try more --pairs")
        }
    }
}
