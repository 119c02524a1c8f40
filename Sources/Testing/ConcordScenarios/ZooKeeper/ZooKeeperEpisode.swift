import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordZooKeeper

/// A new cluster, and the predictions for its first member. An episode sends and predicts, and `check` then compares.
final class ZooKeeperEpisode: Forking {
    /// The front end's fine clock and its randomness.
    final class Surroundings {
        var nanoseconds: UInt64 = 0
        /// What each look at the clock costs.
        var stride: UInt64 = 0
        var lastRandomBytes: [UInt8] = []
    }

    /// What the metrics must show.
    struct Counts {
        var packets = 0
        var notifications = 0
        var replies: [ZooKeeperCall: [ZooKeeperCode: Int]] = [:]
        var refusals: [String: Int] = [:]
    }

    let cluster: ScenarioCluster<ZooKeeperLink>
    let settings: ZooKeeperSettings
    let surroundings = Surroundings()
    let trace: ((String) -> Void)?
    var random: SeededRandom
    var paths: Paths?
    var nodes = ZooKeeperNode.initialTree()
    var revision = 0
    var counts = Counts()

    init(seed: UInt64, isHeavy: Bool, paths: Paths?, trace: ((String) -> Void)?) throws {
        var (random, settings) = (SeededRandom(seed: seed), ZooKeeperSettings())
        settings.sessionMilliseconds = random.draw(from: [4000...40_000, 600...30_000, 3000...90_000])
        settings.containerDelayMilliseconds = random.draw(from: [600, 1000, 5000])
        settings.build = "1.2+x"
        settings.port = 2181
        if random.chance(percent: 92) || paths != nil {
            settings.saslUsers = try SASLUsers(jaas: Array(Self.jaasFile.utf8))
        }
        cluster = ScenarioCluster(
            membersCount: isHeavy ? 1 : random.draw(from: [1, 3]), hurryPercent: 0, seed: random.next()
        ) { [surroundings] environment in
            let seeded = environment
            environment = Gateway.Environment(
                nanoseconds: {
                    surroundings.nanoseconds += surroundings.stride
                    return surroundings.nanoseconds
                },
                randomBytes: { count in
                    surroundings.lastRandomBytes = seeded.randomBytes(count)
                    return surroundings.lastRandomBytes
                })
        }
        surroundings.nanoseconds = cluster.frontEndTime * 1_000_000
        cluster.port.serveZooKeeper(settings)
        self.settings = settings
        self.random = random
        self.paths = paths
        self.trace = trace
        try cluster.form()
        revision = Int(cluster.status.revision.rawValue)
        gateway.isAuditing = !isHeavy && includes(85)
    }

    var gateway: Gateway { cluster.port.gateway }
    var openLinks: [ZooKeeperLink] { cluster.links.filter { !$0.mustBeClosed } }

    func administer(_ operation: Operation) throws {
        try check()
        try cluster.administer(operation)
        revision = Int(cluster.status.revision.rawValue)
    }

    func set(_ setting: Setting, _ value: UInt64) throws {
        try administer(.changeSettings([SettingValue(setting, value)]))
    }

    /// Moves the front end's clocks, which look at their timers every 100 ms.
    func advance(by milliseconds: Int) throws {
        cluster.frontEndTime += UInt64(milliseconds)
        surroundings.nanoseconds += UInt64(milliseconds) * 1_000_000
        if openLinks.isEmpty { cluster.member.hasInput = true }
        try cluster.settle()
    }

    // MARK: The replica

    /// Keeps the front end's requests from the replica, and checks which they are.
    func hold(expecting expected: [String]) throws {
        cluster.holdsRequests = true
        try cluster.settle()
        let held = cluster.heldRequests.map { request in
            switch request.body {
            case .keepAlive(let keepAlive): "renew \(keepAlive.leases.count)"
            case .write(.zooKeeper(.write(let write)), _, _): "write \(write.requests.count)"
            case .write: "session"
            default: "read"
            }
        }
        try require(held == expected, "the replica is asked for \(held), not for \(expected)")
    }

    func answerHeld(with result: ReplicaReply.Result) {
        cluster.replies = exchange(&cluster.heldRequests, with: []).map {
            ReplicaReply(id: $0.id, result: result, revision: cluster.status.revision, epoch: cluster.status.epoch)
        }
    }

    func release() throws {
        cluster.holdsRequests = false
        cluster.holdsJobs = false
        try check()
    }

    /// Checks that the requests of the body stay out of the log.
    func withoutLogging(_ body: () throws -> Void) throws {
        try check()
        let before = cluster.status.lastIndex
        try body()
        try check()
        try require(cluster.status.lastIndex == before, "a refused request has entered the log")
    }

    // MARK: Checks

