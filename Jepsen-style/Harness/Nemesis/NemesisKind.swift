/// A fault that the command line can name.
struct NemesisKind: Sendable {
    enum Need: Equatable {
        case fakeClock, faultyDisk, slowSyncs, prlimit, concord, oldServer
        /// The other members must be a quorum, because the fault destroys one member's data or takes its vote.
        case spareMember
        /// The fault applies only to the workload `jobs`.
        case jobs
        /// The holders of that workload must reach the members through proxies.
        case holderProxy
        /// The fault applies only to the agents of the workload `service`.
        case agents
        /// The fault applies only to the workloads `schedule` and `schedule-retry`.
        case schedules
        /// The fault applies only to the workloads of `--library`.
        case library
        /// The library's program must list this.
        case feature(LibraryFeature)
    }

    let name: String
    let nemesis: any Nemesis
    let summary: String
    let needs: [Need]

    private init(_ name: String, _ nemesis: any Nemesis, _ summary: String, _ needs: Need...) {
        self.name = name
        self.nemesis = nemesis
        self.summary = summary
        self.needs = needs
    }

    /// A kind's position selects its random stream, so new kinds go at the end.
    static let all: [NemesisKind] = [
        .init("kill", KillNemesis(scope: .any), "SIGKILL of one member, a majority or all"),
        .init("kill-one", KillNemesis(scope: .one), "SIGKILL of one member, usually the leader"),
        .init("kill-majority", KillNemesis(scope: .majority), "SIGKILL of a majority"),
        .init("kill-all", KillNemesis(scope: .all), "SIGKILL of all members"),
        .init("pause", PauseNemesis(), "SIGSTOP for up to 5 s"),
        .init("partition", PartitionNemesis(shape: nil), "one of the next five, at random"),
        .init("leader-alone", PartitionNemesis(shape: .leaderAlone), "the leader is cut off"),
        .init("halves", PartitionNemesis(shape: .halves), "two groups"),
        .init("bridge", PartitionNemesis(shape: .bridge), "two groups, and a member that reaches both"),
        .init("one-way", PartitionNemesis(shape: .oneWay), "a member cannot send, or cannot receive"),
        .init("ring", PartitionNemesis(shape: .ring), "each member reaches a different majority"),
        .init("loss", LinkNemesis.loss, "5 to 40 % of the packets need retransmission"),
        .init("delay", LinkNemesis.delay, "latency of up to 400 ms, with jitter"),
        .init("slow-link", LinkNemesis.slow, "links carry 1 to 16 KiB/s"),
        .init("reset", LinkNemesis.reset, "connections are reset in the middle of a message"),
        .init("clock", ClockNemesis(change: nil), "one of the next two, at random", .fakeClock),
        .init("clock-jump", ClockNemesis(change: .jump), "a wall clock jumps, and races or crawls", .fakeClock),
        .init("clock-rate", ClockNemesis(change: .rate), "all clocks of a member drift by up to 1 %", .fakeClock),
        .init("cpu", StarvationNemesis(), "members run in slices of 5 ms"),
        .init("descriptors", DescriptorNemesis(), "a member runs out of file descriptors", .prlimit),
        .init("disk-full", FullDiskNemesis(), "files cannot grow", .faultyDisk),
        .init("disk-slow", StalledDiskNemesis(fault: .slow), "each sync takes 150 ms", .faultyDisk),
        .init("disk-hang", StalledDiskNemesis(fault: .hang), "syncs do not return", .faultyDisk),
        .init("fsync", FailedSyncNemesis(), "syncs fail, and their data is lost", .faultyDisk),
        .init("power-one", PowerCutNemesis(scope: .one), "one member dies and loses unsynced writes", .faultyDisk),
        .init("power-all", PowerCutNemesis(scope: .all), "all members die and lose unsynced writes", .faultyDisk),
        .init("rot", RotNemesis(), "a bit flips in a stopped member's files", .concord, .spareMember),
        .init("membership", MembershipNemesis(), "a member is removed and a new one joins", .concord, .spareMember),
        .init("restart", RestartNemesis(), "a rolling restart with SIGTERM"),
        .init("upgrade", UpgradeNemesis(), "rolling upgrades and downgrades", .concord, .oldServer),
        .init("release", TakingNemesis.release, "jobs: an operator releases a held lock", .jobs),
        .init("revoke", TakingNemesis.revoke, "jobs: an operator revokes a holder's lease", .jobs),
        .init("delete", TakingNemesis.delete, "jobs: an operator deletes the nodes of held permits", .jobs),
        .init("evict", TakingNemesis.evict, "jobs: an operator evicts a holder", .jobs),
        .init("wrapper-term", HolderNemesis.terminate, "jobs: SIGTERM to a holder's first process", .jobs),
        .init("wrapper-int", HolderNemesis.interrupt, "jobs: SIGINT to a holder's first process", .jobs),
        .init("wrapper-kill", HolderNemesis.kill, "jobs: SIGKILL to a holder's first process", .jobs),
        .init("wrapper-stop", HolderNemesis.stop, "jobs: SIGSTOP to concord, but not to its job", .jobs),
        .init("freeze", HolderNemesis.freeze, "jobs: SIGSTOP to all processes of a holder", .jobs),
        .init("proxy", ProxyNemesis(), "jobs: a proxy cuts holders off or times out", .jobs, .holderProxy),
        .init(
            "rebuild", RebuildNemesis.rebuild, "jobs: an empty cluster takes over", .jobs, .holderProxy, .spareMember),
        .init("restore", RebuildNemesis.restore, "jobs: the same, with a raised revision", .jobs, .spareMember),
        .init("depose", DeposingNemesis(), "the leader is paused, and resumes cut off from its successor"),
        .init("slow-syncs", SlowElectionNemesis.fixed, "all syncs take 0.12 to 2 s, and the leader dies", .slowSyncs),
        .init("erratic-syncs", SlowElectionNemesis.erratic, "the same, with 10 to 500 ms at random", .slowSyncs),
        .init("narrow-link", PoorLinkNemesis.narrow, "all links carry 3 to 20 Mbit/s, with large values"),
        .init("distant-link", PoorLinkNemesis.distant, "all links have 30 to 150 ms and 1 % loss, with large values"),
        .init(
            "rollback", RollbackNemesis(movesLeader: false), "a follower's directory goes back in time", .concord,
            .spareMember),
        .init(
            "rollback-new-leader", RollbackNemesis(movesLeader: true), "the same, while the leader changes", .concord,
            .spareMember),
        .init("agent-kill", AgentNemesis(fault: .kill), "service: SIGKILL of one agent, or of most", .agents),
        .init("agent-pause", AgentNemesis(fault: .pause), "service: SIGSTOP to one agent, or to most", .agents),
        .init("agent-cut", AgentNemesis(fault: .cut), "service: one agent, or most, reach no member", .agents),
        .init("run-kill", RunNemesis.kill, "schedule: SIGKILL to all processes of a run", .schedules),
        .init("run-freeze", RunNemesis.freeze, "schedule: SIGSTOP to all processes of a run", .schedules),
        .init("library-kill", LibraryNemesis.kill, "library: SIGKILL to its programs", .library),
        .init("library-pause", LibraryNemesis.pause, "library: SIGSTOP to its programs", .library),
        .init("library-cut", LibraryNemesis.cut, "library: its programs reach no member", .library),
        .init("lost-answers", LostAnswersNemesis(), "library: connections break after a request", .library),
        .init(
            "observers", ObserverNemesis(), "a minority serves as observers, and priorities change", .concord,
            .spareMember),
        .init("replace", ReplacementNemesis(), "a new member joins in a dead one's place", .concord, .spareMember),
        .init(
            "late-token", RefusalNemesis.token, "library: a token is rotated, and its file comes late", .library,
            .feature(.tls), .feature(.refusals)),
        .init(
            "error-pages", RefusalNemesis.pages, "library: a proxy answers 502, 503, 403 or 404", .library,
            .feature(.refusals)),
        .init(
            DeadlineNemesis.name, DeadlineNemesis(), "library-register: callers give up calls and lock waits", .library,
            .feature(.deadlines)),
    ]

