import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

/// Tracks how long this member has been without a leader.
struct Outage: Sendable {
    /// When the outage began; `nil` while there is a leader.
    private(set) var since: UInt64?
    /// Whether the addresses in the startup member list are being dialled too.
    private(set) var looksForMembers = false
    /// When to next report moved members to the leader.
    private(set) var nextReport: UInt64 = 0

    init(since: UInt64) {
        self.since = since
    }

    mutating func follow(_ raftStatus: RaftStatus, now: UInt64) {
        since = raftStatus.leader == nil ? since ?? now : nil
    }

    mutating func lookForMembers(_ looks: Bool) {
        precondition(!looks || since != nil, "a member with a leader needs no other addresses")
        looksForMembers = looks
    }

    mutating func reported(now: UInt64) { nextReport = now + ReplicaLimits.resendMilliseconds }

    /// Returns whether the outage has lasted at least `milliseconds`.
    func isLong(now: UInt64, milliseconds: UInt64) -> Bool {
        since.map { now >= $0 + milliseconds } ?? false
    }
}

// If all members restart at new addresses, the stored addresses are useless. Members then fall back on the startup
// member list for addresses, and the handshake verifies each peer's identity.

extension Replica {
    var otherListedMembers: [ListedMember] { start.listed.filter { $0.name != record.name } }

    var isLongOutage: Bool { outage.isLong(now: now, milliseconds: outageMilliseconds) }

    /// The listed addresses of members that have not completed a handshake since this member started.
    var addressesOfMovedMembers: [String] {
        guard outage.looksForMembers else { return [] }
        let met = Set(peers.met.map(\.name))
        return otherListedMembers.filter { !met.contains($0.name) }.map(\.peerAddress)
    }

    mutating func lookForMovedMembers() {
        guard raft != nil, !start.listed.isEmpty, outage.looksForMembers != isLongOutage else { return }
        outage.lookForMembers(isLongOutage)
        effects.targets = targets
    }

    /// Reports members' new addresses to the leader. A member that restarts at a new address dials only the peers it
    /// knows. If the leader is not one of them, neither would find the other without this report.
    mutating func reportMovedMembers() {
        guard now >= outage.nextReport, let leader = raftStatus.leader, leader != record.id else { return }
        outage.reported(now: now)
        for member in state.members.members where member.id != leader.rawValue {
            guard let peer = peers[MemberID(member.id)], peer.boot > member.info?.boot ?? 0,
                peer.peerAddress != member.address
            else { continue }
            send(.memberMet(MemberInfoOperation(member: member.id, info: MemberInfo(peer))), to: leader)
        }
    }

    /// Handles a follower's report that a member has a new address.
    mutating func receive(met reported: MemberInfoOperation) {
        let info = reported.info
        guard raftStatus.role == .leader, let member = state.members.members.first(where: { $0.id == reported.member }),
            info.boot > member.info?.boot ?? 0
        else { return }
        recordContact(
            of: PeerIdentity(
                id: MemberID(member.id), name: member.name, boot: info.boot, peerAddress: info.peerAddress,
                clientURL: info.clientURL, featureLevel: info.featureLevel, build: info.build,
                clusterID: record.clusterID))
    }
}
