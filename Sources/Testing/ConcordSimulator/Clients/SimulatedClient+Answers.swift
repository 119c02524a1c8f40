import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordReplica

// Validates responses and converts them to history results.

extension SimulatedClient {
    enum Completion {
        /// The cluster returned a result to record in the history.
        case answered(HistoryValue, revision: Revision, shown: Shown?)
        /// The response is valid, but the history cannot express it.
        case checked
        /// The operation had no effect and never will.
        case nothing
        /// The client stopped retrying without an outcome. See `mayHaveHappened`.
        case givenUp
        case tryAgain
        case nextPage
        case problem(String)
    }

    /// An additional node that a response revealed. `node` is `nil` if the node does not exist.
    struct Shown {
        var key: Key
        var at: Revision?
        var node: Node?
        var withValue: Bool
    }

    /// The member and boot that sent a response.
    struct Source {
        var member: Int
        var boot: UInt64
    }

    mutating func completion(
        of reply: ReplicaReply, from source: Source, attemptsMax: Int, _ all: inout ClientObservations,
        _ random: inout SeededRandom
    ) -> Completion {
        guard let pending else { return .problem("a response arrived without a pending operation") }
        if case .failed(let failure) = reply.result {
            all.tally(pending.kind, ClientObservations.Answer(failure))
            return completeWithoutOutcome(happened: failure == .outcomeUnknown, attemptsMax: attemptsMax)
        }
        if pending.consistency == .local {
            guard reply.revision >= pending.minimum else {
                return .problem(
                    "a local read of at least \(pending.minimum.rawValue) was answered from \(reply.revision.rawValue)")
            }
            let wrong = all.checkLocalRead(
                reply.revision, member: source.member, boot: source.boot, earlier: pending.localReads)
            if let wrong { return .problem(wrong) }
        } else if reply.revision < pending.newest {
            return .problem("the revision went back to \(reply.revision.rawValue) from \(pending.newest.rawValue)")
        }
        all.observe(reply.revision)
        switch (pending.action, reply.result) {
        case (.write(let operation), .outcome(let outcome)):
            return check(outcome, of: operation, by: source.member, pending, &all, &random)
        case (.read(let query), .answer(let answer)):
            observe(reply.revision, since: pending.since)
            return check(answer, to: query, pending, state: reply.revision, &all)
        case (.cluster, .cluster(let view)):
            all.tally(pending.kind, .ok)
            let ids = Set(view.members.map(\.id))
            let wanted = all.membersCount ?? view.members.count
            return ids.count == wanted && ids.count == view.members.count && wanted > 0
                ? .checked : .problem("a list of \(view.members.count) members instead of \(wanted)")
        case (_, let other):
            return .problem("\(pending.kind) was answered with \(other)")
        }
    }

    /// Handles an attempt that ended without an outcome. The client retries if that is safe.
    mutating func completeWithoutOutcome(happened: Bool, attemptsMax: Int) -> Completion {
        guard var pending else { return .problem("an attempt ended without a pending operation") }
        var isSafe = true
        if case .write = pending.action {
            pending.mayHaveHappened = pending.mayHaveHappened || happened
            isSafe = pending.retry != .none || !pending.mayHaveHappened
        }
        pending.request = nil
        self.pending = pending
        return isSafe && pending.attempts < attemptsMax ? .tryAgain : .givenUp
    }

    // MARK: Reads

    private mutating func check(
        _ answer: QueryResult, to query: Query, _ pending: PendingOperation, state: Revision,
        _ all: inout ClientObservations
    ) -> Completion {
        let asked = pending.listing?.revision ?? query.at
        switch answer {
        case .compacted(let first):
            all.tally(pending.kind, .compacted)
            guard let asked else { return .problem("the current revision was reported as compacted") }
            let wrong = all.checkCompacted(
                asked, firstAvailable: first, state: state, isLinearizable: pending.consistency == .linearizable)
            return wrong.map { .problem($0) } ?? .checked
        case .futureRevision(let current):
            all.tally(pending.kind, .futureRevision)
            guard let asked, asked > current, current == state else {
                return .problem("a wrong future-revision error names revision \(current.rawValue) at \(state.rawValue)")
            }
            return .checked
        case .settings(let values, let level):
            all.tally(pending.kind, .ok)
            guard case .settings = query, level >= 1,
                values.map(\.setting) == Setting.allCases.filter({ $0.featureLevel <= level })
            else {
                return .problem("settings \(values) of level \(level)")
            }
            // A lagging member may serve outdated settings to a local read.
            guard pending.consistency == .linearizable else { return .checked }
            // `HealthModel` follows the panic setting.
            let own = values.filter { $0.setting != .servicePanicPercent }
            let wrong = own.first { !all.settings.isPossible($0.setting, $0.value, since: pending.invoked) }
            return wrong.map { .problem("\($0.setting.name) is \($0.value), which was replaced or never set") }
                ?? .checked
        case .coordination, .history, .access, .topic, .capacity:
            return .problem("a tree query was answered with \(answer)")
        case .tooMuchWork: return .problem("a query over a few nodes hit the work limit")
        case .notFound, .node, .page: break
        }
        if let asked {
            if asked > state { return .problem("revision \(asked.rawValue) was shown at \(state.rawValue)") }
            if pending.consistency == .linearizable, asked < pending.compactedBelow {
                return .problem("revision \(asked.rawValue) was compacted and is shown again")
            }
        }
        switch (answer, query) {
        case (.node(let node), .node(let query)):
            all.tally(pending.kind, .ok)
            let wrong = SimulatedClient.wrong(node, showing: query.withValue, at: asked ?? state)
            if node.key != query.key || wrong != nil { return .problem("\(wrong ?? "another key"): \(node)") }
            if query.at == nil { observe(node) }
            return .answered(node.history(withValue: query.withValue), revision: state, shown: nil)
        case (.page(let page), .list(let query)):
            all.tally(pending.kind, .ok)
            return check(page, to: query, pending, state: state)
        case (.notFound, .node), (.notFound, .list):
            all.tally(pending.kind, .notFound)
            guard pending.listing == nil else { return .problem("the listed node vanished between two pages") }
            return .answered(HistoryTerm.refused("not_found"), revision: state, shown: nil)
        case (let answer, _): return .problem("\(pending.kind) was answered with \(answer)")
        }
    }

