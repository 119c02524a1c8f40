/// The runs of a suite. They depend only on its name and seed, so their numbers are the same on every machine.
package enum SuitePlan {
    package struct Run: Equatable, Sendable {
        package let workload: String
        package let nemeses: [String]
        package let seed: UInt64
        /// Whether the run takes half of the suite's usual time, and needs half as many operations.
        var isBrief = false
        /// Whether the run takes five times as long.
        package var isLong = false

        /// Among three members, these partitions only isolate one member or cut one direction, and observers leave two voters.
        var membersCount: Int { nemeses.contains(where: ["ring", "halves", "observers"].contains) ? 5 : 3 }
    }

    /// Every workload once, and every specific fault at least once, except for those of `lengthy`.
    private static let quick: KeyValuePairs = [
        "register": "leader-alone power-all", "tree": "membership delay", "append": "kill-majority loss",
        "counter": "upgrade reset", "set": "rot disk-slow", "queue": "fsync one-way", "lock": "pause clock-rate",
        "lease": "clock-jump bridge cpu", "watch": "kill-all ring", "topic": "disk-full slow-link power-one",
        "service": "disk-hang halves descriptors", "mix": "kill-one restart", "zookeeper": "kill pause partition",
    ]

    /// The faults of `jobs` fit no other workload.
    private static let quickJobs = [
        "release delete wrapper-term wrapper-stop proxy restore",
        "revoke evict wrapper-int wrapper-kill freeze rebuild",
    ]
    private static let fullJobs =
        NemesisKind.all.filter(\.isForJobs).map(\.name)
        + ["kill", "pause", "partition", "restart", "release revoke kill", "evict freeze partition"]

    /// Each fault gets a run of its own.
    private static let singles: KeyValuePairs = [
        "register": "leader-alone kill rot", "tree": "kill-all membership upgrade",
        "append": "partition kill-majority disk-slow", "counter": "reset kill-one loss",
        "set": "power-all fsync disk-full", "queue": "halves power-one cpu", "lock": "pause ring clock-rate",
        "lease": "clock-jump kill-one disk-hang", "watch": "kill bridge slow-link",
        "topic": "one-way power-all restart", "service": "delay descriptors kill", "mix": "partition clock membership",
        "zookeeper": "kill pause partition",
    ]

    /// The quick suite runs each of these workloads briefly with its first fault, and the full suite with both.
    private static let aimed: KeyValuePairs = [
        "reads": "depose kill", "poll": "kill-one partition", "rights": "leader-alone pause",
        "lifetime": "kill-one clock-jump", "zookeeper-watch": "kill-one partition",
    ]

    /// One strike of these takes ten seconds or needs a healthy cluster, so only the full suite has them, each alone.
    private static let lengthy: KeyValuePairs = [
        "register": "slow-syncs distant-link rollback", "set": "erratic-syncs narrow-link rollback-new-leader",
        "lock": "rollback-new-leader", "grpc": "restart kill partition",
    ]

    /// The faults of agents fit only `service`. The quick suite has them in one brief run.
    private static let agents = NemesisKind.all.filter(\.isForAgents).map(\.name)
    private static let fullAgents =
        agents + ["agent-kill agent-pause agent-cut", "agent-kill agent-cut partition", "agent-pause agent-cut kill"]

    /// A period takes 5 s, so only the full suite has schedules. Each also gets one long run with all these faults.
    private static let scheduled: KeyValuePairs = [
        "schedule": "run-kill kill-one", "schedule-retry": "run-freeze pause",
        "calendar": "run-freeze pause", "calendar-retry": "run-kill kill-one",
    ]
    private static let scheduleFaults = ["kill-one", "leader-alone", "clock-jump", "run-kill", "run-freeze"]

    /// The runs of a library: the quick suite has the first of each workload, and the full suite all.
    private static let library: KeyValuePairs = [
        "library-lock": [
            "library-cut release", "library-pause evict", "library-kill revoke", "lost-answers",
            "late-token error-pages",
        ],
        "library-election": [
            "library-pause kill-one error-pages", "library-cut", "release revoke evict", "library-kill lost-answers",
            "late-token",
        ],
        "library-register": [
            "lost-answers library-kill pause late-token", "lost-answers", "library-cut library-pause", "error-pages",
            "deadlines lost-answers",
        ],
        "library-watch": [
            "lost-answers partition error-pages", "library-cut", "library-kill library-pause", "late-token",
        ],
        "library-service": ["late-token", "library-cut", "library-pause", "library-kill lost-answers", "error-pages"],
    ]
    /// In the full suite, each workload of a library also meets each of these.
    private static let libraryMembers = ["kill", "pause", "partition"]

    /// Clients of each protocol at observers, and members that are replaced in one step.
    private static let sites: KeyValuePairs = [
        "reads": "observers", "set": "replace", "register": "observers kill partition",
        "lock": "observers pause kill-one",
        "watch": "observers delay restart", "zookeeper": "observers kill-one partition",
        "grpc": "observers kill-one pause",
        "mix": "observers replace partition",
    ]

    private static let pairsCount = 40

    /// - Parameter hasLateTokens: is `false` for a program that lacks a feature for `late-token`. In the quick suite,
    ///   the workload that would have only that fault then gets its next one.
    package static func libraryRuns(of suite: String, seed: UInt64, hasLateTokens: Bool = true) -> [Run] {
        var random = RunRandom(seed: seed)
        let rows = library.map { workload, faults in
            let first = faults.filter { hasLateTokens || $0 != "late-token" }.prefix(1)
            return (workload, suite == "full" ? faults + libraryMembers : Array(first))
        }
        var runs: [Run] = []
        // The workloads take turns, since several runs of locks at once would starve each other.
        for turn in 0..<(rows.map(\.1.count).max() ?? 0) {
            for (workload, faults) in rows where turn < faults.count {
                let nemeses = faults[turn].split(separator: " ").map(String.init)
                runs.append(Run(workload: workload, nemeses: nemeses, seed: UInt64(random.below(1_000_000_000))))
            }
        }
        // Short calls are judged only while no other fault is active, so both suites have this run.
        let seed = UInt64(random.below(1_000_000_000))
        let deadlines = Run(workload: "library-register", nemeses: ["deadlines"], seed: seed, isBrief: suite != "full")
        return runs + [deadlines]
    }

    package static func runs(of suite: String, seed: UInt64) -> [Run] {
        var random = RunRandom(seed: seed)
        var runs: [Run] = []
        func add(_ workload: String, _ nemeses: [String], isBrief: Bool = false) {
            let seed = UInt64(random.below(1_000_000_000))
            runs.append(Run(workload: workload, nemeses: nemeses, seed: seed, isBrief: isBrief))
        }
        guard suite == "full" else {
            for (workload, faults) in quick { add(workload, faults.split(separator: " ").map(String.init)) }
            for faults in quickJobs { add("jobs", faults.split(separator: " ").map(String.init)) }
            for (workload, faults) in aimed { add(workload, [String(faults.prefix { $0 != " " })], isBrief: true) }
            add("service", agents, isBrief: true)
            add("reads", ["observers", "replace", "pause"])
            return runs
        }
        for (workload, faults) in singles {
            for fault in faults.split(separator: " ") { add(workload, [String(fault)]) }
        }
        let workloads = Workloads.names.filter {
            !Workloads.runsTool($0) && !Workloads.drivesLibrary($0) && $0 != "grpc"
        }
        .shuffled(using: &random)
        let faults = NemesisKind.all.prefix { $0.name != "slow-syncs" }
            .filter { !$0.isForJobs && $0.name != "upgrade" }.map(\.name)
        var pairs: Set<[String]> = []
        while pairs.count < pairsCount {
            let pair = faults.shuffled(using: &random).prefix(2).sorted()
            if pairs.insert(pair).inserted { add(workloads[pairs.count % workloads.count], pair) }
        }
        for faults in fullJobs { add("jobs", faults.split(separator: " ").map(String.init)) }
        for (workload, faults) in Array(aimed) + lengthy {
            for fault in faults.split(separator: " ") { add(workload, [String(fault)]) }
        }
        for faults in fullAgents { add("service", faults.split(separator: " ").map(String.init)) }
        for (workload, faults) in scheduled {
            for fault in faults.split(separator: " ") { add(workload, [String(fault)]) }
            add(workload, scheduleFaults)
            runs[runs.count - 1].isLong = true
        }
        for (workload, faults) in sites { add(workload, faults.split(separator: " ").map(String.init)) }
        return runs
    }
}
