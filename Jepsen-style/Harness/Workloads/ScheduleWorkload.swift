import ConcordChecker

/// Each client is a machine whose cron starts `concord lock` every 5 s, with `--once-per` or `--cron`.
struct ScheduleWorkload: Workload {
    let retries: Bool
    /// It is `nil` if a history is only checked.
    var site: ScheduleSite?

    func prepare(_ client: WorkloadClient) throws {
        try client.requireEndpoint("/v1/schedules")
        site?.start()
    }

    func actor(_ index: Int) -> any WorkloadActor { CronActor(site, isPunctual: index > 0) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        ScheduleChecker.check(history.operations, retries: retries)
    }

    func summary(of history: History) -> String? {
        ScheduleChecker.coverage(history.operations).map {
            "\($0.periods) periods, \($0.undisturbed) undisturbed; \($0.started) had a start, \($0.succeeded) a success "
                + "and \($0.retried) a retry; \($0.lost) runs were lost"
        }
    }
}

private final class CronActor: WorkloadActor {
    private let site: ScheduleSite?
    /// A punctual machine is early by less than a start may be. The other one is off by up to half a period.
    private let isPunctual: Bool
    private var next: (period: Int64, time: Double)?

    init(_ site: ScheduleSite?, isPunctual: Bool) {
        self.site = site
        self.isPunctual = isPunctual
    }

    func step(_ client: WorkloadClient) {
        guard let site else { return }
        let length = ScheduleSite.periodSeconds
        if let next {
            guard site.now >= next.time else { return client.wait(.milliseconds(10)) }
            site.fire(client, for: next.period, isPunctual: isPunctual)
        }
        let period = (next?.period ?? Int64(site.now) / length * length) + length
        let skew = Double.random(in: isPunctual ? -0.4...0.2 : -2.5...2.5, using: &client.random)
        next = (period, Double(period) + skew)
    }

    func finish(_ client: WorkloadClient) { site?.awaitAttempts() }
}
