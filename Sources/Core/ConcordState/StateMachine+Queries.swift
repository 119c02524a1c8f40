package import ConcordModel

extension StateMachine {
    package func answer(_ query: Query) -> QueryResult {
        var budget = StepBudget()
        return answer(query, &budget)
    }

    /// The result is void if the budget's turn is over. A plain node lookup is free.
    package func answer(_ query: Query, _ budget: inout StepBudget) -> QueryResult {
        do throws(StepBudgetExceeded) {
            switch query {
            case .node(let query): return try answer(query, &budget)
            case .list(let query): return try answer(query, &budget)
            case .coordination(let query): return .coordination(try answer(query, &budget))
            case .topic(let query): return .topic(try topics.answer(query, &budget))
            case .history(let query):
                if let time = query.wallMilliseconds { return try changes(query, until: time, &budget) }
                if let refusal = refusal(of: query.at) { return refusal }
                return try tree.changes(query, &budget).map { .history($0) } ?? .notFound
            case .access(let query):
                try budget.spend(AccessLimits.pageMax * StateLimits.stepsPerNode)
                return .access(access.answer(query, clock: clock, sightings))
            case .capacity(let query): return .capacity(try answer(query, &budget))
            case .undo(let query): return try answer(query, &budget)
            case .settings: return .settings(settings.all(at: featureLevel), featureLevel: featureLevel)
            }
        } catch {
            return .tooMuchWork
        }
    }

    private func answer(_ query: NodeQuery, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> QueryResult {
        if let refusal = refusal(of: query.at) { return refusal }
        let (bytes, count) = (query.key.storage, query.key.count)
        let version =
            isCurrent(query.at)
            ? tree.currentVersion(bytes, count)
            : try tree.version(of: bytes, count, at: (query.at ?? revision).rawValue, &budget)
        guard let version else { return .notFound }
        return .node(version.node(key: query.key, withValue: query.withValue))
    }

    /// Returns a node as it is now, like `answer(.node(NodeQuery(key: key)))`.
    package func node(_ key: Key) -> Node? {
        guard let location = tree.nodes.find(key.storage, key.count) else { return nil }
        return tree.currentVersion(tree.nodes[location]).node(key: key, withValue: true)
    }

    private func answer(_ query: ListQuery, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> QueryResult {
        if let refusal = refusal(of: query.at) { return refusal }
        return try page(query, at: query.at ?? revision, &budget).map { .page($0) } ?? .notFound
    }

    /// Returns a node as of a revision whose later events are all retained.
    package func node(_ key: Key, at past: Revision, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> Node? {
        guard past != revision else { return node(key) }
        return try tree.version(of: key.storage, key.count, at: past.rawValue, &budget)?.node(key: key, withValue: true)
    }

    /// The same for a page of a listing.
    package func page(_ query: ListQuery, at past: Revision, _ budget: inout StepBudget) throws(StepBudgetExceeded)
        -> ListPage?
    {
        try tree.list(query, at: past.rawValue, isPast: past != revision, &budget)
    }

    private func isCurrent(_ requested: Revision?) -> Bool { requested == nil || requested == revision }

    /// Returns whether the tree can be read at `revision`, which must be current or at least the history floor.
    func isRetained(_ revision: UInt64) -> Bool {
        revision == self.revision.rawValue || revision >= tree.history.floor
    }

    func refusal(of requested: Revision?) -> QueryResult? {
        guard let requested else { return nil }
        if requested > revision { return .futureRevision(current: revision) }
        if isRetained(requested.rawValue) { return nil }
        return .compacted(firstAvailable: Swift.min(historyFloor, revision))
    }
}