    static let names = all.map(\.name)

    var destroysData: Bool { needs.contains(.spareMember) }

    var isForJobs: Bool { needs.contains(.jobs) }

    var isForSchedules: Bool { needs.contains(.schedules) }

    var isForLibraries: Bool { needs.contains(.library) }

    /// Whether a fault of `jobs` also applies to the locks and elections of `--library`.
    var takesLocks: Bool { [.release, .revoke, .evict].contains(nemesis as? TakingNemesis) }

    var isForAgents: Bool { needs.contains(.agents) }

    /// Says why a library's program with these features is not ready for this fault, if it is not.
    func obstacle(features: Set<LibraryFeature>) -> String? {
        LibraryFeature.allCases.first { needs.contains(.feature($0)) && !features.contains($0) }
            .map { "the program's 'features' does not list \($0)" }
    }

    /// Returns the reason why this fault must be skipped, if any.
    /// - Parameter adapter: `nil` for Concord.
    func obstacle(adapter: AdapterTarget?, membersCount: Int = 3, hasOldServer: Bool) -> String? {
        for need in needs {
            if need == .fakeClock || need == .faultyDisk, let adapter, !adapter.allowsPreload {
                return "LD_PRELOAD has no effect on \(adapter.name)"
            }
            switch need {
            case .fakeClock where MemberClock() == nil: return "needs libfaketime (apt install faketime)"
            case .slowSyncs where SyncDelay.source == nil: return "needs Jepsen-style/disk/slow-syncs.c"
            case .faultyDisk where MemberDisk.compiler == nil, .slowSyncs where MemberDisk.compiler == nil:
                return "needs a C compiler (apt install gcc)"
            case .faultyDisk where MemberDisk.source == nil: return "needs Jepsen-style/disk/faults.c"
            case .prlimit where HostTools.program("prlimit") == nil: return "needs prlimit (apt install util-linux)"
            case .concord where adapter != nil, .jobs where adapter != nil, .agents where adapter != nil,
                .schedules where adapter != nil, .library where adapter != nil:
                return "works only with Concord"
            case .oldServer where !hasOldServer: return "needs --old-concordd"
            case .spareMember where membersCount < 3: return "needs three members"
            default: continue
            }
        }
        return nil
    }
}
