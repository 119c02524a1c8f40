import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// Whom a leader hands over to, and when. None of this touches the rules of elections (docs/internals/decisions/0072).

extension Replica {
    /// The members this leader has heard from within an election timeout, including itself.
    var liveMembers: [MemberProgress] {
        raft?.progress(now: now).filter { $0.silentMilliseconds < start.raft.electionTimeoutMilliseconds } ?? []
    }

    func priority(of member: MemberID) -> UInt8 {
        state.members.members.first { $0.id == member.rawValue }?.priority ?? MemberAssignments.defaultPriority
    }

    /// Returns the other live members eligible to lead, the best first. Those that could take over at once are ordered by
    /// priority and then by distance, and the longer log decides the rest.
    func transferCandidates(where mayLead: (MemberID) -> Bool = { _ in true }) -> [MemberID] {
        let others = liveMembers.filter { progress in
            let role = raft?.configuration.member(progress.id)?.role
            return progress.id != record.id && (role == .voter || role == .incoming) && mayLead(progress.id)
        }
        let byLog = others.sorted {
            ($0.matchIndex, $1.silentMilliseconds, $1.id) > ($1.matchIndex, $0.silentMilliseconds, $0.id)
        }
        var (ranked, rest) = ([MemberID](), byLog.map(\.id))
        while let best = preferred(of: rest.filter(couldTakeOver)) {
            ranked.append(best)
            rest.removeAll { $0 == best }
        }
        return ranked + rest
    }

    /// A member that has sent no candidacy yet counts as fit.
    private func couldTakeOver(_ member: MemberID) -> Bool {
        raft?.keepsUp(member) == true && succession.candidates[member].map { $0.fitSince != nil } != false
    }

    private func preferred(of members: [MemberID]) -> MemberID? {
        func nearest(_ members: [MemberID], by distance: (MemberID) -> UInt64) -> [MemberID] {
            let least = members.map(distance).min() ?? 0
            return members.filter { distance($0) <= least + max(least / 4, ReplicaLimits.distanceNoiseMilliseconds) }
        }
        func fromHere(_ member: MemberID) -> UInt64 {
            succession.candidates.roundTrip(to: member, now: now) ?? raft?.roundTrip(to: member) ?? 0
        }
        let highest = members.map(priority).max()
        let nearQuorum = nearest(members.filter { priority(of: $0) == highest }) { member in
            succession.candidates[member].map { UInt64($0.candidacy.quorumMilliseconds) } ?? fromHere(member)
        }
        return nearest(nearQuorum, by: fromHere).first
    }

    /// The best successor among those that say that they are fit.
    var fitSuccessor: MemberID? {
        transferCandidates { succession.candidates.fitSince($0, now: now) != nil && couldTakeOver($0) }.first
    }

    /// The target of a transfer that names none.
    var successor: MemberID? { raft?.transferTarget ?? transferCandidates().first }

    mutating func noteSuccessor() {
        if let leader = raftStatus.leader { succession.follow(leader: leader, in: raftStatus.term, now: now) }
    }

    /// Hands over to a member with a higher priority that has been fit for a while, and that leaves no voter behind.
    mutating func followPriorities() {
        let priorities = state.members.members.map { (MemberID($0.id), $0.priority) }
        succession.follow(Dictionary(priorities) { first, _ in first })
        // A leader that has yet to apply its first entry may know old priorities.
        guard let first = raft?.leadershipStart, appliedIndex >= first, !isStateDiverged, raft?.transferTarget == nil,
            let own = succession.own, now >= (succession.leader?.since ?? now) + ReplicaLimits.tenureMillisecondsMin
        else { return }
        let lagging = peers.members.map(\.id).filter { raft?.keepsUp($0) != true }
        succession.follow(lagging: Set(lagging), now: now)
        let better = transferCandidates { member in
            guard let since = succession.steadySince(member, now: now) else { return false }
            return priority(of: member) > priority(of: record.id) && couldTakeOver(member)
                && now >= since + ReplicaLimits.steadyMilliseconds
                && succession.candidates[member]?.candidacy.reachedCount ?? 0 >= own.reachedCount
        }
        for member in better {
            let wait = succession.wait(for: member, now: now)
            if wait == 0 || succession.takeLogLine(of: member) {
                effects.notices.append(.prefers(member, inMilliseconds: wait))
            }
            if wait == 0, case .underWay = raft?.transferLeadership(to: member) { return succession.invite(member) }
        }
    }

    /// Lets a successor finish the change that takes this leader's vote, since an election could go to any voter.
    /// - Returns: whether a transfer has begun.
    mutating func handOverBeforeLeaving() -> Bool {
        guard let member = fitSuccessor, succession.takeLeavingAttempt(in: raftStatus.term) else { return false }
        return raft?.transferLeadership(to: member) == .underWay(member)
    }
}
