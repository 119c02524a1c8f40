import ConcordClient
import ConcordCommandLine
import ConcordHTTP
import ConcordLinux
import ConcordLoad
import ConcordText

extension Bench {
    private struct Output: Encodable {
        var rounds = 0
        /// The number of reads that the resumed leader answered with the new value.
        var answered = 0
        /// The number of reads that the resumed leader rejected, which is always safe.
        var refused = 0
        var stale: [String] = []
    }

    func frozenLeader() async throws -> ExitCode {
        let rounds = parsed[BenchDeclaration.rounds]
        return try await withCluster { cluster in
            var output = Output()
            var line = ProgressLine()
            for round in 0..<rounds {
                try await frozenRound(cluster, round, &output)
                output.rounds += 1
                line.show("round \(round + 1) of \(rounds): \(output.answered) answered, \(output.stale.count) old")
            }
            line.clear()
            if isJSON {
                print(BenchJSON.text(of: output))
            } else {
                print(
                    "\(output.rounds) rounds: \(output.answered) reads answered by the leader that had been frozen, "
                        + "\(output.refused) refused, \(output.stale.count) old")
                for sentence in output.stale { print("  \(sentence)") }
            }
            // A run in which every read was rejected proves nothing.
            let succeeded = output.stale.isEmpty && output.answered > 0
            return (succeeded ? .success : .failure, succeeded)
        }
    }

    private func frozenRound(_ cluster: TestCluster, _ round: Int, _ output: inout Output) async throws {
        let leader = try await cluster.waitForLeader()
        try await cluster.waitUntilAllReady()
        let (old, new) = ("\(round) old", "\(round) new")
        // Write only through the other members, because a request to the frozen leader would hang.
        let others = cluster.members.indices.filter { $0 != leader }.map { cluster.members[$0].url }
        let client = try ConcordClient(endpoints: others)
        defer { client.shutdown() }
        try await client.put("/frozen", ConcordValue(old))
        let readers = try FrozenReaders(cluster.members[leader].endpoint)
        let process = try cluster.process(leader)
        process.send(.stop)
        defer { process.send(.resume) }
        try await waitUntilStopped(process)
        try readers.sendReads(FrozenReaders.early)
        try await client.put("/frozen", ConcordValue(new))
        try readers.sendReads(FrozenReaders.late)
        process.send(.resume)
        for (index, answer) in try readers.answers().enumerated() {
            switch answer {
            case nil:
                output.refused += 1
            case old:
                let moment = FrozenReaders.early.contains(index) ? "before" : "after"
                output.stale.append("round \(round): a read sent \(moment) the newer value was acknowledged")
            case new:
                output.answered += 1
            case let other?:
                output.stale.append("round \(round): a read answered '\(other)', which is neither old nor new")
            }
        }
    }

    func waitUntilStopped(_ process: ChildProcess) async throws {
        let deadline = SystemClock.monotonicMilliseconds() + 5000
        while !ProcFS.isStopped(process.identifier) {
            guard SystemClock.monotonicMilliseconds() < deadline else {
                throw BenchFailure(description: "the leader could not be stopped")
            }
            try await Task.sleep(for: .milliseconds(1))
        }
    }
}

/// Connections whose requests queue up in a frozen member's socket buffers until it resumes.
private final class FrozenReaders {
    static let early = 0..<4
    static let late = 4..<8

    private let readers: [HTTPConnection]
    private let scratch = ScratchBuffer()

    /// Connects, and reads once on every connection.
    init(_ endpoint: HostAndPort) throws {
        readers = try (0..<FrozenReaders.late.upperBound).map { _ in try HTTPConnection(endpoint) }
        try sendReads(0..<readers.count)
        _ = try answers()
    }

    func sendReads(_ indices: Range<Int>) throws {
        for index in indices {
            try readers[index].send(HTTPConnection.request("GET", "/v1/kv/frozen?raw&timeout=10s"))
        }
    }

    /// Returns the next value read on each connection, or `nil` for an error or a closed connection.
    func answers() throws -> [String?] {
        let deadline = SystemClock.monotonicMilliseconds() + 20_000
        return try readers.map { reader in
            guard let response = try reader.response(scratch, deadline: deadline), response.status == 200 else {
                return nil
            }
            return String(decoding: response.body, as: UTF8.self)
        }
    }
}
