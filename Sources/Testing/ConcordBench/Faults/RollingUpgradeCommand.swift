import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import Synchronization

extension Bench {
    private struct Output: Encodable {
        var replacements: Int
        var writes: Int
        var levelBefore: Int
        var levelAfter: Int
        var longestMilliseconds: Double

        private enum CodingKeys: String, CodingKey {
            case replacements, writes
            case levelBefore = "level_before"
            case levelAfter = "level_after"
            case longestMilliseconds = "longest_ms"
        }
    }

    func rollingUpgrade() async throws -> ExitCode {
        let previousBuild = parsed[BenchDeclaration.previousBuild]
        let cluster = try TestCluster(
            program: parsed[BenchDeclaration.server], directory: parsed[BenchDeclaration.directory])
        let token = CleanUp.add { cluster.cleanUp(keepingFiles: false) }
        defer { CleanUp.remove(token) }
        do {
            for index in cluster.members.indices { try cluster.start(index, program: previousBuild) }
            try await cluster.waitUntilAllReady()
            let output = try await RollingUpgrade(
                cluster: cluster, previousBuild: previousBuild, writesBetween: parsed[BenchDeclaration.writesBetween],
                note: note
            ).run(writers: parsed[BenchDeclaration.upgradeWriters])
            cluster.cleanUp(keepingFiles: false)
            report(
                Output(
                    replacements: output.replacements, writes: output.writes, levelBefore: output.levelBefore,
                    levelAfter: output.levelAfter, longestMilliseconds: output.longestMilliseconds))
            return .success
        } catch {
            cluster.cleanUp(keepingFiles: true)
            StandardStream.error.write("logs and data are kept in \(cluster.directory)\n")
            throw error
        }
    }

    private func report(_ output: Output) {
        guard !isJSON else { return print(BenchJSON.text(of: output)) }
        print(
            "\(output.replacements) members replaced under load: \(output.writes) writes, none failed, lost or done twice; "
                + "the slowest took \(NumberFormat.text(output.longestMilliseconds)) ms; feature level \(output.levelBefore), "
                + "then \(output.levelAfter)")
    }
}

/// Runs one rolling upgrade, including a rollback, and checks that no write fails.
private struct RollingUpgrade {
    struct Result {
        var replacements = 0
        var writes = 0
        var levelBefore = 0
        var levelAfter = 0
        var longestMilliseconds = 0.0
    }

    let cluster: TestCluster
    let previousBuild: String
    let writesBetween: Int
    let note: (String) -> Void

    func run(writers: Int) async throws -> Result {
        var result = Result()
        let load = try CountingWriters(cluster, writers: writers)
        do {
            try await load.waitForMore(writesBetween)
            result.levelBefore = try await level()
            let hold = ["--feature-level-max", "\(result.levelBefore)"]
            note("every member runs the previous build, at level \(result.levelBefore)")
            try await replaceAll(by: nil, flags: hold, load, &result)
            try await expectLevel(result.levelBefore, "held by --feature-level-max")
            note("every member runs this build")
            try await replaceAll(by: previousBuild, flags: [], load, &result)
            note("every member runs the previous build again")
            try await replaceAll(by: nil, flags: hold, load, &result)
            try await replaceAll(by: nil, flags: [], load, &result)
            result.levelAfter = try await settledLevel()
            note("feature level after removing the cap: \(result.levelAfter)")
            try await writeUnderLock()
            if result.levelAfter > result.levelBefore { try await expectDowngradeRefused(load, &result) }
            try await load.waitForMore(writesBetween)
        } catch {
            await load.stop()
            throw error
        }
        (result.writes, result.longestMilliseconds) = try await load.stopAndCheck()
        return result
    }

    /// Restarts each member in turn with `program`, including the leader.
    private func replaceAll(
        by program: String?, flags: [String], _ load: CountingWriters, _ result: inout Result
    ) async throws {
        for index in cluster.members.indices {
            try stop(index)
            // The other members must keep serving while this one is down.
            try await load.waitForMore(writesBetween)
            try cluster.start(index, program: program, flags: flags)
            try await cluster.waitUntilAllReady()
            try await load.waitForMore(writesBetween)
            result.replacements += 1
        }
    }

    /// Uses what the upgrade enables: a lease, a lock and a guard.
    private func writeUnderLock() async throws {
        let client = try cluster.client()
        defer { client.shutdown() }
        try await client.guardPath("/upgraded", by: "/upgrade")
        let token = try await client.withLock("/upgrade") { lock in
            try await client.put("/upgraded", "yes")
            return lock.token.rawValue
        }
        note("took a lock and wrote to a guarded path with token \(token)")
    }

