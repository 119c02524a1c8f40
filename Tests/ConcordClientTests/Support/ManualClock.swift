import ConcordClient
import Foundation
import Synchronization

/// A clock that only the test advances.
final class ManualClock: Sendable {
    private struct State {
        var now = Duration.seconds(1000)
        var readsCount = 0
        var readWaiters: [(readsCount: Int, latch: Latch)] = []
        var sleepers: [UInt64: (end: Duration, continuation: CheckedContinuation<Void, Never>)] = [:]
        var nextSleeper: UInt64 = 0
        var lastRandom: UInt64 = 6
        var onAdvance: [@Sendable (Duration) -> Void] = []
    }

    private let state = Mutex(State())

    var now: Duration { state.withLock { $0.now } }
    /// The number of times the client has read the clock.
    var readsCount: Int { state.withLock { $0.readsCount } }

    func onAdvance(_ handler: @escaping @Sendable (Duration) -> Void) {
        state.withLock { $0.onAdvance.append(handler) }
    }

    func advance(_ duration: Duration) {
        let (sleepers, handlers) = state.withLock { state in
            state.now += duration
            let due = state.sleepers.filter { $0.value.end <= state.now }
            for id in due.keys { state.sleepers[id] = nil }
            return (due.values.sorted { $0.end < $1.end }, state.onAdvance)
        }
        for handler in handlers { handler(duration) }
        for sleeper in sleepers { sleeper.continuation.resume() }
    }

    /// Waits until the clock has advanced by `duration` or the task is cancelled.
    func wait(_ duration: Duration) async {
        let id = state.withLock { state in
            state.nextSleeper += 1
            return state.nextSleeper
        }
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let isOver = state.withLock { state in
                    if duration <= .zero || Task.isCancelled { return true }
                    state.sleepers[id] = (state.now + duration, continuation)
                    return false
                }
                if isOver { continuation.resume() }
            }
        } onCancel: {
            state.withLock { $0.sleepers.removeValue(forKey: id) }?.continuation.resume()
        }
    }

    /// Waits until the client has read the clock `count` times, or for 100 ms if it has no thread that does.
    func waitForReads(_ count: Int) async {
        let latch = Latch()
        state.withLock { $0.readWaiters.append(($0.readsCount + count, latch)) }
        DispatchQueue.global().asyncAfter(deadline: .now() + .milliseconds(100)) { latch.open() }
        await latch.wait()
    }

    func environment(
        accepts: @escaping @Sendable (String, UInt16) async -> Bool = { _, _ in true }
    ) -> ClientEnvironment {
        // Each client has one random number of its own, from which it makes its id.
        let random = state.withLock { state in
            state.lastRandom += 1
            return state.lastRandom
        }
        var environment = ClientEnvironment(
            now: {
                self.state.withLock { state in
                    state.readsCount += 1
                    while let waiter = state.readWaiters.first, waiter.readsCount <= state.readsCount {
                        state.readWaiters.removeFirst().latch.open()
                    }
                    return state.now
                }
            },
            sleep: { await self.wait($0) }, random: { random }, accepts: accepts, keeperPauseMax: .milliseconds(1))
        environment.usesThreads = OneThread.executor == nil
        return environment
    }
}

/// Simulates a task that stalls just after reading the clock, while other tasks keep running.
final class SlowClockReader: Sendable {
    @TaskLocal private static var isReading = false

    private let clock: ManualClock
    private let pause = Mutex(Duration.zero)
    /// The stale time that the stalled task keeps seeing.
    private let known = Mutex<Duration?>(nil)

    init(_ clock: ManualClock) {
        self.clock = clock
    }

    var environment: ClientEnvironment {
        var environment = clock.environment()
        let now = environment.now
        environment.now = { SlowClockReader.isReading ? self.read(now) : now() }
        return environment
    }

    /// Runs `body`. Its first clock read stalls for `pause`, and later reads return the same time until `stop`.
    func reading<Result>(before pause: Duration, _ body: () async throws -> Result) async throws -> Result {
        self.pause.withLock { $0 = pause }
        return try await SlowClockReader.$isReading.withValue(true) { try await body() }
    }

    func stop() {
        pause.withLock { $0 = .zero }
        known.withLock { $0 = nil }
    }

    private func read(_ now: @Sendable () -> Duration) -> Duration {
        if let known = self.known.withLock(\.self) { return known }
        let pause = self.pause.withLock { pause in
            defer { pause = .zero }
            return pause
        }
        let read = now()
        guard pause > .zero else { return read }
        known.withLock { $0 = read }
        clock.advance(pause)
        // Wait until the lease renewal thread has seen the new time. It stops polling once it has no lease left.
        let reads = clock.readsCount
        for _ in 0..<200_000 where clock.readsCount < reads + 30 { sched_yield() }
        return read
    }
}
