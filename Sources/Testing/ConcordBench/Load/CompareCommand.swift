import ConcordClient
import ConcordCommandLine
import ConcordLinux
import ConcordLoad

// Benchmarks Concord against other services and against another Concord build.

extension Bench {
    func compare() async throws -> ExitCode {
        try checkWork()
        var baselines: [BaselineCluster] = []
        var tokens: [Int] = []
        defer {
            for baseline in baselines { baseline.stop() }
            for token in tokens { CleanUp.remove(token) }
        }
        for name in parsed[BenchDeclaration.baselines] {
            let baseline = try BaselineCluster(
                name, script: parsed[BenchDeclaration.baselineScript],
                programs: parsed[BenchDeclaration.baselinePrograms],
                directory: dataDirectory)
            baselines.append(baseline)
            tokens.append(CleanUp.add { baseline.stop() })
        }
        let report = try await withCluster { cluster in
            (try await compare(cluster, baselines), true)
        }
        try show(report, ratioTitle: "Concord is", goals: report.goals)
        return .success
    }

    private func compare(_ cluster: TestCluster, _ baselines: [BaselineCluster]) async throws -> ContestReport {
        let leader = try await cluster.waitForLeader()
        let leaders = try baselines.map { try $0.leader() }
        try await fill(cluster)
        var report = ContestReport(parsed, services: ["concord"] + baselines.map(\.name))
        try report.runRounds(probing: dataDirectory) { _, plan, contest in
            contest.entries[0].add(try measure(plan, leader, of: cluster))
            for (number, baseline) in baselines.enumerated() {
                try contest.entries[number + 1].add(baseline, plan, leader: leaders[number])
            }
        }
        return report
    }

    // MARK: Two clusters

    func compareBuilds() async throws -> ExitCode {
        try checkWork()
        let report = try await withCluster { new in
            let report = try await withCluster(program: parsed[BenchDeclaration.comparedBuild]) { old in
                (try await compare([new, old], names: ["this build", "old build"]), true)
            }
            return (report, true)
        }
        try show(report, ratioTitle: "this build is", goals: [])
        return .success
    }

    func compareTLS() async throws -> ExitCode {
        try checkWork()
        let hasToken = parsed[BenchDeclaration.withToken]
        let report = try await withCluster(usesTLS: true) { secured in
            if hasToken { try secured.requireToken() }
            let report = try await withCluster { plain in
                (try await compare([secured, plain], names: [hasToken ? "TLS and token" : "TLS", "plain"]), true)
            }
            return (report, true)
        }
        try show(report, ratioTitle: "secured is", goals: [])
        return .success
    }

    func compareProduction() async throws -> ExitCode {
        let keys = parsed[BenchDeclaration.keys]
        guard parsed[BenchDeclaration.productionClients].allSatisfy({ $0 <= keys }) else {
            throw BenchFailure(description: "each client needs a key of its own; raise --keys")
        }
        let retry: ConditionalWrites.RetryID = parsed[BenchDeclaration.retryID] == "key" ? .key : .client
        var report = ContestReport(
            parsed, works: ["put", "get"], valueBytes: parsed[BenchDeclaration.valueBytes], keys: keys,
            services: ["production", "plain"])
        try await withCluster(usesTLS: true) { production in
            let client = try production.client()
            defer { client.shutdown() }
            _ = try await client.guardPath("/other", by: "/other")
            try production.requireToken()
            try await withCluster { plain in
                for cluster in [production, plain] { try await fill(cluster) }
                try await alternate([production, plain], into: &report) { index, plan in
                    plan.failsOnError = true
                    guard index == 0, plan.work == .put else { return }
                    plan.work = .conditionalPut(retry, keysEach: keys / plan.clients)
                }
                return ((), true)
            }
            return ((), true)
        }
        let goals = report.contests.map { contest in
            Goal(
                "members' time for a \(contest.work) against the plain one, \(contest.clients) clients",
                contest.entries[0].ratio(of: \.serverMicroseconds, to: contest.entries[1]), atMost: 1.5, "×")
        }
        try show(report, ratioTitle: "production is", goals: goals)
        return .success
    }

