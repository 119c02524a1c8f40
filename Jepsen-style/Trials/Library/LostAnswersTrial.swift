import ConcordClient
import ConcordHarness

/// Increments a counter through a proxy that breaks the connection after a tenth of the requests.
struct LostAnswersTrial {
    private static let path = "/counter"
    private static let tasksCount = 16

    let increments: Int

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        let proxy = try ClientProxy(to: cluster.ports, random)
        defer { proxy.stop() }
        proxy.setLoss(percent: 10)
        let client = try ConcordClient(endpoints: proxy.ports.loopbackURLs)
        defer { client.shutdown() }
        let results: [WriteResult]
        do {
            results = try await increment(client)
        } catch {
            throw GuaranteeViolation("an increment failed: \(error)")
        }
        let counter = try await client.get(Self.path).node.value?.string ?? "nothing"
        let replayed = results.count(where: \.replayed)
        let counts = proxy.takeCounts()
        report.add("proxy", "\(counts.requests) requests, \(counts.broken + counts.lostAnswers) connections broken")
        report.add("increments", "\(increments), \(replayed) answered from an earlier attempt")
        report.add("counter", counter)
        if counter != "\(increments)" { report.addViolation("the counter stands at \(counter)") }
        if !results.compactMap(\.number).sorted().elementsEqual(1...Int64(increments)) {
            report.addViolation("the increments did not return each number once")
        }
        if replayed == 0 { report.addInconclusive("no increment was repeated after it had taken effect") }
    }

    private func increment(_ client: ConcordClient) async throws -> [WriteResult] {
        try await withThrowingTaskGroup(of: WriteResult.self) { group in
            var results: [WriteResult] = []
            for number in 0..<increments {
                if number >= Self.tasksCount, let result = try await group.next() { results.append(result) }
                group.addTask { try await client.increment(Self.path) }
            }
            for try await result in group { results.append(result) }
            return results
        }
    }
}
