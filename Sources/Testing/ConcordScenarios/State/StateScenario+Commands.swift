import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// What must hold for any command.
extension StateScenario {
    func runDrawnCommands() throws {
        state = StateMachine()
        try must(.raiseFeatureLevel(draw([1, 2, 3, 4, 4, 4, 4, 4])))
        if chance(40) { try set(.historyBytesMax, draw([0, 1000, 5000])) }
        if chance(60) { try set(.historyRevisionsMax, draw([0, 3, 10, 25])) }
        for setting in [Setting.clientKeptMilliseconds, .idempotencyKeptMilliseconds] { try set(setting, 9000) }
        if chance(80) { state.configure([member(1), member(2), member(3)]) }
        for round in 0..<3 {
            // Commands that are not judged fill the state quickly.
            for _ in 0..<60 { _ = applyEntry(drawCommand(), to: &state, clock: state.clock + random.below(300)) }
            if round == 2, chance(50) { try restoreAsNewCluster() }
            try beginJudging()
            for _ in 0..<16 { try judge(drawCommand()) }
            try checkReads()
            try checkRetryQuotas()
            try checkForgeries()
            try checkScrubs()
        }
        try expect(state.withoutHistory.stateHash, state.stateHash, "the hash of a backup below level 5")
    }

    func contents() throws -> StateContents { try StateContents(state, parsed: &parsed) }

    func applyEntry(_ command: Command, to state: inout StateMachine, clock: UInt64) -> Outcome {
        state.beginEntry(epoch: state.epoch, clock: clock)
        defer { state.endEntry() }
        return state.apply(command)
    }

    /// Takes the present state as the one that the next judged command starts from.
    func beginJudging() throws {
        _ = takeNotices()
        _ = state.takeChangedHiddenLeases()
        pasts.append(try audit())
        twin = try load(pasts[pasts.count - 1].image).get()
    }

    func judge(_ command: Command) throws {
        begin("\(command)")
        let (original, before) = (state, pasts[pasts.count - 1])
        let clock = state.clock + random.below(600)
        let hasCapacity = state.featureLevel >= CapacityLimits.featureLevel
        if hasCapacity { try checkAdmission(of: command.operation) } else { try checkQuotas(command.operation) }
        let outcome = applyEntry(command, to: &state, clock: clock)
        try expect(applyEntry(command, to: &twin, clock: clock), outcome, "the outcome in a loaded state")
        try expect(twin.summarize(), state.summary, "the summary of a loaded state")
        let after = try audit()
        pasts.append(after)
        let isIgnored = outcome.replayed || refusal(outcome) != nil
        if isIgnored {
            let kinds = StateContents.Kind.allCases.filter {
                ![.globals, .event, .origin, .client, .outcome, .etcd].contains($0)
            }
            let isSame = kinds.allSatisfy { before[$0].elementsEqual(after[$0], by: ===) }
            try require(isSame && before.revision == after.revision, "\(outcome) changed the state")
        } else if case .etcd(.importing) = command.operation {
            // An import may drop the whole history.
        } else {
            try checkEviction(from: before, to: after, mark: original.historyMark)
        }
        if hasCapacity { try checkCapacity(from: before, to: after, by: isIgnored ? nil : command.operation) }
        if case .undo(let undo) = command.operation { try check(undo, outcome, from: before, to: after) }
        try checkNotices(from: before, to: after, of: isIgnored ? nil : command.operation)
        let hidden = [original, state].map {
            Set($0.leaseTTLs(from: LeaseID(0), limit: .max).map(\.lease).filter(\.isHidden))
        }
        // The leader is also told of a machine's lease.
        let changed = Set(state.takeChangedHiddenLeases().filter(\.isHidden))
        try expect(changed, hidden[0].symmetricDifference(hidden[1]), "the hidden leases")

        var pending = PendingLeaseChanges()
        _ = pending.add(command.operation, pendingOn: original)
        for lease in (original.leaseTTLs + state.leaseTTLs).map(\.lease) {
            let (old, new) = (original.leaseView(lease), state.leaseView(lease))
            guard lease.isEtcd ? (old == nil) != (new == nil) : old != new else { continue }
            try require(pending.mayChange(lease, in: original), "the change of \(lease) was not foreseen")
        }
    }

    // MARK: Derived figures

