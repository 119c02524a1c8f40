import ConcordHarness
import Foundation

/// Checks that watchers of one subtree receive the same sequence on all members and across leader failures, and that a
/// watcher that never reads does not delay the others.
struct WatchersTrial {
    private static let root = "/trials/watched"

    let watchersCount: Int
    let writesCount: Int
    let killsCount: Int
    let pairsCount: Int

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) throws {
        let client = MemberClient(cluster.ports)
        let before = try client.answer(to: .directory(Self.root)).revision ?? 0
        let watchers = (0..<watchersCount).map { number in
            SubtreeWatcher(
                Self.root, after: before, ports: cluster.ports.indices.map { cluster.ports[($0 + number) % 3] })
        }
        let watching = RunThreads()
        let end = RunSignal()
        defer {
            end.set()
            watching.join()
        }
        for watcher in watchers { watching.start("watcher") { watcher.run(until: end) } }

        let writer = TreeWriter(Self.root, ports: cluster.ports)
        let writing = RunThreads()
        writer.start(writing, until: writesCount, or: end)
        for kill in 0..<killsCount {
            let due = writesCount * (kill + 1) / (killsCount + 1)
            try waitUntil("writes made progress", within: .seconds(600)) {
                writer.acknowledgedCount >= due || !writer.refusals.isEmpty
            }
            try cluster.replaceLeader(after: .milliseconds(500))
        }
        writing.join()
        let last = try client.revision()
        try waitUntilDelivered(last, watchers)
        report.add("watchers", "\(watchersCount), \(watchers.map(\.reconnections).reduce(0, +)) reconnections")
        report.add("writes", "\(writer.acknowledgedCount) acknowledged, \(killsCount) leaders killed meanwhile")
        try checkSequences(watchers, writer, after: before, through: last, cluster, &report)
        guard pairsCount > 0 else { return }
        let measurement = DelayMeasurement(path: Self.root, firstRevision: before, watchers: watchers)
        try measurement.run(pairs: pairsCount, on: cluster, random, &report)
    }

    private func checkSequences(
        _ watchers: [SubtreeWatcher], _ writer: TreeWriter, after before: Int64, through last: Int64,
        _ cluster: TrialCluster,
        _ report: inout TrialReport
    ) throws {
        let history = try cluster.changes(of: Self.root, after: before, through: last)
        let values = Dictionary(history.map { ($0.revision, $0.value) }) { first, _ in first }
        let lost = writer.acknowledged.filter { values[$0.key] != .some($0.value) }.keys.sorted()
        report.addViolations("acknowledged writes are not in the history", lost.map { "revision \($0)" })
        report.addViolations("writes were refused", writer.refusals)

        // Add one late watcher per member, which reads the whole history at once.
        let late = cluster.ports.map { SubtreeWatcher(Self.root, after: before, ports: [$0]) }
        let threads = RunThreads()
        let end = RunSignal()
        for watcher in late { threads.start("late watcher") { watcher.run(until: end) } }
        defer {
            end.set()
            threads.join()
        }
        try waitUntilDelivered(last, late)
        let expected = late[0].sequence(through: last)
        if expected.map(\.revision) != history.map(\.revision) {
            report.addViolation("one member returned two different histories")
        }
        let others = (watchers + late).enumerated().compactMap { number, watcher -> String? in
            let sequence = watcher.sequence(through: last)
            guard sequence != expected else { return nil }
            let index = zip(sequence, expected).enumerated().first { $1.0 != $1.1 }?.offset
            return "watcher \(number) from change \(index ?? min(sequence.count, expected.count)) on"
        }
        report.add(
            "history", "\(history.count) changes, mismatches at \(others.count) of \(watchers.count) watchers")
        report.addViolations("watchers received a different sequence", others)
    }
}

func waitUntilDelivered(_ revision: Int64, _ watchers: [SubtreeWatcher]) throws {
    try waitUntil("all watchers reached revision \(revision)") {
        if let problem = watchers.compactMap(\.problem).first { throw GuaranteeViolation(problem) }
        return watchers.allSatisfy { $0.revision >= revision }
    }
}
