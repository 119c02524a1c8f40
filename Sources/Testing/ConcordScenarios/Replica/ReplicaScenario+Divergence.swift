import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import ConcordStorage

// What members do when their states differ.

extension ReplicaScenario {
    var divergenceEpisodes: [Episode] {
        [
            Episode("members with identical states report agreement", reportStates),
            Episode("a diverged member serves no requests until it receives the majority's state", diverge),
            Episode("the cluster is read-only while no state has a majority", divide),
            Episode("disagreeing members wait for a tie-breaker before becoming read-only", leaveUndecided),
            Episode("a sole voter with corrupt memory halts, and publishes no snapshot", corruptSingleMember),
            Episode("no job, entry, hash or snapshot of a diverged state survives", divergeDuringJob),
            Episode("a requested snapshot is sent once it is confirmed, and only while it is wanted", requestSnapshot),
        ]
    }

    private static let quickChecks = StateCheckSettings(
        reportMilliseconds: 200, disagreementTimeoutMilliseconds: 1000, stepMilliseconds: 7, pauseMilliseconds: 300)

    /// - Parameter isConsistent: whether only a comparison with other members can show the damage.
    private func damage(_ member: ScriptedMember, isConsistent: Bool) throws {
        let isDamaged = member.replica.damageState { $0.damageHistory(at: 0, isConsistent: isConsistent) }
        try require(isDamaged, "there is nothing to damage")
        try cluster.turn(member)
    }

    private func reportStates() throws {
        let (leader, followers) = try form {
            $0.stateChecks = Self.quickChecks
            $0.stateChecks.reportMilliseconds = 190
        }
        try write(130 + Int(random.below(20)), at: leader)
        let (start, applied) = (cluster.now, leader.status.appliedNumber)
        try cluster.pass(650)
        let reports = times(of: "stateReport", from: leader, to: followers[0], since: start + 1)
        try expect(reports, every: 190...190, atLeast: 3, "reports")
        guard case .stateReport(let report) = cluster.sent.last?.message else { throw Violation("there is no report") }
        let remembered = stride(from: applied / 8 * 8 - 120, to: applied, by: 8)
        try expect(report.points.map(\.index.rawValue), remembered + [applied], "the reported indices")
        for status in cluster.members.map(\.status) {
            try expect("\(status.agreement) \(status.comparedNumber)", "agreed \(applied)", "the agreement")
        }
        // A pass takes a step for each 256 records, and a pause follows it.
        let passes = leader.replica.soundPassesCount
        try expect("a pass", in: 0...400) { leader.replica.soundPassesCount == passes + 1 }
        try expect("the next pass", in: 300...328) { leader.replica.soundPassesCount == passes + 2 }
    }

    private func diverge() throws {
        let (leader, followers) = try form { $0.stateChecks = Self.quickChecks }
        let (member, isConsistent) = (fork(among: [leader, followers[0]]), fork(50))
        let (holder, waiter) = (try grant(at: leader), try grant(at: leader))
        try write(at: leader)
        try expect(cluster.send(claim(holder, wait: 0), to: leader), "applied")
        let waits = try sendSingly([poll(wait: 9000), claim(waiter, wait: 9000)], to: member)
        var calls: [Call] = []
        if member !== leader {
            cluster.lose("positionsRequest")
            calls = try sendSingly([.cluster], to: member)
            cluster.lose("barrier", "positionsRequest", "keepAliveRequest", "transferRequest", "forward")
            calls += (questions(holder) + [put()]).map { cluster.send($0, to: member) }
        }
        let (index, term) = (member.status.appliedIndex, leader.replica.raftTerm)
        member.held = [.snapshots]
        try damage(member, isConsistent: isConsistent)
        try expect("the detection", in: 0...(isConsistent ? 200 : 330)) { member.status.agreement == .diverged }
        try expectNotices([.stateDiverged(index, isConsistent ? .outvoted(at: index) : .memory)], of: member)
        let kinds = calls.isEmpty ? [] : Array(repeating: "diverged", count: calls.count - 1) + ["outcomeUnknown"]
        try expect((waits + calls).map(\.kind), ["diverged", "outcomeUnknown"] + kinds, "the pending requests")
        for refused in try sendSingly([read("/a", .local), read(), put(), .cluster], to: member) {
            try expect(refused, "diverged")
            try expect(refused.reply?.revision, .zero, "the revision of a diverged member")
        }
        let next = try awaitLeader(within: 0)
        try require(next !== member, "a diverged member leads")
        try expect(next.replica.raftTerm, member === leader ? term.next : term, "the term")
        cluster.lose()
        // Its log still counts towards a quorum.
        cluster.paused = cluster.members.filter { $0 !== member && $0 !== next }
        try write(at: next)
        cluster.paused = []
        let start = cluster.now
        try cluster.pass(450)
        let requests = times(of: "snapshotRequest", from: member, to: next, since: start + 1)
        try expect(requests, every: 200...200, atLeast: 2, "requests")
        try expect(member.replica.gauges.unappliedEntries, 0, "the entries that wait for a diverged state")
        member.held = []
        try expect("the recovery", in: 0...1500) { member.status.agreement == .agreed }
        try expect(member.status.stateHash, next.status.stateHash, "the recovered state")
        try expectNotices([.snapshotInstalled(LogIndex(member.snapshots.last ?? 0))], of: member)
        try expect(member.snapshots.count, 1, "its snapshots")
        try write(at: member)
        cluster.sent = []
        try cluster.pass(1100)
        try expect(times(of: "snapshotQuery", from: next, since: 0), [], "the queries after the recovery")
    }

