/// The state in which a fault leaves the cluster, from which follows the progress that Concord promises meanwhile.
package struct FaultConditions: Sendable {
    /// The members that do not run.
    package var down: Set<Int>
    /// The members that cannot be counted on, but may still lead.
    package var impaired: Set<Int>
    package var cuts: Set<LinkProxy.Route>
    /// The members that have no vote.
    package var observers: Set<Int> = []
    /// How long one write may take while there is a leader.
    var writeTime = Duration.seconds(1)
    /// How long a member may commit no write. The promise is ten election timeouts; four times that suit a busy machine.
    var patience = Duration.seconds(10)
    /// Whether the leader must stay in office.
    var keepsLeader = false

    package init(down: [Int] = [], impaired: [Int] = [], cuts: [LinkProxy.Route] = []) {
        self.down = Set(down)
        self.impaired = Set(impaired)
        self.cuts = Set(cuts)
    }

    /// Returns the members through which writes must commit: if some quorum is fully connected, those that are connected
    /// to every member that could lead. A member beyond a bridge is not among them, since it may not reach the leader.
    package func promisedMembers(of count: Int) -> [Int] {
        let running = (0..<count).filter { !down.contains($0) }
        let healthy = running.filter { !impaired.contains($0) }
        let quorum = (count - observers.count) / 2 + 1
        let voters = running.filter { !observers.contains($0) }
        func areConnected(_ one: Int, _ other: Int) -> Bool {
            !cuts.contains(.init(from: one, to: other)) && !cuts.contains(.init(from: other, to: one))
        }
        func hasClique(of size: Int, among members: [Int]) -> Bool {
            size == 0
                || members.contains { first in
                    hasClique(of: size - 1, among: members.filter { $0 > first && areConnected(first, $0) })
                }
        }
        guard hasClique(of: quorum, among: healthy.filter(voters.contains)) else { return [] }
        let possibleLeaders = voters.filter { leader in voters.count { areConnected(leader, $0) } >= quorum }
        return healthy.filter { member in possibleLeaders.allSatisfy { areConnected(member, $0) } }
    }

    /// The conditions under both faults at once.
    package func adding(_ other: FaultConditions) -> FaultConditions {
        var both = self
        both.down.formUnion(other.down)
        both.impaired.formUnion(other.impaired)
        both.cuts.formUnion(other.cuts)
        both.observers.formUnion(other.observers)
        both.writeTime += other.writeTime
        both.patience += other.patience
        both.keepsLeader = false
        return both
    }
}