    /// Checks the rules that every node satisfies, whatever its history. Returns the violation, if any.
    static func wrong(_ node: Node, showing value: Bool, at revision: Revision) -> String? {
        if node.kind != .persistent || node.lease != nil { return "an unexpected node kind or lease" }
        if !value, node.value != nil { return "a value that nobody asked for" }
        if node.version == 0 || node.createRevision == .zero { return "a zero version or create revision" }
        if node.createRevision > node.modifyRevision || node.modifyRevision > revision { return "a future revision" }
        if (node.version == 1) != (node.createRevision == node.modifyRevision) { return "an inconsistent version" }
        return nil
    }

    /// Checks a page and adds it to the listing. Every page must be at the revision of the first.
    private mutating func check(
        _ page: ListPage, to query: ListQuery, _ pending: PendingOperation, state: Revision
    ) -> Completion {
        let before = pending.listing
        guard page.revision == before?.revision ?? query.at ?? state, page.childRevision <= page.revision,
            before.map({ $0.childRevision == page.childRevision }) ?? true
        else { return .problem("a page of revision \(page.revision.rawValue), \(page.childRevision.rawValue)") }
        let servedAt = before?.servedAt ?? state
        guard query.detail != .count else {
            guard page.nodes.isEmpty, !page.hasMore else { return .problem("a count with nodes") }
            return .answered(
                HistoryTerm.map([(HistoryTerm.number, .int(Int64(page.count)))]), revision: servedAt, shown: nil)
        }
        guard page.nodes.count == Int(page.count), page.nodes.count <= query.nodesMax, !page.hasMore || page.count > 0
        else { return .problem("a page of \(page.nodes.count) nodes that counts \(page.count)") }
        var names = before?.names ?? []
        var last = before?.last
        let level = query.key.levels + 1
        for node in page.nodes {
            let wrong = SimulatedClient.wrong(node, showing: query.detail == .values, at: page.revision)
            guard wrong == nil, node.key.isBelow(query.key), query.scope == .subtree || node.key.levels == level,
                last.map({ $0 < node.key }) ?? true
            else { return .problem("\(wrong ?? "a node at the wrong place") in a listing: \(node)") }
            last = node.key
            names.append(.text(node.key.text))
            if query.at == nil { observe(node) }
        }
        let isToBeShown = before == nil || (sequence &+ UInt64(names.count)) % 2 == 0
        let shown = isToBeShown ? page.nodes.last ?? before?.shown : before?.shown
        if page.hasMore, let last, let shown {
            self.pending?.listing = Listing(
                names: names, servedAt: servedAt, revision: page.revision, childRevision: page.childRevision,
                last: last,
                shown: shown)
            return .nextPage
        }
        return .answered(
            HistoryTerm.map([(HistoryTerm.names, .list(names))]), revision: servedAt,
            shown: shown.map {
                Shown(key: $0.key, at: query.at, node: $0, withValue: query.detail == .values)
            })
    }
}

extension Query {
    /// The requested revision, or `nil` for the current one.
    var at: Revision? {
        switch self {
        case .node(let query): query.at
        case .list(let query): query.at
        case .settings, .coordination, .history, .access, .topic, .capacity: nil
        }
    }
}

extension ClientObservations.Answer {
    fileprivate init(_ failure: RequestFailure) {
        self =
            switch failure {
            // These clients never request a leadership transfer or a lock.
            case .timeout, .transferRefused, .lockTimeout, .denied: .timeout
            case .outcomeUnknown: .outcomeUnknown
            case .noLeader: .noLeader
            case .overloaded: .overloaded
            case .noSpace: .noSpace
            case .recovering, .diverged, .readOnly: .recovering
            }
    }
}
