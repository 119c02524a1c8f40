internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica

/// The counters and histograms of a member's core. Only the event loop touches them, so they need no locks. Gauges are not stored:
/// `/metrics` reads them from their owners.
final class Metrics {
    let startSeconds = SystemClock.wallMilliseconds() / 1000
    var snapshotsWritten: UInt64 = 0
    var isDiskFull = false
    var applyStall = ApplyStall()
    var turns = DurationHistogram()
    /// The CPU time of turns, which unlike their duration does not depend on the machine's other work.
    var turnWork = DurationHistogram()
    var longestTurnWorkNanoseconds: UInt64 = 0
    var oldestLocks = OldestLocks()
    var logSyncs = DurationHistogram()
    /// Each scrape adds one sample for each peer.
    var roundTrips: [MemberID: DurationHistogram] = [:]
    private(set) var commits = DurationHistogram()
    private(set) var leaderChanges: UInt64 = 0
    private var leaderTerm = Term.zero
    /// The last entry of each turn that appended any, until it commits.
    private var uncommitted: [(index: LogIndex, nanoseconds: UInt64)] = []

    /// Derives leader changes and commit latency from the status at the end of a turn.
    func observe(_ status: StatusView, nanoseconds now: UInt64) {
        if status.raftStatus.leader != nil, status.raftStatus.term != leaderTerm {
            leaderTerm = status.raftStatus.term
            leaderChanges += 1
            uncommitted.removeAll(keepingCapacity: true)
        }
        guard status.raftStatus.role == .leader else { return }
        while let first = uncommitted.first, first.index <= status.commitIndex {
            commits.record(nanoseconds: now - first.nanoseconds)
            uncommitted.removeFirst()
        }
        let isNew = status.lastIndex > uncommitted.last?.index ?? status.commitIndex
        if isNew, uncommitted.count < ServerLimits.timedCommitsMax { uncommitted.append((status.lastIndex, now)) }
    }
}
