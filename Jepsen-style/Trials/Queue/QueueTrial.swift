import ConcordClient
import ConcordHarness
import Foundation
import Glibc

/// Three worker processes empty a work queue while they, and sometimes the leader, are killed.
struct QueueTrial {
    static let queuePath = "/trials/queue"
    /// Completing an item writes a node here, whose version therefore counts the item's completions.
    static let resultsPath = "/trials/results"
    private static let workerKillsPerLeaderKill = 20

    let itemsCount: Int
    let killsCount: Int

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        var random = random
        let endpoints = cluster.ports.map { "http://127.0.0.1:\($0)" }
        let client = try ConcordClient(endpoints: endpoints)
        defer { client.shutdown() }
        let queue = client.workQueue(at: Self.queuePath)
        try await client.put(Self.resultsPath, nil, createsParents: true)
        for first in stride(from: 0, to: itemsCount, by: 1000) {
            try await queue.enqueue(contentsOf: (first..<min(itemsCount, first + 1000)).map { ConcordValue("\($0)") })
        }

        let log = cluster.directory + "/workers.log"
        func start(_ number: Int) throws -> (number: Int, process: Process) {
            let arguments = QueueWorker(number: number, log: log, endpoints: endpoints).arguments
            return (number, try cluster.members.startClient(RunCommand.besideThisProgram("concord-jepsen"), arguments))
        }
        var workers = try (0..<3).map(start)
        defer { for worker in workers { end(worker.process) } }
        // Kills happen at random queue lengths, so their number does not depend on the speed of the machine.
        let lengths = (0..<killsCount).map { _ in Int.random(in: itemsCount / 20..<itemsCount, using: &random) }
        var leaderKillsCount = 0
        for (index, length) in lengths.sorted(by: >).enumerated() {
            try await wait(for: queue, toShrinkTo: length)
            let victim = Int.random(in: workers.indices, using: &random)
            end(workers[victim].process)
            try QueueLog.append("killed \(workers[victim].number)", to: log)
            workers[victim] = try start(workers.count + index)
            guard index % Self.workerKillsPerLeaderKill == Self.workerKillsPerLeaderKill / 2 else { continue }
            try cluster.replaceLeader(after: .milliseconds(100))
            leaderKillsCount += 1
        }
        try await wait(for: queue, toShrinkTo: 0)
        for worker in workers { end(worker.process) }

        report.add("kills", "\(killsCount) of workers, \(leaderKillsCount) of leaders")
        try await checkResults(client, &report)
        summarize(QueueLog(try String(contentsOfFile: log, encoding: .utf8)), &report)
    }

    private func end(_ process: Process) {
        guard process.isRunning else { return }
        _ = kill(process.processIdentifier, SIGKILL)
        process.waitUntilExit()
    }

    private func wait(for queue: WorkQueue, toShrinkTo length: Int) async throws {
        var last = (count: UInt64.max, time: ContinuousClock.now)
        while case let count = try await queue.count(), count > length {
            if count < last.count { last = (count, .now) }
            guard .now - last.time < TrialCluster.recoveryTime else {
                throw GuaranteeViolation("the queue is stuck at \(count) items; see workers.log")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    private func checkResults(_ client: ConcordClient, _ report: inout TrialReport) async throws {
        var completions: [String: UInt64] = [:]
        for try await node in client.list(Self.resultsPath) { completions[node.name] = node.version }
        let lost = (0..<itemsCount).map { "\($0)" }.filter { completions[$0] == nil }
        let repeated = completions.filter { $0.value > 1 }.keys.sorted()
        report.add("items", "\(itemsCount), \(lost.count) lost, \(repeated.count) completed twice")
        report.addViolations("items were lost", lost)
        report.addViolations("items were completed twice", repeated)
    }

    private func summarize(_ log: QueueLog, _ report: inout TrialReport) {
        func median(_ times: ArraySlice<Int>) -> Int { times.sorted().dropFirst(times.count / 2).first ?? 0 }
        let (long, short) = (log.takeMicroseconds.prefix(itemsCount / 10), log.takeMicroseconds.suffix(itemsCount / 10))
        report.add(
            "taken again", "\(log.retakenCount) after a worker's death, \(log.surrenderedCount) after a lost lease")
        report.add("median take", "\(median(long)) µs in the first tenth, \(median(short)) µs in the last")
        report.addViolations("faults in the workers' log", log.violations)
        if log.surrenderedCount > 0 { report.addInconclusive("living workers lost leases, so items were begun twice") }
        if killsCount > 0, log.retakenCount == 0 { report.addInconclusive("no worker was killed while it had an item") }
    }
}
