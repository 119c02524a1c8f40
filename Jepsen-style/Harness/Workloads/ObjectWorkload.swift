import ConcordChecker
import Synchronization

/// Runs the operations of a standard model on a few objects at a time, through any system's driver.
final class ObjectWorkload: Workload {
    enum Kind: String {
        case register, counter, set, queue, append

        fileprivate var model: Model {
            switch self {
            case .register: .casRegister
            case .counter: .counter
            case .set: .setFull
            case .queue: .queue
            case .append: .listAppend
            }
        }
    }

    private static let keysCount = 4
    /// Clients switch to new keys after this many operations, which keeps each object small and quick to check.
    private static let operationsOfKeys = 240

    private let kind: Kind
    private let amountMax: Int
    private let makeDriver: @Sendable () -> any Driver
    private let operationsCount = Atomic<Int>(0)
    private let finalKeysCount = Atomic<Int>(0)
    private let finalReads = FinalReads()

    /// - Parameter amountMax: the most that one operation adds to a counter.
    init(_ kind: Kind, amountMax: Int = 5, driver: @escaping @Sendable () -> any Driver) {
        self.kind = kind
        self.amountMax = amountMax
        makeDriver = driver
    }

    var problems: [String] { finalReads.problems }

    func prepare(_ client: WorkloadClient) {}

    func actor(_ index: Int) -> any WorkloadActor { Client(workload: self, driver: makeDriver()) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        let hasAppended = history.operations.contains { operation in
            guard operation.function == "txn", operation.outcome == .ok, case .list(let steps) = operation.argument
            else { return false }
            return steps.contains { if case .list(let parts) = $0 { parts.first == .text("append") } else { false } }
        }
        guard hasAppended || ["write", "add", "enqueue"].contains(where: { history.hasAnswer($0, with: nil) }) else {
            return .unknown("no write was acknowledged")
        }
        var operations = history.operations
        if kind == .set {
            // A set stays empty if its turn falls into an outage, and the checker would call that inconclusive.
            let used = Set(operations.filter { $0.outcome == .ok && $0.result != .list([]) }.map(\.key))
            operations.removeAll { !used.contains($0.key) }
        }
        return Checker.check(
            operations, model: kind.model, initial: kind == .counter ? .int(0) : .null, limits: limits)
    }

    private struct Client: WorkloadActor {
        let workload: ObjectWorkload
        let driver: any Driver

        func step(_ client: WorkloadClient) { workload.step(client, driver) }

        func finish(_ client: WorkloadClient) { workload.finish(client, driver) }
    }

    private func step(_ client: WorkloadClient, _ driver: any Driver) {
        let number = operationsCount.add(1, ordering: .relaxed).oldValue
        let first = number / Self.operationsOfKeys * Self.keysCount
        let keys = (first..<first + Self.keysCount).shuffled(using: &client.random).map(key)
        let unique = HistoryValue.int(Int64(number))
        var call = reading(keys[0])
        switch (kind, client.random.below(10)) {
        case (.register, 0..<3): (call.function, call.argument) = ("write", unique)
        case (.register, 3..<6):
            guard let old = driver.perform(call, client) else { return }
            (call.function, call.argument) = ("cas", .list([old, unique]))
        case (.counter, 0..<6):
            (call.function, call.argument) = ("add", .int(Int64(1 + client.random.below(amountMax))))
        case (.set, 0..<7): (call.function, call.argument) = ("add", unique)
        case (.queue, 0..<5): (call.function, call.argument) = ("enqueue", unique)
        case (.append, let choice):
            let steps = keys.prefix(1 + choice % 3).map { key -> HistoryValue in
                let isRead = client.random.oneIn(2)
                return .list([.text(isRead ? "r" : "append"), .text(key), isRead ? .null : unique])
            }
            call.argument = .list(steps)
        default: break
        }
        driver.perform(call, client)
    }

    /// Reads every object once more, and empties the queues.
    private func finish(_ client: WorkloadClient, _ driver: any Driver) {
        let count = (operationsCount.load(ordering: .relaxed) / Self.operationsOfKeys + 1) * Self.keysCount
        while case let number = finalKeysCount.add(1, ordering: .relaxed).oldValue, number < count {
            finalReads.read(key(number)) {
                for _ in 0..<Self.operationsOfKeys {
                    guard let result = driver.perform(reading(key(number)), client, isPaced: false) else { break }
                    if kind != .queue || result == .null { return true }
                }
                return false
            }
        }
    }

    private func key(_ number: Int) -> String { "\(kind.rawValue)-\(number)" }

    private func reading(_ key: String) -> AbstractCall {
        switch kind {
        case .register, .counter, .set: AbstractCall(function: "read", key: key)
        case .queue: AbstractCall(function: "dequeue", key: key)
        case .append: AbstractCall(function: "txn", argument: .list([.list([.text("r"), .text(key), .null])]))
        }
    }
}
