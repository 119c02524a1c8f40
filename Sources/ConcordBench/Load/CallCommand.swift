import ConcordClient
import ConcordCommandLine
import ConcordLinux

extension BenchDeclaration {
    static let calls = Flag(
        "calls", .integer(in: 1...10_000_000), default: "10000", help: "Number of calls of each kind.")

    static let call = CommandDeclaration(
        "call", summary: "Measures what a call of the client library costs over a raw socket.",
        discussion: """
            Sends one request at a time to a temporary member, alternating between blocks of library calls and blocks \
            of the same request, encoded in advance, on a blocking socket.
            """,
        flags: [calls], examples: [.init("call", "The overhead of a read and of a write")])
}

extension Bench {
    private struct CallCost: Encodable {
        var work: String
        var socketP50Microseconds: Double
        var libraryP50Microseconds: Double
        var overheadMicroseconds: Double
    }

    /// Short blocks expose both sides to the same drift of the machine and its disk.
    private static let callsPerBlock = 100

    func call() async throws -> ExitCode {
        try await withCluster(members: 1) { cluster in
            let client = try cluster.client()
            defer { client.shutdown() }
            let socket = try HTTPConnections(1, to: [cluster.members[0].endpoint])
            let (target, value) = ("/v1/kv/call?timeout=3000ms", String(repeating: "x", count: 64))
            let costs = [
                try await cost(of: "put", HTTPConnection.request("PUT", target, body: value), on: socket) {
                    try await client.put("/call", value)
                },
                try await cost(of: "get", HTTPConnection.request("GET", target), on: socket) {
                    _ = try await client.get("/call")
                },
            ]
            if isJSON { print(BenchJSON.text(of: costs)) }
            for cost in costs {
                note(
                    "\(cost.work): a call costs \(Int(cost.overheadMicroseconds.rounded())) µs more than a raw socket "
                        + "(p50: \(NumberFormat.whole(cost.libraryP50Microseconds)) µs against "
                        + "\(NumberFormat.whole(cost.socketP50Microseconds)) µs)")
            }
            note("Command: `\(Bench.commandLine)`")
            return (.success, true)
        }
    }

    private func cost(
        of work: String, _ request: [UInt8], on socket: HTTPConnections, call: () async throws -> Void
    ) async throws -> CallCost {
        let count = parsed[BenchDeclaration.calls]
        var (raw, library): ([Double], [Double]) = ([], [])
        while raw.count < count {
            let block = 0..<min(Bench.callsPerBlock, count - raw.count)
            for _ in block {
                let start = ContinuousClock.now
                _ = try socket.ask([request])
                raw.append(start.duration(to: .now) / .microseconds(1))
            }
            for _ in block {
                let start = ContinuousClock.now
                try await call()
                library.append(start.duration(to: .now) / .microseconds(1))
            }
        }
        let (rawMedian, libraryMedian) = (Sample(raw).median, Sample(library).median)
        return CallCost(
            work: work, socketP50Microseconds: rawMedian, libraryP50Microseconds: libraryMedian,
            overheadMicroseconds: libraryMedian - rawMedian)
    }
}