    func compareMembers() async throws -> ExitCode {
        let count = parsed[BenchDeclaration.manyMembers]
        var report = ContestReport(
            parsed, works: ["put"], valueBytes: parsed[BenchDeclaration.valueBytes],
            keys: parsed[BenchDeclaration.keys], services: ["\(count) members", "3 members"])
        try await withCluster(members: count) { many in
            try await withCluster { three in
                for cluster in [many, three] { try await fill(cluster) }
                return (try await alternate([many, three], into: &report), true)
            }
            return ((), true)
        }
        let goals = report.ratioGoals("against 3 members", atLeast: 0.8, applies: count == 7)
        try show(report, ratioTitle: "\(count) members are", goals: goals)
        return .success
    }

    private func compare(_ clusters: [TestCluster], names: [String]) async throws -> ContestReport {
        for cluster in clusters { try await fill(cluster) }
        var report = ContestReport(parsed, services: names)
        try await alternate(clusters, into: &report)
        return report
    }

    /// Runs the rounds of `report` on two clusters.
    /// - Parameter adjust: changes the plan for the cluster with the given index.
    func alternate(
        _ clusters: [TestCluster], into report: inout ContestReport,
        adjust: (Int, inout LoadPlan) -> Void = { _, _ in }
    ) async throws {
        let leaders = [try await clusters[0].waitForLeader(), try await clusters[1].waitForLeader()]
        let warmUpSeconds = min(1, Double(report.seconds) / 3)
        try report.runRounds(probing: dataDirectory) { round, plan, contest in
            // Alternate the order, so that neither cluster benefits from running first.
            for index in round % 2 == 0 ? [0, 1] : [1, 0] {
                var plan = plan
                if round == 0 { plan.seconds = warmUpSeconds }
                adjust(index, &plan)
                contest.entries[index].add(try measure(plan, leaders[index], of: clusters[index]))
            }
        }
    }

    // MARK: Shared helpers

    private func checkWork() throws {
        if parsed[BenchDeclaration.work].contains("txn") { try checkTransactionSize() }
    }

    private func show(_ contests: ContestReport, ratioTitle: String, goals: [Goal]) throws {
        report(contests, text: contests.text(ratioTitle: ratioTitle), goals: goals)
        try plot(contests.charts, note: "\(contests.setup) \(ProbeOutput.summary(contests.probes))")
    }

    func fill(_ cluster: TestCluster) async throws {
        try await LoadRunner.fill(
            cluster.members.map(\.url), keys: parsed[BenchDeclaration.keys],
            valueBytes: parsed[BenchDeclaration.valueBytes], options: cluster.credentials.options)
    }

    private func measure(_ plan: LoadPlan, _ leader: Int, of cluster: TestCluster) throws -> LoadRow {
        var plan = plan
        plan.use(cluster.credentials)
        plan.endpoints = [cluster.members[leader].endpoint]
        return try LoadRunner.measure(
            plan, threads: parsed[BenchDeclaration.threads], servers: cluster.processIdentifiers, warmsUp: false)
    }
}

extension Contest.Entry {
    fileprivate mutating func add(_ baseline: BaselineCluster, _ plan: LoadPlan, leader: String) throws {
        let servers = baseline.processIdentifiers
        let before = servers.compactMap { ProcFS.microseconds(of: $0) }
        guard let figures = try baseline.measure(plan, leader: leader) else { return }
        let after = servers.compactMap { ProcFS.microseconds(of: $0) }
        operationsPerSecond.append(figures.operationsPerSecond)
        p50Milliseconds.append(figures.p50Milliseconds)
        p99Milliseconds.append(figures.p99Milliseconds)
        errors += figures.errors
        let operations = figures.operationsPerSecond * plan.seconds
        if before.count == servers.count, after.count == servers.count, operations > 0 {
            serverMicroseconds.append(Double(after.reduce(0, +) - before.reduce(0, +)) / operations)
        }
    }
}
