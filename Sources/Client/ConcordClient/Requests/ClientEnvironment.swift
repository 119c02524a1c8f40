import Foundation

/// The library's clock, random source and listening probe. Tests substitute their own.
package struct ClientEnvironment: Sendable {
    /// A monotonic clock that keeps running while the machine is suspended.
    package var now: @Sendable () -> Duration
    /// Waits; returns early, without an error, when the task is cancelled.
    package var sleep: @Sendable (Duration) async -> Void
    package var random: @Sendable () -> UInt64
    /// Returns whether `host` currently accepts connections on `port`.
    package var accepts: @Sendable (_ host: String, _ port: UInt16) async -> Bool
    /// The longest time the lease renewal thread may sleep without checking `now`.
    package var keeperPauseMax: Duration
    /// Whether the library may start and block threads. In virtual time it may not: everything runs in tasks, which
    /// share one thread.
    package var usesThreads = true
    /// Whether leases describe the real process, which would make runs in virtual time differ.
    package var hasProcess = false
    /// Milliseconds since 1970, with which a scheduled run checks the leader's clock; `nil` takes that on trust.
    package var wallMilliseconds: @Sendable () -> Int64? = { nil }

    package init(
        now: @escaping @Sendable () -> Duration, sleep: @escaping @Sendable (Duration) async -> Void,
        random: @escaping @Sendable () -> UInt64,
        accepts: @escaping @Sendable (_ host: String, _ port: UInt16) async -> Bool = ListeningProbe.accepts,
        keeperPauseMax: Duration = .seconds(1)
    ) {
        self.now = now
        self.sleep = sleep
        self.random = random
        self.accepts = accepts
        self.keeperPauseMax = keeperPauseMax
    }

    package static let system: ClientEnvironment = {
        let start = ContinuousClock.now
        var environment = ClientEnvironment(
            now: { ContinuousClock.now - start },
            sleep: { _ = try? await Task.sleep(for: $0, clock: .continuous) },
            random: {
                var generator = SystemRandomNumberGenerator()
                return generator.next()
            })
        environment.hasProcess = true
        environment.wallMilliseconds = { Int64(max(0, Date().timeIntervalSince1970 * 1000)) }
        return environment
    }()
}
