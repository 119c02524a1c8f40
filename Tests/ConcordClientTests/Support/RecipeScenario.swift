import ConcordClient
import ConcordTestKit
import Synchronization

/// Records what the processes of a virtual cluster do, so that a test can compare it with one expected list.
final class RecipeScenario: Sendable {
    let cluster: VirtualCluster
    private let recorded = Mutex<[String]>([])

    private init(_ cluster: VirtualCluster) { self.cluster = cluster }

    static func events(
        seed: UInt64 = 1, members: Int = 1,
        _ body: @escaping @Sendable (RecipeScenario, ConcordClient) async throws -> Void
    ) async throws -> [String] {
        try await VirtualCluster.run(seed: seed, members: members) { cluster in
            let scenario = RecipeScenario(cluster)
            try await body(scenario, cluster.client)
            return scenario.recorded.withLock { $0 }
        }
    }

    func note(_ event: Any?) {
        let text = event.map { "\($0)" } ?? "nil"
        recorded.withLock { $0.append(text) }
    }

    /// Notes the code of the error that `body` throws, if any.
    func attempt(_ body: () async throws -> Void) async {
        do {
            try await body()
        } catch {
            note((error as? ConcordError)?.code.rawValue ?? "\(type(of: error))")
        }
    }

    /// Starts a process, and gives it a head start of 200 ms.
    @discardableResult
    func start(_ name: String, _ body: @escaping @Sendable (ConcordClient) async throws -> Void) async throws
        -> VirtualProcess
    {
        let process = try cluster.process(name)
        _ = process.start { client in await self.attempt { try await body(client) } }
        try await wait(0.2)
        return process
    }

    func wait(_ seconds: Double) async throws { try await cluster.wait(.seconds(seconds)) }

    /// Notes `+name`, and `-name` after the given time or on cancellation.
    func hold(_ name: String, for seconds: Double = 500) async throws {
        note("+" + name)
        defer { note("-" + name) }
        try await wait(seconds)
    }
}
