import ConcordBytes

/// A machine that runs a member or a client process.
final class Host {
    let number: Int
    let name: String
    /// Hosts reach each other if they are on the same side. `nil` reaches every side.
    var side: Int? = 0
    var isPaused = false
    /// How many milliseconds this host's wall clock is ahead of the true one.
    var clockOffset: Int64 = 0
    /// The events that became due during the current pause.
    fileprivate var backlog: [() -> Void] = []
    /// The arrival time of the last message to each other host, which keeps messages in order.
    fileprivate var lastArrivals: [Int: UInt64] = [:]

    init(number: Int, name: String) {
        self.number = number
        self.name = name
    }

    func reaches(_ other: Host) -> Bool { side == nil || other.side == nil || side == other.side }

    func resume() {
        let due = backlog
        (isPaused, backlog) = (false, [])
        for action in due { action() }
    }
}

/// Virtual time, the network and the trace. Times are in microseconds.
final class Timeline {
    private(set) var now: UInt64 = 0
    var random: SeededRandom
    /// The true wall clock at the virtual time 0, in milliseconds. It is 2030-01-01T00:00:00Z until a test sets it.
    var wallStart: Int64 = 1_893_456_000_000
    private var events = EventQueue<(host: Host, action: () -> Void)>()
    /// The messages that wait for a partition to end, as TCP retransmits them.
    private var stalled: [(from: Host, to: Host, action: () -> Void)] = []
    private var notes: [TraceEvent] = []

    init(seed: UInt64) {
        random = SeededRandom(seed: seed)
    }

    var nextTime: UInt64? { events.nextTime }
    var milliseconds: UInt64 { now / 1000 }

    func wallMilliseconds(on host: Host) -> Int64 { max(0, wallStart + Int64(milliseconds) + host.clockOffset) }

    /// Draws the duration of a message or disk write.
    func latency() -> UInt64 {
        let range = TestKitLimits.latencyMicroseconds
        return range.lowerBound + random.below(range.upperBound - range.lowerBound)
    }

    /// Runs `action` at `time`, or when the host resumes if it is paused then.
    func schedule(on host: Host, at time: UInt64, _ action: @escaping () -> Void) {
        events.schedule((host, action), at: max(now, time))
    }

    /// Runs `action` on the receiver when a message that is sent now arrives.
    func send(from sender: Host, to receiver: Host, _ action: @escaping () -> Void) {
        guard sender.reaches(receiver) else { return stalled.append((sender, receiver, action)) }
        let arrival = max(now + latency(), sender.lastArrivals[receiver.number, default: 0] + 1)
        sender.lastArrivals[receiver.number] = arrival
        schedule(on: receiver, at: arrival, action)
    }

    /// Sends the stalled messages again after the partitions have changed.
    func retransmit() {
        let messages = stalled
        stalled = []
        for message in messages { send(from: message.from, to: message.to, message.action) }
    }

    /// Advances to the next event and runs it.
    func advance() {
        guard let (time, event) = events.next() else { return }
        now = time
        if event.host.isPaused { event.host.backlog.append(event.action) } else { event.action() }
    }

    /// Drops all pending events, whose closures refer back to the timeline.
    func discardEvents() {
        events = EventQueue()
        stalled = []
    }

    // MARK: Trace

    var trace: [TraceEvent] { notes.suffix(TestKitLimits.traceEventsMax) }

    func note(_ host: Host, _ text: String) {
        if notes.count == 2 * TestKitLimits.traceEventsMax { notes.removeFirst(TestKitLimits.traceEventsMax) }
        notes.append(TraceEvent(time: .microseconds(now), host: host.name, text: text))
    }
}

extension Duration {
    /// The duration in microseconds, rounded up so that no sleep ends early.
    var virtualMicroseconds: UInt64 {
        let (seconds, attoseconds) = min(max(self, .zero), TestKitLimits.timeMax * 2).components
        return UInt64(seconds * 1_000_000 + (attoseconds + 999_999_999_999) / 1_000_000_000_000)
    }
}
