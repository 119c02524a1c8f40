import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

// Changes roles and priorities, and checks that the lead ends up where they say, and stays there.

struct LeadWatch {
    /// When the lead must be in its place. A leader that says why it waits moves this.
    var dueAt: UInt64 = 0
    /// The term in which it was first seen there, the latest change then, and the seconds since.
    var rest: (term: Term, change: UInt64, seconds: Int)?

    /// This outlasts the time after which a leader would hand over again.
    var isSettled: Bool { rest?.seconds ?? 0 >= 5 }
}

extension ClusterSimulation {
    /// The stalls of the faults fade within this, and a member then has to be fit for some seconds.
    private static let placingMicroseconds: UInt64 = 20_000_000

    func withAssignments(
        _ drawn: ChangeMembersOperation, of state: Membership, _ random: inout SeededRandom
    ) -> ChangeMembersOperation {
        guard plan.hasSites else { return drawn }
        var change =
            random.chance(percent: 30)
            ? drawn : ChangeMembersOperation(add: random.chance(percent: 40) ? drawn.add : [])
        let observers = state.members.filter { $0.role == .observer }.map(\.id)
        change.remove += observers.filter { _ in random.chance(percent: 8) }
        let added = change.add.map(\.id)
        let demotesAll = random.chance(percent: 4)
        for id in state.members.map(\.id) + added where !change.remove.contains(id) {
            if demotesAll || random.chance(percent: added.contains(id) ? 60 : 12) {
                change.assignments.observers.append(id)
            } else if random.chance(percent: observers.contains(id) ? 35 : 5) {
                change.assignments.voters.append(id)
            }
            if random.chance(percent: 40) {
                change.assignments.priorities.append(.init(of: id, random.draw(from: [0, 50, 80, 100])))
            }
        }
        return change
    }

    func checkPreference(of leader: SimulatedMember, for other: MemberID, in milliseconds: UInt64) {
        let name = members.first { $0.knownID == other }?.name ?? "a stranger"
        traceEvent("\(leader.name) prefers \(name), and waits for \(milliseconds) ms")
        if milliseconds > 300_000 { problem("\(leader.name) passes over \(name) for more than five minutes") }
        if milliseconds > 0 {
            coverage.reached(.leadWithheld)
        } else if healing == nil {
            coverage.reached(.leadMovedUnderFaults)
            var random = SeededRandom(seed: faultRandom.next())
            maybeDisruptChange(&random)
        }
        guard milliseconds > 0 else { return }
        leadWatch.dueAt = max(leadWatch.dueAt, now + milliseconds * 1010 + Self.placingMicroseconds)
    }

    func checkPlaceOfLead() {
        guard let mustServeSince, let quorum = healing?.quorum, let leader = leaderOfQuorum,
            let (term, state) = leader.running?.withReplica({ ($0.raftTerm, $0.state.members) })
        else { return }
        if let rest = leadWatch.rest, rest.change == state.lastNumber, state.change == nil {
            if term != rest.term { problem("the lead was in its place, and has moved on to \(leader.name)") }
            leadWatch.rest?.seconds += 1
            return
        }
        let healed = quorum.compactMap { members[$0].id?.rawValue }
        let voters = state.members.filter { $0.role == .voter && healed.contains($0.id) }
        if voters.first(where: { $0.id == leader.id?.rawValue })?.priority == voters.map(\.priority).max() {
            // A change that is under way may yet bring other priorities.
            leadWatch.rest = (term, state.change == nil ? state.lastNumber : .max, (leadWatch.rest?.seconds ?? 0) + 1)
        } else if now > max(leadWatch.dueAt, mustServeSince + Self.placingMicroseconds) {
            problem("\(leader.name) still leads, although a healthy voter has a higher priority")
        } else {
            leadWatch.rest = nil
        }
    }
}
