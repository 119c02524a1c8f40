import ConcordClient
import Foundation

/// A process that holds a lock through the library and makes calls without heeding errors or cancellation.
/// `concord-jepsen` launches itself in this mode.
package struct LibraryHolder: Codable, Sendable {
    /// What the holder has seen so far. It is written to a file when the holder is ready and when it ends.
    struct Report: Codable {
        var token: Int64 = 0
        /// For the last successful call, when it began or its answer arrived, whichever is later. The time of its
        /// return would prove nothing, because the process can be frozen just after the library's last check.
        var lastSuccess = Duration.zero
        var failedCalls = 0
        var wasCancelled = false
        /// The code of the error with which the scope ended.
        var error: String?
    }

    /// An internal subcommand that the help does not list.
    private static let command = "hold-scope"
    private static let failedCallsMax = 20

    /// The path of both the lock and the node that it guards.
    let path: String
    let ttl: Duration
    let ports: [UInt16]
    let file: URL

    /// Returns `nil` unless the arguments invoke the holder subcommand.
    package static func parse(_ arguments: [String]) -> LibraryHolder? {
        guard arguments.count == 2, arguments[0] == command else { return nil }
        return try? JSONDecoder().decode(Self.self, from: Data(arguments[1].utf8))
    }

    func arguments() throws -> [String] {
        [Self.command, String(decoding: try JSONEncoder().encode(self), as: UTF8.self)]
    }

    var report: Report? { try? JSONDecoder().decode(Report.self, from: Data(contentsOf: file)) }

    /// - Returns: the exit code.
    package func run() async -> Int32 {
        var report = Report()
        do {
            let transport = try ObservedTransport()
            let client = try ConcordClient(endpoints: ports.loopbackURLs, transport: transport)
            try await client.withLock(path, ttl: ttl) { lock in
                // An unstructured task is not cancelled with the body, so only the lease can stop its calls.
                report = try await Task { try await makeCalls(under: lock, client, transport) }.value
                try? await Task.sleep(for: .seconds(10))
                report.wasCancelled = Task.isCancelled
            }
            report.error = "none"
        } catch {
            report.error = (error as? ConcordError)?.code.rawValue ?? "\(error)"
        }
        return (try? save(report)) == nil ? 1 : 0
    }

    private func makeCalls(
        under lock: ConcordLock, _ client: ConcordClient, _ transport: ObservedTransport
    ) async throws -> Report {
        let calls: [() async throws -> Void] = [
            { try await client.put(path, "old") }, { _ = try await client.get(path) },
            { _ = try await client.getIfPresent(path + "/missing") }, { _ = try await client.count(path) },
            { try lock.lease.requireValid() },
        ]
        var report = Report(token: lock.token.rawValue)
        for call in calls { try await call() }
        try save(report)
        while report.failedCalls < Self.failedCallsMax {
            for call in calls {
                let begun = ObservedTransport.now
                do {
                    try await call()
                    report.lastSuccess = max(begun, transport.times.answerReceived)
                } catch {
                    report.failedCalls += 1
                }
            }
        }
        return report
    }

    private func save(_ report: Report) throws {
        try JSONEncoder().encode(report).write(to: file)
    }
}
