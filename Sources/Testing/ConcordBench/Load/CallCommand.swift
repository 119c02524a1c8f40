import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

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
    private static let socketClientID = String(repeating: "c", count: 32)

    func call() async throws -> ExitCode {
        try await withCluster(members: 1) { cluster in
            let client = try cluster.client()
            defer { client.shutdown() }
            let socket = try HTTPConnections(1, to: [cluster.members[0].endpoint])
            let (target, value) = ("/v1/kv/call?timeout=3000ms", String(repeating: "x", count: 64))
            let head = "\(target) HTTP/1.1\r\nHost: \(client.endpoints[0].authority)\r\n"
            // The library numbers its writes, and the member does more work for a numbered write.
            let put = { (index: Int) in
                "PUT \(head)Content-Type: application/octet-stream\r\n"
                    + "Concord-Client: \(Bench.socketClientID); seq=\(index + 1); done=\(index)\r\n"
                    + "Content-Length: \(value.utf8.count)\r\n\r\n\(value)"
            }
            let get = { (_: Int) in "GET \(head)\r\n" }
            let costs = [
                try await cost(of: "put", put, on: socket) {
                    try await client.put("/call", value)
                },
                try await cost(of: "get", get, on: socket) {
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
        of work: String, _ request: (Int) -> String, on socket: HTTPConnections, call: () async throws -> Void
    ) async throws -> CallCost {
        let count = parsed[BenchDeclaration.calls]
        var (raw, library): ([Double], [Double]) = ([], [])
        while raw.count < count {
            let block = 0..<min(Bench.callsPerBlock, count - raw.count)
            let encoded = block.map { [[UInt8](request(raw.count + $0).utf8)] }
            for bytes in encoded {
                let start = ContinuousClock.now
                _ = try socket.ask(bytes)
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