    /// Compares the hash and all counters with a recount.
    func audit() throws -> StateContents {
        let all = try contents()
        try expect(state.stateHash, all.hash(members: state.members.members), "the hash")
        let quota = all.bytes(.node, .lease, .lock, .waiter, .pathGuard, .topic, .message)
        let counted = [
            quota, all[.node].count { $0.key != path("zookeeper-root") }, all[.event].count, all[.lease].count,
            all[.lock].count, all[.topic].count { $0.has("next") }, all[.lease].count { $0.has("etcd") },
            all[.node].count { $0.key.storage[0] == Key.etcdMark },
        ]
        let counters = [
            state.stateBytes, state.nodesCount, state.eventsMade - state.eventsEvicted, state.leasesCount,
            state.locksCount, state.topicsCount, state.etcdLeasesCount, state.etcdKeysCount,
        ]
        try expect(counters, counted.map { UInt64($0) }, "the counters")
        let ages = all[.topic].filter { $0["age"] > 0 }.compactMap { topic in
            all[.message].first { $0.key == topic.key }.map { ($0["clock"] + topic["age"] + 999) / 1000 * 1000 }
        }
        let deadlines = [
            all[.waiter].map { $0["deadline"] }.min(), all[.deadline].map { $0["deadline"] }.min(), ages.min(),
        ]
        try expect([state.nextWaitDeadline, state.nextNodeDeadline, state.nextMessageDeadline], deadlines, "deadlines")
        try expect(state.summary.nextDeadline, deadlines.compactMap { $0 }.min(), "the next deadline")
        try auditServices(all)
        return all
    }

    private func auditServices(_ all: StateContents) throws {
        guard case .coordination(.registry(let registry)) = state.answer(.coordination(.registry)) else {
            throw Violation("no registry")
        }
        let (instances, checks) = (registry.map(\.instance), registry.flatMap { $0.instance.health?.checks ?? [] })
        let hidden = checks.compactMap { $0.hiddenLease?.rawValue }.sorted()
        let counted = [
            checks.count, checks.count { $0.definition.isProbed }, hidden.count, instances.count { $0.isDraining },
        ]
        try expect(
            [state.checksCount, state.probedChecksCount, Int(state.hiddenLeasesCount), state.drainingInstancesCount],
            counted, "the counters of services")
        let status = draw(CheckStatus.allCases)
        try expect(state.instancesCount(status), instances.count { !$0.isDraining && $0.status == status }, "\(status)")
        let granted = all[.lease].filter { !$0.has("etcd") || !state.isImportingEtcd }.map { [$0["id"], $0["ttl"]] }
        let leases = granted + hidden.map { [$0, 3000] }
        let (first, limit) = (draw(leases + [[0]])[0], 1 + below(4))
        try expect(
            state.leaseTTLs(from: LeaseID(first), limit: limit).map { [$0.lease.rawValue, $0.ttlMilliseconds] },
            Array(leases.filter { $0[0] >= first }.prefix(limit)), "the leases from \(first)")
    }

    /// The history ends up within its limits, and loses no more than that takes.
    private func checkEviction(from before: StateContents, to after: StateContents, mark: HistoryMark) throws {
        let (bytesMax, revisionsMax) = (Int(state.setting(.historyBytesMax)), state.setting(.historyRevisionsMax))
        let (size, floor, end) = (after.bytes(.event), after.floor, after.revision + 1)
        let keepsEntry = state.featureLevel >= 3
        if let oldest = after[.event].first?["revision"], oldest <= before.revision || !keepsEntry {
            try require(size <= bytesMax && end - max(floor, 1) <= revisionsMax, "the history exceeds a limit")
        }
        guard keepsEntry || !after[.event].isEmpty && floor <= before.revision else { return }
        let kept = after[.event].first?["revision"] ?? end
        let evicted = before[.event].filter { $0["revision"] < kept }
        let last = evicted.last?["revision"]
        let lastSize = evicted.filter { $0["revision"] == last }.reduce(0) { $0 + $1.countedBytes }
        // The history is cut before old retry records and emptied containers give their room back.
        let expired = (before[.client] + before[.outcome]).filter { old in
            !after[.room].isEmpty && !after[old.kind].contains { $0 === old }
        }
        let hasRemoved = !after[.room].isEmpty && after.revision > before.revision + 1
        let least = hasRemoved ? 0 : expired.reduce(bytesMax) { $0 - $1.countedBytes }
        if let last { try require(size + lastSize > least || end - last > revisionsMax, "\(last) left too soon") }
        let lowest = last.map { $0 + 1 } ?? before.floor
        try require(floor >= lowest && floor <= max(lowest, end - min(end, revisionsMax)), "the floor is \(floor)")
        let added = size - before.bytes(.event) + evicted.reduce(0) { $0 + $1.countedBytes }
        let fills = added > bytesMax / 2 || after.revision - before.revision > revisionsMax / 2
        try expect(state.fillsHistory(since: mark), fills, "whether the command fills the history")
    }

