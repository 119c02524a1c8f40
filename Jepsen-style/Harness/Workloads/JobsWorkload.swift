import ConcordChecker

/// Judges real processes that work under locks, elections and permits. Each client keeps one holder running.
struct JobsWorkload: Workload {
    /// It is `nil` if a history is only checked.
    var site: JobSite?

    func prepare(_ client: WorkloadClient) throws {
        try client.requireEndpoint("/v1/locks")
        try site?.start()
    }

    func actor(_ index: Int) -> any WorkloadActor { HolderActor(site) }

    func check(_ history: History, limits: CheckLimits) -> Verdict { JobChecker.check(history.operations) }

    func summary(of history: History) -> String? {
        JobChecker.coverage(history.operations).map {
            "\($0.handOvers) hand-overs over \($0.locks) locks, \($0.duringFault) during a fault; "
                + "\($0.refusedWrites) late writes refused"
        }
    }
}

private final class HolderActor: WorkloadActor {
    private let site: JobSite?
    private var holder: JobHolder?

    init(_ site: JobSite?) { self.site = site }

    func step(_ client: WorkloadClient) {
        if holder?.isRunning != true {
            holder = site?.startHolder(for: client)
            // Holders that fail at once must not keep the machine busy.
            client.wait(.milliseconds(200))
        }
        client.wait(.milliseconds(20))
    }
}
