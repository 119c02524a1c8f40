import ConcordChecker

// The procedures of docs/guides/runbooks, carried out while clients work.

/// Removes a member, running or dead, and later adds a new one with the same name and addresses.
struct MembershipNemesis: Nemesis {
    private static let name = "membership"

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let target = cluster.targets(.one, &random)[0]
        let isDead = random.oneIn(3)
        cluster.allowExit(target, with: [ConcordTarget.Exit.removed], for: Self.name)
        if isDead { cluster.hold([target]) }
        try context.remove(target)
        if !isDead { cluster.hold([target]) }
        cluster.forbidExit(target, for: Self.name)
        return InjectedFault(
            members: [target], description: "\(isDead ? "killed and " : "")removed \(cluster.names([target]))",
            duration: random.duration(0...3), conditions: FaultConditions(down: [target]),
            heal: { "the new member \(try context.joinAgain(target)) became a voter" })
    }
}

/// Kills a member, and later lets a new one with the same name and addresses take its place in one change.
struct ReplacementNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let target = context.cluster.targets(.one, &random)[0]
        let id = try context.memberIDs()[target]
        context.cluster.hold([target])
        return InjectedFault(
            members: [target], description: "killed \(context.cluster.names([target])) for good",
            duration: random.duration(0...2), conditions: FaultConditions(down: [target]),
            heal: { "the new member \(try context.joinAgain(target, replacing: id)) took its place" })
    }
}

/// Makes a minority observers, whose clients stay with them, and gives all members new priorities.
struct ObserverNemesis: Nemesis {
    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let members = context.cluster.addresses.indices
        let observers = Array(members.shuffled(using: &random).prefix((members.count - 1) / 2))
        try context.assign(observers: observers, priorities: members.map { _ in 50 * Int64(random.below(3)) })
        var conditions = FaultConditions()
        conditions.observers = Set(observers)
        return InjectedFault(
            members: observers, description: "observers: \(context.cluster.names(observers))",
            duration: random.duration(5...12), conditions: conditions,
            heal: {
                try context.assign(observers: [], priorities: members.map { _ in 50 })
                return evidence("observers that got their vote back", observers.count)
            })
    }
}

/// Mixes old and new builds during the first half of a run, then completes the upgrade. Members start as old builds.
struct UpgradeNemesis: Nemesis {
    private static let name = "upgrade"

    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault? {
        let cluster = context.cluster
        let order = cluster.addresses.indices.shuffled(using: &random)
        let isFinal = ContinuousClock.now - context.start > context.options.time / 2
        let upgraded = isFinal ? order : Array(order.prefix(1 + random.below(order.count)))
        let before = try context.featureLevel()
        return InjectedFault(
            members: order,
            description: isFinal ? "complete upgrade" : "new build on \(cluster.names(upgraded)), old on any others",
            duration: .zero,
            heal: {
                let exits = try context.roll(order, for: Self.name) { member in
                    let isNew = upgraded.contains(member)
                    defer {
                        cluster.configure(member) { launch in
                            launch.program = isNew ? nil : context.options.oldProgram
                            launch.featureLevelMax = isFinal || !isNew ? nil : before
                        }
                    }
                    return cluster.holdGracefully(member, for: Self.name)
                }
                let after = try context.featureLevel()
                return evidence("graceful exits", exits).map { "\($0), feature level \(before) to \(after)" }
            })
    }
}

extension FaultContext {
    /// Removes a member from the cluster's configuration.
    func remove(_ member: Int) throws {
        try require("\(cluster.names([member])) was removed") {
            guard let (port, list) = settledMembers() else { return false }
            guard let id = entry(of: member, in: list)?["id"] else { return true }
            request(["remove": .list([id])], at: port)
            return false
        }
    }

    /// Returns when the cluster shows these roles and priorities.
    fileprivate func assign(observers: [Int], priorities: [Int64]) throws {
        let ids = try memberIDs()
        let change: KeyValuePairs<String, HistoryValue?> = [
            "observers": .list(observers.map { .text(ids[$0]) }),
            "voters": .list(ids.indices.filter { !observers.contains($0) }.map { .text(ids[$0]) }),
            "priorities": .map(Dictionary(zip(ids.map(HistoryValue.text), priorities.map(HistoryValue.int))) { $1 }),
        ]
        try require("the members had their new roles and priorities") {
            guard let (port, list) = settledMembers() else { return false }
            let isDone = ids.indices.allSatisfy { member in
                let entry = entry(of: member, in: list)
                return (entry?["observer"] != nil) == observers.contains(member)
                    && entry?["priority"]?.int == priorities[member]
            }
            if !isDone { request(change, at: port) }
            return isDone
        }
    }

    fileprivate func memberIDs() throws -> [String] {
        var entries: [HistoryValue] = []
        try require("the cluster listed its members") {
            guard let (_, list) = settledMembers() else { return false }
            entries = cluster.addresses.indices.compactMap { entry(of: $0, in: list) }
            return entries.count == cluster.addresses.count
        }
        return entries.compactMap { $0["id"]?.text }
    }

    private func request(_ change: KeyValuePairs<String, HistoryValue?>, at port: UInt16) {
        let request = HTTPClient.Request(
            "POST", "/v1/cluster/change", headers: [("Content-Type", "application/json")],
            body: Array(HistoryValue.object(change).json.utf8))
        _ = HTTPClient().send(request, to: port, within: .seconds(1))
    }

    /// Wipes a member that is held, and removed or to be replaced, releases it and waits until it is a voter.
    /// - Returns: its new ID.
    @discardableResult
    func joinAgain(_ member: Int, replacing predecessor: String? = nil) throws -> String {
        try cluster.disks[member].wipe()
        let ports = cluster.addresses.map(\.clientPort)
        cluster.configure(member) { launch in
            launch.joinPorts = ports.filter { $0 != ports[member] }
            launch.predecessor = predecessor
        }
        try cluster.release([member])
        var id = ""
        try require("a new \(cluster.names([member])) joined") {
            guard let (_, list) = settledMembers(), let entry = entry(of: member, in: list) else { return false }
            id = entry["id"]?.text ?? ""
            return entry["role"] == .text("voter") && id != predecessor && cluster.isServing(member)
        }
        return id
    }

    /// Restarts members in turn, and requires progress of the others meanwhile.
    /// - Parameter stop: holds a member, and returns whether it exited by itself after SIGTERM.
    /// - Returns: how many did.
    func roll(_ order: [Int], for fault: String, stop: (Int) -> Bool) throws -> Int {
        try order.count { member in
            judge.set(FaultConditions(down: [member]), for: fault)
            let wasGraceful = stop(member)
            judge.requireProgress(during: "the planned stop of \(cluster.names([member]))")
            try cluster.release([member])
            try require("\(cluster.names([member])) served after its restart") { judge.isServing(member) }
            return wasGraceful
        }
    }

    fileprivate func featureLevel() throws -> Int64 {
        var level: Int64?
        try require("the cluster reported its feature level") {
            level = settledMembers()?.list["feature_level"]?.int
            return level != nil
        }
        return level ?? 1
    }

    /// Returns the member list and the port that served it, unless a membership change is in progress.
    private func settledMembers() -> (port: UInt16, list: HistoryValue)? {
        for port in cluster.addresses.map(\.clientPort) {
            guard let list = ConcordTarget.get("/v1/cluster", port: port)?.document else { continue }
            return list["change"] == nil ? (port, list) : nil
        }
        return nil
    }

    private func entry(of member: Int, in list: HistoryValue) -> HistoryValue? {
        list["members"]?.list?.first { $0["name"]?.text == cluster.addresses[member].name }
    }
}
