import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// The promises of docs/reference/specification.md, "The leader's place".

extension ReplicaScenario {
    var successionEpisodes: [Episode] {
        [
            Episode("a leader hands over to a fit voter, by priority and then by its way to a quorum", chooseSuccessor),
            Episode("a higher priority gets the lead once it has been fit for 3 s", if: seed % 2 == 1, preferFitMember),
            Episode("a member that keeps losing the lead is passed over ever longer", if: seed % 3 == 2, passOver)
                .large,
        ]
    }

    private enum Ailment: CaseIterable { case slowDisk, fullDisk, stopping, lagging, stalling, missesVoters }

    /// Lets a follower of the first member ail for some seconds, and leaves it so.
    private func afflict(_ sick: Int, with ailment: Ailment, in site: MeasuredCluster) throws {
        switch ailment {
        case .slowDisk: site.hosts[sick].vitals.syncMicroseconds = pick(50_000, 200_000)
        case .fullDisk: site[sick].inputs.append(.diskSpace(isFull: true))
        case .stopping: site[sick].inputs.append(.endWaits)
        case .lagging: site[sick].held = [.logWrites]
        case .missesVoters: for other in site.running where other != 0 && other != sick { site.cut(sick, other) }
        case .stalling: break
        }
        try site.put()
        if ailment == .stalling { try site.stall(sick, times: 18) } else { try site.run(3600) }
    }

    private func chooseSuccessor() throws {
        let ailment = rotate(among: Ailment.allCases + [nil, nil, nil] as [Ailment?])
        // The leader has a neighbour, and the others are elsewhere.
        let places: [Int] = [0, 0] + (0..<pick(2, 3, 3)).map { _ in pick(10, 20, 20, 25, 35) }
        let site = try MeasuredCluster(places.count, at: places, seed: random.next())
        let (all, sick) = (site.running, ailment.map { _ in 1 + Int(random.below(3)) })
        let priorities: [UInt8] = all.map { $0 == 0 || $0 == sick ? 100 : pick(50, 50, 50, 50, 50, 0, 60) }
        try site.assign(priorities: priorities)
        if let ailment, let sick { try afflict(sick, with: ailment, in: site) } else { try site.run(2200) }

        let term = site[0].status.termNumber
        let cause = random.below(ailment == .stalling ? 4 : 5)
        switch cause {
        case 0: site.scripted.send(.transferLeadership(to: nil), to: site[0])
        case 1: site[0].inputs += [.endWaits, .leaveOffice]
        case 2: site[0].inputs.append(.diskSpace(isFull: true))
        case 4: for _ in 0..<60 where site.leader == 0 { try site.stall(0) }
        default: try site.assign(observers: [0])
        }
        try site.wait("a successor", in: 0...1000) { site.leader ?? 0 != 0 }
        let chosen = site.leader ?? 0
        try expect(site[chosen].status.termNumber, term + 1, "the term of the successor")
        func roundTripToQuorum(_ member: Int) -> Int {
            let reached = all.filter { site.areLinked(member, $0) }
            return 2 * reached.map { abs(site.hosts[$0].place - site.hosts[member].place) }.sorted()[all.count / 2]
        }
        let fit = all.filter { $0 != 0 && $0 != sick }
        let first = fit.filter { member in fit.allSatisfy { priorities[$0] <= priorities[member] } }
        let best = first.map(roundTripToQuorum).min() ?? 0
        // Round trips that differ by a quarter count as equal, and those to a stalling leader say nothing.
        try require(
            first.contains(chosen) && (cause == 4 || roundTripToQuorum(chosen) <= best + best / 4),
            "m\(chosen) leads after cause \(cause), with \(priorities) at \(site.hosts.map(\.place)), and \(sick as Any) \(ailment as Any)"
        )
    }

    private func preferFitMember() throws {
        let ailment = rotate(among: Ailment.allCases + [nil] as [Ailment?])
        let site = try MeasuredCluster(3, seed: random.next())
        let term = site[0].status.termNumber
        if let ailment { try afflict(1, with: ailment, in: site) }
        // A disk is not slow beside an equally slow one.
        if ailment == nil { for position in 0..<3 { site.hosts[position].vitals.syncMicroseconds = 80_000 } }
        try site.assign(priorities: [pick(0, 50, 99), ailment == nil ? 0 : 100, 0])
        if ailment == .stalling { try site.stall(1, times: 25) } else { try site.run(4100 + random.below(1000)) }
        try expect(site[0].status.termNumber, term, "the term while no fit voter has a higher priority")

        site[1].held = []
        switch ailment {
        case nil: try site.assign(priorities: [50, 51])
        case .slowDisk: site.hosts[1].vitals.syncMicroseconds = 49_000
        case .fullDisk: site[1].inputs.append(.diskSpace(isFull: false))
        case .stopping: try site.restart(1)
        case .missesVoters: for position in 0..<3 { site.hosts[position].unheardBy = [] }
        case .lagging, .stalling: break
        }
        // Two of these members were fit all along, and stalls take time to fade.
        let wasFit = ailment == nil || ailment == .missesVoters
        let times: Times = wasFit ? 0...2100 : 3000...(ailment == .stalling ? 30_000 : 6100)
        try site.wait("the lead after \(ailment as Any)", in: times) { site.leader == 1 }
        try site.run(1000)
        try site.moveLead(to: pick(0, 2))
        try site.wait("the end of an operator's move", in: 2900...4200) { site.leader == 1 }
    }

