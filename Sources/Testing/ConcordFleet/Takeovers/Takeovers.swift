import ConcordAgentCore
import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordScripted
import Synchronization

/// A run in which a cluster is lost and restored, once or twice, while its old members come and go at random.
package final class Takeovers {
    package struct Result: Equatable, Sendable {
        package var reached: Set<TakeoverCase> = []
        package var problem: String?
        package var revision: UInt64 = 0
    }

    static let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i"]

    let cluster: FleetCluster
    let network: SiteNetwork
    let judge: TakeoverJudge
    /// The cluster that the operator wants to serve.
    var current: Generation
    var backups: [Source] = []
    private let clients: SiteClients
    /// For a client's address, the site that it cannot reach.
    private var blindSpots: [String: Int] = [:]
    private let trace: ((String) -> Void)?

    package static func run(seed: UInt64, trace: ((String) -> Void)? = nil) -> Result {
        var result = Result()
        do {
            let run = try Takeovers(seed: seed, trace: trace)
            defer { run.end() }
            try run.live()
            result = Result(reached: run.judge.reached, revision: run.current.revisions.upperBound)
        } catch {
            result.problem = "seed \(seed): \(error)"
        }
        return result
    }

    private init(seed: UInt64, trace: ((String) -> Void)?) throws {
        self.trace = trace
        cluster = try FleetCluster(seed: seed, heartbeat: 50, electionTimeout: 250)
        try cluster.perform(Self.naming(0))
        guard let id = cluster.newest.status.clusterID else { throw Violation("the cluster has no id") }
        current = Generation(0, id, secret: "first", revision: 0)
        network = SiteNetwork(cluster, current)
        judge = TakeoverJudge(network)
        judge.generations = [current]
        cluster.sites = FleetCluster.Sites(
            positions: Array(Self.names.indices), reaches: { _, _ in true }, observe: { _, _ in })
        clients = try SiteClients(cluster, names: Self.names)
        cluster.sites?.reaches = { [unowned self] address, member in
            network[member].map { $0.hold == nil && $0.site != blindSpots[address] } == true
        }
        cluster.sites?.observe = { [unowned self] member, bytes in
            if let member = network[member] { judge.note(bytes, from: member) }
        }
        network.didSupersede = { [unowned self] member, peer in
            note("\(member) gives way to \(peer)")
            try judge.note(member, givesWayTo: peer)
        }
    }

    private func end() {
        clients.end()
        network.end()
        cluster.end()
    }

    static func naming(_ generation: Int) -> Operation {
        .put(PutOperation(key: Key(Array("/generation".utf8)), value: Array("\(generation)".utf8)))
    }

    func note(_ text: @autoclosure () -> String) { trace?("\(cluster.now): \(text())") }

    func chance(_ percent: UInt64) -> Bool { cluster.random.chance(percent: percent) }

    func draw<Element>(_ elements: [Element]) -> Element { elements[Int(cluster.random.below(UInt64(elements.count)))] }

    /// Lets time pass under the judge's eyes.
    func pass(_ milliseconds: UInt64) throws {
        let end = cluster.now + milliseconds
        try judge.look()
        while cluster.now < end {
            try cluster.pass(min(end - cluster.now, 50))
            cluster.scripted.sent = []
            try judge.look()
        }
    }

    func wait(for what: String, _ holds: () -> Bool) throws {
        for _ in 0..<300 {
            if holds() { return }
            try pass(100)
        }
        throw Violation("in 30 s, it does not happen that \(what)")
    }

    // MARK: The course of a run

    private func live() throws {
        if chance(50) { try add("d", asObserver: true) }
        let rounds = chance(50) ? 2 : 1
        for round in 0..<rounds {
            try pass(1000 + cluster.random.below(2000))
            try takeBackup()
            try pass(cluster.random.below(3000))
            if network.members(of: current).count < 5, chance(30) { for _ in 0..<2 { try add(freeName()) } }
            if chance(25) { try rehearse() }
            if chance(20) { try restoreTooEarly() }
            try takeOver()
            if round > 0 { judge.reach(.secondTakeover) }
            // The first site may stay away until the second restore is over.
            let isQuiet = round + 1 < rounds && chance(50)
            if !isQuiet, chance(30) { try disturb() }
            try developSuccessor()
            for _ in 0..<(isQuiet ? 0 : 3 + cluster.random.below(5)) { try disturb() }
            try startSuccessor()
        }
        try heal()
        try checkClients()
    }

    private func disturb() throws {
        let old = network.members.filter { $0.generation !== current }
        switch cluster.random.below(9) {
        case 0, 1, 2:
            let site = draw(old.map(\.site) + [0])
            note("the old members at site \(site) start")
            for member in old where member.site == site { try network.start(member) }
        case 3:
            let member = draw(network.members)
            note("\(member) restarts")
            network.stop(member)
            try pass(draw([10, 2000, 6000]))
            try network.start(member)
        case 4:
            note("the old members stop")
            for member in old { network.stop(member) }
        case 8:
            note("the links return while the old members restart")
            let running = old.filter(\.isRunning)
            for member in running { network.stop(member) }
            network.isolated = []
            try pass(100)
            for member in running { try network.start(member) }
        case 5, 6:
            network.isolated = network.isolated.isEmpty ? [draw([0, 0, 1, 2])] : []
            note("the sites \(network.isolated) are cut off")
        default:
            for address in clients.addresses {
                blindSpots[address] = draw([nil, 0, 1, 2] + network.members(of: current).map(\.site))
            }
            note("the clients cannot reach \(clients.addresses.map { blindSpots[$0] })")
        }
        try pass(draw([20, 500, 3000, 7000]))
    }

    /// Ends what keeps the wanted cluster from serving.
    func startSuccessor() throws {
        if Set(network.members(of: current).map(\.site)).count > 1 { network.isolated = [] }
        for member in network.members(of: current) { try network.start(member) }
        try wait(for: "the latest cluster has a leader") { leader != nil }
    }

    private func heal() throws {
        note("all is healed")
        network.isolated = []
        blindSpots = [:]
        try pass(cluster.random.below(2000))
        for member in network.members { try network.start(member) }
        try pass(6000)
        // The successor cannot know of these, or has never had their secret.
        for member in network.members where member.generation !== current { network.stop(member) }
        let since = cluster.now
        try wait(for: "all programs and agents use the latest cluster") {
            let reads = clients.ledger.entries.withLock { $0.reads }
            return clients.agents.allSatisfy { $0.core?.standing.safeUntil ?? 0 > since + 6000 }
                && clients.programs.allSatisfy { program in
                    reads[program]?.last.map { $0.generation == current.number && $0.times.lowerBound > since } == true
                }
        }
    }

    private func checkClients() throws {
        let entries = clients.ledger.entries.withLock { $0 }
        try judge.check(entries.tenures)
        for program in clients.programs {
            // When the program first had an answer of each cluster.
            var seen: [(generation: Generation, at: UInt64)] = []
            for (number, times) in entries.reads[program] ?? [] {
                let generation = judge.generations[number]
                if let later = seen.first(where: { $0.generation.succeeds(generation) && $0.at < times.lowerBound }) {
                    throw Violation("\(program) reads cluster \(number) in \(times), after \(later.generation.number)")
                }
                if !seen.contains(where: { $0.generation === generation }) {
                    seen.append((generation, times.upperBound))
                }
            }
        }
    }
}
