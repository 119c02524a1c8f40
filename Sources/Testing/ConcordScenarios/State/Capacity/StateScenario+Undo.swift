import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// What an undo reads and writes in each protocol's keys, and who may ask for it.
extension StateScenario {
    /// Replays the steps on a dictionary of the keys. Refusals for room and those of the whole command are judged elsewhere.
    func check(_ undo: UndoOperation, _ outcome: Outcome, from before: StateContents, to after: StateContents) throws {
        let refusal = refusal(outcome)
        guard !outcome.replayed else { return }
        if let refusal, refusal.step == nil || [.overQuota, .noSpace].contains(refusal.code) { return }
        // etcd's clients take an empty store to be at revision 1.
        let next = max(before.revision, undo.steps.contains { $0.key.bytes.first == Key.etcdMark } ? 1 : 0) + 1
        var keys = versions(in: before)
        for (position, step) in undo.steps.enumerated() {
            if let code = obstacle(to: step, isCheck: undo.isCheck, among: keys, before) {
                return try require(
                    refusal?.code == code && refusal?.step == UInt16(position), "\(outcome), not \(code)")
            }
            guard !undo.isCheck, step.action != .advance else { continue }
            let old = keys[step.key]
            keys[step.key] = step.contents.map {
                var new = KeyVersion(step.key, $0, createRevision: old?.createRevision ?? next, revision: next)
                new.contents.acl = $0.acl ?? old?.contents.acl ?? .open
                return new
            }
        }
        try require(
            refusal == nil && outcome.revision.rawValue == (undo.isCheck ? before.revision : next), "\(outcome)")
        // An emptied container may have gone since.
        guard after.revision == outcome.revision.rawValue else { return }
        let found = versions(in: after)
        for key in Set(keys.keys).union(found.keys).sorted() {
            try expect(found[key], keys[key], "\(key) after an undo")
        }
        for step in undo.steps where !undo.isCheck && !Key.isFlat(step.key.bytes) {
            guard let node = after[.node].first(where: { $0.key == step.key }) else { continue }
            let isBack = node["created"] == next
            let least = max(step.nextSequence, isBack ? before.finalSequences(of: step.key, after: 0).last ?? 0 : 0)
            // A TTL starts again, and a container waits for its children.
            if let lifetime = step.contents?.lifetime,
                let deadline = after[.deadline].first(where: { $0.key == step.key })
            {
                let isRight =
                    lifetime.kind == .ttl ? deadline["deadline"] == state.clock + lifetime.milliseconds : !isBack
                try require(isRight, "\(step.key) is due at \(deadline["deadline"])")
            }
            let (own, zooKeeper) = after.sequences(of: node)
            try require(min(own, zooKeeper) >= least, "\(step.key) counts from \(own) and \(zooKeeper), not \(least)")
        }
    }

    private func versions(in all: StateContents) -> [Key: KeyVersion] {
        all[.node].reduce(into: [:]) { versions, node in
            var version = node.version
            version.contents.acl = version.contents.acl ?? .open
            versions[node.key] = version
        }
    }

    private func obstacle(to step: UndoStep, isCheck: Bool, among keys: [Key: KeyVersion], _ before: StateContents)
        -> RefusalCode?
    {
        if step.key.bytes.first == Key.etcdMark, let etcd = before[.etcd].first,
            etcd["importing"] > 0 || etcd["count"] > 0 && step.action != .delete
        {
            return .etcdRule
        }
        let old = keys[step.key]
        if isCheck || step.action == .delete && old == nil { return nil }
        if step.action == .advance { return old == nil ? .conflict : nil }
        guard old?.revision ?? 0 == step.revision.rawValue, old?.isLeased != true else { return .conflict }
        guard !Key.isFlat(step.key.bytes) else { return nil }
        if step.action == .delete {
            let uncounted = before[.node].filter { $0["flags"] & 2 == 0 }.map(\.key)
            return keys.keys.contains { $0.parent == step.key && !uncounted.contains($0) } ? .notEmpty : nil
        }
        guard old == nil, let parent = step.key.parent, !parent.isRoot else { return nil }
        return keys[parent].map { $0.isLeased ? .parentIsEphemeral : nil } ?? .parentNotFound
    }

    // MARK: Reads

