import Foundation

/// Three members of one system, which go through one condition.
final class ComparedCluster: Sendable {
    private static let restartInterval = Duration.seconds(5)
    /// This member is the one that needs a snapshot.
    private static let laggard = 2
    private static let snapshotValuesCount = 50
    private static let snapshotValueBytes = 100_000
    /// More than two of Concord's log segments, so that it drops the entries that the laggard lacks.
    private static let ballastMegabytes = 40

    private let system: ComparedSystem
    private let condition: ComparedCondition
    private let directory: String
    private let cluster: LocalCluster
    private let client = EtcdCaller()

    init(_ system: ComparedSystem, _ condition: ComparedCondition, directory: String) throws {
        self.system = system
        self.condition = condition
        self.directory = try RunCommand.newDirectory(directory)
        let hasSlowSyncs = if case .syncs = condition.trouble { true } else { false }
        cluster = try LocalCluster(3, target: system, directory: self.directory, hasSlowSyncs: hasSlowSyncs)
    }

    private var members: [Int] { Array(cluster.addresses.indices) }
    private var ports: [UInt16] { cluster.addresses.map(\.clientPort) }

    /// Stops the members, and keeps only their logs.
    func end() {
        cluster.end()
        cluster.removeFiles(includingData: true)
    }

    // MARK: Before the measurement

    /// - Parameter tool: if given, `concord` secures the cluster with it.
    func prepare(securingWith tool: String?) throws {
        if let tool { try issueCertificates(tool) }
        cluster.proxy.start(hasSmallBuffers: true)
        for member in members { try cluster.start(member) }
        if let tool { try createToken(tool) }
        try waitUntilServing(members)
        if case .snapshot = condition.trouble { try leaveLaggardBehind() }
    }

    /// The harness's client has no TLS, so the client port takes plain connections too.
    private func issueCertificates(_ tool: String) throws {
        let hosts = cluster.addresses.map { "\($0.name)=127.0.0.1" }.joined(separator: ",")
        try HostTools.run(tool, ["tls", "init", directory + "/pki", "--member", hosts])
        for member in members {
            cluster.configure(member) { launch in
                launch.arguments = [
                    "--tls-dir", "\(directory)/pki/members/\(launch.address.name)", "--tls-mode", "optional",
                    "--admin-socket", launch.address.adminSocket,
                ]
            }
        }
    }

    private func createToken(_ tool: String) throws {
        let file = directory + "/admin.token"
        try require("a token was created") {
            (try? HostTools.run(tool, ["token", "init", "--socket", cluster.addresses[0].adminSocket, "--out", file]))
                != nil
        }
        let secret = HostTools.text(of: file).trimmingCharacters(in: .whitespacesAndNewlines)
        for client in [client, system.control] { client.authenticate(with: secret) }
    }

    /// With its defaults, etcd would need 100,000 writes to drop any of its log. So the other members take snapshots
    /// eagerly while the data is written, and then start again with their defaults.
    private func leaveLaggardBehind() throws {
        let others = members.filter { $0 != Self.laggard }
        let ports = others.map { self.ports[$0] }
        cluster.hold([Self.laggard])
        try restart(others) { $0 += system.eagerSnapshotFlags }
        for _ in 0..<Self.ballastMegabytes {
            try require("the log was filled") { system.probe(port: ports[0], bytes: 1_000_000) }
        }
        for number in 0..<Self.snapshotValuesCount {
            let value = [UInt8](repeating: UInt8(number), count: Self.snapshotValueBytes)
            try require("the data was written") {
                system.control.put("data-\(number)", value, at: ports, within: .seconds(5)).message != nil
            }
        }
        try restart(others) { $0.removeLast(system.eagerSnapshotFlags.count) }
    }

    private func restart(_ members: [Int], changingFlags change: (inout [String]) -> Void) throws {
        cluster.hold(members)
        for member in members { cluster.configure(member) { change(&$0.arguments) } }
        try cluster.release(members)
        try waitUntilServing(members)
    }

    private func waitUntilServing(_ members: [Int]) throws {
        try require("\(cluster.names(members)) served") { members.allSatisfy { system.isReady(port: ports[$0]) } }
    }

    private func require(_ what: String, _ condition: () -> Bool) throws {
        let isMet = eventually(within: FaultContext.recoveryTime) { !cluster.unexpectedEnds.isEmpty || condition() }
        if let end = cluster.unexpectedEnds.first { throw RunError("\(directory): \(end)") }
        guard isMet else { throw RunError("\(directory): waited in vain until \(what)") }
    }

    // MARK: The measurement

