/// The clock of a ``VirtualCluster``. Pass it to code that takes a `Clock`.
///
/// Time stands still while any task can run, and then jumps to the next event. A task of a paused process does not wake
/// from its sleep until the process resumes.
public struct VirtualClock: Clock {
    /// A point in virtual time.
    public struct Instant: InstantProtocol {
        /// The time since the cluster was created.
        public let offset: Swift.Duration

        /// Returns the instant that is `duration` later.
        public func advanced(by duration: Swift.Duration) -> Instant { Instant(offset: offset + duration) }

        /// Returns the time from this instant to `other`.
        public func duration(to other: Instant) -> Swift.Duration { other.offset - offset }

        /// Whether `first` is earlier than `second`.
        public static func < (first: Instant, second: Instant) -> Bool { first.offset < second.offset }
    }

    let engine: Engine
    /// The host of tasks that belong to no process.
    let testHost: Int

    /// The current virtual time.
    public var now: Instant { Instant(offset: engine.now) }

    /// One microsecond.
    public var minimumResolution: Swift.Duration { .microseconds(1) }

    /// Waits until `deadline`. The tolerance is ignored.
    /// - Throws: `CancellationError` if the task is cancelled.
    public func sleep(until deadline: Instant, tolerance: Swift.Duration? = nil) async throws {
        await engine.sleep(now.duration(to: deadline), on: currentHost)
        try Task.checkCancellation()
    }

    /// The host of the process that started the current task.
    var currentHost: Int {
        guard let process = VirtualProcess.current, process.engine === engine else { return testHost }
        return process.number
    }
}
