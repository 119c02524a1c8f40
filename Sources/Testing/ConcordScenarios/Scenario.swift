import ConcordScripted
package import ConcordSimulator

/// A seeded run of production code without races, in which every answer is predicted.
///
/// The clients of a cluster simulation race with each other and with faults, so they can judge only what the log
/// explains. In a scenario everything comes to rest after each step, so it is known what must have arrived, and that
/// nothing else may.
protocol Scenario: Forking {
    init(seed: UInt64)

    /// Called with a description of each step.
    var trace: ((String) -> Void)? { get set }
    /// The steps that have begun.
    var stepsCount: Int { get }
    /// What the tests run by name.
    var episodes: [Episode] { get }

    /// Throws at the first violation.
    func run() throws
    /// Runs one episode in place of `run`.
    func runAlone(_ episode: Episode) throws
}

extension Scenario {
    func runAlone(_ episode: Episode) throws { try episode.run() }

    /// Puts an episode's claim in the trace, and in any violation that `body` throws.
    func naming(_ episode: Episode, _ body: () throws -> Void) throws {
        trace?(episode.claim)
        do {
            try body()
        } catch {
            throw Violation("`\(episode.claim)`: \(error)")
        }
    }
}

extension SeedResult {
    /// Runs the scenario of a seed.
    /// - Returns: `nil` for a seed that simulates a cluster instead.
    package static func runScenario(seed: UInt64, trace: ((String) -> Void)? = nil) -> SeedResult? {
        guard let scenario = kind(ofSeed: seed)?.init(seed: seed) else { return nil }
        scenario.trace = trace
        var problems: [String] = []
        do {
            try scenario.run()
        } catch {
            problems = ["seed \(seed), step \(scenario.stepsCount): \(error)"]
        }
        return SeedResult(scenario: seed, stepsCount: scenario.stepsCount, problems: problems)
    }

    private static func kind(ofSeed seed: UInt64) -> (any Scenario.Type)? {
        switch SeedKind(of: seed) {
        case .etcdScenario: EtcdScenario.self
        case .consulScenario: ConsulScenario.self
        case .httpScenario: HTTPScenario.self
        case .zooKeeperScenario: ZooKeeperScenario.self
        case .stateScenario: StateScenario.self
        case .replicaScenario: ReplicaScenario.self
        case .dnsScenario: DNSScenario.self
        default: nil
        }
    }
}
