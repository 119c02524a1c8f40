import ConcordRaft

/// Chooses transfer targets for a leader with a full disk or a diverged state. It tries the candidates in turn, because
/// even a responsive member may fail to take over, for example if its disk hangs.
struct TransferTargetRotation: Sendable {
    private var notBefore: UInt64
    /// The members already tried in this round.
    private var tried: [MemberID] = []

    /// - Parameter notBefore: the earliest time of the first attempt, in monotonic milliseconds.
    init(notBefore: UInt64 = 0) { self.notBefore = notBefore }

    /// Returns the next target if an attempt is due, and records the attempt.
    /// - Parameter candidates: the eligible members, best first.
    /// - Parameter pause: the delay before the following attempt, in milliseconds.
    mutating func next(of candidates: [MemberID], now: UInt64, pause: UInt64) -> MemberID? {
        guard let best = candidates.first, now >= notBefore else { return nil }
        notBefore = now + pause
        let untried = candidates.first { !tried.contains($0) }
        if untried == nil { tried = [] }
        tried.append(untried ?? best)
        return untried ?? best
    }
}
