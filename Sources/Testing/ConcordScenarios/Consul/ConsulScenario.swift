import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

/// Sends all of Consul's calls to one member, and predicts their answers, the audit log and the metrics.
final class ConsulScenario: Scenario {
    private static let stepsMax = 220
    /// The last is on the member's own machine, and `--probe-allow` never covers the one before it.
    static let addresses = ["10.1.0.5", "10.1.0.5", "10.1.0.5", "fd00::7", "10.2.0.6", "127.0.0.1"]

    let cluster: ScenarioCluster<Link>
    let settings: ConsulSettings
    let isHurried: Bool
    /// One seed in 30 fills the cache of replies, and ends with a diverged member.
    let fillsCache: Bool
    let clock = Clock()
    var random: SeededRandom
    var paths: Paths?
    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0

    var model = Model()
    var access = Access()
    var records = Records()
    var waiters: [Waiter] = []
    /// Earlier reads, whose replies the member may have kept.
    var queries: [Query] = []
    /// Who makes the next call, and from where.
    var caller = Caller.admin
    var address = ConsulScenario.addresses[0]

    /// The front end's fine clock.
    final class Clock {
        /// What each look at the clock costs; `nil` leaves that to the cluster.
        var stride: UInt64?
        private var (now, drawn): (UInt64, UInt64) = (0, 0)

        func read(drawing next: UInt64) -> UInt64 {
            now += stride ?? next - drawn
            drawn = next
            return now
        }
    }

    /// What the cluster holds.
    struct Model {
        /// One more than the revision.
        var index: UInt64 = 1
        /// The index of the last change of each key, session, service and node.
        var changes: [String: UInt64] = [:]
        var keys: [String: Entry] = [:]
        /// When the lock delay of each key ends, on the replicas' clock.
        var delays: [String: UInt64] = [:]
        var sessions: [Session] = []
        var endedSessions: [String] = []
        var catalog = Directory()

        /// The index that the next change gets.
        var next: UInt64 { index + 1 }

        /// Takes a revision if anything has changed.
        mutating func commit(_ subjects: [String]) {
            if !subjects.isEmpty { index += 1 }
            for subject in subjects { changes[subject] = index }
        }
    }

    init(seed: UInt64) {
        var (random, settings) = (SeededRandom(seed: seed ^ 0x434F_4E53_554C), ConsulSettings())
        settings.datacenter = random.draw(from: ["dc1", "west"])
        settings.ownHost = "10.1.0.9"
        settings.sessionMillisecondsMin = random.draw(from: [1000, 1000, 10_000])
        settings.inlineBytes = random.draw(from: [0, 600, 600, settings.inlineBytes])
        settings.scanStride = random.draw(from: [1, 2, 5, settings.scanStride])
        fillsCache = seed % 30 == 0
        if fillsCache { (settings.inlineBytes, settings.scanStride) = (600, 5) }
        if random.chance(percent: 85) {
            settings.probeAllowList = (try? ProbeAllowList(parsing: "10.1.0.0/16,fd00::/64")) ?? .none
        }
        let hurryPercent: UInt64 = random.draw(from: [0, 0, 0, 30, 100])
        cluster = ScenarioCluster(
            membersCount: random.draw(from: [1, 3]), hurryPercent: hurryPercent, seed: random.next()
        ) { [clock] environment in
            environment.nanoseconds = { [seeded = environment] in clock.read(drawing: seeded.nanoseconds()) }
        }
        cluster.port.serveConsul(settings)
        isHurried = hurryPercent > 0
        self.settings = settings
        self.random = random
    }

    var episodes: [Episode] {
        [
            Episode("drawn calls get the answers, audit lines and metrics of Consul's model", runSteps),
            Episode("an undo reaches readers and blocked queries, and a quota names itself") {
                try ConsulScenario(seed: self.random.next()).undoKeys()
            },
            Episode("the health of a service on its node is the worst of its checks") {
                try ConsulScenario(seed: self.random.next()).readAgentHealth()
            },
        ]
    }

    func run() throws {
        for episode in episodes { try naming(episode, episode.run) }
    }

    func begin() throws {
        try cluster.form()
        gateway.isAuditing = includes(85)
        model.index = cluster.state.revision.rawValue + 1
        model.catalog.datacenter = settings.datacenter
        model.catalog.members = (0..<cluster.membersCount).map { "m\($0)" }
        try learnNodeIDs()
    }

    private func runSteps() throws {
        try begin()
        let tokensStep = random.draw(from: [1, 60, 120, .max, .max])
        while stepsCount < ConsulScenario.stepsMax {
            stepsCount += 1
            if stepsCount == tokensStep { try requireTokens() }
            caller = drawCaller()
            address = random.draw(from: ConsulScenario.addresses)
            try step()
        }
        try end()
    }

    private func step() throws {
        switch random.below(200) {
        case ..<22: try writeKey()
        case ..<38: try transact()
        case ..<52: try readKeys()
        case ..<70: try useSessions()
        case ..<116: try changeCatalog()
        case ..<146: try readCatalog()
        case ..<154: try readAgent()
        case ..<157: try describeCluster()
        case ..<167: if !queries.isEmpty { try ask(random.draw(from: queries)) }
        case ..<171: try endWait()
        case ..<183: try sendMalformed()
        case ..<188: try meetLimit()
        case ..<192: try failRequest()
        case ..<195: try useWorker()
        case ..<196: try useTemporaryToken()
        case ..<198: try passTime()
        case ..<199: try checkImage()
        default: try checkMetrics()
        }
    }

    // MARK: Helpers of the steps

    var gateway: Gateway { cluster.port.gateway }

    /// The caller's node.
    var node: String { address == "127.0.0.1" ? settings.ownHost : address }

    func letters(_ count: Int) -> String { String(repeating: "x", count: count) }

    /// Carries out an operation of Concord's own API that Consul's clients do not see.
    func administer(_ operation: Operation) throws {
        try cluster.administer(operation)
        model.index = cluster.state.revision.rawValue + 1
    }

    func set(_ setting: Setting, _ value: UInt64) throws {
        try administer(.changeSettings([SettingValue(setting, value)]))
    }

    /// Makes changes that the model does not follow. The last of them must remove what the others have created.
    func aside(_ subject: String, _ body: () throws -> Void) throws {
        try dropWaiters()
        caller = .admin
        let before = model.index
        records.isAside = true
        try body()
        records.isAside = false
        guard model.index != before else { return }
        // The catalog's last change removes a service or the maintenance of the caller's node, or the node "edge".
        let others =
            subject == "catalog edge"
            ? ["nodes", "node " + node] : subject == "node edge" ? ["nodes", "catalog edge"] : []
        for subject in [subject] + others { model.changes[subject] = model.index }
    }

    /// A snapshot brings back the same state.
    func checkImage() throws {
        var (writer, reader) = (StateImageWriter(cluster.state), StateImageReader())
        while let piece = writer.next(bytes: 4096) { try reader.read(piece) }
        try require(try reader.finish().recomputedHash() == cluster.state.stateHash, "a snapshot has another state")
    }
}
