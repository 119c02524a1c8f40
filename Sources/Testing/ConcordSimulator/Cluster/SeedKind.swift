import ConcordReference

/// What a seed runs. Each kind has a billion seeds, in this order, so that a new kind changes no run of another.
package enum SeedKind: String, CaseIterable, Sendable {
    /// Plain nodes at every feature level, registrants, and the trials of components.
    case tree
    case tenants, etcd, consul, api
    case etcdScenario = "etcd-scenario"
    case consulScenario = "consul-scenario"
    case httpScenario = "http-scenario"
    case zooKeeperScenario = "zookeeper-scenario"
    case stateScenario = "state-scenario"
    case replicaScenario = "replica-scenario"
    case dnsScenario = "dns-scenario"
    /// Even seeds have the clients and faults of `tree`, and odd ones an `EndurancePlan`.
    case badWorld = "bad-world"
    case holders
    /// All protocols on the same members, with tokens.
    case mixed
    /// Programs that use the client library.
    case library
    /// A greedy token and a bystander, by a `NeighbourPlan`.
    case neighbours
    /// Machines with real agent cores, in `ConcordFleet`.
    case fleet
    /// The clients of `tree`, `holders` or `mixed`, with observers and priorities that change under faults.
    case sites
    /// Hours and days in which little happens, for the rules that act only after them. It runs in `ConcordFleet`.
    case days
    /// Clusters that are restored, beside their old members, agents and programs. It runs in `ConcordFleet`.
    case takeovers
    /// A small fleet whose credentials end and whose members change, under the doctor's eyes. It runs in `ConcordFleet`.
    case years

    package static let seedsCount: UInt64 = 1_000_000_000

    package init(of seed: UInt64) { self = Self.allCases.first { $0.seeds.contains(seed) } ?? .tree }

    package var seeds: Range<UInt64> {
        let first = UInt64(Self.allCases.prefix { $0 != self }.count) * Self.seedsCount
        return first..<first + Self.seedsCount
    }

    /// What the clients of the HTTP API ask, if there are any.
    var profile: RequestGenerator.Profile? {
        switch self {
        case .tree, .badWorld: .tree
        case .api: .wholeAPI
        case .tenants: .tenants
        case .holders: .holders
        case .mixed: .besideGuests
        default: nil
        }
    }

    /// The situations that a batch of these seeds must reach.
    package var situations: [Sometimes] {
        func all(from first: Sometimes, through last: Sometimes) -> [Sometimes] {
            Sometimes.allCases.drop { $0 != first }.prefix { $0 != last } + [last]
        }
        let parts = all(from: .outputBackedUp, through: .memberDiedWithinAnswer)
        return switch self {
        case .tree: all(from: .crashWhileOpening, through: .instanceGone)
        case .holders: all(from: .renewalDuringJob, through: .watcherCutOff)
        case .tenants: all(from: .transactionRolledBack, through: .watchLostItsRight) + parts
        case .etcd: all(from: .etcdReadInJob, through: .etcdLockPassedOn) + parts
        case .consul: all(from: .consulQueryWoken, through: .consulTransactionFailed) + parts
        case .badWorld: all(from: .leaderKilledInBadWorld, through: .directoryRemoved)
        case .library: all(from: .libraryReplayed, through: .libraryWatchRestarted) + parts
        case .neighbours: all(from: .greedyWroteInBulk, through: .greedyFilledState)
        case .sites: all(from: .observerAdded, through: .leadWithheld)
        case .mixed:
            [.leaseExpired, .tokenRevoked] + Self.etcd.situations
                + all(from: .consulQueryWoken, through: .consulTransactionFailed)
        case .api: [.transactionReadsRefused] + all(from: .bytesOverQuota, through: .revisionRaised) + parts
        default: []
        }
    }
}
