package import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad
import Foundation
import Synchronization

extension Bench {
    private struct Output: Encodable {
        var rounds = 0
        var acknowledged = 0
        var lost: [String] = []
        /// The time from restarting the members until all of the round's acknowledged writes were read back.
        var recoveryMilliseconds: [Double] = []
        var powerCut: Bool

        private enum CodingKeys: String, CodingKey {
            case rounds, acknowledged, lost
            case recoveryMilliseconds = "recovery_ms"
            case powerCut = "power_cut"
        }
    }

    func durability() async throws -> ExitCode {
        let rounds = parsed[BenchDeclaration.rounds]
        let disks = parsed[BenchDeclaration.powerCut] ? PowerCutDisks() : nil
        let preload = parsed[BenchDeclaration.preload].map { URL(fileURLWithPath: $0).path }
        return try await withCluster(preload: preload, disks: disks) { cluster in
            var output = Output(powerCut: disks != nil)
            let acknowledgedWrites = AcknowledgedWrites()
            var line = ProgressLine()
            for round in 0..<rounds {
                try await durabilityRound(cluster, round, acknowledgedWrites, disks, &output)
                line.show(
                    "round \(round + 1) of \(rounds): \(output.acknowledged) acknowledged, \(output.lost.count) lost")
            }
            line.clear()
            // Writes that survived their own round must also survive all later rounds.
            output.lost += try await acknowledgedWrites.lostWrites(below: "/durability", in: cluster, "at the end")
            show(output)
            let succeeded = output.lost.isEmpty
            return (succeeded ? .success : .failure, succeeded)
        }
    }

    private func durabilityRound(
        _ cluster: TestCluster, _ round: Int, _ acknowledgedWrites: AcknowledgedWrites, _ disks: PowerCutDisks?,
        _ output: inout Output
    ) async throws {
        let directory = "/durability/r\(round)"
        let writers = try DurabilityWriters(
            cluster, acknowledgedWrites, directory: directory, count: parsed[BenchDeclaration.writers])
        try await writers.waitForWrites(parsed[BenchDeclaration.minimumWrites])
        try await Task.sleep(for: .milliseconds(Int.random(in: 0...300)))
        cluster.killAll()
        output.acknowledged += await writers.stop()
        try disks?.cutPower()
        let start = SystemClock.monotonicNanoseconds()
        try cluster.startAll()
        _ = try await cluster.waitForLeader()
        output.lost += try await acknowledgedWrites.lostWrites(below: directory, in: cluster, "round \(round)")
        output.recoveryMilliseconds.append(Double(SystemClock.monotonicNanoseconds() - start) / 1e6)
        output.rounds += 1
        try await cluster.waitUntilAllReady()
    }

    private func show(_ output: Output) {
        if isJSON {
            print(BenchJSON.text(of: output))
            return
        }
        let recovery = Sample(output.recoveryMilliseconds)
        let fault = output.powerCut ? "power cuts" : "times kill -9"
        print(
            "\(output.rounds) \(fault) of all members: \(output.acknowledged) writes acknowledged, "
                + "\(output.lost.count) lost; started and read back in \(NumberFormat.whole(recovery.median)) ms (median), "
                + "\(NumberFormat.whole(recovery.maximum)) ms at most")
        for sentence in output.lost.prefix(100) { print("  \(sentence)") }
        if output.lost.count > 100 { print("  and \(output.lost.count - 100) more") }
    }
}

/// Records the value and revision of every acknowledged write.
package final class AcknowledgedWrites: Sendable {
    package struct Write: Sendable {
        let value: String
        let revision: UInt64

        package init(value: String, revision: UInt64) {
            self.value = value
            self.revision = revision
        }
    }

    package init() {}

    private let writes = Mutex<[String: Write]>([:])

    package func add(_ path: String, _ write: Write) {
        writes.withLock { $0[path] = write }
    }

    /// Reads the subtree linearizably and describes each acknowledged write that is missing or different.
    func lostWrites(below directory: String, in cluster: TestCluster, _ moment: String) async throws -> [String] {
        let client = try cluster.client()
        defer { client.shutdown() }
        return lostWrites(below: directory, try await nodes(below: directory, client), moment)
    }

    /// Returns the nodes by path. The result is empty if the subtree does not exist.
    private func nodes(
        below directory: String, _ client: ConcordClient
    ) async throws(ConcordError) -> [String: ConcordNode] {
        guard try await client.getIfPresent(directory) != nil else { return [:] }
        var found: [String: ConcordNode] = [:]
        for try await node in client.list(directory, ListOptions(recursive: true, values: true)) {
            found[node.path] = node
        }
        return found
    }

    /// Describes each write that `found` lacks or contradicts, then forgets it so that it is reported only once.
    package func lostWrites(below directory: String, _ found: [String: ConcordNode], _ moment: String) -> [String] {
        let expected = writes.withLock { $0.filter { $0.key.hasPrefix(directory + "/") } }
        var sentences: [String] = []
        for (path, write) in expected.sorted(by: { $0.value.revision < $1.value.revision }) {
            let node = found[path]
            if let node, node.value?.string == write.value, node.revision == write.revision { continue }
            writes.withLock { $0[path] = nil }
            let truth = node.map { "is at \($0.revision) with '\($0.value?.string ?? "no text")'" } ?? "is missing"
            sentences.append(
                "\(moment): \(path), acknowledged at revision \(write.revision) with '\(write.value)', \(truth)")
        }
        return sentences
    }
}

/// Keeps creating new nodes through all members. Each writer stops at its first error.
private final class DurabilityWriters: Sendable {
    private let clients: [ConcordClient]
    private let count = Atomic<Int>(0)
    private let isStopped = Atomic<Bool>(false)
    private let tasks: Mutex<[Task<Void, Never>]>

    init(_ cluster: TestCluster, _ acknowledgedWrites: AcknowledgedWrites, directory: String, count writers: Int) throws
    {
        clients = try cluster.members.indices.map { try cluster.client(first: $0) }
        tasks = Mutex([])
        for writer in 0..<writers {
            let client = clients[writer % clients.count]
            let task = Task {
                var number = 0
                while !isStopped.load(ordering: .relaxed) {
                    number += 1
                    let path = "\(directory)/w\(writer)-\(number)"
                    let value = "\(path) \(UInt64.random(in: 0...UInt64.max))"
                    guard
                        let result = try? await client.put(
                            path, ConcordValue(value), if: .absent, createsParents: true)
                    else { return }
                    acknowledgedWrites.add(path, .init(value: value, revision: result.position.revision))
                    count.add(1, ordering: .relaxed)
                }
            }
            tasks.withLock { $0.append(task) }
        }
    }

    func waitForWrites(_ minimum: Int) async throws {
        let deadline = SystemClock.monotonicMilliseconds() + 60_000
        while count.load(ordering: .relaxed) < minimum {
            guard SystemClock.monotonicMilliseconds() < deadline else {
                throw BenchFailure(description: "fewer than \(minimum) writes were acknowledged within 60 s")
            }
            try await Task.sleep(for: .milliseconds(1))
        }
    }

    /// Stops all writers and returns the number of acknowledged writes.
    func stop() async -> Int {
        isStopped.store(true, ordering: .relaxed)
        for client in clients { client.shutdown() }
        for task in tasks.withLock({ $0 }) { await task.value }
        return count.load(ordering: .relaxed)
    }
}
