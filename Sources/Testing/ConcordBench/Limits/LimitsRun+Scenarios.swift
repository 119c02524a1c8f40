import ConcordLoad

// The scenarios of `limits`. Each checks that its work has really happened.

/// Selects instances by their numbers, which spread them over nine zones and, independently, nine tags.
private struct InstanceSlice {
    static let all = (0..<100).map { InstanceSlice(zone: $0 % 10, tag: $0 / 10) }

    /// From 1 to 9, or 0 for any.
    let zone: Int
    let tag: Int

    init(zone: Int, tag: Int) {
        self.zone = zone
        self.tag = tag
    }

    /// The narrowest filter that selects an instance.
    init(of instance: Int) { self.init(zone: 1 + instance % 9, tag: 1 + instance / 9 % 9) }

    /// Returns an id of fixed length, so that ids sort like their numbers.
    static func id(_ instance: Int) -> String { "i\(100_000 + instance)" }

    func target(_ parameters: String...) -> String {
        let query = parameters + (zone > 0 ? ["zone=z\(zone)"] : []) + (tag > 0 ? ["tag=t\(tag)"] : [])
        return "/v1/services/web" + (query.isEmpty ? "" : "?") + query.joined(separator: "&")
    }

    /// Returns the ids that each of `all` selects.
    static func lists(of instances: Set<Int>) -> [[String]] {
        var lists = [[String]](repeating: [], count: all.count)
        for instance in instances.sorted() {
            let own = InstanceSlice(of: instance)
            for index in [0, own.zone, 10 * own.tag, 10 * own.tag + own.zone] { lists[index].append(id(instance)) }
        }
        return lists
    }
}

extension LimitsRun {
    // MARK: Instances