    private enum Setback: Equatable {
        case crash, stop, failedTransfer, quiet(seconds: UInt64), newPriorities, outlives
    }

    private func passOver() throws {
        let setbacks: [Setback] = rotate(
            [.crash, .crash, .crash, .crash, .newPriorities, .crash],
            [.stop, .stop, .stop, .stop, .stop, .stop, .newPriorities],
            [.crash, .quiet(seconds: 302), .crash, .crash, .outlives],
            [.failedTransfer, .failedTransfer, .newPriorities],
            [.crash, .quiet(seconds: 285), .stop, .crash, .newPriorities])
        let site = try MeasuredCluster(3, seed: random.next()) { $0.slowDown(heartbeatMilliseconds: 400) }
        try site.assign(priorities: [100])
        try site.run(2000)
        var (failures, stops, since) = (0, 0, UInt64?.none)
        var wait: UInt64 { [3000, 3000, 30_000, 120_000, 300_000][min(failures, 4)] }
        func awaitReturn() throws {
            guard let since = since.take() else { return }
            let left = since + wait - min(since + wait, site.now)
            try site.run(left - min(left, 300))
            try require(site.leader != 0, "the lead is back before \(wait) ms")
            try site.wait("the lead after \(wait) ms", in: 0...3500) { site.leader == 0 }
            try site.run(1500)
        }
        for setback in setbacks {
            switch setback {
            case .crash, .stop:
                try awaitReturn()
                if setback == .stop { stops += 1 }
                if setback == .crash || stops > 4 { failures += 1 }
                if setback == .stop { try site.stop(0) } else { site.kill(0) }
                try site.wait("another leader", in: 0...9000) { site.leader != nil }
                since = site.now
                try site.restart(0)
            case .failedTransfer:
                failures += try failTransfer(in: site, isLeading: since == nil)
                since = site.now
            case .quiet(let seconds):
                try awaitReturn()
                try site.run(1000 * seconds)
                if seconds > 300 { failures = 0 }
            case .newPriorities, .outlives:
                try expectLogged(wait, in: site)
                try endWait(in: site, byPriorities: setback == .newPriorities)
                (failures, since) = (0, nil)
            }
        }
        try awaitReturn()
    }

    /// Lets the first member fail to take the lead, which it loses before if it has it.
    /// - Returns: how many failures that makes.
    private func failTransfer(in site: MeasuredCluster, isLeading: Bool) throws -> Int {
        if isLeading { try site.moveLead(to: 1) }
        site.loses = { _, _, message in message.kind == "timeoutNow" }
        site[1].notices = []
        try site.wait("a failed transfer", in: isLeading ? 3000...7000 : 30_000...34_000) {
            site[1].notices.contains { if case .transferAbandoned = $0 { true } else { false } }
        }
        site.loses = nil
        return isLeading ? 2 : 1
    }

    private func expectLogged(_ wait: UInt64, in site: MeasuredCluster) throws {
        let leader = site[site.leader ?? 0]
        leader.notices = []
        try site.run(8000)
        let logged: [UInt64] = leader.notices.compactMap { if case .prefers(_, let left) = $0 { left } else { nil } }
        try require(logged.count == 1 && (wait - 8000..<wait).contains(logged[0]), "\(logged) are left of \(wait) ms")
    }

    private func endWait(in site: MeasuredCluster, byPriorities: Bool) throws {
        if byPriorities {
            try site.assign(priorities: [100, 40])
            try site.wait("the lead under new priorities", in: 0...1100) { site.leader == 0 }
            return try site.run(1500)
        }
        // The first member lacks an entry, so that the third wins the election.
        site.loses = { _, to, message in to == 0 && message.kind == "append" }
        try site.put()
        site.kill(site.leader ?? 1)
        site.loses = nil
        try site.wait("another leader", in: 0...9000) { site.leader != nil }
        try site.wait("the lead of a member that has outlived the leader", in: 0...5200) { site.leader == 0 }
    }
}
