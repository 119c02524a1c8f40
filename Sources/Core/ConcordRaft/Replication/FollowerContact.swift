/// When a leader last heard a follower, and how long it waits for the next time.
struct FollowerContact: Sendable {
    /// The latest time at which the follower is known to have been in touch: the start of a round that it has answered,
    /// or the arrival of data. CheckQuorum measures from this time, so late responses do not keep a leader in office.
    private(set) var confirmedAt: UInt64
    /// When the follower's last response arrived.
    private(set) var heardAt: UInt64
    /// How long the latest confirmed round took.
    private(set) var roundTripMilliseconds: UInt64 = 0
    var margin: TimeoutMargin
    /// Whether a large message is on its way in either direction, or rounds that waited behind one are.
    private var carriesData = false
    /// Since when the follower has answered heartbeats without a pause, but no append. Only appends wait for its disk.
    private var onlyHeartbeatsSince: UInt64?

    init(margin: TimeoutMargin, now: UInt64) {
        self.margin = margin
        confirmedAt = now
        heardAt = now
    }

    /// The election timeout for this follower.
    func timeout(_ settings: RaftSettings) -> UInt64 { settings.timeouts.silence(margin, carriesData: carriesData) }

    func isSilent(now: UInt64, _ settings: RaftSettings) -> Bool { now >= heardAt + timeout(settings) }

    mutating func heard(now: UInt64) { heardAt = now }

    mutating func confirmed(roundBeganAt began: UInt64, now: UInt64, _ settings: RaftSettings) {
        guard began >= confirmedAt else { return }
        margin.record(gap: now - confirmedAt, now: now, settings)
        confirmedAt = began
        roundTripMilliseconds = now - began
        carriesData = false
    }

    mutating func dataMoved(now: UInt64) {
        confirmedAt = now
        heardAt = now
        carriesData = true
        // An append that is still arriving says nothing about the follower's disk.
        onlyHeartbeatsSince = nil
    }

    /// Call this before `heard`. After a silence, the appends may have been lost.
    mutating func answeredHeartbeat(now: UInt64, _ settings: RaftSettings) {
        if onlyHeartbeatsSince == nil || now >= heardAt + settings.electionTimeoutMilliseconds {
            onlyHeartbeatsSince = now
        }
    }

    mutating func answeredAppend() { onlyHeartbeatsSince = nil }

    /// Whether the follower is in contact, but has left the appends of `timeout` milliseconds unanswered.
    func isDiskHung(timeout: UInt64) -> Bool {
        guard let onlyHeartbeatsSince else { return false }
        return heardAt >= onlyHeartbeatsSince + timeout
    }
}

/// The start times of recent heartbeat rounds.
struct RoundClock: Sendable {
    private struct Start: Sendable {
        var firstRound: UInt64
        var time: UInt64
    }

    /// One element per millisecond in which a round began, so twice the window's length bounds the count.
    private var starts: [Start] = []

    mutating func began(_ round: UInt64, now: UInt64, window: UInt64) {
        // Removing a window's worth at once keeps a round cheap.
        if let oldest = starts.first, oldest.time + 2 * window <= now { starts.removeAll { $0.time + window <= now } }
        if starts.last?.time != now { starts.append(Start(firstRound: round, time: now)) }
    }

    /// Returns when `round` began, or `nil` if it is forgotten, which no round within the window is.
    func start(of round: UInt64) -> UInt64? {
        starts.last { $0.firstRound <= round }?.time
    }
}
