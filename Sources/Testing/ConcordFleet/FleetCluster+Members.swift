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

    var positions: [Int] { scripted.members.map { Self.position(ofName: $0.name) } }

    func backUp(at member: ScriptedMember? = nil) -> Backup {
        let replica = (member ?? newest).replica
        let (state, index) = (replica.state, replica.appliedIndex)
        return Backup(
            state: state, position: LogPosition(index: index, term: Term(state.epoch.rawValue), clock: state.clock))
    }

    /// Loses all members, and restores the backup at the address of one of them.
    func restore(_ backup: Backup, at old: ScriptedMember) throws {
        let member = makeMember(old.name, like: old)
        let restore = ClusterRestore(
            member: member.id, name: member.name, peerAddress: member.address, takesOver: false,
            wallMilliseconds: BackupLimits.wallClock.lowerBound + now)
        _ = try restore.make(
            backup.state, of: ClusterID(1), at: backup.position, on: member.disk, segmentBytes: Self.segmentBytes)
        try openRestored(member)
        let afterTurn = scripted.afterTurn
        scripted = ScriptedCluster(now: now)
        scripted.afterTurn = afterTurn
        scripted.add(member)
        serve(member)
    }

    func openRestored(_ member: ScriptedMember, ancestors: AncestralAddresses = AncestralAddresses()) throws {
        let directory = try DataDirectory.open(
            member.disk, newMember: member.id, name: member.name, segmentBytes: Self.segmentBytes)
        member.log.hardState = directory.recovered.hardState
        try member.restart(now: now) {
            $0.record = directory.member.record
            $0.joins = false
            $0.ancestors = ancestors
        }
    }

    /// Adds two voters at addresses that no member has had.
    func addMembers() throws {
        let first = max(positions.max() ?? 0, highestPosition) + 1
        highestPosition = first + 1
        let joiners = [first, first + 1].map {
            makeMember(String(Unicode.Scalar(UInt8(0x61 + $0))), like: scripted.members[0])
        }
        let additions = joiners.map { MemberAddition(id: $0.id.rawValue, name: $0.name, peerAddress: $0.address) }
        try perform(.changeMembers(ChangeMembersOperation(add: additions)))
        for joiner in joiners {
            scripted.add(joiner)
            serve(joiner)
            scripted.connect(joiner)
        }
        for _ in 0..<100 {
            let members = scripted.members[0].replica.state.members
            if members.change == nil, members.members.allSatisfy({ $0.info != nil }) { return }
            try pass(100)
        }
        throw Violation("the new members do not become voters")
    }

    func makeMember(_ name: String, like other: ScriptedMember) -> ScriptedMember {
        var start = ReplicaStart(
            inMemory: name, id: MemberID(UInt128(random.next())), listed: [], seed: random.next(), now: now)
        start.raft = other.start.raft
        start.stateChecks = other.start.stateChecks
        return ScriptedMember(start, environment: other.gateway.environment)
    }
}
