// Four callers share a limit of 20 requests in each second. Usage: example-rate-limiter [SECONDS]
import ConcordClient
import Foundation

let endpoints = (ProcessInfo.processInfo.environment["CONCORD_ENDPOINTS"] ?? "http://127.0.0.1:7400")
    .components(separatedBy: ",")
let end = ContinuousClock.now + .seconds(CommandLine.arguments.dropFirst().first.flatMap { UInt16($0) } ?? 5)
let path = "/examples/rate-limiter-\(UUID())"
let limit = 20

struct Budget: Codable {
    /// The current window, in seconds since 1970.
    var second = 0
    var used = 0
    var total = 0
}

/// Waits until the limit admits one request.
/// - Returns: the budget just after this admission.
func acquire(_ concord: ConcordClient) async throws -> Budget {
    while true {
        let admission = try await concord.updateJSON(path, default: Budget()) { budget -> Budget? in
            let now = Int(Date().timeIntervalSince1970)
            // The window only moves forward, so a caller with a slow clock cannot reopen an old one.
            if now > budget.second { (budget.second, budget.used) = (now, 0) }
            guard budget.used < limit else { return nil }
            budget.used += 1
            budget.total += 1
            return budget
        }
        if let admission { return admission }
        try await Task.sleep(for: .seconds(1 - Date().timeIntervalSince1970.truncatingRemainder(dividingBy: 1)))
    }
}

/// In a real deployment, each caller is a process of its own.
func runCaller() async throws -> [Budget] {
    let concord = try ConcordClient(endpoints: endpoints)
    defer { concord.shutdown() }
    var admissions: [Budget] = []
    repeat { admissions.append(try await acquire(concord)) } while .now < end
    return admissions
}

let admissions = try await withThrowingTaskGroup(of: [Budget].self) { group in
    for _ in 1...4 { group.addTask { try await runCaller() } }
    var all: [Budget] = []
    for try await own in group { all += own }
    return all
}

let busiest = Dictionary(grouping: admissions, by: \.second).values.map(\.count).max() ?? 0
let stored = try await ConcordClient(endpoints: endpoints).getJSON(path, as: Budget.self)
guard busiest <= limit, let stored, admissions.map(\.total).sorted() == Array(1...stored.total) else {
    print("FAILED: the limit was exceeded, or an admission was lost or used twice; see \(path)")
    exit(1)
}
print("ok: \(admissions.count) requests admitted, at most \(busiest) in a second, none twice, none lost")
