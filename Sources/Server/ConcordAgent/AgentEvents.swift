internal import ConcordAgentCore
internal import ConcordDrivers
internal import ConcordLinux

/// The event loop of an agent's main thread, which has all connections of callers and to members. Nothing on it may block.
final class AgentEvents {
    typealias TimerID = UInt64

    private struct Timer {
        var due: UInt64
        /// Set for a timer that repeats.
        let pollsSince: UInt64?
        let body: () -> Void
    }

    let poller: Poller
    let scratch = ScratchBuffer()
    private var handlers: [UInt64: (ReadyDescriptor) -> Void] = [:]
    private var timers: [TimerID: Timer] = [:]
    private var nextTimer = UInt64.max
    private var lastKey: UInt64 = 0
    private var deferred: [() -> Void] = []
    /// Each returns whether its thread has ended.
    private var jobs: [() -> Bool] = []
    private var ready: [ReadyDescriptor] = []

    init() throws(SystemError) { poller = try Poller() }

    var now: UInt64 { SystemClock.monotonicMilliseconds() }

    /// Waits for something to happen, and handles it.
    func turn(until deadline: UInt64 = .max) throws(SystemError) {
        try poller.loop.wait(until: deferred.isEmpty ? min(deadline, nextTimer) : 0, into: &ready)
        for event in ready { handlers[event.token]?(event) }
        for job in exchange(&jobs, with: []) where !job() { jobs.append(job) }
        if now >= nextTimer { runTimers() }
        for body in exchange(&deferred, with: []) { body() }
    }

    /// Runs `body` after the events of this turn.
    func later(_ body: @escaping () -> Void) { deferred.append(body) }

    /// Does work that may block on a thread of its own.
    func offload<Value: Sendable>(
        _ name: String, _ work: @escaping @Sendable () -> Value, then finish: @escaping (Value) -> Void
    ) throws(SystemError) {
        let result = Mailbox<Value>(waking: poller.wakeup)
        try Thread.start(name: name) { result.post(work()) }.detach()
        jobs.append { result.takeAll().first.map(finish) != nil }
    }

    // MARK: Descriptors

    /// - Returns: the token for `change` and `forget`.
    func watch(_ descriptor: Int32, for interest: Interest, _ handler: @escaping (ReadyDescriptor) -> Void)
        throws(SystemError) -> UInt64
    {
        lastKey += 1
        try poller.loop.watch(descriptor, token: lastKey, interest: interest)
        handlers[lastKey] = handler
        return lastKey
    }

    /// For a listener, which watches its own socket.
    func handle(_ token: Token, with handler: @escaping (ReadyDescriptor) -> Void) {
        handlers[token.rawValue] = handler
    }

    func change(_ descriptor: Int32, token: UInt64, to interest: Interest) {
        // Changing the events of a watched descriptor allocates nothing, and so does not fail.
        try? poller.loop.change(descriptor, token: token, interest: interest)
    }

    /// Call this before closing the descriptor. A check's command that is just starting may keep that open for a moment.
    func forget(_ descriptor: Int32, token: UInt64) {
        poller.loop.unwatch(descriptor)
        handlers[token] = nil
    }

    // MARK: Timers

    @discardableResult func after(_ milliseconds: UInt64, _ body: @escaping () -> Void) -> TimerID {
        add(Timer(due: now + milliseconds, pollsSince: nil, body: body))
    }

    /// Runs `body` every `AgentLimits.pollMilliseconds` until the timer is cancelled.
    func poll(_ body: @escaping () -> Void) -> TimerID {
        let now = now
        return add(Timer(due: now + AgentLimits.pollMilliseconds + 1, pollsSince: now, body: body))
    }

    func cancel(_ timer: TimerID) { timers[timer] = nil }

    private func add(_ timer: Timer) -> TimerID {
        lastKey += 1
        timers[lastKey] = timer
        nextTimer = min(nextTimer, timer.due)
        return lastKey
    }

    private func runTimers() {
        let (now, period) = (now, AgentLimits.pollMilliseconds)
        for id in timers.compactMap({ $0.value.due <= now ? $0.key : nil }).sorted() {
            guard let timer = timers[id] else { continue }
            if let since = timer.pollsSince {
                // Long waits are looked at together, so that a thousand of them wake the thread no more often than one.
                let phase = now - since < AgentLimits.callMilliseconds ? timer.due % period : 0
                timers[id]?.due = now + period - (now + period - phase) % period
            } else {
                timers[id] = nil
            }
            timer.body()
        }
        nextTimer = max(timers.values.reduce(.max) { min($0, $1.due) }, now + AgentLimits.timerMilliseconds)
    }
}
