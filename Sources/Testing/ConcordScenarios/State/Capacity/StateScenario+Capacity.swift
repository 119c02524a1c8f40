import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordScripted
import ConcordState
import ConcordStorage

// Drawn commands at the feature levels that have quotas and a room, whose figures are recounted from the image.
extension StateScenario {
    /// Some are nested, and some begin alike without being nested.
    static let prefixes = [
        "/", "/a/", "/a/b/", "/a/c/", "/a-/", "/b/", "etcd:", "etcd:x", "etcd:x/", "etcd:y", "consul:", "consul:k",
        "consul:k/", "services:/", "services:/web/", "services:/db/",
    ]

    var capacityEpisodes: [Episode] {
        [
            Episode("drawn commands keep their quotas and their room, and can be undone", runLimitedCommands),
            Episode("a path that is deleted and created again keeps its room and its numbers", runOnOnePath),
            Episode("each kind of write gets its part of the reserve", checkReserve),
            Episode("a token's small keys grow into an eighth of the reserve", checkGrowingKeys),
            Episode("an undo keeps the limits of each protocol", checkUndoLimits),
            Episode("an undo needs the token of each guard above its nodes", checkGuardedUndo),
            Episode("undo, usage and quotas need the rights on what they show or change", checkUndoRights),
            Episode("quotas, rows of usage and pages of an undo stop at their limits", if: seed % 30 == 1, checkMany)
                .large,
        ]
    }

    private func runLimitedCommands() throws {
        sent = []
        sessions = (SessionAttachment(session: LeaseID(1), number: 1), LeaseID(1))
        try must(.raiseFeatureLevel(fork(25) ? CapacityLimits.featureLevel : ModelLimits.featureLevel))
        try set(.historyRevisionsMax, draw([10, 25, 50]))
        if chance(20) { try set(.historyBytesMax, 3000) }
        for setting in [Setting.clientKeptMilliseconds, .idempotencyKeptMilliseconds] { try set(setting, 9000) }
        for round in 0..<3 {
            for _ in 0..<(round == 0 ? draw([0, 20]) : 60) {
                let command = drawCommand()
                begin("\(command)")
                try checkAdmission(of: command.operation)
                _ = applyEntry(command, to: &state, clock: state.clock + random.below(300))
            }
            if round == 2, includes(40) { try restoreBackup() }
            pasts = []
            try beginJudging()
            for _ in 0..<18 { try judge(drawCommand()) }
            if round == 1, state.featureLevel < ModelLimits.featureLevel {
                // The new level cuts a debt that is larger than it allows.
                for operation in [
                    .setQuota(of: "/z", pace: 100), put("/z", 600), .raiseFeatureLevel(ModelLimits.featureLevel),
                ] { try judge(Command(operation: operation)) }
            }
            try checkUsage()
            for _ in 0..<8 { try checkUndoListing(of: drawUndoPrefix(), at: draw(pasts).revision) }
            try checkUndoRoom(around: drawUndoPrefix())
        }
        if includes(30) { try checkForgeries() }
        if includes(15) { try checkScrubs() }
    }

    private func runOnOnePath() throws {
        try must(.raiseFeatureLevel(ModelLimits.featureLevel))
        try beginJudging()
        for _ in 0..<20 {
            var node = ImportedNode(key: path("/a"), value: filler(below(9)))
            node.acl = draw([.open, StateScenario.closedACL])
            node.nextSequence = random.below(20)
            let operations: [Operation] = [
                .zooKeeper(.importNodes([node], overwrites: true)), sequential("/a"), deleteTree("/a"),
                put("/a", 1, draw([.permanent, lifetime(.container, 900), lifetime(.ttl, 3000)])),
                .undo(drawUndo(of: ["/a/"])),
                transaction([deleteTree("/a"), put("/a", below(99)), put("/a/b", below(99))]),
            ]
            try judge(Command(operation: draw(operations)))
        }
        for past in pasts { try checkUndoListing(of: "/a/", at: past.revision) }
    }

    /// A backup has all but the history.
    private func restoreBackup() throws {
        let before = try contents()
        state = state.withoutHistory
        let backup = try contents()
        for kind in StateContents.Kind.allCases where ![.globals, .etcd].contains(kind) {
            try require(backup[kind].elementsEqual(kind == .event ? [] : before[kind], by: ===), "a backup's \(kind)")
        }
        state = try load(backup.image).get()
        let listed = keysOfBackup(in: "/").map(\.contents)
        try expect(listed, backup.records(.node, in: [Key.separator]).map(\.version.contents), "the nodes of a backup")
        try restoreAsNewCluster()
    }

    private func keysOfBackup(in prefix: String) -> [KeyVersion] {
        let base = SnapshotMetadata(position: .start, configuration: Configuration(members: []))
        let backup = BackupContent(
            header: SnapshotHeader(cluster: ClusterID(1), base: base),
            identity: SnapshotIdentity(index: .zero, term: .zero, bytes: 0, checksum: 0), state: state)
        return backup.keys(in: KeyPrefix(prefix), limit: .max)
    }

    // MARK: After each command

