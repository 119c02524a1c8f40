/// The state machine for a graceful shutdown (SIGTERM).
///
/// A leader transfers leadership, or steps down if that fails, and keeps serving until another member leads. The member
/// then closes its idle connections, and exits once it has answered the last request. At the time limit, it answers those
/// that are left with an error.
package struct GracefulShutdown {
    package enum Step: Equatable, Sendable {
        case closeIdle
        case end
    }

    private enum Stage: Equatable {
        case running
        case draining
        case closing
        case ended
    }

    /// How long to wait for a new leader before closing idle connections.
    private static let leaderMilliseconds: UInt64 = 1000
    /// The time limit for the whole shutdown.
    private static let millisecondsMax: UInt64 = 4500

    private var stage = Stage.running
    private var start: UInt64 = 0
    /// Whether this member was the leader and must wait for a successor.
    private var needsLeader = false

    package init() {}

    package var isUnderWay: Bool { stage != .running }
    package var hasEnded: Bool { stage == .ended }

    package var nextDeadline: UInt64 {
        switch stage {
        case .running, .ended: .max
        case .draining: start + GracefulShutdown.leaderMilliseconds
        case .closing: start + GracefulShutdown.millisecondsMax
        }
    }

    package func elapsed(now: UInt64) -> UInt64 { now - start }

    /// Whether a turn at this time is the last one, whatever it leaves undone.
    package func isOverdue(now: UInt64) -> Bool { isUnderWay && now >= start + GracefulShutdown.millisecondsMax }

    package mutating func begin(now: UInt64, leads: Bool) {
        start = now
        needsLeader = leads
        stage = .draining
    }

    /// Returns the steps that are now due. Called at the end of each turn.
    package mutating func advance(now: UInt64, hasLeader: Bool, isBusy: Bool) -> [Step] {
        var steps: [Step] = []
        if stage == .draining, !needsLeader || hasLeader || now >= start + GracefulShutdown.leaderMilliseconds {
            stage = .closing
            steps.append(.closeIdle)
        }
        if stage == .closing, !isBusy || isOverdue(now: now) {
            stage = .ended
            steps.append(.end)
        }
        return steps
    }
}
