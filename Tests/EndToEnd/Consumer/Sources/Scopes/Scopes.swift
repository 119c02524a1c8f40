import ConcordClient
import ConcordTestKit
import Foundation

/// Uses locks, watches and the test kit as a program outside this repository would. Its argument is a member's URL.
@main struct Scopes {
    static func main() async throws {
        let client = try ConcordClient(endpoints: [CommandLine.arguments[1]])
        defer { client.shutdown() }
        let path = "/scopes-\(UUID())"
        try await writeUnderLock(path, client)
        try await blockThePool(path, client)
        try await VirtualCluster.run(seed: 1) { cluster in
            try await cluster.killLeader()
            try await writeUnderLock(path, cluster.client)
        }
        print("locks, watches and the test kit work, and a blocked pool keeps its lease")
    }

    static func writeUnderLock(_ path: String, _ client: ConcordClient) async throws {
        _ = try await client.guardPath(path, by: path)
        var updates = client.watch(path).makeAsyncIterator()
        _ = try await updates.next()
        try await client.withLock(path) { _ in try await client.put(path, "locked") }
        guard case .changes(let changes, _) = try await updates.next(), changes.map(\.value) == ["locked"] else {
            preconditionFailure("the watch missed the write")
        }
    }

    /// Blocks every thread of the cooperative pool for three TTLs.
    static func blockThePool(_ path: String, _ client: ConcordClient) async throws {
        try await client.withLock(path, ttl: .seconds(2)) { _ in
            let end = DispatchTime.now() + 6
            let starved = await withTaskGroup(of: Bool.self) { group in
                // Dispatch adds threads when others block, so there must be more tasks than it will ever have threads.
                for _ in 0..<2000 { group.addTask { block(until: end) } }
                return await group.reduce(0) { $0 + ($1 ? 0 : 1) }
            }
            precondition(starved > 0, "every task got a thread, so the pool was not blocked")
            // The guard accepts this write only if the cluster, too, still counts the lock as held.
            try await client.put(path, "still locked")
        }
    }

    /// - Returns: false if the task got its thread only after `end`.
    static func block(until end: DispatchTime) -> Bool {
        .now() < end && DispatchSemaphore(value: 0).wait(timeout: end) == .timedOut
    }
}