    /// - Parameter operation: `nil` if the command has had no effect.
    func checkCapacity(from before: StateContents, to after: StateContents, by operation: Operation?) throws {
        let written = after.successors.filter { $0.event["revision"] > before.revision }.compactMap(\.written)
        let hasShares = state.featureLevel >= CapacityLimits.sharesFeatureLevel
        var debts = before[.quota].compactMap { record in
            KeyPrefix(stored: record.key.bytes).map {
                let quota = Quota(
                    $0, bytesMax: record["bytes"], keysMax: record["keys"], writtenBytesPerMinuteMax: record["pace"])
                return (quota: quota, bytes: record.debt(at: state.clock))
            }
        }
        if case .capacity(.setQuota(let quota)) = operation {
            debts.removeAll { $0.quota.prefix == quota.prefix }
            if !quota.isEmpty { debts.append((quota: quota, bytes: UInt64.zero)) }
        }
        let uses = debts.sorted { Key($0.quota.prefix.stored) < Key($1.quota.prefix.stored) }.map { quota, debt in
            let (prefix, pace) = (Array(quota.prefix.text.utf8), quota.writtenBytesPerMinuteMax)
            let nodes = after.records(.node, in: prefix)
            let added = written.filter { StateContents.covers(prefix, $0.name) }.reduce(0) { $0 + 160 + $1.bodyBytes }
            return QuotaUse(
                quota, bytes: UInt64(nodes.reduce(0) { $0 + $1.countedBytes }), keys: UInt64(nodes.count),
                writtenBytes: min(debt + UInt64(added), hasShares || pace == 0 ? 2 * pace : .max))
        }
        try expect(state.answer(.capacity(.quotas)), .capacity(.quotas(uses)), "the quotas")
        if case .capacity(.setRoom(let room)) = operation { try expect(state.room, room, "the room") }
        try checkShares(of: after)

        // A version keeps the form of digest that it was written with.
        let known = Set(before[.node].map(ObjectIdentifier.init))
        for node in after[.node] where !known.contains(ObjectIdentifier(node)) {
            try expect(node.isCondensed, hasShares && node.bodyBytes >= 512, "whether \(node.key) is condensed")
        }
        if case .etcd(.importing) = operation { try checkUndoListing(of: "etcd:", at: before.revision) }
    }

    /// The state gets five eighths of the room, and the history what is left, but at least an eighth.
    private func checkShares(of all: StateContents) throws {
        let record = all[.room].first
        let room = min(record?["memory"] ?? 1 << 50, record?["disk"] ?? 1 << 50)
        let least = min(room, record?["least"] ?? 1 << 50)
        let nodesCount = all[.node].count { $0.key != path("zookeeper-root") }
        let weight = UInt64(all.stateBytes + all.bytes(.client, .outcome) + 96 * nodesCount)
        let shares: [(Setting, UInt64)] = [
            (.stateBytesMax, room / 8 * 5), (.stateNodesMax, room / 384), (.idempotencyBytesMax, room / 8),
            (.historyBytesMax, max(least / 8, least - min(least, weight))),
        ]
        for (setting, share) in shares {
            try expect(state.setting(setting), min(share, state.chosen(setting)), "\(setting) in \(state.room)")
        }
    }

    // MARK: Usage

    private func checkUsage() throws {
        let all = pasts[pasts.count - 1]
        var rows: [UsageRow] = []
        for prefix in StateScenario.prefixes {
            let isSpace = ["/", "etcd:", "consul:", "services:/"].contains(prefix)
            guard isSpace || chance(30) else { continue }
            let (limit, usage) = (draw([1, 2, 100]), all.usage(below: Array(prefix.utf8)))
            let expected = QueryResult.capacity(.usage(total: usage.total, rows: Array(usage.rows.prefix(limit))))
            for state in [state, twin] {
                try expect(state.answer(.capacity(.usage(KeyPrefix(prefix), limit: limit))), expected, prefix)
            }
            if isSpace { rows.append(UsageRow(name: prefix, isPrefix: true, usage: usage.total)) }
        }
        let tables = [("topics", all.bytes(.topic, .message)), ("locks", all.bytes(.lock, .waiter))]
        for (name, bytes) in tables + [("leases", all.bytes(.lease))] {
            rows.append(UsageRow(name: name, isPrefix: false, usage: Usage(bytes: UInt64(bytes))))
        }
        let total = Usage(
            keys: UInt64(all[.node].count), bytes: UInt64(all.stateBytes), historyBytes: UInt64(all.bytes(.event)))
        rows = rows.filter { $0.usage.weight > 0 }.sorted { $0.usage.weight > $1.usage.weight }
        try expect(state.answer(.capacity(.usage(nil, limit: 1))), .capacity(.usage(total: total, rows: rows)), "all")
    }

    private func checkMany() throws {
        try must(.raiseFeatureLevel(ModelLimits.featureLevel))
        for number in 0..<1000 { try must(.setQuota(of: "etcd:\(number)", keys: 1)) }
        try refuses(.setQuota(of: "/", keys: 1), .limitExceeded, 1000)
        for operation in [Operation.setQuota(of: "etcd:7", keys: 2), .setQuota(of: "etcd:8")] { try must(operation) }
        try refuses(.setQuota(of: "etcd:8"), .notFound)

        // There are more groups than the count keeps in memory.
        for number in 0..<8500 { try must(put("/t/\(number)", below(400))) }
        for number in 0..<300 { try must(put("/t/\(below(8500))/\(number)", 400)) }
        for number in 0..<3 { try must(put("/v/\(number)", 1 << 20)) }
        let usage = try contents().usage(below: bytes("/t/"))
        let expected = QueryResult.capacity(.usage(total: usage.total, rows: Array(usage.rows.prefix(1000))))
        try require(state.answer(.capacity(.usage(KeyPrefix("/t/"), limit: 1000))) == expected, "the largest groups")
        try expect(UInt64(keysOfBackup(in: "/t/").count), usage.total.keys, "the keys of a backup")
        for (prefix, count) in [("/t/", 1000), ("/v/", 3)] {
            guard case .undo(.keys(let page)) = state.answer(.undo(.keys(UndoListing(KeyPrefix(prefix))))),
                page.hasMore, page.keys.count == count
            else { throw Violation("a page of \(prefix) does not end after \(count) keys") }
        }
    }
}
