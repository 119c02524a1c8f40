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
    /// Until when a leader whose quorum has room waits for the other followers.
    private(set) var waitsUntil: UInt64 = 0

    /// Records whether the links that writes need are full.
    mutating func observe(isFull: Bool, now: UInt64) {
        if let fullSince, now >= fullSince + ReplicaLimits.roundMilliseconds {
            roundBytes = ReplicaLimits.roundBytes.lowerBound
            // A slightly slower follower would otherwise fall behind without end, and its clients with it.
            waitsUntil = now + min((now - fullSince) / 2, ReplicaLimits.laggardMillisecondsMax)
        }
        fullSince = isFull ? fullSince ?? now : nil
    }

    var isFull: Bool { fullSince != nil }

    func allowance(small: Bool, large: Bool) -> Allowance { Allowance(small: small, large: large, bytes: roundBytes) }

    /// Records that a round has left writes behind. Rounds grow until one fills the link for `roundMilliseconds`.
    mutating func widen() { roundBytes = min(2 * roundBytes, ReplicaLimits.roundBytes.upperBound) }
}