    func instances() throws {
        let count = scaled(20_000)
        let filters = InstanceSlice.all
        let leases = try client.grant(20, ttlSeconds: 3600)
        let path = { "/v1/services/web/\(InstanceSlice.id($0))" }
        let lease = { (instance: Int) in leases[instance % leases.count] }
        func register(_ instance: Int) -> [UInt8] {
            let own = InstanceSlice(of: instance)
            let address = #""address":"10.0.\#(instance / 256).\#(instance % 256)","port":80"#
            let labels = #""zone":"z\#(own.zone)","tags":["http","t\#(own.tag)"],"metadata":{"version":"1.2.3"}"#
            return PatientClient.request(
                "PUT", path(instance), #"{"lease":"\#(lease(instance))",\#(address),\#(labels)}"#)
        }
        var listed = Set(10..<count)
        _ = try phase("register \(listed.count) instances") { try client.ask(listed.map(register)) }

        let watchers = try filters.map { try WatchReader(client, $0.target("watch")) }
        var seen = [[String]?](repeating: nil, count: watchers.count)
        func awaitLists() throws {
            let deadline = PatientClient.deadline
            for (index, expected) in InstanceSlice.lists(of: listed).enumerated() {
                while seen[index] != expected {
                    let line = try watchers[index].next(until: deadline)
                    if line.values(of: "service") == ["web"] { seen[index] = line.values(of: "id") }
                }
            }
        }
        func change(_ name: String, _ instances: Range<Int>, _ request: (Int) -> [UInt8]) throws {
            try phase("\(name) \(instances.count) under the watchers") {
                try client.ask(instances.map(request))
                listed.formSymmetricDifference(instances)
                try awaitLists()
            }
        }
        try phase("start \(watchers.count) watchers", awaitLists)
        try change("register", 0..<1, register)
        try change("register", 1..<10, register)
        try change("drain", 10..<20) {
            PatientClient.request("PUT", "\(path($0))/drain?lease=\(lease($0))", #"{"draining":true}"#)
        }
        try change("deregister", 20..<30) { PatientClient.request("DELETE", "\(path($0))?lease=\(lease($0))") }

        func read(_ targets: [String], meanwhile: () throws -> Void = {}) throws {
            let bodies = try client.ask(targets.map { PatientClient.request("GET", $0) }, meanwhile: meanwhile)
            let found = bodies.map { $0.values(of: "id") + $0.values(of: "__meta_concord_instance") }
            check(found.elementsEqual(InstanceSlice.lists(of: listed).prefix(targets.count)), "a list is wrong")
        }
        try phase("read with each filter") { try read(filters.map { $0.target() }) }
        try phase("export for Prometheus") { try read(["/v1/services?format=prometheus"]) }
        try phase("wake a long poll for each filter") {
            let revision = try client.revision()
            try read(filters.map { $0.target("wait=60s", "after=\(revision)") }) {
                try client.ask([register(20)])
                listed.insert(20)
            }
            try awaitLists()
        }
    }

    // MARK: ZooKeeper watches

    /// A watch counts 192 bytes and its path of 14, so a member accepts 1.3 million of these.
    func zooKeeperWatches() throws {
        let count = scaled(1_000_000)
        let existing = scaled(100_000)
        let metric = "concord_zookeeper_watches"
        try create(0..<existing)
        // The first session has half of the watches, so that the tables of one connection grow large too.
        let shares = [stride(from: 0, to: count, by: 2)] + (0..<39).map { stride(from: 2 * $0 + 1, to: count, by: 78) }
        let sessions = try phase("set \(count) watches in \(shares.count) sessions") {
            let sessions = try shares.map { _ in try openSession() }
            try ZooKeeperSession.watch(shares.map { $0.map(LoadKeys.path) }, in: sessions)
            try wait(for: metric, toBe: count)
            return sessions
        }
        try phase("fire \(existing) with one deletion") {
            try deleteAll()
            for (session, share) in zip(sessions, shares) {
                let expected = share.prefix { $0 < existing }.map(LoadKeys.path)
                check("notifications", try session.takeNotifications(), are: expected)
            }
            noteReconnections(of: sessions)
        }
        let left = (count - existing) / 2
        try phase("drop a connection with \(left) watches") {
            sessions[0].disconnect()
            try wait(for: metric, toBe: left)
        }
        try phase("restore them with setWatches") {
            let missed = LoadKeys.path(existing)
            try client.ask("PUT", "/v1/kv\(missed)?parents", "")
            check("notifications", try sessions[0].takeNotifications(), are: [missed])
            try wait(for: metric, toBe: 2 * left - 1)
        }
        try phase("close the sessions") {
            for session in sessions { session.close() }
            try wait(for: metric, toBe: 0)
            try Bench.waitUntilNoLease(at: client.endpoint)
        }
    }

    // MARK: Nodes

    func nodes() throws {
        let count = scaled(500_000)
        let paths = (0..<count).map(LoadKeys.path)
        try create(0..<count)
        let session = try openSession()
        try phase("getChildren of \(count)") {
            let reply = try session.children(of: LoadKeys.parent)
            check(reply.count == count, "\(reply.count) children were listed, with the error \(reply.error)")
        }
        try list(paths)
        let watcher = try phase("watch with an initial listing") { try watchAll(paths) }
        let some = stride(from: 0, to: count, by: 50).map { paths[$0] }
        try phase("set \(some.count) ZooKeeper watches") { try ZooKeeperSession.watch([some], in: [session]) }
        var before = ""
        try phase("delete \(count) in one command") {
            let survives = try client.withLeases(1, ttlSeconds: 1) { _ in
                before = try client.revision()
                try deleteAll()
                check("events", try watcher.events("delete", count: count + 1), are: paths + [LoadKeys.parent])
                check("notifications", try session.takeNotifications(), are: some)
            }
            check(survives, "a lease of 1 s has expired although it was renewed")
            noteReconnections(of: [session])
        }
        try phase("evict that revision from the history") {
            try client.set("history_bytes_max", to: 64 << 10)
            // Each write evicts a bounded number of the earlier revisions.
            for _ in 0..<100 { try client.ask("PUT", "/v1/kv\(LoadKeys.parent)", "") }
            check(try watcher.events("put", count: 100).count == 100, "the watcher got more events than were written")
            try client.ask("GET", "/v1/kv\(LoadKeys.parent)?revision=\(before)", status: 410)
        }
    }

    private func list(_ paths: [String]) throws {
        let target = "/v1/kv\(LoadKeys.parent)?children"
        try phase("list in pages") {
            var found: [String] = []
            var cursor: String? = ""
            while let next = cursor {
                let page = try client.ask("GET", "\(target)&values\(next)")
                // The first path of a page is that of the parent.
                found += page.values(of: "path").dropFirst()
                cursor = page.values(of: "next").first.map { "&next=\($0)" }
            }
            check("listed nodes", found, are: paths)
        }
        try phase("count the subtree") {
            let found = try client.ask("GET", "\(target)&recursive&count").values(after: #""count":"#)
            check(found == ["\(paths.count)"], "the count is \(found)")
        }
    }

    // MARK: Leases

    func leases() throws {
        try expire(scaled(10_000), nodesEach: 10)
        try expire(1, nodesEach: scaled(10_000))
    }

    private func expire(_ count: Int, nodesEach: Int) throws {
        let paths = (0..<count * nodesEach).map(LoadKeys.path)
        var watcher: WatchReader?
        try phase("grant \(count) with \(nodesEach) nodes each") {
            let survive = try client.withLeases(count, ttlSeconds: 4) { leases in
                try LoadRunner.fillInTransactions(at: client.endpoint, keys: paths.count) {
                    LoadRequests.putStep(paths[$0], value: Self.value, lease: leases[$0 / nodesEach])
                }
                watcher = try watchAll(paths)
            }
            check(survive, "a lease has expired although it was renewed")
        }
        try phase("let \(count) expire") {
            check("events", try watcher?.events("delete", count: paths.count) ?? [], are: paths)
            try Bench.waitUntilNoLease(at: client.endpoint)
        }
    }

    // MARK: Shared steps

    private static let value = String(repeating: "x", count: 64)

    private func create(_ keys: Range<Int>) throws {
        try phase("create \(keys.count) nodes") {
            try LoadRunner.fillInTransactions(at: client.endpoint, keys: keys.count) {
                LoadRequests.putStep(LoadKeys.path(keys.lowerBound + $0), value: Self.value)
            }
        }
    }

    private func watchAll(_ paths: [String]) throws -> WatchReader {
        let watcher = try WatchReader(client, "/v1/watch?path=\(LoadKeys.parent)&scope=subtree&initial")
        check("initial nodes", try watcher.listing(), are: paths + [LoadKeys.parent])
        return watcher
    }

    private func deleteAll() throws { try client.ask("DELETE", "/v1/kv\(LoadKeys.parent)?recursive") }

    private func noteReconnections(of sessions: [ZooKeeperSession]) {
        let count = sessions.map { $0.connectionsCount - 1 }.reduce(0, +)
        if count > 0 { note("ZooKeeper connections lost so far: \(count). Their clients set their watches again.") }
    }
}
