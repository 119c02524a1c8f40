internal import ConcordDNS
internal import ConcordEndpoints
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordReplica
internal import ConcordZooKeeper

/// A member's counters and histograms. Only the event loop touches them, so they need no locks. Gauges are not stored:
/// `/metrics` reads them from their owners.
final class Metrics {
    struct Route {
        /// Grows only when the route responds with a status for the first time.
        private(set) var responses: [(status: Int, count: UInt64)] = []
        var durations = DurationHistogram()

        mutating func count(status: Int) {
            guard let known = responses.firstIndex(where: { $0.status == status }) else {
                return responses.append((status, 1))
            }
            responses[known].count += 1
        }
    }

    /// The route of requests that match no entry of `Endpoints.table`.
    static let otherRoute = Endpoints.table.count

    let startSeconds = SystemClock.wallMilliseconds() / 1000
    var routes = (0...Metrics.otherRoute).map { _ in Route() }
    var refusals = [UInt64](repeating: 0, count: OverloadReason.allCases.count)
    var slowReadersDropped: UInt64 = 0
    var slowRequests: UInt64 = 0
    var snapshotsWritten: UInt64 = 0
    var dnsResponses: [DNSCode: UInt64] = [:]
    /// `nil` without `--zookeeper-listen`.
    var zooKeeper: ZooKeeperFrontEnd?
    var isDiskFull = false
    var turns = DurationHistogram()
    var logSyncs = DurationHistogram()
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
