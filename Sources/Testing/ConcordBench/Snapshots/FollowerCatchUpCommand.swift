import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

extension Bench {
    private struct Output: Encodable {
        /// The number of log entries that the follower was missing when it restarted.
        var entries: UInt64
        /// The number of writes issued to produce those entries.
        var writes: UInt64
        var gapSeconds: Double
        /// The time from process start until the snapshot was installed.
        var installedSeconds = 0.0
        var readySeconds = 0.0
        /// The time from process start until the follower had applied everything committed before its restart.
        var caughtUpSeconds = 0.0
        /// The number of writes by the background clients, all of which succeeded.
        var clientWrites = 0
        var longestMilliseconds = 0.0
        var elections: UInt64 = 0

        private enum CodingKeys: String, CodingKey {
            case entries, writes, elections
            case gapSeconds = "gap_seconds"
            case installedSeconds = "installed_seconds"
            case readySeconds = "ready_seconds"
            case caughtUpSeconds = "caught_up_seconds"
            case clientWrites = "client_writes"
            case longestMilliseconds = "client_longest_ms"
        }
    }

    func followerCatchUp() async throws -> ExitCode {
        let flags = ["--snapshot-after", "\(parsed[BenchDeclaration.catchUpSnapshotAfter])"]
        return try await withCluster(flags: flags) { cluster in
            let leader = try await cluster.waitForLeader()
            let follower = (leader + 1) % cluster.members.count
            let term = try await cluster.status(of: leader).term
            let client = try cluster.client(first: leader)
            try await client.put(LoadKeys.parent, "")
            client.shutdown()
            let writers = try CountingWriters(cluster, writers: parsed[BenchDeclaration.catchUpWriters])
            var output: Output
            do {
                try await writers.waitForMore(100)
                cluster.kill([follower])
                output = try await growLog(follower, of: leader, cluster)
                try await writers.waitForMore(100)
                try await catchUp(follower, with: leader, cluster, &output)
                try await writers.waitForMore(100)
            } catch {
                await writers.stop()
                throw error
            }
            (output.clientWrites, output.longestMilliseconds) = try await writers.stopAndCheck()
            try await expectEqualStates(cluster)
            output.elections = try await cluster.status(of: cluster.waitForLeader()).term - term
            show(output)
            return (.success, true)
        }
    }

    /// Writes small values to the leader until the stopped follower is `--entries` entries behind.
    private func growLog(_ follower: Int, of leader: Int, _ cluster: TestCluster) async throws -> Output {
        let first = try await cluster.status(of: leader).commitIndex
        let wanted = UInt64(parsed[BenchDeclaration.entries])
        var plan = LoadPlan(
            work: .put, clients: parsed[BenchDeclaration.catchUpClients], seconds: 0.5, valueBytes: 16, keys: 1000,
            endpoints: [cluster.members[leader].endpoint], seed: 1)
        var load = LoadOutcome()
        var reached = first
        var line = ProgressLine()
        let start = SystemClock.monotonicNanoseconds()
        while reached < first + wanted {
            load.add(try Load.run(plan, threads: 1))
            plan.seed += 1
            guard load.errors == 0 else {
                throw BenchFailure(description: "\(load.errors) writes at the leader failed")
            }
            reached = try await cluster.status(of: leader).commitIndex
            line.show("\(reached - first) of \(wanted) entries")
        }
        line.clear()
        return Output(
            entries: reached - first, writes: load.latencyNanoseconds.count,
            gapSeconds: Double(SystemClock.monotonicNanoseconds() - start) / 1e9)
    }

    private func catchUp(
        _ follower: Int, with leader: Int, _ cluster: TestCluster, _ output: inout Output
    ) async throws {
        let goal = try await cluster.status(of: leader).commitIndex
        var log = try ServerLogReader(fromEndOf: cluster.members[follower].logPath)
        var events: [ServerLogReader.Event] = []
        let start = SystemClock.monotonicNanoseconds()
        let deadline = start + 300_000_000_000
        try cluster.start(follower)
        var isCaughtUp = false
        while !isCaughtUp || output.readySeconds == 0 {
            guard SystemClock.monotonicNanoseconds() < deadline else {
                throw BenchFailure(description: "\(cluster.members[follower].name) did not catch up in 300 s")
            }
            try await Task.sleep(for: .milliseconds(2))
            let now = Double(SystemClock.monotonicNanoseconds() - start) / 1e9
            events += try log.read()
            if output.installedSeconds == 0, events.contains(where: { $0.name == "snapshot_installed" }) {
                output.installedSeconds = now
            }
            guard let status = try? await cluster.status(of: follower) else { continue }
            if status.isReady, output.readySeconds == 0 { output.readySeconds = now }
            if status.appliedIndex >= goal, !isCaughtUp {
                (isCaughtUp, output.caughtUpSeconds) = (true, now)
            }
        }
        events += try log.read()
        guard events.contains(where: { $0.name == "snapshot_installed" }) else {
            throw BenchFailure(description: "the member caught up without a snapshot; write more entries")
        }
        if output.installedSeconds == 0 { output.installedSeconds = output.caughtUpSeconds }
    }

    /// Waits until all members of the idle cluster report the same applied index and state hash.
    private func expectEqualStates(_ cluster: TestCluster) async throws {
        let deadline = SystemClock.monotonicMilliseconds() + 30_000
        while true {
            var seen: Set<String> = []
            for index in cluster.members.indices {
                let status = try await cluster.status(of: index)
                seen.insert("\(status.appliedIndex) \(status.stateHash)")
            }
            if seen.count == 1 { return }
            guard SystemClock.monotonicMilliseconds() < deadline else {
                throw BenchFailure(description: "the members differ: \(seen.sorted())")
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    private func show(_ output: Output) {
        if isJSON { return print(BenchJSON.text(of: output)) }
        print(
            "\(output.entries) entries behind (\(output.writes) writes in \(NumberFormat.text(output.gapSeconds)) s): a snapshot was "
                + "installed \(NumberFormat.text(output.installedSeconds)) s after the start, ready after "
                + "\(NumberFormat.text(output.readySeconds)) s, caught up after \(NumberFormat.text(output.caughtUpSeconds)) s; "
                + "\(output.clientWrites) writes of clients meanwhile, none failed, the slowest took "
                + "\(NumberFormat.text(output.longestMilliseconds)) ms; \(output.elections) elections")
    }
}
