import ConcordClient
import ConcordLinux
import Synchronization

/// Concurrent writers that first fill a set of nodes with fixed-size values and then overwrite them at random.
final class StateWriters: Sendable {
    /// The start and end of an acknowledged write, in monotonic nanoseconds.
    struct Write: Sendable {
        var start: UInt64
        var end: UInt64
    }

    private let client: ConcordClient
    private let writers: Int
    private let nodes: Int
    private let filler: [UInt8]
    private let filled = Atomic<Int>(0)
    private let writes = Mutex<[Write]>([])
    private let isStopped = Atomic<Bool>(false)

    /// - Parameter nodes: the number of nodes, each holding `valueBytes` bytes.
    init(_ client: ConcordClient, writers: Int, nodes: Int, valueBytes: Int) {
        self.client = client
        self.writers = writers
        self.nodes = nodes
        filler = [UInt8](repeating: UInt8(ascii: "x"), count: valueBytes)
    }

    func fill(_ report: @escaping @Sendable (Int) -> Void) async throws {
        try await client.put("/state", "")
        try await withThrowingTaskGroup(of: Void.self) { group in
            for writer in 0..<writers {
                group.addTask { [self] in
                    for node in stride(from: writer, to: nodes, by: writers) {
                        try await client.put("/state/\(node)", value(of: node))
                        report(filled.add(1, ordering: .relaxed).newValue)
                    }
                }
            }
            try await group.waitForAll()
        }
    }

    /// Overwrites random nodes until `body` returns.
    /// - Returns: all writes, in completion order.
    func replace(while body: @escaping @Sendable () async throws -> Void) async throws -> [Write] {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<writers {
                group.addTask { [self] in
                    while !isStopped.load(ordering: .relaxed) {
                        let node = Int.random(in: 0..<nodes)
                        let start = SystemClock.monotonicNanoseconds()
                        try await client.put("/state/\(node)", value(of: Int(truncatingIfNeeded: start)))
                        let write = Write(start: start, end: SystemClock.monotonicNanoseconds())
                        writes.withLock { $0.append(write) }
                    }
                }
            }
            group.addTask { [self] in
                defer { isStopped.store(true, ordering: .relaxed) }
                try await body()
            }
            try await group.waitForAll()
        }
        return writes.withLock { $0 }
    }

    var count: Int { writes.withLock { $0.count } }

    /// Returns a fixed-size value that starts with `number`, so that successive values differ.
    private func value(of number: Int) -> ConcordValue {
        var bytes = [UInt8]("\(number) ".utf8)
        bytes += filler.dropFirst(bytes.count)
        return ConcordValue(bytes)
    }
}
