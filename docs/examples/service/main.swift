// Instances of an echo service register themselves and are replaced one by one, while a caller balances its requests
// over them. Every request is served exactly once. Usage: example-service [SECONDS]
import ConcordClient
import Foundation

let endpoints = (ProcessInfo.processInfo.environment["CONCORD_ENDPOINTS"] ?? "http://127.0.0.1:7400")
    .components(separatedBy: ",")
let end = ContinuousClock.now + .seconds(CommandLine.arguments.dropFirst().first.flatMap { UInt16($0) } ?? 5)
let service = "echo-\(UInt32.random(in: 0..<1_000_000_000))"

/// Serves until the task is cancelled and the instance has drained. In a real deployment, it is a process of its own.
/// - Returns: the requests that it served.
func runInstance() async throws -> [Int] {
    let concord = try ConcordClient(endpoints: endpoints)
    defer { concord.shutdown() }
    let server = try EchoServer()
    let instance = ServiceInstance(address: "127.0.0.1", port: server.port)
    return try await concord.withRegistration(of: instance, as: service, ttl: .seconds(5), drain: .milliseconds(500)) {
        await server.run()
    }
}

let concord = try ConcordClient(endpoints: endpoints)
var instances = (1...3).map { _ in Task { try await runInstance() } }
for try await listed in concord.instances(of: service) where listed.count == 3 { break }

// Every two seconds, start an instance, wait until it is listed, and retire the oldest.
let rollout = Task {
    while .now + .seconds(2) < end {
        try await Task.sleep(for: .seconds(2))
        let known = try await concord.resolve(service)
        instances.append(Task { try await runInstance() })
        for try await listed in concord.instances(of: service) where !listed.allSatisfy(known.contains) { break }
        instances[instances.count - 4].cancel()
    }
}

let balancer = concord.balancer(for: service, by: .roundRobin)
var sent = 0
while .now < end || sent < 3 {
    try await balancer.withInstance(attempts: 3) { try await EchoServer.call(port: $0.port, request: sent) }
    sent += 1
    try await Task.sleep(for: .milliseconds(10))
}
try await rollout.value

var served: [[Int]] = []
for instance in instances { instance.cancel() }
for instance in instances { served.append(try await instance.value) }
let used = served.count { !$0.isEmpty }
guard served.joined().sorted() == Array(0..<sent), used >= 3 else {
    print("FAILED: \(sent) requests were sent, but the instances served \(served.map(\.count))")
    exit(1)
}
print("ok: \(sent) requests served by \(used) instances, none twice, none lost")
