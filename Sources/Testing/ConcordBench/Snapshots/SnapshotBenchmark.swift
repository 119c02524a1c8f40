import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import Foundation
import Synchronization

/// Measures a cluster with a large state as it takes snapshots under write load and then restarts.
struct SnapshotBenchmark {
    let cluster: TestCluster
    let stateBytes: Int
    let valueBytes: Int
    let writers: Int
    /// The minimum number of snapshots that each member takes during the overwrite phase.
    let snapshots: Int
    let note: (String) -> Void

    func run() async throws -> SnapshotFigures {
        var output = SnapshotFigures(stateBytes: stateBytes, valueBytes: valueBytes)
        let term = try await highestTerm()
        let logs = try SnapshotEvents(cluster)
        let client = try cluster.client()
        defer { client.shutdown() }
        let (valueBytes, wanted) = (valueBytes, snapshots)
        let load = StateWriters(
            client, writers: writers, nodes: max(1, stateBytes / valueBytes), valueBytes: valueBytes)
        let line = SharedProgressLine()
        let filled = SystemClock.monotonicNanoseconds()
        try await load.fill { count in
            line.show("filling: \(NumberFormat.mebibytes(count * valueBytes))")
        }
        output.fillSeconds = seconds(since: filled)
        output.filled = try cluster.largestMemory()
        let early = try logs.endFilling()
        line.clear()
        note("filled in \(NumberFormat.text(output.fillSeconds)) s, \(early) snapshots meanwhile")

        let replaced = SystemClock.monotonicNanoseconds()
        let writes = try await load.replace {
            try await logs.wait(forEach: wanted) { made in
                line.show("\(load.count) values replaced, \(made) snapshots")
            }
        }
        output.replaceSeconds = seconds(since: replaced)
        line.clear()
        output.snapshots = try logs.snapshots()
        note("\(writes.count) values replaced in \(NumberFormat.text(output.replaceSeconds)) s")
        (output.quiet, output.during) = logs.split(writes)
        output.elections = Int(try await highestTerm() - term)
        output.members = try memories()
        try await restart(&output)
        return output
    }

    private func seconds(since start: UInt64) -> Double {
        Double(SystemClock.monotonicNanoseconds() - start) / 1e9
    }

    private func highestTerm() async throws -> UInt64 {
        let client = try cluster.client()
        defer { client.shutdown() }
        var highest: UInt64 = 0
        for member in cluster.members {
            guard let endpoint = ConcordEndpoint(member.url) else { continue }
            highest = max(highest, try await client.status(of: endpoint).term)
        }
        return highest
    }

    private func memories() throws -> [SnapshotFigures.Member] {
        try cluster.members.indices.map { index in
            let process = try cluster.process(index).identifier
            return SnapshotFigures.Member(
                name: cluster.members[index].name, longestTurn: 0,
                residentBytes: ProcFS.residentBytes(of: process) ?? 0,
                peakBytes: ProcFS.peakResidentBytes(of: process) ?? 0)
        }
    }

    // MARK: Restarts

    /// Restarts one follower, if there is one, and then all members at once.
    private func restart(_ output: inout SnapshotFigures) async throws {
        let all = Array(cluster.members.indices)
        if all.count > 1 {
            let leader = try await cluster.waitForLeader()
            let follower = (leader + 1) % all.count
            try stop([follower], &output)
            output.restarts.append(try await startAndMeasure([follower], as: cluster.members[follower].name))
        }
        try stop(all, &output)
        output.restarts.append(try await startAndMeasure(all, as: all.count > 1 ? "all" : cluster.members[0].name))
    }

    /// Stops members gracefully and reads the longest event loop iteration, which each logs on exit.
    private func stop(_ indices: [Int], _ output: inout SnapshotFigures) throws {
        var logs = try indices.map { try ServerLogReader(fromEndOf: cluster.members[$0].logPath) }
        for index in indices { try cluster.process(index).send(.terminate) }
        for (place, index) in indices.enumerated() {
            guard try cluster.process(index).wait(milliseconds: 60_000) == .exited(code: 0) else {
                throw BenchFailure(description: "\(cluster.members[index].name) did not shut down cleanly")
            }
            let turn = try logs[place].read().last { $0.name == "stopped" }?.numbers["longest_turn_us"]
            guard let turn else {
                throw BenchFailure(description: "\(cluster.members[index].name) did not log its longest turn")
            }
            output.members[index].longestTurn = max(output.members[index].longestTurn, Double(turn) / 1000)
        }
        cluster.kill(indices)
    }

