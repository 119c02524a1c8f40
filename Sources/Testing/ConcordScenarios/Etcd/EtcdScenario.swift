import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

typealias EtcdCluster = ScenarioCluster<EtcdLink>

/// Sends all of etcd's calls to one member, and predicts every byte of their answers, the audit log and the metrics.
final class EtcdScenario: Scenario {
    private static let stepsMax = 220

    let cluster: EtcdCluster
    let clock = WorkClock()
    let budgets: EtcdBudgets
    let seed: UInt64
    var random: SeededRandom
    var paths: Paths?
    var requests: EtcdRequests
    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0

    var model = EtcdModel()
    var users = EtcdUsers()
    var facts = Facts()
    var records = Records()
    var streams = Streams()
    /// Who makes the next call.
    var caller = EtcdUsers.Caller.anonymous
    /// The connections that most calls share, by whether they speak JSON.
    var sharedLinks: [Bool: EtcdLink] = [:]

    /// What the cluster holds besides its keys and users.
    struct Facts {
        var settings: [Setting: UInt64] = [:]
        /// The seconds of each lease, and when they began.
        var leases: [Int64: (seconds: Int64, since: UInt64)] = [:]
        /// A new leader counts these leases from no later than this time, because the log has their deadlines.
        var loggedStarts: [Int64: UInt64] = [:]
        /// The ids of those leases, oldest first.
        var grants: [Int64] = []
        var alarms: Set<UInt64> = []
        /// Every token that was handed out.
        var tokens: [EtcdUsers.Caller] = []
        var lastSecret = 0
        /// The claims that were granted.
        var leaders: [(key: [UInt8], created: UInt64, lease: Int64)] = []
        /// Requests that have succeeded.
        var samples: [(route: EtcdRoute, request: WireMessage, subject: [UInt8])] = []
    }

    /// The calls that go on beside the steps.
    struct Streams {
        var watches: [EtcdWatchStream] = []
        var waiters: [Waiter] = []
        var observers: [Observer] = []
    }

    convenience init(seed: UInt64) {
        var (random, budgets) = (SeededRandom(seed: seed ^ 0x4554_5249_414C), EtcdBudgets())
        if random.chance(percent: 50) {
            budgets.inlineSteps = random.draw(from: [0, 10, budgets.inlineSteps])
            budgets.scanStride = random.draw(from: [1, 2, 16, 256])
            budgets.eventBytes = random.draw(from: [1, 60, 1 << 20])
            budgets.streamBytes = random.draw(from: [1, 300, 1 << 20])
            budgets.pendingEvents = random.draw(from: [1, 6, 1000])
        }
        let membersCount = random.draw(from: [1, 3])
        let hurryPercent: UInt64 = random.draw(from: [0, 0, 30, 100])
        self.init(seed: seed, random, budgets, membersCount: membersCount, hurryPercent: hurryPercent)
    }

    init(seed: UInt64, _ random: SeededRandom, _ budgets: EtcdBudgets, membersCount: Int, hurryPercent: UInt64) {
        var random = random
        cluster = EtcdCluster(membersCount: membersCount, hurryPercent: hurryPercent, seed: random.next()) {
            [clock] environment in
            environment.nanoseconds = { [hurried = environment] in hurried.nanoseconds() + clock.look() }
        }
        cluster.port.serveEtcd(budgets: budgets)
        requests = EtcdRequests(seed: random.next())
        self.seed = seed
        self.budgets = budgets
        self.random = random
    }

    /// A seed mixes all kinds of steps. A test draws from a few kinds, so that one short run meets their rules.
    var episodes: [Episode] {
        limitEpisodes + operatorEpisodes + [
            Episode("drawn calls get the answers, audit lines and metrics of etcd's model", runSteps),
            Episode("locks and elections pass on in order, and observers see every leader") {
                try self.focus(on: [EtcdScenario.useClaims, EtcdScenario.useClaims, EtcdScenario.useLeases])
            },
            Episode("watches get every event, also after a stall") {
                try self.focus(on: [EtcdScenario.useWatches, EtcdScenario.useKeys, EtcdScenario.stall], count: 60)
            },
            Episode("maintenance calls describe the cluster, and an alarm stops its growth") {
                try self.focus(on: [EtcdScenario.maintain, EtcdScenario.useKeys, EtcdScenario.useLeases])
            },
            Episode("a failed request gets its status, and only a linearizable read needs a barrier") {
                try self.focus(on: [EtcdScenario.failRequest], count: 30)
            },
            Episode("a stream with hasleader outlives an election, but not an outage") {
                try self.focus(on: [EtcdScenario.loseLeader], count: 1)
            },
            Episode("a shutdown ends the streams with Unavailable, and then the connections") {
                try self.focus(on: [EtcdScenario.stop], count: 1)
            },
        ]
    }

