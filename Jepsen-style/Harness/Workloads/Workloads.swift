/// Maps command-line names to workloads.
enum Workloads {
    static let summaries: KeyValuePairs = [
        "register": "read, write and compare-and-set",
        "tree": "nested and sequential nodes, listings, deletions and reads of the past",
        "append": "transactions that read lists and append to them",
        "counter": "increments, with and without idempotency keys",
        "set": "additions that every later read must contain",
        "queue": "enqueue and dequeue, in order and exactly once",
        "lock": "holders that stall or crash write to fenced resources",
        "lease": "leases with ephemeral nodes are renewed, revoked or abandoned",
        "watch": "watchers follow changes and resume at any member",
        "topic": "publishers and subscribers of one topic",
        "service": "instances are registered, drained, taken over, probed and looked up",
        "zookeeper": "ZooKeeper sessions pipeline ephemeral nodes, move, close or fall silent",
        "mix": "all of the above but tree and zookeeper, on one cluster",
        "jobs": "real processes run jobs under locks, elections and permits",
        "reads": "each write is read back at a lagging member, in four protocols",
        "poll": "long polls wait for changes of nodes and listings",
        "rights": "tokens change, expire or are revoked while they are used",
        "lifetime": "containers, TTL nodes and ephemeral nodes live and go",
        "zookeeper-watch": "ZooKeeper sessions set watches, write, and reconnect with setWatches",
        "grpc": "puts through etcd's API by gRPC, sent again when GOAWAY allows it",
        "calendar": "five machines ask to run twelve jobs once a minute, with concord lock --cron",
        "calendar-retry": "the same with --retry",
        "schedule": "five machines ask to run one job every 5 s, with concord lock --once-per",
        "schedule-retry": "the same with --retry",
        "library-lock": "programs of --library work under locks",
        "library-election": "the same with elections",
        "library-register": "they read, write and compare-and-set, and no write is applied twice",
        "library-watch": "they watch a subtree across reconnections",
        "library-service": "they register, drain and follow instances",
    ]

    static let names = summaries.map(\.key)
    static let scheduled = ["schedule", "schedule-retry", "calendar", "calendar-retry"]
    static let mixed = names.prefix { $0 != "mix" }.filter { $0 != "tree" && $0 != "zookeeper" }

    /// Whether the clients are processes of `concord`.
    static func runsTool(_ name: String) -> Bool { name == "jobs" || scheduled.contains(name) }

    /// Whether the clients are programs of `--library`.
    static func drivesLibrary(_ name: String) -> Bool { name.hasPrefix("library-") }

    static func hasJobs(_ name: String) -> Bool { ["jobs", "library-lock", "library-election"].contains(name) }

    /// What the members must serve for a workload, beside the HTTP API.
    static func listeners(_ name: String) -> Set<ConcordTarget.Listener> {
        switch name {
        case "zookeeper", "zookeeper-watch": [.zooKeeper]
        case "rights": [.admin]
        case _ where drivesLibrary(name): [.admin]
        case "grpc": [.etcd]
        case "reads": [.zooKeeper, .etcd, .consul]
        default: []
        }
    }

    /// Some workloads give their clients different parts.
    static func clientsMin(_ name: String) -> Int {
        switch name {
        case "mix": 2 * mixed.count
        case "jobs", "library-lock", "library-election": JobLock.seats(of: name).count
        case "library-register", "library-watch": 6
        case "library-service": 3
        case "schedule", "schedule-retry": ScheduleSite.machinesCount
        case "calendar", "calendar-retry": ScheduleSite.machinesCount
        case "watch", "topic", "poll", "rights", "lifetime", "zookeeper-watch": 2
        case "reads": ReadsWorkload.Dialect.allCases.count
        default: 1
        }
    }

    /// - Parameter library: is `nil` if a history is only checked.
    static func named(_ name: String, library: LibrarySite? = nil) -> any Workload {
        switch name {
        case "tree": TreeWorkload()
        case "append": ObjectWorkload(.append) { AppendDriver() }
        case "counter": ObjectWorkload(.counter) { CounterDriver() }
        case "set": ObjectWorkload(.set) { SetDriver() }
        case "queue": ObjectWorkload(.queue) { QueueDriver() }
        case "lock": LockWorkload()
        case "lease": LeaseWorkload()
        case "watch": WatchWorkload(isVaried: true)
        case "topic": TopicWorkload()
        case "service": ServiceWorkload()
        case "zookeeper": ZooKeeperWorkload()
        case "mix": MixedWorkload(parts: mixed.map { ($0, named($0)) })
        case "jobs", "library-lock", "library-election": JobsWorkload()
        case "library-register": LibraryRegisterWorkload(site: library)
        case "library-watch": LibraryWatchWorkload(site: library)
        case "library-service": LibraryServiceWorkload(site: library)
        case "reads": ReadsWorkload()
        case "poll": PollWorkload()
        case "rights": RightsWorkload()
        case "lifetime": MixedWorkload(parts: [("node", LifetimeWorkload()), ("lease", LeaseWorkload(ttl: 1...1.5))])
        case "zookeeper-watch": NotificationWorkload()
        case "grpc": GRPCWorkload()
        case "schedule", "schedule-retry": ScheduleWorkload(retries: name == "schedule-retry")
        case "calendar", "calendar-retry": ScheduleWorkload(retries: name == "calendar-retry")
        default: RegisterWorkload()
        }
    }

    /// - Parameter adapter: `nil` for Concord.
    static func named(_ name: String, on adapter: AdapterTarget?) throws -> any Workload {
        guard let adapter else { return named(name) }
        guard adapter.workloads.contains(name) else {
            throw RunError("\(adapter.name) has only the workloads \(adapter.workloads.joined(separator: ", "))")
        }
        let driver: @Sendable () -> any Driver = { AdapterDriver(adapter, workload: name) }
        if name == "lock" { return AdapterLockWorkload(makeDriver: driver) }
        guard let kind = ObjectWorkload.Kind(rawValue: name) else {
            throw RunError("the workload '\(name)' works only with Concord")
        }
        return ObjectWorkload(kind, driver: driver)
    }
}
