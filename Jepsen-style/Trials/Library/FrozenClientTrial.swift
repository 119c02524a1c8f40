import ConcordClient
import ConcordHarness
import Foundation
import Glibc

/// Freezes a process in the middle of library calls until its lock has passed on, then lets it continue.
struct FrozenClientTrial {
    let rounds: Int
    let ttl: Duration

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        var random = random
        let client = try ConcordClient(endpoints: cluster.ports.loopbackURLs)
        defer { client.shutdown() }
        var failedCalls = 0
        for round in 0..<rounds {
            let holder = LibraryHolder(
                path: "/frozen-\(round)", ttl: ttl, ports: cluster.ports,
                file: URL(fileURLWithPath: "\(cluster.directory)/holder\(round).json"))
            let delay = Duration.microseconds(Int.random(in: 0..<400_000, using: &random))
            failedCalls += try await freeze(holder, after: delay, on: cluster, client)
        }
        report.add("freezes", "\(rounds), each until another client held the lock")
        report.add("after SIGCONT", "no call succeeded, \(failedCalls) failed, and every body was cancelled")
        report.add("old tokens", "\(rounds) × stale_token")
    }

    /// - Returns: the number of the holder's calls that failed.
    private func freeze(
        _ holder: LibraryHolder, after delay: Duration, on cluster: TrialCluster, _ client: ConcordClient
    ) async throws -> Int {
        let path = holder.path
        _ = try await client.guardPath(path, by: path)
        let program = try RunCommand.besideThisProgram("concord-jepsen")
        let process = try cluster.members.startClient(program, try holder.arguments())
        func signal(_ number: Int32) { if process.isRunning { _ = kill(process.processIdentifier, number) } }
        defer { signal(SIGKILL) }
        try waitUntil("the holder of \(path) made its first calls") { holder.report != nil }
        try await Task.sleep(for: delay)
        signal(SIGSTOP)
        if let error = holder.report?.error { throw RunError("the holder ended with \(error) before it was frozen") }

        return try await client.withLock(path, wait: TrialCluster.recoveryTime + ttl) { _ in
            try await client.put(path, "new")
            let resumed = ObservedTransport.now
            signal(SIGCONT)
            try waitUntil("the scope of \(path) ended") { holder.report?.error != nil }
            guard let seen = holder.report, seen.lastSuccess < resumed else {
                throw GuaranteeViolation("a call under \(path) succeeded after SIGCONT")
            }
            guard seen.wasCancelled, seen.error == ConcordError.Code.leaseExpired.rawValue else {
                throw GuaranteeViolation("the scope of \(path) was not cancelled with lease_expired: \(seen)")
            }
            // The library no longer sends anything under this lease, so the late write is sent for it.
            try checkRefusal(of: seen.token, at: path, on: cluster)
            guard try await client.get(path).node.value == "new" else {
                throw GuaranteeViolation("the old holder overwrote \(path)")
            }
            return seen.failedCalls
        }
    }

    private func checkRefusal(of token: Int64, at path: String, on cluster: TrialCluster) throws {
        let client = MemberClient(cluster.ports)
        let headers = [(name: "Concord-Fencing-Token", value: "\(token); lock=\"\(path)\"")]
        try waitUntil("a write with the old token was answered") {
            switch client.once(.put(path, "old", headers: headers)) {
            case .refused("stale_token", _): return true
            case .none, .unknown: return false
            case .done, .refused: throw GuaranteeViolation("the old token of \(path) was not refused as stale")
            }
        }
    }
}