    private var operatorEpisodes: [Episode] {
        [
            Episode("an undo reaches readers and watches as a transaction does, and a quota names itself") {
                try self.focus(
                    on: [
                        EtcdScenario.useKeys, EtcdScenario.useKeys, EtcdScenario.useLeases, EtcdScenario.useWatches,
                        EtcdScenario.undo, EtcdScenario.meetPrefixQuota,
                    ], count: 40)
            },
            Episode("an import takes revisions up to 2⁴⁸") {
                try self.focus(on: [EtcdScenario.meetImportedRevisions], count: 2)
            },
        ]
    }

    private func focus(on kinds: [(EtcdScenario) -> () throws -> Void], count: Int = 200) throws {
        let scenario = EtcdScenario(seed: seed, random, EtcdBudgets(), membersCount: 3, hurryPercent: 0)
        scenario.paths = paths
        try scenario.cluster.form()
        scenario.model.advance(to: scenario.cluster.state.etcdRevision)
        for _ in 0..<count {
            try random.draw(from: kinds)(scenario)()
            try scenario.checkStreams()
        }
        try scenario.checkNothingIsLeft()
    }

    func run() throws {
        // The rest of each 30 seeds have no episode, because some are costly.
        if let episode = limitEpisodes.dropFirst(Int(seed % 30)).first { try naming(episode, episode.run) }
        try runSteps()
        for episode in operatorEpisodes { try naming(episode, episode.run) }
    }

    private func runSteps() throws {
        try begin()
        while stepsCount < EtcdScenario.stepsMax {
            stepsCount += 1
            caller = drawCaller()
            try step()
            try checkStreams()
        }
        try end()
    }

    private func begin() throws {
        try cluster.form()
        gateway.isAuditing = includes(85)
        model.advance(to: cluster.state.etcdRevision)
        if chance(60) { try set(.etcdRequestBytesMax, 1024) }
        if chance(40) { try set(.etcdStepsMax, random.draw(from: [3, 5, 6])) }
        if chance(25) { try set(.historyRevisionsMax, random.draw(from: [0, 2, 10])) }
        if chance(40) { try importKeys() }
        if fork(50) { try setUpUsers() }
    }

    private func step() throws {
        switch random.below(200) {
        case ..<52: try useKeys()
        case ..<58: try writeAtOnce()
        case ..<80: try useLeases()
        case ..<104: try useClaims()
        case ..<128: try useWatches()
        case ..<160: try useAuth()
        case ..<173: try maintain()
        case ..<174: try importKeys()
        case ..<183: try sendMalformed()
        case ..<188: try failRequest()
        case ..<191: try advanceFrontEnd(by: random.draw(from: [200, 200, 1000]))
        case ..<194: try stall()
        case ..<199: try meetLimit()
        default: try checkMetrics()
        }
    }

    // MARK: Helpers of the steps

    var gateway: Gateway { cluster.port.gateway }

    func setting(_ setting: Setting) -> Int { Int(facts.settings[setting] ?? setting.defaultValue) }

    func set(_ setting: Setting, _ value: UInt64) throws {
        facts.settings[setting] = value
        try administer(.changeSettings([SettingValue(setting, value)]))
    }

    func administer(_ operation: Operation) throws {
        try cluster.administer(operation)
        model.advance(to: cluster.state.etcdRevision)
    }

    var hasShortHistory: Bool { facts.settings[.historyRevisionsMax] != nil }

    /// The oldest revision that can be read. Only the member knows what a short history still has.
    var floor: Int64 { hasShortHistory ? max(model.compacted, cluster.state.etcdFloor) : model.compacted }

    /// The beginning of a response.
    func header(at revision: UInt64? = nil, term: UInt64? = nil) -> WireMessage {
        let status = gateway.member.status
        let header = WireMessage().with(
            1, "cluster_id", unsigned: UInt64(truncatingIfNeeded: status.clusterNumber ?? 0)
        )
        .with(2, "member_id", unsigned: UInt64(truncatingIfNeeded: EtcdCluster.ids[0]))
        .with(3, "revision", unsigned: revision ?? model.revision)
        .with(4, "raft_term", unsigned: term ?? status.epoch.rawValue)
        return WireMessage().with(1, "header", [header])
    }

    /// Checks everything that goes on beside the calls.
    func checkStreams() throws {
        try checkWaiters()
        try checkObservers()
        for stream in streams.watches { try check(stream) }
        try checkAudit()
        let revision = gateway.member.status.revision.rawValue
        try require(max(revision, 1) == model.revision, "the member is at \(revision), not at \(model.revision)")
    }

    func closeStreams() throws {
        try dropWaiters()
        for exchange in streams.watches.map(\.exchange) + streams.observers.map(\.exchange) { try cancel(exchange) }
        streams = Streams()
    }
}
