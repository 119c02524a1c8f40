import ConcordChecker

/// The sizes that a run's seed chooses for its cluster, so that a short run reaches what a busy cluster does in a day.
struct ClusterSizes: Sendable, CustomStringConvertible {
    /// A member's log cache has 8 MiB and a segment 16 MiB, and no flag changes that. So the log gets this much ballast
    /// at each fault instead, and the member that missed it is served from disk.
    private static let ballastMebibytes = 12
    private static let ballastWriteBytes = 512 << 10

    let snapshotAfter: String
    /// It is `nil` for the default.
    private let historyRevisions: Int64?
    private let hasBallast: Bool

    /// Returns `nil` unless the harness starts Concord's members, all of this build. The jobs are timed too closely for
    /// small sizes, and the workloads of libraries choose their own.
    init?(_ options: RunOptions) {
        guard options.target == "concord", options.remote == nil, !Workloads.runsTool(options.workload),
            options.library == nil, !options.kinds.contains(where: { $0.name == "upgrade" })
        else { return nil }
        var random = RunRandom(seed: options.seed, stream: 998)
        historyRevisions = [30, 300, nil][random.below(3)]
        let isTiny = random.oneIn(2)
        // Behind a slow link, disk or processor, the ballast would leave no room for the clients.
        hasBallast = random.oneIn(3) && !options.kinds.isEmpty && options.kinds.allSatisfy(\.leavesOthersAtFullSpeed)
        snapshotAfter = hasBallast ? "32MiB" : isTiny ? "4KiB" : "32KiB"
    }

    var description: String {
        "snapshots after \(snapshotAfter), "
            + (historyRevisions.map { "a history of \($0) revisions" } ?? "full history")
            + (hasBallast ? ", \(Self.ballastMebibytes)MiB of ballast at each fault" : "")
    }

    /// Changes the cluster's settings, which takes no revision.
    func apply(_ client: WorkloadClient) throws {
        guard let historyRevisions else { return }
        let settings = HistoryValue.object(["history_revisions_max": .int(historyRevisions)])
        try client.prepare("PUT", "/v1/cluster/settings", body: .object(["settings": settings]))
    }

    /// Writes the ballast, if there is any, until the faults end.
    func writeBallast(_ context: FaultContext) {
        var faultsSeen: [String: Int] = [:]
        var bytesLeft = 0
        while hasBallast, !context.end.wait(for: .milliseconds(20)) {
            let faults = context.recorder.counts.faults
            if faults != faultsSeen { bytesLeft = Self.ballastMebibytes << 20 }
            faultsSeen = faults
            guard bytesLeft > 0, let leader = context.cluster.leader() else { continue }
            let port = context.cluster.addresses[leader].clientPort
            while bytesLeft > 0, context.cluster.target.probe(port: port, bytes: Self.ballastWriteBytes) {
                bytesLeft -= Self.ballastWriteBytes
            }
        }
    }
}

extension NemesisKind {
    fileprivate var leavesOthersAtFullSpeed: Bool {
        switch nemesis {
        case is KillNemesis, is PauseNemesis, is PartitionNemesis, is DeposingNemesis, is MembershipNemesis: true
        default: false
        }
    }
}
