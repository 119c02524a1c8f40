/// Decides when writes may enter the log or go to the leader, and how many at once, so that they wait where they can
/// still be reordered and not in a link's queue (docs/internals/decisions/0059).
///
/// It measures no bandwidth. The operating system takes bytes as fast as the link does, so a lane with a backlog is a
/// full link.
struct WritePacer: Sendable {
    /// What may be sent in this turn. A single write may exceed `bytes`.
    struct Allowance {
        var small: Bool
        var large: Bool
        var bytes: Int
    }

    var backlogs: [PeerBacklog] = []
    private var roundBytes = ReplicaLimits.firstRoundBytes
    /// Since when the links that writes need have been full.
    private var fullSince: UInt64?
    private(set) var grace = LaggardGrace()

    /// Records whether the links that writes need are full.
    /// - Parameter isShared: whether keep-alives or probes wait beside the log on a link.
    mutating func observe(isFull: Bool, isShared: Bool = false, now: UInt64) {
        grace.observe(isShared: isShared, now: now)
        if let fullSince, now >= fullSince + ReplicaLimits.roundMilliseconds {
            roundBytes = ReplicaLimits.roundBytes.lowerBound
            grace.begin(afterRoundOf: now - fullSince, now: now)
        }
        fullSince = isFull ? fullSince ?? now : nil
    }

    var isFull: Bool { fullSince != nil }

    func allowance(small: Bool, large: Bool) -> Allowance { Allowance(small: small, large: large, bytes: roundBytes) }

    /// Records that a round has left writes behind. Rounds grow until one fills the link for `roundMilliseconds`.
    mutating func widen() { roundBytes = min(2 * roundBytes, ReplicaLimits.roundBytes.upperBound) }
}

/// How long a leader whose quorum has taken a round waits for the other followers. One that is slightly slower would
/// otherwise fall behind without end, and its clients with it. One that is much slower must not set the pace.
///
/// The grace is half of the time that the quorum took. Keep-alives can take half of a follower's link, so it stands still
/// while they share one with the log.
struct LaggardGrace: Sendable {
    private(set) var end: UInt64 = 0
    private var latestEnd: UInt64 = 0
    private var start: UInt64 = 0
    private var sharedSince: UInt64?

    /// Small writes add little to a backlog, and the clients of all members wait for them.
    var endForSmallWrites: UInt64 { min(end, start + ReplicaLimits.laggardMillisecondsMax) }

    /// A round of small writes does not cut short the grace after a large one.
    mutating func begin(afterRoundOf milliseconds: UInt64, now: UInt64) {
        start = now
        end = max(end, now + milliseconds / 2)
        latestEnd = max(latestEnd, now + ReplicaLimits.laggardRoundsMax * milliseconds)
    }

    mutating func observe(isShared: Bool, now: UInt64) {
        if let sharedSince, sharedSince < end { end = min(end + (now - sharedSince), latestEnd) }
        sharedSince = isShared ? now : nil
    }
}
