package import ConcordModel

// Estimates the work of a query before it is answered.

extension StateMachine {
    /// An instance or a topic takes about as long to list as this many nodes, because its answer has more parts.
    private static let nodesPerView = 4
    /// Counting takes one operation per index leaf, so this many nodes are counted in the time of listing one.
    private static let countedPerNode = 16

    /// Returns about how many nodes could be listed in the time that the query takes. The estimate stops soon after it
    /// exceeds `limit`, which bounds its own work.
    package func estimatedWork(of query: Query, limit: Int) -> Int {
        switch query {
        case .node(let query): eventsCount(after: query.at) / StateLimits.stepsPerNode
        case .list(let query): eventsCount(after: query.at) + listedCount(query, limit: limit)
        case .history(let query):
            eventsCount(after: query.wallMilliseconds == nil ? query.at : .zero) / StateLimits.stepsPerNode
                + min(query.limit, Int(tree.history.events.count))
        case .coordination(let query): estimatedWork(of: query)
        case .topic(.list(_, _, let limit)): min(limit, Int(topics.topicsCount)) * StateMachine.nodesPerView
        case .capacity(let query): estimatedWork(of: query)
        case .topic(.messages), .access, .settings: 0
        }
    }

    /// Returns about how many events `hasChanged` looks at.
    package func scannedEventsCount(of subject: WatchSubject, since revision: Revision) -> Int {
        switch subject {
        case .children, .subtree: min(eventsCount(after: revision), 2000)
        case .node, .lock, .topic: 0
        }
    }

    /// The number of retained events after a revision; 0 for `nil`, which stands for the current one.
    private func eventsCount(after past: Revision?) -> Int {
        guard let past, past < revision else { return 0 }
        return Int(tree.history.next - tree.history.firstNumber(after: past.rawValue))
    }

    private func listedCount(_ query: ListQuery, limit: Int) -> Int {
        let (lower, upper) = Tree.range(below: query.key)
        func count(upTo bound: Int) -> Int {
            min(Int(tree.nodes.count(from: lower, before: upper, limit: UInt64(max(bound, 0)))), bound)
        }
        let isQuick = query.detail == .count && query.after == nil && query.at ?? revision == revision
        var bound = query.detail == .count ? limit + 1 : min(query.nodesMax, limit + 1)
        switch query.scope {
        case .subtree where isQuick:
            return count(upTo: bound * StateMachine.countedPerNode) / StateMachine.countedPerNode
        case .subtree: break
        case .children where isQuick && tree.uncountedNodes == 0: return 0
        case .children:
            let counted = tree.nodes.record(query.key.bytes).map { tree.childCounters(of: $0).childrenCount } ?? 0
            bound = min(bound, Int(counted + tree.uncountedNodes))
        }
        return count(upTo: bound)
    }

    private func estimatedWork(of query: CoordinationQuery) -> Int {
        switch query {
        case .lease(let lease): return Int(tree.leases.record(lease)?.ownedCount ?? 0)
        case .leases(_, let limit): return min(limit, Int(leasesCount))
        case .lock, .pathGuard, .schedule: return 0
        case .schedules: return Int(schedulesCount) * StateMachine.nodesPerView
        case .guards(_, _, let limit): return min(limit, Int(guards.records.count))
        case .locks(_, _, let limit):
            return min(limit, Int(locksCount)) * StateMachine.nodesPerView + Int(locks.waiters.count)
        case .instances(let service):
            let (lower, upper) = Tree.range(below: Key(Array(ServiceInstanceKey.prefix(of: service).dropLast())))
            return Int(tree.nodes.count(from: lower, before: upper)) * StateMachine.nodesPerView
        case .serviceChanges(let service, let limit):
            return estimatedWork(of: .instances(service: service)) + min(limit, 1000) * 4 * StateMachine.nodesPerView
        case .services, .registry: return Int(tree.instancesCount) * StateMachine.nodesPerView
        }
    }
}