    func measure(for time: Duration) throws -> Figures {
        var largeBytes: Int?
        if case .link(_, let bytes) = condition.trouble { largeBytes = bytes }
        let load = try ScheduledLoad(client: client, observer: system.control, ports: ports, time: time)
        load.start(largeBytes: largeBytes)
        let hits = Result { try disturb(load) }
        let figures = load.finish()
        if let end = cluster.unexpectedEnds.first { throw RunError("\(directory): \(end)") }
        guard try hits.get() > 0 else { throw RunError("\(directory): the condition showed no effect") }
        return figures
    }

    /// - Returns: how often the condition was seen to take effect.
    private func disturb(_ load: ScheduledLoad) throws -> Int {
        switch condition.trouble {
        case .syncs(let milliseconds):
            try cluster.syncDelay?.begin(milliseconds: milliseconds)
            load.wait(until: load.time / 3)
            let leader = leader()
            cluster.hold([leader])
            load.wait(until: load.time * 2 / 3)
            try cluster.release([leader])
            load.wait(until: load.time + ScheduledLoad.deadline)
            return cluster.syncDelay?.end() ?? 0
        case .link(let link, _):
            let fault = cluster.proxy.inject(link, on: cluster.routes)
            load.wait(until: load.time + ScheduledLoad.deadline)
            return cluster.proxy.heal(fault)
        case .bulk(let link):
            let fault = cluster.proxy.inject(link, on: cluster.routes)
            load.startBulkWriters()
            load.wait(until: load.time + ScheduledLoad.deadline)
            return cluster.proxy.heal(fault)
        case .limping: return limp(load)
        case .snapshot(let link): return try sendSnapshot(over: link, load)
        case .starvation: return try starve(load)
        case .restarts: return try restartInTurn(load)
        }
    }

    /// The first member stands in while the cluster has no leader.
    private func leader() -> Int {
        var leader: Int?
        eventually(within: .seconds(2)) {
            leader = cluster.leader()
            return leader != nil
        }
        return leader ?? 0
    }

    private func sendSnapshot(over link: LinkProxy.Link, _ load: ScheduledLoad) throws -> Int {
        let fault = cluster.proxy.inject(link, on: cluster.routes)
        try cluster.release([Self.laggard])
        load.wait(until: load.time * 2 / 3)
        // From now on no write commits unless the snapshot has arrived.
        cluster.hold([leader() == 0 ? 1 : 0])
        load.wait(until: load.time + ScheduledLoad.deadline)
        let hasCaughtUp = system.isReady(port: ports[Self.laggard])
        guard !hasCaughtUp || HostTools.text(of: cluster.logFile(Self.laggard)).contains(system.snapshotMessage) else {
            throw RunError("\(directory): the follower caught up without a snapshot")
        }
        return cluster.proxy.heal(fault)
    }

    /// The stalls grow slowly, so that an adaptive timeout can get used to them. They go on if the member stops leading.
    private func limp(_ load: ScheduledLoad) -> Int {
        let member = leader()
        load.abandonLease(at: load.time / 3, through: members.filter { $0 != member }.map { ports[$0] })
        var stall = Duration.milliseconds(100)
        var stopsCount = 0
        while load.elapsed < load.time {
            cluster.pause(member)
            load.wait(until: load.elapsed + stall)
            if cluster.isStopped(member) { stopsCount += 1 }
            cluster.resume(member)
            load.wait(until: load.elapsed + .milliseconds(50))
            stall = min(stall * 6 / 5, .milliseconds(1400))
        }
        return stopsCount
    }

    /// Each system brings 15 busy processes for each processor, and the two run at the same time.
    private func starve(_ load: ScheduledLoad) throws -> Int {
        var rivals: [Process] = []
        defer {
            for rival in rivals where rival.isRunning { kill(rival.processIdentifier, SIGKILL) }
            for rival in rivals { rival.waitUntilExit() }
        }
        for _ in 0..<15 * ProcessInfo.processInfo.activeProcessorCount {
            rivals.append(try cluster.startClient("sh", ["-c", "while :; do :; done", directory + "/rival"]))
        }
        load.wait(until: load.time + ScheduledLoad.deadline)
        return rivals.count(where: \.isRunning)
    }

    /// Each round restarts the followers and then the leader, so that it needs one change of leader in any system.
    private func restartInTurn(_ load: ScheduledLoad) throws -> Int {
        var round: [Int] = []
        var exitsCount = 0
        var due = Self.restartInterval / 2
        while due < load.time {
            load.wait(until: due)
            due += Self.restartInterval
            if round.isEmpty {
                let leader = leader()
                round = members.filter { $0 != leader } + [leader]
            }
            let member = round.removeFirst()
            if cluster.holdGracefully(member, for: "restart") { exitsCount += 1 }
            try cluster.release([member])
            try waitUntilServing([member])
        }
        return exitsCount
    }
}
