import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Checks what a member reports at the end of each turn.

extension ClusterSimulation {
    func observe(_ notice: Notice, of member: SimulatedMember) {
        switch notice {
        case .formed(let cluster):
            traceEvent("\(member.name) formed \(cluster)")
            formedMembers.insert(member.position)
            registerIdentity(of: member)
            // A member that was wiped before the cluster formed is an ordinary member.
            wipedMembers.remove(member.position)
        case .leaderLimps(let leader): checkLimps(leader, saidBy: member)
        case .listDiffers, .transferAbandoned, .snapshotPostponed, .statesAgreeAgain, .snapshotUnusable, .memberStalled:
            break
        case .prefers(let other, let milliseconds): checkPreference(of: member, for: other, in: milliseconds)
        case .diskHangs: coverage.reached(.hungLeaderSteppedDown)
        case .followerDisksHang: traceEvent("\(member.name) steps down, because its quorum cannot write")
        case .logLossResolved, .logLossUnrecoverable: observeLogLoss(notice, of: member)
        case .stateDiverged(_, let cause): handleDivergedState(member, cause)
        case .statesDivided: handleDividedStates(member)
        case .snapshotInstalled(let index):
            traceEvent("\(member.name) installs a snapshot up to \(index.rawValue)")
            coverage.count(.installedSnapshots)
            member.snapshotInstalledAt = now
            handleInstalledSnapshot(member)
        case .snapshotRefused(let identity):
            problem("\(member.name) received an invalid snapshot: \(identity)")
        case .raftStatus(let raftStatus):
            let leader = members.first { $0.id != nil && $0.id == raftStatus.leader }?.name ?? "nobody"
            traceEvent("\(member.name) is \(raftStatus.role) in term \(raftStatus.term.rawValue), led by \(leader)")
            highestTerm = max(highestTerm, raftStatus.term)
            if mustServeSince != nil, !plan.classes.contains(.membership), raftStatus.role != .follower,
                healing?.quorum.contains(member.position) == true
            {
                problem("\(member.name) campaigns although the quorum has a healthy leader")
            }
            if raftStatus.role == .candidate {
                noteCandidate(member, in: raftStatus.term.rawValue)
                maybeSilenceCandidate(member)
            }
            guard raftStatus.role == .leader, let id = member.id else { return }
            if member.position >= plan.members { coverage.reached(.newMemberLeads) }
            if invariants.committedCount > 0 { coverage.count(.electionsAfterTheFirst) }
            invariants.recordLeader(member.position, id: id, term: raftStatus.term)
            handleElectionWin(member)
        }
    }

    func checkState(of member: SimulatedMember, _ position: ConsensusPosition) {
        guard let running = member.running else { return }
        let (committed, applied) = (position.commitIndex, running.withReplica { $0.appliedIndex })
        invariants.recordCommit(member.position, upTo: committed, term: position.term)
        while commitTimes.count < invariants.committedCount { commitTimes.append(now) }
        invariants.checkNewConfigurations()
        checkWatchdog(of: member)
        guard applied > member.checkedIndex else { return }
        member.checkedIndex = applied
        if applied > committed { problem("\(member.name) applied an uncommitted entry") }
        compare(member, running.withReplica { $0.state.stateHash }, at: applied)
    }
}