    private func divide() throws {
        let (leader, followers) = try form(2) { $0.stateChecks = Self.quickChecks }
        try write(at: leader)
        let index = leader.status.appliedIndex
        try damage(followers[0], isConsistent: true)
        cluster.lose("forward")
        let pending = cluster.send(put(), to: followers[0])
        try expect("the division", in: 0...200) { cluster.members.allSatisfy { $0.status.agreement == .divided } }
        try expect(pending.kind, "outcomeUnknown", "a pending write")
        try cluster.pass(450)
        for member in cluster.members {
            try expect(cluster.send(put(), to: member), "readOnly")
            try expect(cluster.send(read(), to: member), "answer")
            try expectNotices([.statesDivided(index)], of: member)
        }
        // The same damage again undoes it, and so does a restart.
        if rotate(true, false) {
            try damage(followers[0], isConsistent: true)
        } else {
            try followers[0].restart(now: cluster.now)
        }
        try expect("the agreement", in: 0...rotate(200, 1000)) {
            cluster.members.allSatisfy { $0.status.agreement == .agreed }
        }
        for member in rotate(cluster.members, [leader]) { try expectNotices([.statesAgreeAgain(index)], of: member) }
        try write(at: leader)
    }

    /// The voter that could decide is away.
    private func leaveUndecided() throws {
        let (leader, followers) = try form { $0.stateChecks = Self.quickChecks }
        cluster.cutOff = [followers[1]]
        try write(at: leader)
        try damage(followers[0], isConsistent: true)
        try expect("the doubt", in: 0...200) { leader.status.agreement == .undecided }
        if rotate(true, false) {
            try write(at: leader)
            try expect("the end of writes", in: 1000...1000) { leader.status.agreement == .divided }
            try expectNotices([.statesDivided(leader.status.appliedIndex)], of: leader)
            try cluster.pass(200)
            for member in [leader, followers[0]] { try expect(cluster.send(put(), to: member), "readOnly") }
        } else {
            // A voter that finds the fault in its own memory ends the dispute.
            let isDamaged = followers[0].replica.damageState { $0.damageStoredNode(key("/a"), byte: 2) }
            try require(isDamaged, "there is nothing to damage")
            followers[0].held = [.snapshots]
            try expect("the end of the doubt", in: 0...330) { leader.status.agreement != .undecided }
            try write(at: leader)
            try expectNotices([], of: leader)
        }
        (cluster.cutOff, followers[0].held) = ([], [])
        try expect("the agreement", in: 0...3000) { cluster.members.allSatisfy { $0.status.agreement == .agreed } }
        try write(at: followers[0])
    }

    private func corruptSingleMember() throws {
        let isFoundBySnapshot = rotate(true, false)
        let (member, _) = try form(1) {
            if isFoundBySnapshot { $0.snapshots.logBytes = 2000 } else { $0.stateChecks = Self.quickChecks }
        }
        try write(at: member)
        try cluster.pass(200)
        if !isFoundBySnapshot { try expect(member.status.comparedIndex, member.status.appliedIndex, "the index") }
        let waiting = cluster.send(poll(wait: 9000), to: member)
        try damage(member, isConsistent: false)
        if isFoundBySnapshot { try write(bytes: 2000, at: member) }
        try expect("the halt", in: 0...(isFoundBySnapshot ? 0 : 330)) { member.halt == .corruptState }
        try expect(waiting.kind, "diverged", "a pending request")
        try expect(member.disk.names.filter { $0.hasPrefix("snapshot") }, [], "the snapshots of a corrupt state")
        try member.restart(now: cluster.now)
        try expect(cluster.send(read(), to: member), "answer", after: 0...1000)
    }