    /// The pages of a listing add up to the keys that the image had at that revision.
    func checkUndoListing(of prefix: String, at revision: UInt64) throws {
        guard let now = pasts.last, let past = pasts.last(where: { $0.revision == revision }) else { return }
        var listing = UndoListing(KeyPrefix(prefix))
        listing.at = Revision(revision)
        listing.limit = draw([1, 3, 1000])
        listing.withValues = chance(80)
        listing.withACLs = chance(60)
        var rest = past.records(.node, in: Array(prefix.utf8)).map { node in
            var version = node.version
            version.bytes = UInt64(node.countedBytes)
            version.contents.acl = now.finalACL(of: node.key, after: revision) ?? version.contents.acl
            version.isACLUnknown = !listing.withACLs && version.contents.acl ?? .open != .open
            if version.isACLUnknown { version.contents.acl = nil }
            if !listing.withValues { version.contents.value = nil }
            let survivor = now[.node].first { $0.key == node.key && $0["created"] == node["created"] }
            let (own, zooKeeper) = survivor.map(now.sequences) ?? (0, 0)
            version.sequence = own
            version.nextSequence = now.finalSequences(of: node.key, after: revision).reduce(max(own, zooKeeper), max)
            return version
        }[...]
        // Imported keys have no history.
        let isBeforeImport = prefix.hasPrefix("etcd:") && revision + 1 < now[.etcd].first?["evicted"] ?? 0
        repeat {
            let answer = (chance(50) ? state : twin).answer(.undo(.keys(listing)))
            if revision < now.revision, revision < now.floor || isBeforeImport {
                guard case .compacted = answer else { throw Violation("\(listing) gets \(answer) after its end") }
                return
            }
            var page = UndoPage(revision: Revision(revision), featureLevel: state.featureLevel)
            page.keys = Array(rest.prefix(listing.limit))
            rest = rest.dropFirst(listing.limit)
            page.hasMore = !rest.isEmpty
            try expect(answer, .undo(.keys(page)), "\(listing)")
            listing.after = page.keys.last?.key
        } while !rest.isEmpty
    }

    /// An undo learns what the state has left, and each quota around or inside its prefix.
    func checkUndoRoom(around prefix: String) throws {
        let all = pasts[pasts.count - 1]
        var rooms = [
            UndoRoom(
                nil, keys: Int64(state.setting(.stateNodesMax)) - Int64(all[.node].count),
                bytes: Int64(state.setting(.stateBytesMax)) - Int64(all.stateBytes))
        ]
        for quota in all[.quota] {
            guard let name = quota.name, name.starts(with: prefix.utf8) || prefix.utf8.starts(with: name) else {
                continue
            }
            let total = all.usage(below: name).total
            func left(_ field: String, _ used: UInt64) -> Int64? {
                quota[field] == 0 ? nil : Int64(quota[field]) - Int64(used)
            }
            rooms.append(
                UndoRoom(KeyPrefix(text: name), keys: left("keys", total.keys), bytes: left("bytes", total.bytes)))
        }
        let expected = UndoAnswer.room(rooms, changesMax: state.setting(.nodesChangedMax))
        try expect(state.answer(.undo(.room(KeyPrefix(prefix)))), .undo(expected), "the room around \(prefix)")
    }

    // MARK: Limits, guards and rights

    private func step(writing name: String) -> UndoStep {
        UndoStep(KeyPrefix.key(named: Array(name.utf8)) ?? .root, .put(KeyContents(value: [])))
    }

    func checkUndoLimits() throws {
        try must(.raiseFeatureLevel(UndoLimits.featureLevel))
        let limit = 1024 + below(100)
        try set(.etcdRequestBytesMax, limit)
        try set(.valueBytesMax, 9)
        for (name, count) in [("/a", 9), ("etcd:abc", limit - 3), ("consul:a", 512 << 10)] {
            var step = step(writing: name)
            for excess in [1, 0] {
                step.action = .put(KeyContents(value: filler(count + excess)))
                try expect(refusal(apply(.undo(UndoOperation([step]))))?.code, excess > 0 ? .tooLarge : nil, name)
            }
        }
        let steps = ["/b", "etcd:b", "consul:b"].map { step(writing: $0) }
        try refuses(.undo(UndoOperation(steps + [draw(steps)])), .invalidRequest)
        try set(.nodesChangedMax, 2)
        try refuses(.undo(UndoOperation(steps)), .limitExceeded, 2, .nodesChangedMax)
        try must(.undo(UndoOperation(Array(steps.dropLast()))))
        // An alarm stops only what may grow etcd's keys.
        let deletion = UndoStep(steps[1].key, .delete, at: state.revision)
        try must(.etcd(.alarm(member: 1, isRaised: true)))
        try refuses(.undo(UndoOperation([step(writing: "etcd:c")])), .etcdRule, UInt64(EtcdRule.alarmRaised.rawValue))
        try must(.undo(UndoOperation([deletion, steps[2]])))
    }

