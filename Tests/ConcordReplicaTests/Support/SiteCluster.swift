import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import Testing

/// Members that measure their machines once a second, as servers do, at sites that are some way apart.
final class SiteCluster: ServedCluster {
    /// Each member's place on a line, in milliseconds one way.
    var places: [Int]
    var loses: (_ from: Int, _ to: Int, PeerMessage) -> Bool = { _, _, _ in false }
    private var travelling: [(until: UInt64, sent: ScriptedCluster.Sent)] = []

    /// The first member leads.
    init(places: [Int]) {
        self.places = places
        super.init(count: places.count) { _ in }
        scripted.send(.transferLeadership(to: members[0].name), to: members[0])
        settle()
        scripted.filter = { [unowned self] sent in
            let (from, to) = (Int(sent.from.id.rawValue) - 1, Int(sent.to.id.rawValue) - 1)
            guard !loses(from, to, sent.message) else { return false }
            let distance = UInt64(abs(self.places[from] - self.places[to]))
            if distance > 0 { travelling.append((sent.at + distance, sent)) }
            return distance == 0
        }
        run(2000)
    }

    var term: UInt64 { members[leader].status.termNumber }
    var roles: [ClusterMember.Role] { state.members.members.map(\.role) }

    func run(_ milliseconds: UInt64) {
        for _ in 0..<milliseconds / 10 {
            for (until, sent) in travelling where until <= scripted.now {
                sent.to.receive(sent.message, from: sent.from)
            }
            travelling.removeAll { $0.until <= scripted.now }
            if scripted.now.isMultiple(of: 1000) {
                for member in members { member.inputs.append(.measured(Vitals())) }
            }
            check { try scripted.pass(10) }
        }
        let leaders = members.indices.filter { members[$0].replica.isLeader }
        leader = leaders.max { members[$0].status.termNumber < members[$1].status.termNumber } ?? leader
    }

    func assign(voters: [Int] = [], observers: [Int] = [], priorities: [UInt8] = []) {
        let ids = members.map(\.id.rawValue)
        let assignments = MemberAssignments(
            voters: voters.map { ids[$0] }, observers: observers.map { ids[$0] },
            priorities: zip(ids, priorities).map { .init(of: $0, $1) })
        apply(.changeMembers(ChangeMembersOperation(assignments: assignments)))
        run(500)
    }

    func cutOff(_ positions: [Int], for milliseconds: UInt64) {
        unreachable = positions
        run(milliseconds)
        unreachable = []
    }

    func restart(_ position: Int) {
        check { try members[position].restart(now: scripted.now) }
        scripted.connect(members[position])
    }

    @discardableResult func put(_ key: String = "/a", bytes: Int = 1, at member: Int = 0) -> ScriptedCluster.Call {
        let put = PutOperation(key: Key(text: key), value: Array(repeating: 1, count: bytes))
        defer { run(10) }
        return scripted.send(.write(.put(put), .none), to: members[member])
    }
}
