// Three replicas of a scheduler elect a leader, which fires a numbered job every 50 ms. No job fires twice, and none is
// skipped. Usage: example-scheduler [SECONDS]
import ConcordClient
import Foundation

let endpoints = (ProcessInfo.processInfo.environment["CONCORD_ENDPOINTS"] ?? "http://127.0.0.1:7400")
    .components(separatedBy: ",")
let end = ContinuousClock.now + .seconds(CommandLine.arguments.dropFirst().first.flatMap { UInt16($0) } ?? 5)
let root = "/examples/scheduler-\(UUID())"

/// In a real deployment, each replica is a process of its own.
func runReplica(_ name: String) async throws {
    let concord = try ConcordClient(endpoints: endpoints)
    defer { concord.shutdown() }
    while .now < end {
        try await concord.withLeadership(of: root, as: ConcordValue(name), ttl: .seconds(3)) { _ in
            // Reading once per term is enough: every write carries the term's token, so a deposed leader changes nothing.
            let first = try await concord.getJSON("\(root)/next", as: Int.self) ?? 0
            // Resign after ten jobs, to show the handover.
            for job in first..<first + 10 where .now < end {
                try await concord.transaction(then: [
                    .createSequential(in: "\(root)/fired", prefix: "job-", ConcordValue(json: job), parents: true),
                    .put("\(root)/next", ConcordValue(json: job + 1)),
                ])
                try await Task.sleep(for: .milliseconds(50))
            }
        }
    }
}

try await withThrowingDiscardingTaskGroup { group in
    for name in ["a", "b", "c"] { group.addTask { try await runReplica(name) } }
}

let concord = try ConcordClient(endpoints: endpoints)
var fired: [Int?] = []
for try await node in concord.list("\(root)/fired", ListOptions(values: true)) {
    fired.append(try node.value?.decodeJSON(Int.self))
}
guard let next = try await concord.getJSON("\(root)/next", as: Int.self), fired == Array(0..<next) else {
    print("FAILED: jobs were skipped or fired twice; see \(root)")
    exit(1)
}
print("ok: \(next) jobs fired in order, none twice, none skipped")
