import ConcordChecker
import ConcordClient
import ConcordHarness
import Foundation
import Synchronization

/// Many instances of Concord's client library contend for one lock while clients and leaders are killed.
struct CrowdTrial {
    /// The number of faults injected, by kind.
    private struct Faults {
        var cancelled = 0
        var cutOff = 0
        var leaders = 0
    }

    /// Seconds between client kills. A dead client can block the lock until its lease expires.
    private static let clientPause = 0.3...1.5
    private static let leaderPause = 3.0...8.0

    let clientsCount: Int
    let time: Duration

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        let member = MemberClient(cluster.ports)
        _ = try member.answer(to: .directory(CrowdClient.path))
        let rule = HistoryValue.object(["lock": .text(CrowdClient.path)])
        let before = try member.answer(to: .json("PUT", "/v1/guards\(CrowdClient.path)", rule)).revision ?? 0

        let table = HolderTable()
        let end = RunSignal()
        let endpoints = cluster.ports.map { "http://127.0.0.1:\($0)" }
        let crowd = (0..<clientsCount).map { CrowdClient(endpoints.rotated(by: $0), table) }
        for client in crowd { Task { await client.run(until: end) } }
        let faults = try await injectFaults(crowd, cluster, random)
        end.set()

        let waiting = await waitForEnd(of: crowd)
        if waiting > 0 {
            report.addViolation("\(waiting) clients were still waiting after \(TrialCluster.recoveryTime)")
        }
        try waitUntil("the queue was empty in the end") {
            let lock = try member.answer(to: .init("GET", "/v1/locks\(CrowdClient.path)")).document
            return lock["holder"] == .null && lock["waiting"] == .int(0)
        }
        let changes = try cluster.changes(of: CrowdClient.path, after: before, through: try member.revision())
        let writes = changes.compactMap { change in
            change.value.flatMap { Int64($0) }.map { TokenWrite(revision: change.revision, token: $0) }
        }
        summarize(table, writes, faults, &report)
    }

    /// Kills clients on this task, and leaders on a separate thread because waiting for a process blocks.
    private func injectFaults(_ crowd: [CrowdClient], _ cluster: TrialCluster, _ random: RunRandom) async throws
        -> Faults
    {
        var random = random
        let end = RunSignal()
        let hasEnded = RunSignal()
        let leaders = Mutex<Result<Int, any Error>>(.success(0))
        let seed = random.next()
        Thread.detachNewThread {
            let result = Result { try killLeaders(of: cluster, RunRandom(seed: seed), until: end) }
            leaders.withLock { $0 = result }
            hasEnded.set()
        }
        var faults = Faults()
        let deadline = ContinuousClock.now + time
        while ContinuousClock.now < deadline {
            try await Task.sleep(for: min(random.duration(Self.clientPause), max(.zero, deadline - .now)))
            let victim = crowd[random.below(crowd.count)]
            if random.oneIn(2) {
                victim.cancel()
                faults.cancelled += 1
            } else {
                victim.cutOff()
                faults.cutOff += 1
            }
        }
        end.set()
        while !hasEnded.isSet { try await Task.sleep(for: .milliseconds(20)) }
        faults.leaders = try leaders.withLock { $0 }.get()
        return faults
    }

    /// - Returns: the number of leaders killed.
    private func killLeaders(of cluster: TrialCluster, _ random: RunRandom, until end: RunSignal) throws -> Int {
        var (random, count) = (random, 0)
        // Kill the first leader early, so that even a short trial has a failover.
        var pause = random.duration(0.5...1)
        while !end.wait(for: pause) {
            try cluster.replaceLeader(after: random.duration(0...1))
            count += 1
            pause = random.duration(Self.leaderPause)
        }
        return count
    }

    /// - Returns: the number of clients still waiting after the recovery time.
    private func waitForEnd(of crowd: [CrowdClient]) async -> Int {
        let deadline = ContinuousClock.now + TrialCluster.recoveryTime
        while ContinuousClock.now < deadline, crowd.contains(where: { !$0.isOver }) {
            _ = try? await Task.sleep(for: .milliseconds(20))
        }
        let waiting = crowd.filter { !$0.isOver }
        for client in waiting { client.cancel() }
        return waiting.count
    }

    private func summarize(
        _ table: HolderTable, _ writes: [TokenWrite], _ faults: Faults, _ report: inout TrialReport
    ) {
        let facts = table.facts
        let failures = facts.failures.sorted { $0.key < $1.key }.map { "\($0.value) × \($0.key)" }
        report.add("clients", "\(clientsCount), \(faults.cancelled) times cancelled, \(faults.cutOff) times cut off")
        report.add("leaders", "\(faults.leaders) killed")
        report.add("grants", "\(facts.grantsCount), the longest wait \(facts.longestWait.secondsText)")
        report.add("failures", failures.isEmpty ? "none" : failures.joined(separator: ", "))
        let stale = TokenWrite.stale(writes, grants: table.tokens)
        report.add("guarded node", "\(writes.count) writes, \(stale.count) by somebody who did not hold the lock")
        report.addViolations("contradictions between holders", facts.violations)
        report.addViolations(
            "writes by somebody who did not hold the lock",
            stale.map { "token \($0.token) at revision \($0.revision)" })
        if facts.grantsCount == 0 { report.addInconclusive("nobody got the lock") }
    }
}

extension Array {
    /// Rotates the array by `count`, so that clients start with different members.
    func rotated(by count: Int) -> [Element] {
        Array(self[(count % self.count)...] + self[..<(count % self.count)])
    }
}
