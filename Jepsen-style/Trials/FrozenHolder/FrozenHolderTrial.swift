import ConcordChecker
import ConcordHarness
import Foundation

/// Freezes a lock holder past its lease, then resumes it so that it writes after another process has the lock.
struct FrozenHolderTrial {
    /// The point in a round at which the leader is killed.
    private enum KillMoment: CaseIterable {
        /// While the frozen holder's lease is still alive, so the next leader restarts its TTL.
        case beforeTheLockPasses
        case beforeTheOldHolderResumes
        /// While the old holder's late write is in flight.
        case whenTheOldHolderResumes
    }

    private struct Round {
        var path: String
        var old: HolderProcess
        var new: HolderProcess?
        /// The new holder's token.
        var token: Int64 = 0
        /// The number of writes that the new holder made before the old one resumed.
        var writesCount = 0
    }

    /// The outcomes of the old and new holders' writes.
    private struct Tally {
        var lateRefusals: [String: Int] = [:]
        var lateWrites = 0
        var newWrites = 0
        var refusedNew: [String] = []
        var grants: [String: [Int64]] = [:]
    }

    private static let root = "/trials/frozen"
    /// The number of rounds that run concurrently. Each has its own lock, and they share one leader kill.
    private static let together = 5
    /// Short, so that the frozen holder loses its lock quickly.
    private static let oldTTL = Duration.milliseconds(500)
    /// Long, so that the new holder keeps its lock through any failover.
    private static let newTTL = Duration.seconds(60)

    let rounds: Int
    let isGuarded: Bool

    func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) throws {
        var random = random
        let client = MemberClient(cluster.ports)
        _ = try client.answer(
            to: .json("PUT", "/v1/cluster/settings", .object(["settings": .object(["lease_ttl_min_ms": .int(100)])])))
        let before = try client.answer(to: .directory(Self.root)).revision ?? 0

        let groupsCount = (rounds + Self.together - 1) / Self.together
        // Kill the leader in a random half of the groups, rounded up.
        let killed = Set((0..<groupsCount).shuffled(using: &random).prefix((groupsCount + 1) / 2))
        var tally = Tally()
        var killedRounds = 0
        for group in 0..<groupsCount {
            let numbers = group * Self.together..<min(rounds, (group + 1) * Self.together)
            let moment = killed.contains(group) ? KillMoment.allCases.randomElement(using: &random) : nil
            if moment != nil { killedRounds += numbers.count }
            try run(numbers, killing: moment, on: cluster, client, &tally)
        }
        let changes = try cluster.changes(of: Self.root, after: before, through: try client.revision())
        report.add("rounds", "\(rounds), in \(killedRounds) of them the leader was killed")
        summarize(tally, changes, &report)
    }

    private func run(
        _ numbers: Range<Int>, killing moment: KillMoment?, on cluster: TrialCluster, _ client: MemberClient,
        _ tally: inout Tally
    ) throws {
        var rounds = try numbers.map { number in
            let path = "\(Self.root)/\(number)"
            if isGuarded {
                _ = try client.answer(to: .json("PUT", "/v1/guards\(path)", .object(["lock": .text(path)])))
            }
            return Round(path: path, old: try frozenHolder(path, "old\(number)", on: cluster, &tally))
        }
        for index in rounds.indices {
            rounds[index].new = try HolderProcess(
                rounds[index].path, name: "new\(numbers.lowerBound + index)", ttl: Self.newTTL, showsToken: isGuarded,
                of: cluster)
        }
        if moment == .beforeTheLockPasses { try cluster.replaceLeader(after: .zero) }
        for index in rounds.indices {
            let log = try rounds[index].new?.wait("the next holder got the lock and wrote") { $0.writes.count >= 2 }
            guard let log, let token = log.token else { throw RunError("a holder logged no token") }
            rounds[index].token = token
            rounds[index].writesCount = log.writes.count
            tally.grants[rounds[index].path, default: []].append(token)
        }
        if moment == .beforeTheOldHolderResumes { try cluster.replaceLeader(after: .zero) }
        for round in rounds { round.old.thaw() }
        if moment == .whenTheOldHolderResumes { try cluster.replaceLeader(after: .zero) }
        for round in rounds { try checkRound(round, &tally) }
        try cluster.waitUntilReady()
    }

    /// Starts a holder, waits until it has written, and freezes it.
    private func frozenHolder(
        _ path: String, _ name: String, on cluster: TrialCluster, _ tally: inout Tally
    ) throws -> HolderProcess {
        while true {
            let holder = try HolderProcess(path, name: name, ttl: Self.oldTTL, showsToken: isGuarded, of: cluster)
            _ = try holder.wait("a lock was granted, and its holder wrote") {
                $0.writes.count >= 2 || $0.refusal != nil
            }
            holder.freeze()
            let log = try holder.log()
            if let token = log.token { tally.grants[path, default: []].append(token) }
            // On a very slow machine the holder may lose its lease before it is frozen. If so, start another.
            if log.refusal == nil { return holder }
        }
    }

    private func checkRound(_ round: Round, _ tally: inout Tally) throws {
        guard let new = round.new else { return }
        // A write sent before the freeze may be answered only now, and does not count as late.
        let old = try round.old.wait("a late write was answered") { log in
            log.refusal != nil || log.writes.contains { $0 > round.token }
        }
        if let refusal = old.refusal { tally.lateRefusals[refusal, default: 0] += 1 }
        tally.lateWrites += old.writes.count { $0 > round.token }
        let log = try new.wait("the new holder kept writing") {
            $0.writes.count > round.writesCount + 1 || $0.refusal != nil
        }
        tally.newWrites += log.writes.count
        if let refusal = log.refusal { tally.refusedNew.append("\(refusal) at \(round.path)") }
        round.old.end()
        new.end()
    }

    private func summarize(_ tally: Tally, _ changes: [TreeChange], _ report: inout TrialReport) {
        let refusals = tally.lateRefusals.sorted { $0.key < $1.key }.map { "\($0.value) × \($0.key)" }
        report.add(
            "old holders",
            "\(tally.lateWrites) late writes got through, refused: "
                + (refusals.isEmpty ? "none" : refusals.joined(separator: ", ")))
        report.add("new holders", "\(tally.newWrites) writes, \(tally.refusedNew.count) refused")
        let byPath = Dictionary(grouping: changes, by: \.path)
        let stale = byPath.sorted { $0.key < $1.key }.flatMap { path, changes in
            let writes = changes.compactMap { change in
                change.value.flatMap { Int64($0) }.map { TokenWrite(revision: change.revision, token: $0) }
            }
            return TokenWrite.stale(writes, grants: tally.grants[path] ?? [])
                .map { "\(path) at revision \($0.revision) with token \($0.token)" }
        }
        report.add("history", "\(changes.count) changes, \(stale.count) by somebody who did not hold the lock")
        report.addViolations("writes of new holders were refused", tally.refusedNew)
        guard isGuarded else {
            if stale.isEmpty { report.addInconclusive("without a guard late writes have to get through, and none did") }
            return
        }
        report.addViolations("writes by somebody who did not hold the lock", stale)
        if tally.lateRefusals != ["stale_token": rounds] {
            report.addViolation("not every late write was refused with stale_token")
        }
    }
}
