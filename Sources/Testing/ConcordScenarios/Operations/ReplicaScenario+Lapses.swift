import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import ConcordStorage

// Members that go back in time, stand still or fall behind.

extension ReplicaScenario {
    var lapseEpisodes: [Episode] {
        [
            Episode("any one peer that remembers more ends a member that has gone back", rollBack),
            Episode(
                "a restarted member votes only when its peers have had time to tell what they remember",
                if: seed % 5 == 2, withholdVote),
            Episode(
                "a margin bridges late messages, halves every 30 s, and does not keep a dead leader", if: seed % 3 == 0,
                adaptMargin
            ).large,
            Episode(
                "only the first second of a series of pauses is left out of a lease's time", if: seed % 2 == 1,
                pauseInSeries),
            Episode(
                "a follower without entries is unready after 5 s, and stuck after 10 s", if: seed % 5 == 0,
                starveFollower),
        ]
    }

    /// What the directory of the third member lacks.
    private enum Loss: CaseIterable { case start, starts, write, entry, entryOfFormerLeader, vote, lead, unsyncedEntry }

    private func rollBack() throws {
        let (site, loss) = (try MeasuredCluster(3, seed: random.next()), rotate(among: Loss.allCases))
        try site.run(100)
        let (log, boot) = (site[2].log, site[2].start.record.boot)
        var witness = pick(0, 1)
        switch loss {
        case .start, .starts:
            for _ in 0..<(loss == .start ? 1 : 3) {
                try site.restart(2)
                try site.run(100)
            }
        case .write:
            try site.restart(2)
            try site.put(at: 2)
            // Only the log remembers it.
            site.kill(2)
            for position in [0, 1] { try site.restart(position) }
            try site.wait("another leader", in: 0...2500) { site.leader != nil }
            witness = site.leader ?? 0
        case .entry, .entryOfFormerLeader, .unsyncedEntry:
            if loss == .unsyncedEntry { site[2].held = [.logWrites] }
            try site.put()
            site.kill(2)
            if loss == .entryOfFormerLeader { try site.moveLead(to: 1) }
            witness = 0
        case .vote:
            // Its vote decides the election, and it gets no entry of the new term.
            site.loses = { from, to, message in
                guard case .raft(let sent) = message else { return false }
                if case .voteResponse = sent.body { return from == 0 }
                return to == 2 && message.kind == "append"
            }
            try site.moveLead(to: 1)
            witness = 1
        case .lead:
            site.loses = { _, _, message in message.kind == "append" }
            try site.moveLead(to: 2)
        }
        site[2].held = []
        site[2].log = log
        site.cut(2, 1 - witness)
        try site.restart(2) { $0.record.boot = boot + 1 }
        try site.run(loss == .write ? 500 : 0)
        let hasHalted = if case .rolledBack = site[2].halt { true } else { false }
        try expect(hasHalted, loss != .unsyncedEntry, "whether m\(witness) ends a member that lacks a \(loss)")
        site.loses = nil
        try site.run(2000)
        try site.put()
        try expect(site.running, hasHalted ? [0, 1] : [0, 1, 2], "the members that go on")
    }

    private func withholdVote() throws {
        let site = try MeasuredCluster(3, seed: random.next())
        let isHeard = rotate(true, false)
        if !isHeard { site.cut(2, 0) }
        site.loses = { _, _, message in if case .raft = message { true } else { false } }
        try site.restart(2)
        let request = Message.VoteRequest(lastIndex: LogIndex(99), lastTerm: Term(8))
        let message = Message(from: site[1].id, to: site[2].id, term: Term(9), body: .voteRequest(request))
        // In its first election timeout, it may still be loyal to a leader.
        try site.wait("the vote", in: isHeard ? 0...260 : 250...260) {
            site[2].receive(.raft(message), from: site[1])
            try site.scripted.settle()
            return site[2].log.hardState.term == Term(9) && site[2].log.hardState.votedFor == site[1].id
        }
    }

    /// T is 250 ms, and heartbeats are 50 ms apart.
    private func adaptMargin() throws {
        let site = try MeasuredCluster(3, seed: random.next())
        let term = site[0].status.termNumber
        // The first silence earns a margin that bridges the second, which earns the largest of 6T.
        for silence in [150, 600] as [UInt64] {
            try site.run(210)
            site.loses = { from, _, _ in from == 0 }
            try site.run(silence)
            site.loses = nil
        }
        let (seconds, margin): (UInt64, UInt64) = rotate((1, 0), (29, 1500), (31, 750), (61, 375))
        try site.run(1000 * seconds)
        try expect(site.members.map(\.status.termNumber), [term, term, term], "the terms after late messages")
        site.kill(0)
        if margin == 0 { for position in [1, 2] { site[position].inputs.append(.peerLost(site[0].id)) } }
        try site.wait("the leader's end after \(seconds) s", in: margin == 0 ? 0...20 : margin + 200...margin + 520) {
            [1, 2].contains { site[$0].status.raftStatus.leader != site[0].id }
        }
    }

    private func pauseInSeries() throws {
        let site = try MeasuredCluster(1, seed: random.next())
        try site.apply(.lease(.grant(ttlMilliseconds: 50_000)))
        try site.send(renewal(LeaseID(site.state.revision.rawValue)))
        var (end, series, course) = (site.now + 51_500, UInt64(0), [UInt64]())
        for _ in 0..<5 {
            let (gap, pause) = (pick(200, 200, 4000, 9500, 10_500) as UInt64, pick(650, 1200, 1900, 5000) as UInt64)
            guard site.now + gap + 3000 < end else { break }
            try site.run(gap)
            site.scripted.stall(pause)
            if gap > 10_000 { series = 0 }
            end += series < 1000 ? pause : pause - min(pause, 2000)
            series += pause
            course += [gap, pause]
        }
        // About a heartbeat interval of each pause counts.
        let (left, slack) = (end - site.now, UInt64(course.count) * 40)
        try site.run(left - slack)
        try site.wait("the lease's end after \(course)", in: 10...2 * slack) { site.state.leasesCount == 0 }
    }

    private func starveFollower() throws {
        let site = try MeasuredCluster(3, seed: random.next())
        try site.run(random.below(1000))
        site.loses = { _, to, message in to == 2 && message.kind == "append" }
        try site.put()
        let began = site.now
        try site.wait("the end of readiness", in: 3900...5050) { !site[2].gateway.member.isHealthy }
        try expect(try (0..<3).map { try site.ask("GET /readyz", at: $0).status }, [200, 200, 503], "the readiness")
        for (time, lines) in [(9900, []), (13_100, ["member_stuck error m2"])] as [(UInt64, Set<String>)] {
            try site.run(began + time - site.now)
            try expect(try site.doctor(at: pick(0, 1, 2)).lines, lines, "the findings after \(time) ms")
        }
        site.loses = nil
        try site.wait("readiness", in: 0...3000) { site[2].gateway.member.isHealthy }
        try site.run(1100)
        try expect(try site.doctor(at: pick(0, 1, 2)).lines, [], "the findings when it has caught up")
    }
}