    /// Compares what has arrived since the last check with the predictions.
    func check() throws {
        try cluster.settle()
        var lines = takeLines()
        let neighbours = Dictionary(grouping: cluster.links, by: \.address)
        for link in cluster.links {
            if !link.isDeaf { try checkOutput(of: link) }
            let stage = link.channel.stage
            try require(
                link.mustBeClosed ? stage == .closed : stage == .open || link.isDeaf && stage == .closing,
                "the connection of \(link.address) is \(stage); the logs have \(lines[link.address] ?? [])")
            let own = lines.removeValue(forKey: link.address)
            let expected = neighbours[link.address, default: []].flatMap { exchange(&$0.expectedLines, with: []) }
            try require(own ?? [] == expected, "the logs have \(own ?? []) for \(link.address), not \(expected)")
        }
        try require(lines.isEmpty, "the logs name \(lines.keys.sorted())")
        let isAllRead = !openLinks.contains { $0.isDeaf }
        try require(!isAllRead || gateway.buffered.responses == 0, "the member counts responses that are read")
        let actual = cluster.status.revision.rawValue
        try require(actual == revision, "the member is at \(actual), not at \(revision)")
    }

    private func checkOutput(of link: ZooKeeperLink) throws {
        let (received, expected) = (exchange(&link.received, with: []), exchange(&link.expected, with: []))
        // The product's comparison is optimized.
        if received.count < 10_000 ? received == expected : received[...].equalsInConstantTime(expected) { return }
        let same = zip(received, expected).prefix { $0 == $1 }.count
        let shown = [received, expected].map { Array($0.dropFirst(max(same - 12, 0)).prefix(36)) }
        throw Violation(
            "\(link.address) gets \(received.count) for \(expected.count) bytes, at \(same) \(shown[0]), \(shown[1])"
        )
    }

    private func takeLines() -> [String: [String]] {
        var lines: [String: [String]] = [:]
        for notice in exchange(&gateway.notices, with: []) {
            switch notice {
            case .audit(let entry):
                let token = String(decoding: entry.tokenID ?? [], as: UTF8.self)
                lines[entry.address ?? "", default: []].append(
                    "\(entry.method) \(entry.path) \(entry.result) \(entry.isDenial) \(entry.revision?.rawValue ?? 0) "
                        + "\(entry.details.joined()) \(token)")
            case .clientDropped(let event, let address, let reason):
                lines[address, default: []].append("\(event): \(reason)")
            case .slowRequest(let slow):
                lines[String(slow.address?.split(separator: ":").last ?? ""), default: []].append(
                    "\(slow.method) \(slow.path) \(slow.result ?? "") \(slow.milliseconds) \(slow.queuedMilliseconds)")
            case .backupEnded, .registrationRefused, .loginRefused, .issuerSilent: lines[""] = []
            }
        }
        return lines
    }

    func audit(
        _ operation: String, _ path: String = "", _ result: String, at revision: Int = 0, detail: String = "",
        on link: ZooKeeperLink
    ) {
        guard gateway.isAuditing else { return }
        let isDenial = result == "noAuth" || result == "authFailed"
        link.expectedLines.append(
            "zookeeper \(operation) \(path.prefix(4096)) \(result) \(isDenial) \(revision) \(detail) \(link.tokenID)")
    }

    var watchesCount: Int { openLinks.reduce(0) { $1.watches.values.reduce($0) { $0 + $1.count } } }

    /// - Parameter unparsedCount: the packets that the member must have left alone so far.
    func checkMetrics(unparsedCount: Int = 0) throws {
        try check()
        let prefix = "concord_zookeeper_"
        var expected = [
            "\(prefix)connections \(openLinks.count)", "\(prefix)watches \(watchesCount)",
            "\(prefix)requests_total \(counts.packets - unparsedCount)",
            "\(prefix)notifications_total \(counts.notifications)",
        ]
        for (call, codes) in counts.replies {
            expected += codes.map { "\(prefix)responses_total{operation=\"\(call)\",result=\"\($0)\"} \($1)" }
            expected.append(
                "\(prefix)request_duration_seconds_count{operation=\"\(call)\"} \(codes.values.reduce(0, +))")
        }
        for reason in ["queue", "connections", "address"] {
            expected.append("concord_overload_refusals_total{reason=\"\(reason)\"} \(counts.refusals[reason] ?? 0)")
        }
        var page = MetricsText()
        gateway.metrics.write(to: &page)
        cluster.port.frontEnds.last?.writeMetrics(to: &page)
        let shown = Set(page.text.split(separator: "\n"))
        let missing = expected.filter { !shown.contains($0[...]) }.sorted()
        try require(missing.isEmpty, "the metrics lack \(missing)")
        let counted = shown.count { $0.hasPrefix("\(prefix)responses_total") }
        try require(counted == counts.replies.values.reduce(0) { $0 + $1.count }, "the metrics have further results")
    }

    /// Once all clients have left, the member holds nothing for them.
    func end() throws {
        try release()
        for link in openLinks { disconnect(link, isAbrupt: chance(50)) }
        try checkMetrics()
        try require(
            gateway.buffered.requests == 0 && gateway.buffered.responses == 0 && !gateway.isBusy && !gateway.isWatching
                && cluster.port.frontEnds.last?.nextDeadline == .max,
            "the member is not idle without clients, and holds \(gateway.buffered)")
    }
}
