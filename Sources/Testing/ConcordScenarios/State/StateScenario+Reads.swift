import ConcordBytes
import ConcordModel
import ConcordState

// Reads of the past and of the history, in the original state and in a loaded one.
extension StateScenario {
    func checkReads() throws {
        begin("reads")
        let now = pasts[pasts.count - 1]
        let events = now.events
        for _ in 0..<20 {
            let past = draw(pasts.suffix(draw([1, 6, 17, 99])))
            let key = path(draw(["/", "/", "/a", draw(StateScenario.paths)]))
            let at = Revision(past.revision)
            if at == state.revision || past.revision >= now.floor {
                try checkListing(of: key, in: past)
                try checkChanges(of: path(draw(StateScenario.paths)), at: chance(70) ? at : nil, events, now)
            } else {
                let first = Revision(min(now.floor, now.revision))
                try answers(.node(NodeQuery(key: key, at: at)), .compacted(firstAvailable: first))
            }
            let since = chance(30) ? Revision(now.floor - min(now.floor, random.below(3))) : at
            try checkWatch(draw([.node(key), .children(key), .subtree(key)]), since: since, events, now)
        }
        try answers(.node(NodeQuery(key: .root, at: state.revision.next)), .futureRevision(current: state.revision))
        let queries: [CoordinationQuery] = [
            .services, .registry, .serviceChanges(service: bytes("web"), limit: 9), .locks(.root, after: nil, limit: 9),
            .leases(after: nil, limit: 99),
        ]
        for query in queries.map(Query.coordination) + [.settings, .topic(.list(.root, after: nil, limit: 9))] {
            try expect(twin.answer(query), state.answer(query), "\(query) in a loaded state")
        }
    }

    private func answers(_ query: Query, _ expected: QueryResult) throws {
        try expect(state.answer(query), expected, "\(query)")
        try expect(twin.answer(query), expected, "\(query) in a loaded state")
    }

    private func checkListing(of key: Key, in past: StateContents) throws {
        let query = ListQuery(
            key: key, scope: draw([.children, .subtree]), detail: draw([.names, .values, .count]),
            at: Revision(past.revision), after: chance(40) ? path(draw(StateScenario.paths)) : nil,
            nodesMax: draw([1, 3, 99, 99]), bytesMax: chance(40) ? below(24) : .max)
        let record = past[.node].first { $0.key == key }
        guard record != nil || key.isRoot else { return try answers(.list(query), .notFound) }
        let listed = past.node(record, withValue: true)
        try answers(.node(NodeQuery(key: key, at: query.at)), .node(listed))
        let found = past[.node].filter {
            (query.scope == .subtree ? $0.key.isBelow(key) : $0.key.parent == key) && $0.key > query.after ?? .root
        }
        var page = ListPage(
            revision: Revision(past.revision), childRevision: listed.childRevision, nodes: [], count: 0, hasMore: false)
        var size = 0
        for record in found where query.detail != .count && !page.hasMore {
            size += query.detail == .values ? record.countedBytes - 64 : record.key.count
            page.hasMore = !page.nodes.isEmpty && (page.nodes.count == query.nodesMax || size > query.bytesMax)
            if !page.hasMore { page.nodes.append(past.node(record, withValue: query.detail == .values)) }
        }
        page.count = UInt64(query.detail == .count ? found.count : page.nodes.count)
        try answers(.list(query), .page(page))
    }

    private func checkChanges(of key: Key, at: Revision?, _ events: [Event], _ now: StateContents) throws {
        let query = HistoryQuery(key: key, at: at, withValues: chance(70), limit: 1 + below(4), bytesMax: 1 + below(24))
        let own = events.filter { $0.key == key }
        guard !own.isEmpty || now[.node].contains(where: { $0.key == key }) else {
            return try answers(.history(query), .notFound)
        }
        var page = HistoryPage(events: [], oldestRevision: Revision(max(now.floor, 1)), next: nil)
        for var event in own.reversed() where event.revision <= at ?? state.revision && page.next == nil {
            let size = page.events.reduce(0) { $0 + key.count + ($1.value?.count ?? 0) }
            let isFull = page.events.count >= query.limit || size >= query.bytesMax
            if !query.withValues { event.value = nil }
            if isFull, event.revision != page.events.last?.revision {
                page.next = event.revision
            } else {
                page.events.append(event)
            }
        }
        try answers(.history(query), .history(page))
    }

    private func checkWatch(_ subject: WatchSubject, since: Revision, _ events: [Event], _ now: StateContents) throws {
        let later = events.filter { $0.revision > since }
        let own = later.filter { subject.contains($0.key) }
        let isRetained = since.rawValue + 1 >= now.floor
        var hasChanged = !own.isEmpty || !isRetained || since > state.revision
        if case .node(let key) = subject, since <= state.revision, let node = state.node(key) {
            hasChanged = node.modifyRevision > since
        }
        let about = "\(subject) since \(since)"
        try expect([state, twin].map { $0.hasChanged(subject, since: since) }, [hasChanged, hasChanged], about)
        try expect(state.eventsCount(after: since), isRetained ? later.count : nil, "the events of \(about)")
        try expect(state.subjectsChanged(since: since)?.contains(subject), isRetained ? !own.isEmpty : nil, about)
        guard since <= state.revision else { return }
        let areKnown = [
            state.consulChanges(after: since, skipped: 0, limit: 1) != nil,
            state.changedInstances(after: since, limit: 1) != nil, state.znodeChanges(after: since, limit: .max) != nil,
        ]
        try require(
            areKnown.allSatisfy { $0 == isRetained }, "whether the changes since \(since) are known: \(areKnown)")
        guard isRetained else { return }
        try expect(twin.events(of: [subject], after: since, through: state.revision)[subject] ?? [], own, about)

        // A page holds whole revisions, and at least one.
        let (limit, bytesMax) = (1 + below(5), 1 + below(12))
        let cut = later.count > limit ? later[limit].revision : Revision(.max)
        let page = later.filter { $0.revision < cut || $0.revision == later[0].revision }
        try expect(state.events(after: since, limit: limit), page, "\(limit) events since \(since)")
        var size = 0
        let last = own.indices.first { position in
            size += own[position].value?.count ?? 0
            return position + 1 >= limit || size >= bytesMax
        }.map { own[$0].revision }
        let through = last.flatMap { $0 == later.last?.revision ? nil : $0 } ?? state.revision
        let found = state.events(of: subject, after: since, limit: limit, bytesMax: bytesMax)
        try expect(found.0, own.filter { $0.revision <= through }, about)
        // One who follows a node's own events knows when the page has the last of them.
        if case .node = subject, own.last?.revision == through, found.through == state.revision { return }
        try expect(found.through, through, "the end of \(about)")
    }
}