    private func startAndMeasure(_ indices: [Int], as who: String) async throws -> SnapshotFigures.Restart {
        var logs = try indices.map { try ServerLogReader(fromEndOf: cluster.members[$0].logPath) }
        let logBytes = try indices.map { try self.logBytes($0) }.max() ?? 0
        let start = SystemClock.monotonicNanoseconds()
        for index in indices { try cluster.start(index) }
        try await cluster.waitUntilAllReady(seconds: 900)
        let ready = seconds(since: start)
        var restart = SnapshotFigures.Restart(
            who: who, readySeconds: ready, snapshotBytes: 0, restoreSeconds: 0, logBytes: logBytes)
        for place in logs.indices {
            let restored = try logs[place].read().last { $0.name == "snapshot_restored" }?.numbers ?? [:]
            restart.snapshotBytes = max(restart.snapshotBytes, Int(clamping: restored["bytes"] ?? 0))
            restart.restoreSeconds = max(restart.restoreSeconds, Double(restored["milliseconds"] ?? 0) / 1000)
        }
        return restart
    }

    private func logBytes(_ index: Int) throws -> Int {
        let directory = "\(cluster.members[index].dataDirectory)/member"
        return try FileManager.default.contentsOfDirectory(atPath: directory).reduce(0) { sum, name in
            guard name.hasPrefix("log-"), !name.hasSuffix(".new") else { return sum }
            let attributes = try FileManager.default.attributesOfItem(atPath: "\(directory)/\(name)")
            return sum + ((attributes[.size] as? Int) ?? 0)
        }
    }
}

/// A progress line that several tasks can update concurrently.
private final class SharedProgressLine: Sendable {
    private let line = Mutex(ProgressLine())

    func show(_ text: String) { line.withLock { $0.show(text) } }

    func clear() { line.withLock { $0.clear() } }
}

/// Collects `snapshot_written` events from the members' logs.
private final class SnapshotEvents: Sendable {
    private struct State {
        var logs: [ServerLogReader]
        var written: [SnapshotFigures.Snapshot] = []
        /// A snapshot belongs to the phase in which it began, because it holds the state of that moment.
        var filledAt = UInt64.max
        /// The periods in which each member was writing a snapshot, in monotonic nanoseconds, accurate to 1 ms.
        var intervals: [[ClosedRange<UInt64>]]
    }

    private let names: [String]
    private let state: Mutex<State>
    private let wallClockOffsetMilliseconds: Int64

    init(_ cluster: TestCluster) throws {
        names = cluster.members.map(\.name)
        let logs = try cluster.members.map { try ServerLogReader(fromEndOf: $0.logPath) }
        state = Mutex(State(logs: logs, intervals: Array(repeating: [], count: logs.count)))
        wallClockOffsetMilliseconds =
            Int64(SystemClock.wallMilliseconds()) - Int64(SystemClock.monotonicNanoseconds() / 1_000_000)
    }

    private func read() throws {
        try state.withLock { state in
            for index in state.logs.indices {
                for event in try state.logs[index].read() where event.name == "snapshot_written" {
                    guard let milliseconds = event.numbers["milliseconds"] else {
                        throw BenchFailure(description: "\(names[index]) did not log how long a snapshot took")
                    }
                    let end = UInt64(max(0, Int64(event.wallMilliseconds) - wallClockOffsetMilliseconds)) * 1_000_000
                    let length = (milliseconds + 1) * 1_000_000
                    state.written.append(
                        SnapshotFigures.Snapshot(
                            member: names[index],
                            phase: end > length && end - length >= state.filledAt ? "replacing" : "filling",
                            bytes: Int(clamping: event.numbers["bytes"] ?? 0),
                            seconds: Double(milliseconds) / 1000,
                            longestTurn: Double(event.numbers["longest_turn_us"] ?? 0) / 1000))
                    state.intervals[index].append((end > length ? end - length : 0)...(end + 1_000_000))
                }
            }
        }
    }

    /// - Returns: the number of snapshots so far.
    func endFilling() throws -> Int {
        state.withLock { $0.filledAt = SystemClock.monotonicNanoseconds() }
        return try snapshots().count
    }

    func snapshots() throws -> [SnapshotFigures.Snapshot] {
        try read()
        return state.withLock { $0.written }
    }

    /// Waits until every member has written `count` snapshots of the filled state.
    func wait(forEach count: Int, _ report: (Int) -> Void) async throws {
        while true {
            let made = try snapshots().filter { $0.phase == "replacing" }.map(\.member)
            report(made.count)
            if names.allSatisfy({ name in made.count { $0 == name } >= count }) { return }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Splits the writes by whether they overlapped a snapshot. Writes after any member's last logged snapshot never
    /// count as quiet, because that member may already have started another.
    func split(
        _ writes: [StateWriters.Write]
    ) -> (quiet: LatencySummary, during: LatencySummary) {
        let intervals = state.withLock { $0.intervals }
        let known = intervals.map { $0.map(\.upperBound).max() ?? 0 }.min() ?? 0
        let all = intervals.joined()
        var (quiet, during) = (Histogram(), Histogram())
        for write in writes {
            if all.contains(where: { $0.overlaps(write.start...write.end) }) {
                during.record(write.end - write.start)
            } else if write.end <= known {
                quiet.record(write.end - write.start)
            }
        }
        return (LatencySummary(quiet), LatencySummary(during))
    }
}
