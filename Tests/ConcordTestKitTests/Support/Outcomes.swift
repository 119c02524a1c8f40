import ConcordClient
import ConcordTestKit

/// Returns `ok`, the code of a `ConcordError`, or the type of any other error.
func outcomeText(_ body: () async throws -> some Any) async -> String {
    do {
        _ = try await body()
        return "ok"
    } catch {
        return (error as? ConcordError)?.code.rawValue ?? "\(type(of: error))"
    }
}

extension VirtualCluster {
    /// Waits for an event of the trace and returns its time.
    @discardableResult
    func time(of text: String, on host: VirtualHost) async throws -> Duration {
        while true {
            if let event = trace.first(where: { $0.text == text && $0.host == host.name }) { return event.time }
            try await wait(.milliseconds(50))
        }
    }

    /// Starts a process that holds `/lock` until it is cancelled. It notes `holds` and `cancelled`.
    func holder(_ name: String, ttl: Duration = .seconds(2)) throws -> VirtualProcess {
        let process = try process(name)
        process.start { client in
            try await client.withLock("/lock", ttl: ttl) { _ in
                self.note("holds")
                try? await self.wait(.seconds(3600))
                self.note("cancelled")
                // The body lingers, so that the lock never passes on just because the scope has ended.
                try await Task { try await self.wait(.seconds(30)) }.value
            }
        }
        return process
    }
}