    func checkGuardedUndo() throws {
        try must(.raiseFeatureLevel(UndoLimits.featureLevel))
        for operation in [put("/a"), acquire("/l", try grant())] { try must(operation) }
        let (token, guarded) = (state.revision, fork(among: ["/a/", "/a/b/"]))
        try must(.pathGuard(.set(Key(KeyPrefix(guarded).ownKey ?? []), lock: path("/l"))))
        for _ in 0..<10 {
            let names = ["/a/b", "/a/b-", "/a-", "etcd:/a/b", "consul:/a/b"].shuffled(using: &random).prefix(2)
            let (shown, undo) = (draw([nil, token, Revision(1)]), UndoOperation(names.map(step), isCheck: chance(50)))
            let tokens = shown.map { [LockToken(lock: path("/l"), token: $0)] } ?? []
            let isGuarded = names.contains { ($0 + "/").hasPrefix(guarded) }
            let expected: RefusalCode? =
                shown == nil ? (isGuarded ? .guarded : nil) : shown == token ? nil : .staleToken
            let outcome = aside { state.apply(Command(operation: .undo(undo), tokens: tokens)) }
            try expect(refusal(outcome)?.code, expected, "an undo of \(names) below \(guarded) with \(tokens)")
        }
    }

    func checkUndoRights() throws {
        try must(.raiseFeatureLevel(UndoLimits.featureLevel))
        for _ in 0..<4 { try must(put("/a")) }
        try must(.etcd(.compact(3)))
        try must(initialize("first", .closed))
        try must(.access(.setRole(AccessRole(name: [1], rights: []))))
        try must(createToken("t", role: [1]))
        let caller = Principal(token: bytes("t"), digest: filler(32))
        let spaces = [["/", "/a/", "/a/b/"], ["etcd:", "etcd:x", "etcd:x/"], ["consul:", "consul:k", "consul:k/"]]
        for _ in 0..<30 {
            let (space, ofCluster) = (draw(spaces), draw([nil] + Right.Level.allCases))
            let held = (0..<1 + below(3)).map { _ in
                let prefix = chance(85) ? draw(space) : draw(StateScenario.prefixes)
                return (prefix: prefix, right: drawRight(on: KeyPrefix(prefix)))
            }
            try must(
                .access(
                    .setRole(
                        AccessRole(
                            name: [1],
                            rights: held.map(\.right) + [ofCluster].compactMap { $0.map { Right(.cluster, $0) } }))))
            func may(_ level: Right.Level, _ name: String) -> Bool {
                held.contains {
                    name.hasPrefix($0.prefix) && $0.right.level.rawValue >= level.rawValue
                        && !(level == .read && $0.right.isWriteOnly)
                }
            }
            let (prefix, counted) = (draw(space), draw(StateScenario.prefixes))
            var listing = UndoListing(KeyPrefix(prefix))
            listing.at = draw([nil, Revision(2), Revision(3), state.revision])
            listing.withACLs = chance(40)
            let isPast = listing.at ?? state.revision < state.revision
            let showsMore = prefix.hasPrefix("consul:") ? isPast : prefix.hasPrefix("/") && listing.withACLs
            let isCompacted = prefix.hasPrefix("etcd:") && listing.at == Revision(2)
            let queries: [(Query, Bool)] = [
                (
                    .undo(.keys(listing)),
                    may(showsMore ? .admin : .read, prefix) && (!isCompacted || ofCluster == .admin)
                ),
                (.undo(.room(listing.prefix)), may(.write, prefix)),
                (.capacity(.usage(nil, limit: 1)), ofCluster != nil),
                (.capacity(.usage(KeyPrefix(counted), limit: 1)), may(.read, counted)),
                (.capacity(.usage(listing.prefix, limit: 1)), may(.read, prefix)),
                (.capacity(.quotas), ofCluster != nil),
            ]
            for (query, isAllowed) in queries {
                try expect(state.denial(of: query, to: caller, clock: 0) == nil, isAllowed, "\(query) with \(held)")
            }
            let names = [draw(space) + "1", draw(space) + "2"]
            var steps = names.map(step)
            var contents = KeyContents(value: [])
            if prefix.hasPrefix("/") { contents.acl = draw([nil, .open, StateScenario.closedACL]) }
            steps[1].action = chance(80) ? .put(contents) : .delete
            steps[1].revision = Revision(random.below(2))
            let setsACL = steps[1].contents?.acl.map { $0 != .open || steps[1].revision != .zero } ?? false
            let mayUndo = names.allSatisfy { may(.write, $0) && may(.read, $0) } && (!setsACL || may(.admin, names[1]))
            let undo = Operation.undo(UndoOperation(steps, isCheck: chance(30)))
            for (operation, isAllowed) in [(undo, mayUndo), (.setQuota(of: prefix, keys: 1), ofCluster == .admin)] {
                let denial = state.denial(of: operation, tokens: [], to: caller, clock: 0)
                try expect(denial == nil, isAllowed, "\(operation) with \(held)")
            }
        }
    }

    private func drawRight(on prefix: KeyPrefix) -> Right {
        var right = prefix.right
        right.level = draw(prefix.scope == .etcd ? [.read, .write, .write] : Right.Level.allCases)
        right.isWriteOnly = prefix.scope == .etcd && right.level == .write && chance(50)
        return right
    }
}