    private func takeNotices() -> (locks: [Key], claims: [LockClaim], topics: Set<Key>) {
        (state.takeChangedLocks(), state.takeSettledClaims(), state.takeChangedTopics())
    }

    private func checkNotices(from before: StateContents, to after: StateContents, of operation: Operation?) throws {
        let (count, notices) = (state.unreportedChangesCount, takeNotices())
        try expect(count, notices.locks.count + notices.claims.count + notices.topics.count, "the unreported changes")
        let changed = (before[.lock] + after[.lock]).filter { lock in
            ![before, after].allSatisfy { $0[.lock].contains { $0 === lock } }
        }
        try require(Set(notices.locks) == Set(changed.map(\.key)), "the changed locks are \(notices.locks)")
        let claims = [before, after].map {
            Set($0[.waiter].map { LockClaim(lock: $0.key, lease: LeaseID($0["lease"])) })
        }
        try require(Set(notices.claims) == claims[0].subtracting(claims[1]), "the settled claims are \(notices.claims)")
        switch operation {
        case .topic(.publish(let topic, _)), .topic(.delete(let topic)): try expect(notices.topics, [topic], "topics")
        default: try expect(notices.topics, [], "topics")
        }
    }

    // MARK: Quotas

    /// An operation fits the quota that it needs, and no smaller one. If it needs no more, any quota will do.
    func checkQuotas(_ operation: Operation) throws {
        switch operation {
        case .put, .createSequential, .increment, .lease(.grant), .lock(.acquire), .pathGuard, .topic(.publish),
            .topic(.retain), .service(.register), .service(.registerWithHealth), .zooKeeper(.importNodes),
            .etcd(.grant), .etcd(.transaction), .consul(.createSession), .consul(.transaction):
            break
        default: return
        }
        func usage() -> [UInt64] {
            [state.stateBytes, state.nodesCount + (state.node(path("zookeeper-root")) == nil ? 0 : 1)]
        }
        let before = usage()
        let (outcome, after, last) = aside { (apply(operation), usage(), state.revision) }
        // A container that goes at once hides what the write needed.
        guard last == outcome.revision else { return }
        for (position, setting) in [Setting.stateBytesMax, .stateNodesMax].enumerated() {
            let needed = after[position] > before[position] ? after[position] : 1
            try aside {
                if needed > 1 {
                    try set(setting, needed - 1)
                    try refuses(operation, .noSpace, needed - 1, setting)
                }
                try set(setting, needed)
                try expect(apply(operation), outcome, "the outcome with \(needed) as \(setting)")
            }
        }
    }

    func restoreAsNewCluster() throws {
        begin("a new cluster")
        let (before, revision) = (try contents(), state.revision.rawValue + 1000)
        let former = state.members.members.map(\.id)
        state.resetForNewCluster(revision: Revision(revision), epoch: Epoch(9), members: [member(4)])
        let after = try contents()
        for kind in [StateContents.Kind.node, .directory, .client, .lock, .message, .role, .token, .quota, .revocation]
        {
            try require(before[kind].elementsEqual(after[kind], by: ===), "a new cluster has another \(kind)")
        }
        let found = [
            after.revision, after.floor, after.globals["epoch"], state.lockView(.root).changeRevision.rawValue,
        ]
        try expect(found, [revision, revision + 1, 9, revision], "the globals")
        try require(after[.event].isEmpty && after[.origin].isEmpty, "a new cluster has events or origins")
        // Without the old members' room, nobody is in the reserve.
        let charges = before[.charge].filter { $0["pool"] < 14 }.map(\.bytes)
        try require(after[.room].isEmpty && after[.charge].map(\.bytes) == charges, "the room or the charges")
        try require(state.members.former == former && state.members.change == nil, "the members are \(state.members)")
        try expect(
            after[.lease].map { [$0["id"], $0["ttl"], $0["flags"] & 33] },
            before[.lease].map { [$0["id"], $0["ttl"] == 1 << 42 ? 60_000 : $0["ttl"], 0] }, "the leases")
        let names = state.featureLevel < 3 ? [] : [Key.root] + before[.topic].map(\.key)
        try expect(after[.topic].map(\.key), names, "the topics")
        for topic in after[.topic] {
            try require(topic["next"] == revision + 1 || topic["waiting"] == revision + 2, "an offset is reused")
        }
        let hasEtcd = !before[.etcd].isEmpty || state.etcdKeysCount > 0
        try expect(
            after[.etcd].map { [$0["compacted"], $0["granted"]] }, hasEtcd ? [[revision + 1, revision]] : [], "etcd")
    }
}
