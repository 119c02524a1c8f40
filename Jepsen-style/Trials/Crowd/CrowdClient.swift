import ConcordClient
import ConcordHarness
import Synchronization

/// Repeatedly acquires the lock, writes to the guarded node and releases the lock. It can be interrupted at any time.
final class CrowdClient: Sendable {
    private struct State {
        /// `nil` after `cutOff`; the next iteration creates a new client.
        var client: ConcordClient?
        var turn: Task<Void, any Error>?
        var isOver = false
    }

    static let path = "/trials/crowd"
    private static let ttl = Duration.seconds(2)
    private static let writesCount = 2

    private let endpoints: [String]
    private let table: HolderTable
    private let state = Mutex(State())

    init(_ endpoints: [String], _ table: HolderTable) {
        self.endpoints = endpoints
        self.table = table
    }

    /// Whether `run` has returned.
    var isOver: Bool { state.withLock { $0.isOver } }

    func run(until end: RunSignal) async {
        while !end.isSet {
            do {
                let client = try state.withLock { state in
                    let client = try state.client ?? ConcordClient(endpoints: endpoints)
                    state.client = client
                    return client
                }
                let turn = Task { try await hold(client) }
                state.withLock { $0.turn = turn }
                try await turn.value
            } catch let error as ConcordError {
                table.note(error.code.rawValue)
            } catch {
                table.note("\(error)")
            }
        }
        state.withLock { state in
            state.isOver = true
            return state.client.take()
        }?.shutdown()
    }

    private func hold(_ client: ConcordClient) async throws {
        let known = table.newest
        let begun = ContinuousClock.now
        try await client.withLock(Self.path, ttl: Self.ttl) { [table] lock in
            table.enter(lock, known: known, waited: .now - begun)
            defer { table.leave(lock) }
            for _ in 0..<Self.writesCount {
                do throws(ConcordError) {
                    try await client.put(Self.path, "\(lock.token.rawValue)")
                } catch {
                    let isRefused = error.code == .guarded || error.code == .staleToken
                    if isRefused, lock.lease.remaining > .zero {
                        table.noteViolation("\(lock.token.rawValue) was refused while it held the lock: \(error)")
                    }
                    throw error
                }
            }
        }
    }

    /// Cancels the current task, which gives up the lock cleanly.
    func cancel() { state.withLock { $0.turn }?.cancel() }

    /// Simulates a crash: the client sends nothing more, so only lease expiry frees its lock or queue position.
    func cutOff() { state.withLock { $0.client.take() }?.shutdown() }
}
