import ConcordClient
import ConcordLinux
import Synchronization
import Testing

/// A member that lost its disk cannot reuse its identity, so it is removed and rejoins under a new id.
@Suite(.serialized) struct ReplacementTests {
    /// Returns the member's log output since its last start.
    private func latestLog(_ cluster: GrowingCluster, _ slot: Int) throws -> Substring {
        let log = try cluster.server(slot)?.log() ?? ""
        let starts = log.ranges(of: "\"event\":\"listening\"")
        return starts.last.map { log[$0.upperBound...] } ?? Substring(log)
    }

    /// Waits without blocking a thread that the writers need.
    private func waitUntilLogged(_ text: String, _ cluster: GrowingCluster, _ slot: Int) async throws {
        for _ in 0..<3000 {
            if try latestLog(cluster, slot).contains(text) { return }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw SystemError(operation: "wait for '\(text)'", text: cluster.logs)
    }

    private func snapshotsWritten(_ cluster: GrowingCluster, _ slot: Int) throws -> Int {
        try cluster.server(slot)?.log().ranges(of: "snapshot_written").count ?? 0
    }

    /// Writes until each given member has taken two more snapshots, so that its current log entries are compacted.
    private func outgrowLogs(_ cluster: GrowingCluster, _ slots: [Int], _ client: ConcordClient) async throws {
        let wanted = try slots.map { try snapshotsWritten(cluster, $0) + 2 }
        let filler = String(repeating: "x", count: 20_000)
        let deadline = SystemClock.monotonicMilliseconds() + 120_000
        var number = 0
        while try zip(slots, wanted).contains(where: { try snapshotsWritten(cluster, $0) < $1 }) {
            guard SystemClock.monotonicMilliseconds() < deadline else {
                throw SystemError(operation: "wait for snapshots", text: cluster.logs)
            }
            try await client.put("/filler-\(number % 10)", "\(number) \(filler)")
            number += 1
        }
    }

    private func wipe(_ path: String) throws {
        let removal = try ChildProcess(path: "/bin/rm", arguments: ["-rf", path])
        #expect(removal.wait(milliseconds: 10_000) == .exited(code: 0))
    }

    @Test func `no write fails while a wiped member is removed and rejoins under a new id`() async throws {
        let cluster = try GrowingCluster(slots: 3, adding: ["--snapshot-after", "256KiB"])
        let client = try cluster.client([0, 1, 2])
        for slot in 1...2 { try cluster.start(slot, through: [0]) }
        try await cluster.waitForVoters([0, 1, 2], client)
        try await client.put("/n", "0")
        let lost = try await cluster.id(of: 1, client)
        let writers = CountingWriters()
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<4 { group.addTask { await writers.run(client, "/n") } }
            cluster.kill(1)
            try wipe(cluster.dataPath(1))
            try await outgrowLogs(cluster, [0, 2], client)
            try cluster.start(1, through: [0, 2])
            try await waitUntilLogged("concord member remove \(lost)", cluster, 1)
            try await client.changeMembers(removing: [lost])
            try await waitUntilLogged("\"event\":\"joined\"", cluster, 1)
            try await cluster.waitForVoters([0, 1, 2], client)
            writers.isStopped.store(true, ordering: .relaxed)
            try await group.waitForAll()
        }
        #expect(writers.failures.withLock { $0 } == [])
        let total = writers.acknowledged.load(ordering: .relaxed)
        #expect(total > 0)
        #expect(try await cluster.id(of: 1, client) != lost)
        try eventually("the member installs a snapshot") {
            try latestLog(cluster, 1).contains("snapshot_installed")
        }
        #expect(try !latestLog(cluster, 1).contains("own_id"))
        let reborn = try cluster.client([1])
        #expect(try await reborn.get("/n").node.value?.string == "\(total)")
        // With another member down, the quorum depends on the new member's vote.
        cluster.kill(2)
        try await client.put("/after", "y")
        #expect(try await reborn.get("/after").node.value?.string == "y")
    }
}
