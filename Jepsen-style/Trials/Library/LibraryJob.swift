import ConcordClient
import Foundation

/// A holder of the workload `jobs` that uses the library as a user's program would. `concord-jepsen` launches itself in
/// this mode.
package struct LibraryJob: Sendable {
    private let kind: String
    private let path: String
    private let limit: Int
    private let ttl: Duration
    private let time: Duration
    private let rounds: Int

    /// Returns `nil` unless the arguments are `hold-job KIND PATH LIMIT TTL_SECONDS MILLISECONDS ROUNDS`.
    package init?(_ arguments: [String]) {
        let numbers = arguments.dropFirst(3).compactMap { UInt16($0) }.map { Int($0) }
        guard arguments.count == 7, arguments[0] == "hold-job", numbers.count == 4 else { return nil }
        kind = arguments[1]
        path = arguments[2]
        limit = numbers[0]
        ttl = .seconds(numbers[1])
        time = .milliseconds(numbers[2])
        rounds = numbers[3]
    }

    /// - Returns: the exit code.
    package func run() async -> Int32 {
        let endpoints = ProcessInfo.processInfo.environment["CONCORD_ENDPOINTS"] ?? ""
        do {
            let client = try ConcordClient(endpoints: endpoints.split(separator: ",").map(String.init))
            var code: Int32 = 0
            do {
                for round in 0..<rounds { try await hold(client, round) }
            } catch {
                try? FileHandle.standardError.write(contentsOf: Data("hold-job \(path): \(error)\n".utf8))
                code = 125
            }
            client.shutdown()
            return code
        } catch {
            return 2
        }
    }

    private func hold(_ client: ConcordClient, _ round: Int) async throws {
        switch kind {
        case "semaphore":
            try await client.withPermit(path, limit: limit, ttl: ttl) { try await work($0, "-", round) }
        case "elect":
            try await client.withLeadership(of: path, as: "job", ttl: ttl) {
                try await work($0.lease, "\($0.token.rawValue)", round)
            }
        default: try await client.withLock(path, ttl: ttl) { try await work($0.lease, "\($0.token.rawValue)", round) }
        }
    }

    /// Only the cancellation of the scope stops the work early.
    private func work(_ lease: ConcordLease, _ token: String, _ round: Int) async throws {
        let end = ContinuousClock.now + time
        while ContinuousClock.now < end {
            let line = "\(Int64(Date().timeIntervalSince1970 * 1e9)) \(lease.cluster ?? "-") \(token) \(round)\n"
            try FileHandle.standardOutput.write(contentsOf: Data(line.utf8))
            try await Task.sleep(for: .milliseconds(25))
        }
    }
}
