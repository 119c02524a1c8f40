import ConcordScripted

/// The episodes that a module's test target runs, by their claims.
package enum EpisodeSuite {
    case state, replica, gateway, endpoints, etcd, consul, zooKeeper, dns

    /// A debug build leaves out the large episodes.
    package var claims: [String] {
        let all = episodes(of: scenarioType.init(seed: 1))
        #if DEBUG
            return all.filter { !$0.isLarge }.map(\.claim)
        #else
            return all.map(\.claim)
        #endif
    }

    /// Runs an episode once for each path through its forks, and throws at the first violation.
    package func check(_ claim: String) throws {
        let paths = Paths()
        repeat {
            let scenario = scenarioType.init(seed: 1)
            let named = episodes(of: scenario).filter { $0.claim == claim }
            guard named.count == 1 else { throw Violation("\(named.count) episodes claim that \(claim)") }
            scenario.paths = paths
            do {
                try scenario.runAlone(named[0])
            } catch {
                throw Violation("on the path \(paths.taken): \(error)")
            }
        } while paths.advance()
    }

    private var scenarioType: any Scenario.Type {
        switch self {
        case .state: StateScenario.self
        case .replica: ReplicaScenario.self
        case .gateway, .endpoints: HTTPScenario.self
        case .etcd: EtcdScenario.self
        case .consul: ConsulScenario.self
        case .zooKeeper: ZooKeeperScenario.self
        case .dns: DNSScenario.self
        }
    }

    private func episodes(of scenario: any Scenario) -> [Episode] {
        if self == .gateway, let http = scenario as? HTTPScenario { http.gatewayEpisodes } else { scenario.episodes }
    }
}
