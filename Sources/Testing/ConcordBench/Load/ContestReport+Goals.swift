import ConcordLoad

extension ContestReport {
    /// Returns a goal for the first service's write rate relative to the second's, for each number of clients.
    func ratioGoals(_ name: String, atLeast bound: Double, applies: Bool) -> [Goal] {
        contests.filter { $0.work == "put" }.map { contest in
            Goal(
                "writes of \(contest.clients) clients \(name)", contest.entries[0].ratio(to: contest.entries[1]),
                atLeast: bound, "×", applies: applies)
        }
    }

    /// The goals of a comparison in which Concord is the first service.
    var goals: [Goal] {
        contests.flatMap { contest in
            let own = contest.entries[0]
            var goals = Goal.of(
                contest.plannedWork, clients: contest.clients, rates: own.operationsPerSecond,
                p50: own.p50Milliseconds, p99: own.p99Milliseconds, probes: probes)
            for other in contest.entries.dropFirst() {
                let ratio = own.ratio(to: other)
                if contest.work == "put", contest.clients == 256 {
                    goals.append(Goal("writes of 256 clients against \(other.service)", ratio, atLeast: 4, "×"))
                } else if contest.work == "get", contest.clients == 64, other.service == "etcd" {
                    goals.append(Goal("linearizable reads of 64 clients against etcd", ratio, atLeast: 8, "×"))
                }
            }
            return goals
        }
    }

    /// One chart for each workload, with the median rate of each service by the number of clients.
    var charts: [Chart] {
        var works: [String] = []
        for contest in contests where !works.contains(contest.work) { works.append(contest.work) }
        return works.map { work in
            let runs = contests.filter { $0.work == work }
            let series = runs[0].entries.enumerated().map { index, entry in
                let measured = runs.filter { !$0.entries[index].operationsPerSecond.isEmpty }
                return Chart.Series(
                    entry.service,
                    measured.map { (Double($0.clients), Sample($0.entries[index].operationsPerSecond).median) })
            }
            return Chart(Contest.title(of: work), x: "clients", y: "operations per second", series: series)
        }
    }
}

extension Goal {
    /// Returns the goals of a workload that involve no other service. Each list has one element per round.
    static func of(
        _ work: LoadPlan.Work, clients: Int, rates: [Double], p50: [Double], p99: [Double], probes: [ProbeOutput]
    ) -> [Goal] {
        // A run without a successful operation has latencies of zero, which must not meet a goal.
        let median = { (values: [Double]) in values.contains(0) ? nil : Sample(values).median }
        switch (work, clients) {
        case (.put, 1):
            return [("p50", p50, 1.5), ("p99", p99, 4)].map { name, latencies, bound in
                Goal(
                    "one client's write, \(name), against 2 round trips + fdatasync",
                    median(zip(latencies, probes).map { $0 / $1.writeMilliseconds }), atMost: bound, "×")
            }
        case (.get, 1):
            return [Goal("one client's linearizable read, p50", median(p50), atMost: 0.25, "ms")]
        case (.transaction, 2...):
            return [Goal("writes in transactions of 100, \(clients) clients", median(rates), atLeast: 150_000, "ops/s")]
        default:
            return []
        }
    }
}
