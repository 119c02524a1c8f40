import ConcordBackup
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage

// A member's name is one letter, and its position in the alphabet stands for its address.

extension FleetCluster {
    struct Backup {
        let state: StateMachine
        let position: LogPosition
    }

    /// The log is kept elsewhere, and filling a segment of the usual size would take most of a run.
    static let segmentBytes = 64 << 10

    static func position(ofName name: some StringProtocol) -> Int { Int(name.utf8.first ?? 0) - 0x61 }

    static func name(at position: Int) -> String { String(Unicode.Scalar(UInt8(0x61 + position))) }

    var positions: [Int] { scripted.members.map { Self.position(ofName: $0.name) } }

    func backUp(at member: ScriptedMember? = nil) -> Backup {
        let replica = (member ?? newest).replica
        let (state, index) = (replica.state, replica.appliedIndex)
        return Backup(
            state: state, position: LogPosition(index: index, term: Term(state.epoch.rawValue), clock: state.clock))
    }

    /// Loses all members, and restores the backup at the address of one of them.
    /// - Parameter source: the backup's cluster, if the new one takes over from it.
    func restore(_ backup: Backup, at old: ScriptedMember, succeeding source: ClusterID? = nil) throws {
        let member = makeMember(old.name, like: old)
        let restore = ClusterRestore(
            member: member.id, name: member.name, peerAddress: member.address, takesOver: source != nil,
            wallMilliseconds: max(wallMilliseconds, BackupLimits.wallClock.lowerBound + now))
        _ = try restore.make(
            backup.state, of: source ?? ClusterID(1), at: backup.position, on: member.disk,
            segmentBytes: Self.segmentBytes)
        try openRestored(member)
        let afterTurn = scripted.afterTurn
        scripted = ScriptedCluster(now: scripted.now)
        scripted.afterTurn = afterTurn
        scripted.add(member)
        serve(member)
    }

    func openRestored(_ member: ScriptedMember, ancestors: AncestralAddresses = AncestralAddresses()) throws {
        let directory = try DataDirectory.open(
            member.disk, newMember: member.id, name: member.name, segmentBytes: Self.segmentBytes)
        member.log.hardState = directory.recovered.hardState
        try member.restart(now: scripted.now) {
            $0.record = directory.member.record
            $0.joins = false
            $0.ancestors = ancestors
        }
    }

    /// Adds voters at addresses that no member has had.
    func addMembers(count: Int = 2) throws {
        let first = max(positions.max() ?? 0, highestPosition) + 1
        highestPosition = first + count - 1
        let joiners = (first...highestPosition).map { makeMember(Self.name(at: $0), like: scripted.members[0]) }
        let additions = joiners.map { MemberAddition(id: $0.id.rawValue, name: $0.name, peerAddress: $0.address) }
        try perform(.changeMembers(ChangeMembersOperation(add: additions)))
        for joiner in joiners {
            scripted.add(joiner)
            serve(joiner)
            scripted.connect(joiner)
        }
        try awaitChange(at: scripted.members[0])
    }

    /// Removes members, and turns their machines off.
    func removeMembers(_ old: [ScriptedMember]) throws {
        try perform(.changeMembers(ChangeMembersOperation(remove: old.map(\.id.rawValue))))
        let remaining = scripted.members.filter { member in !old.contains { $0 === member } }
        for member in remaining {
            try awaitChange(at: member) { !$0.contains { listed in old.contains { $0.name == listed } } }
        }
        for member in old { scripted.remove(member) }
    }

    private func awaitChange(at member: ScriptedMember, toNames isWanted: ([String]) -> Bool = { _ in true }) throws {
        for _ in 0..<100 {
            let members = member.replica.state.members
            if members.change == nil, members.members.allSatisfy({ $0.info != nil }),
                isWanted(members.members.map(\.name))
            {
                return
            }
            try pass(100)
        }
        throw Violation("the change of members does not end")
    }

    func makeMember(_ name: String, like other: ScriptedMember) -> ScriptedMember {
        var start = ReplicaStart(
            inMemory: name, id: MemberID(UInt128(random.next())), listed: [], seed: random.next(), now: scripted.now)
        start.raft = other.start.raft
        start.stateChecks = other.start.stateChecks
        let member = ScriptedMember(start, environment: other.gateway.environment)
        member.interference.wallOffset = other.interference.wallOffset
        return member
    }
}