    private func stop(_ index: Int) throws {
        let process = try cluster.process(index)
        process.send(.terminate)
        guard process.wait(milliseconds: 20_000) == .exited(code: 0) else {
            throw BenchFailure(description: "\(cluster.members[index].name) did not shut down cleanly")
        }
        cluster.kill([index])
    }

    /// Checks that the previous build refuses to start once the feature level has risen, then restores the member.
    private func expectDowngradeRefused(_ load: CountingWriters, _ result: inout Result) async throws {
        try stop(0)
        try cluster.start(0, program: previousBuild)
        let ending = try cluster.process(0).wait(milliseconds: 20_000)
        guard ending == .exited(code: 78) else {
            throw BenchFailure(
                description: "the previous build ran above its feature level: \(ending.map { "\($0)" } ?? "it runs")")
        }
        note("the previous build refuses to run at level \(result.levelAfter)")
        cluster.kill([0])
        try cluster.start(0)
        try await cluster.waitUntilAllReady()
        result.replacements += 1
    }

    // MARK: Feature level

    private func level() async throws -> Int {
        let client = try cluster.client()
        defer { client.shutdown() }
        return try await client.cluster().featureLevel ?? 1
    }

    private func expectLevel(_ wanted: Int, _ why: String) async throws {
        let found = try await level()
        guard found == wanted else {
            throw BenchFailure(description: "the feature level is \(found), and should be \(wanted): \(why)")
        }
    }

    /// Waits until the feature level reaches the highest one that all members support.
    private func settledLevel() async throws -> Int {
        let client = try cluster.client()
        defer { client.shutdown() }
        let deadline = SystemClock.monotonicMilliseconds() + 20_000
        while SystemClock.monotonicMilliseconds() < deadline {
            let status = try await client.cluster()
            let supported = status.members.map { $0.featureLevel ?? 0 }.min() ?? 0
            if let level = status.featureLevel, level == supported { return level }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw BenchFailure(description: "the feature level did not rise to what every member supports")
    }
}

/// Writers that each increment their own counter node. After every increment, a writer compares the node with its
/// number of acknowledgements, so a lost or duplicated write is detected immediately.
final class CountingWriters: Sendable {
    private let client: ConcordClient
    private let written = Atomic<Int>(0)
    private let longestNanoseconds = Atomic<UInt64>(0)
    private let isStopped = Atomic<Bool>(false)
    private let failure = Mutex<(any Error)?>(nil)
    private let tasks: Mutex<[Task<Void, Never>]>

    init(_ cluster: TestCluster, writers: Int) throws {
        client = try cluster.client()
        tasks = Mutex([])
        for writer in 0..<writers {
            let task = Task {
                do {
                    try await count("/rolling-\(writer)")
                } catch {
                    failure.withLock { $0 = $0 ?? error }
                }
            }
            tasks.withLock { $0.append(task) }
        }
    }

    private func count(_ path: String) async throws {
        try await client.put(path, "0")
        var counted = 0
        while !isStopped.load(ordering: .relaxed) {
            let start = SystemClock.monotonicNanoseconds()
            try await client.increment(path)
            counted += 1
            longestNanoseconds.max(SystemClock.monotonicNanoseconds() - start, ordering: .relaxed)
            let value = try await client.get(path).node.value?.string
            guard value == "\(counted)" else {
                throw BenchFailure(description: "\(path) holds \(value ?? "nothing") after \(counted) counts")
            }
            written.add(1, ordering: .relaxed)
        }
    }

    func waitForMore(_ count: Int) async throws {
        let target = written.load(ordering: .relaxed) + count
        let deadline = SystemClock.monotonicMilliseconds() + 60_000
        while written.load(ordering: .relaxed) < target {
            if let failure = failure.withLock({ $0 }) { throw failure }
            guard SystemClock.monotonicMilliseconds() < deadline else {
                throw BenchFailure(description: "the load makes no progress")
            }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    /// - Returns: the number of increments and the latency of the slowest.
    func stopAndCheck() async throws -> (writes: Int, longestMilliseconds: Double) {
        await stop()
        if let failure = failure.withLock({ $0 }) { throw failure }
        return (written.load(ordering: .relaxed), Double(longestNanoseconds.load(ordering: .relaxed)) / 1e6)
    }

    func stop() async {
        isStopped.store(true, ordering: .relaxed)
        for task in tasks.withLock({ $0 }) { await task.value }
        client.shutdown()
    }
}
