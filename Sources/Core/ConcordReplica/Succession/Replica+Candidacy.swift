import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// The voters tell each other how well they could lead.

extension Replica {
    private var otherVoters: [MemberID] { peers.members.filter { $0.role.votes && $0.id != record.id }.map(\.id) }

    var ownCandidacy: Candidacy? {
        guard let raft else { return nil }
        func roundTrip(_ member: MemberID) -> UInt64? {
            member == record.id ? 0 : succession.candidates.roundTrip(to: member, now: now)
        }
        let roundTrips = otherVoters.compactMap(roundTrip).sorted()
        let quorum = roundTrips.first { time in raft.configuration.hasQuorum { roundTrip($0) ?? .max <= time } }
        let diskAnswers =
            healthReports[record.id]?.report.checkedMilliseconds ?? 0 < ReplicaLimits.vitalsValidMilliseconds
        let isWell = diskAnswers && !space.isFull && !isStateDiverged && !readsFail && !polls.endsWaits
        return Candidacy(
            isAble: isWell && quorum != nil && raft.canCampaign, isStopping: polls.endsWaits,
            reachedCount: UInt8(roundTrips.count),
            quorumMilliseconds: UInt32(clamping: quorum ?? 0),
            starvedMilliseconds: UInt32(clamping: raft.starvedMilliseconds))
    }

    mutating func sendCandidacy() {
        succession.own = ownCandidacy
        for member in otherVoters { sendCandidacy(to: member) }
    }

    mutating func sendCandidacy(to member: MemberID) {
        guard let own = succession.own, !isObserver else { return }
        send(.candidacy(own, sentAt: now), to: member)
    }

    /// Tells of a change at once, because in a rolling restart the leader stops as soon as this member is ready.
    @inline(never) mutating func renewCandidacy() {
        guard vitals[record.id] != nil, let own = ownCandidacy,
            own.isAble != succession.own?.isAble || own.reachedCount != succession.own?.reachedCount
        else { return }
        sendCandidacy()
    }

    mutating func receive(_ candidacy: Candidacy, sentAt: UInt64, from sender: MemberID) {
        guard peers.isMember(sender) else { return }
        send(.candidacyEcho(sentAt: sentAt), to: sender)
        succession.candidates.record(
            candidacy, of: sender, isFit: candidacy.isAble && !limps(sender, candidacy), now: now)
    }

    mutating func receiveEcho(of sentAt: UInt64, from sender: MemberID) {
        guard peers.isMember(sender) else { return }
        succession.candidates.recordEcho(of: sentAt, from: sender, now: now)
        renewCandidacy()
    }

    /// Whether a member stalls or syncs much worse than this one. If all machines are slow, none of them limps.
    private func limps(_ member: MemberID, _ candidacy: Candidacy) -> Bool {
        func sync(_ member: MemberID) -> UInt64 { vitals[member]?.vitals.syncMicroseconds ?? 0 }
        return candidacy.starvedMilliseconds > 2 * (raft?.starvedMilliseconds ?? 0)
            || sync(member) >= max(ReplicaLimits.slowSyncMicroseconds, 4 * sync(record.id))
    }
}
