// A producer enqueues payments, and three unreliable workers book them. Each payment is booked exactly once.
// Usage: example-work-queue [SECONDS]
import ConcordClient
import Foundation

let endpoints = (ProcessInfo.processInfo.environment["CONCORD_ENDPOINTS"] ?? "http://127.0.0.1:7400")
    .components(separatedBy: ",")
let end = ContinuousClock.now + .seconds(CommandLine.arguments.dropFirst().first.flatMap { UInt16($0) } ?? 5)
let root = "/examples/work-queue-\(UUID())"

struct Payment: Codable {
    var number: Int
    var cents: Int64
}

struct BankIsBusy: Error {}

/// In a real deployment, each worker is a process of its own.
func runWorker() async throws {
    let concord = try ConcordClient(endpoints: endpoints)
    defer { concord.shutdown() }
    let queue = concord.workQueue(at: "\(root)/queue")
    while true {
        do {
            try await queue.withItem(ttl: .seconds(3)) { item in
                let payment = try item.value.decodeJSON(Payment.self)
                if payment.number % 10 == 0, item.attempt == 1 { throw BankIsBusy() }
                // These steps are applied together with the removal of the item, or not at all.
                try await item.complete(with: [
                    .increment("\(root)/balance", by: payment.cents),
                    .put("\(root)/receipts/\(payment.number)", "booked", parents: true),
                ])
            }
        } catch  where error is BankIsBusy || (error as? ConcordError)?.isTransient == true {
            // An item that was not completed goes back to the queue.
        }
    }
}

/// Enqueues payments until the time is up, and waits for the queue to drain.
func produce(into queue: WorkQueue) async throws -> [Payment] {
    var payments: [Payment] = []
    repeat {
        let payment = Payment(number: payments.count, cents: .random(in: 1...10_000))
        try await queue.enqueue(ConcordValue(json: payment))
        payments.append(payment)
        try await Task.sleep(for: .milliseconds(20))
    } while .now < end
    while try await queue.count() > 0 { try await Task.sleep(for: .milliseconds(100)) }
    return payments
}

let concord = try ConcordClient(endpoints: endpoints)
try await concord.put("\(root)/balance", "0", createsParents: true)
let payments = try await withThrowingTaskGroup(of: [Payment].self) { group in
    for _ in 1...3 {
        group.addTask {
            try await runWorker()
            return []
        }
    }
    group.addTask { try await produce(into: concord.workQueue(at: "\(root)/queue")) }
    defer { group.cancelAll() }
    return try await group.next() ?? []
}

var bookedOnce = 0
for try await receipt in concord.list("\(root)/receipts") where receipt.version == 1 { bookedOnce += 1 }
let balance = try await concord.getJSON("\(root)/balance", as: Int64.self)
guard bookedOnce == payments.count, balance == payments.map(\.cents).reduce(0, +) else {
    print("FAILED: payments were lost or booked twice; see \(root)")
    exit(1)
}
print("ok: \(payments.count) payments booked, none twice, none lost")
