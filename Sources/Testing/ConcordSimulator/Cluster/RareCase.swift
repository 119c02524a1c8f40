import ConcordGateway
import ConcordRaft
import ConcordReference
import ConcordReplica

/// A situation in which a seed has once found a fault of the product or of a check. Most are too rare to demand of a
/// batch, as `Sometimes` does. Instead, `RegressionTests` has a seed for each, and fails if that no longer reaches it.
package enum RareCase: String, CaseIterable, Sendable {
    case readOnlyCluster = "a front end's write was refused because the states disagree"
    case voteSplitInBadWorld = "a vote was split while disks were slow"
    case splitAfterHungFirstWrite = "a vote was split after a candidate's first write had hung"
    case rivalGoneAfterHang = "a candidate whose disk had hung lost its rival"
    case delayedMessageAtHealing = "a slow link still carried a message when it was healed"
    case doctorBeyondLimit = "the doctor was asked on a connection beyond the limit"
    case clientsAtStrandedMember = "clients could use a former member that cannot learn of its removal"
    case reconnectWhileDisksAreFull = "a member with waiting writes reconnected to a leader with a full disk"
    case diskFreedDuringPause = "a full disk was freed while the leader was paused"
    case catchUpFromSlowDisk = "a healed member had to catch up from a leader with a slow disk"
    case leaderWithSlowClock = "a leader was left outside the quorum with a slow clock"
    case equalWrites = "a logged write could have come from several requests"
    case leaderOfOtherCluster = "a member heard the leader of another cluster that had connected before it formed"
    case stopOutOfTime = "a stopping member still owed an answer at its time limit"
}

extension ClusterSimulation {
    /// A write that takes longer has hung, since a disk that is merely slow takes a third of this.
    private static let hangMilliseconds: UInt64 = 1000

    func noteCandidate(_ member: SimulatedMember, in term: UInt64) {
        candidates = candidates.term == term ? (term, candidates.members + [member]) : (term, [member])
        guard candidates.members.count > 1 else { return }
        if plan.world?.syncMicroseconds.upperBound ?? 0 > 100_000 { coverage.met(.voteSplitInBadWorld) }
        if candidates.members.contains(where: { $0.firstWriteMilliseconds ?? 0 > Self.hangMilliseconds }) {
            coverage.met(.splitAfterHungFirstWrite)
        }
    }

    /// Call it when a member has crashed, or is left outside the healed quorum.
    func noteGone(_ rival: SimulatedMember) {
        guard candidates.term == highestTerm.rawValue, candidates.members.contains(where: { $0 === rival }),
            !members.contains(where: \.isLeader),
            candidates.members.contains(where: { $0 !== rival && $0.slowestWriteMilliseconds > Self.hangMilliseconds })
        else { return }
        coverage.met(.rivalGoneAfterHang)
    }

    func noteReconnect(of member: SimulatedMember, to other: SimulatedMember) {
        guard other.isOutOfSpace, other.isLeader, member.running?.withReplica({ $0.pendingWriteBytes > 0 }) == true
        else { return }
        coverage.met(.reconnectWhileDisksAreFull)
    }

    /// Call it before the member's turn ends.
    func noteStopping(_ member: SimulatedMember) {
        guard member.running?.shutdown.isOverdue(now: member.turnMilliseconds) == true else { return }
        let links = wire.links.filter { $0.member === member && $0.owedRequest != nil }
        if links.contains(where: { $0.owedRequest == $0.seat.client.awaitedRequest(on: $0) }) {
            coverage.met(.stopOutOfTime)
        }
    }

    func noteRareEnd() {
        if api?.history.calls.contains(where: \.asksDoctorBeyondLimit) == true { coverage.met(.doctorBeyondLimit) }
    }
}
