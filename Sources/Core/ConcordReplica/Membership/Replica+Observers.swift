import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// The cluster waits for no observer, so an observer has to find out by itself that it cannot follow
// (docs/internals/decisions/0071).

extension Replica {
    /// A joining member learns its role from the log or the snapshot, and goes by its flag until then.
    package var isObserver: Bool {
        peers.members.first { $0.id == record.id }.map { $0.role == .observer } ?? start.joinsAsObserver
    }

    /// Whether the log, the pace of writes and the feature level wait for a member. They do once it is to get a vote.
    func waitsFor(_ member: MemberID) -> Bool {
        !peers.members.contains { $0.id == member && $0.role == .observer }
            || state.members.change?.assignments.voters.contains(member.rawValue) == true
    }

    /// An observer was heard before the change began, so only its acknowledgement of that shows that it still runs.
    func mayPromote(_ member: MemberID) -> Bool {
        guard raft?.configuration.member(member)?.role == .observer else { return true }
        let match = liveMembers.first { $0.id == member }?.matchIndex ?? .zero
        return proposals.membershipCommand.isSettled(in: raftStatus.term, applied: match) && !lacksRoomToVote(member)
    }

    /// Whether the limits, which follow the voters, would refuse writes if this member were one.
    func lacksRoomToVote(_ member: MemberID) -> Bool {
        guard let machine = vitals[member]?.vitals else { return false }
        let needed = Room.bytes(holding: state.stateBytes, nodes: state.nodesCount)
        let logged = min(state.room.memoryBytes, state.room.diskBytes)
        return machine.flags.contains(.isDiskFull)
            || min(machine.memoryRoom, machine.diskRoom) < min(needed, logged / 8 * 7)
    }

    /// Stops an observer before the kernel does. Without a leader its data does not grow, and may be the last copy.
    mutating func haltIfObserverIsTooSmall(_ own: Vitals) {
        guard isObserver, raftStatus.leader != nil, !isHalting else { return }
        let bytes = max(state.weight + state.historyBytes, incoming?.identity.bytes ?? 0)
        guard bytes > own.observerRoom else { return }
        effects.halt = .observerTooSmall(neededBytes: Vitals.memory(forRoom: bytes))
        endAllRequests()
    }
}
