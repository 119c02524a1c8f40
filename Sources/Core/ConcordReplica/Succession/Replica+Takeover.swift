import ConcordRaft
import ConcordStorage

// A follower asks a limping leader to hand over, with the request that an operator would send
// (docs/internals/decisions/0063).

/// Spaces a follower's requests ever further, since a transfer that fails holds up writes.
struct TakeoverBackoff: Sendable {
    /// No client's request has this id, so the answer is ignored.
    static let requestID: UInt64 = 0

    private var askedAt: UInt64?
    private var pause: UInt64 = 0

    /// Returns whether a request may be sent now, and records it.
    mutating func take(now: UInt64) -> Bool {
        let pauses = ReplicaLimits.takeoverPauseMilliseconds
        let waited = askedAt.map { now - $0 } ?? .max
        guard waited >= pause else { return false }
        pause = waited >= pause + pauses.upperBound ? pauses.lowerBound : min(4 * pause, pauses.upperBound)
        askedAt = now
        return true
    }

    /// If this member limps soon after it has taken over, the stalls come with the office, and moving that does not help.
    mutating func wasAskedInTurn(now: UInt64) {
        guard let askedAt, now < askedAt + ReplicaLimits.takeoverTrialMilliseconds else { return }
        pause = ReplicaLimits.takeoverPauseMilliseconds.upperBound
    }
}

extension Replica {
    /// A member with a full disk or a diverged state would hand the office straight on.
    mutating func offerToLead() {
        guard let leader = raftStatus.leader, leader != record.id, !space.isFull, !isStateDiverged, !readsFail,
            takeovers.take(now: now)
        else { return }
        effects.notices.append(.leaderLimps(leader))
        send(.transferRequest(id: TakeoverBackoff.requestID, target: record.id.description), to: leader)
    }
}