    private func divergeDuringJob() throws {
        let (leader, followers) = try form {
            ($0.stateChecks, $0.snapshots, $0.jobThreshold) = (Self.quickChecks, SnapshotSettings(logBytes: 3000), 30)
            ($0.stateChecks.pauseMilliseconds, $0.snapshots.replayBytes) = (60_000, 1)
        }
        let (member, finishes) = (followers[0], rotate(true, false))
        try write(12, bytes: 300, at: leader)
        try cluster.pass(200)
        for one in cluster.members { one.held = [.jobs] }
        for _ in 0..<40 { cluster.send(put(), to: leader) }
        try cluster.settle()
        try damage(member, isConsistent: true)
        for one in cluster.members where finishes { one.held = [] }
        cluster.lose("snapshotChunk")
        try expect("the detection", in: 0...200) { member.status.agreement == .diverged }
        try require(member.disk.names.contains("distrusted"), "the directory is not marked")
        try require(!member.replica.appliesEntryInJob && member.replica.gauges.unappliedEntries == 0, "entries wait")
        for one in cluster.members { one.held = one === member ? [.snapshots] : [] }
        cluster.lose()
        try cluster.pass(1430)
        let passes = member.replica.soundPassesCount
        member.held = []
        try member.work()
        try cluster.turn(member)
        try expect(member.status.agreement, .unknown, "the agreement after the repair")
        cluster.sent = []
        try cluster.pass(200)
        try require(member.replica.soundPassesCount > passes, "the new state is not scrubbed")
        try require(!member.disk.names.contains("distrusted") && member.snapshots.count == 1, "old files stay")
        for case .stateReport(let report) in cluster.sent.filter({ $0.from === member }).map(\.message) {
            try require(report.points.allSatisfy { $0.index.rawValue >= member.snapshots[0] }, "old hashes stay")
        }
        try followSchedule(of: member, writes: 25, at: leader)
    }

    /// A leader sends a snapshot once a majority has confirmed it or a second has passed, and only while it is wanted.
    private func requestSnapshot() throws {
        let (leader, followers) = try form { ($0.stateChecks, $0.snapshots.logBytes) = (Self.quickChecks, 3000) }
        let member = followers[0]
        func request() { leader.receive(.snapshotRequest(from: leader.status.appliedIndex), from: member) }
        func queries() -> [UInt64] {
            exchange(&cluster.sent, with: []).compactMap {
                if case .snapshotChunk(let chunk) = $0.message { chunk.identity.index.rawValue } else { nil }
            }
        }
        try cluster.pass(1000)
        try expect("a report", in: 0...200) { cluster.sent.last?.at == cluster.now }
        cluster.filter = { $0.from !== member || $0.message.kind != "stateReport" }
        request()
        try cluster.pass(199)
        try expect(queries(), [], "the queries before a new comparison")
        try cluster.pass(1)
        try expect(queries(), leader.snapshots, "the queries after it")
        try write(bytes: 3000, at: leader)
        try cluster.pass(200)
        request()
        try cluster.pass(1300)
        try expect(queries(), [leader.snapshots[1]], "the queries for a single request for a newer snapshot")
        cluster.lose("stateReport")
        try write(at: leader)
        for _ in 0..<5 {
            try expect(queries(), [], "the queries without a confirmation")
            request()
            try cluster.pass(210)
        }
        try expect(queries(), [leader.status.appliedNumber], "the queries after the wait")
        request()
        cluster.lose()
        try cluster.pass(200)
        try write(at: leader)
        request()
        try feed(.peerMessage(from: member.id, .stateReport(StateReport(points: []))), to: leader)
        try require(leader.snapshots.last != leader.status.appliedNumber, "a member that has recovered gets a snapshot")
        // A dispute ends when those who now dissent have given up.
        cluster.lose("stateReport")
        let wrong = StateReport(points: [IndexedStateHash(index: leader.status.appliedIndex, hash: 1)])
        let reports = [wrong, StateReport(points: []), wrong, StateReport(points: [], isStateDiverged: true)]
        for (position, report) in reports.enumerated() {
            try feed(.peerMessage(from: followers[position / 2].id, .stateReport(report)), to: leader)
            try expect(leader.status.agreement, position < 3 ? .undecided : .agreed, "the agreement")
        }
    }
}
