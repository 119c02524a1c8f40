import ConcordBytes
import ConcordRaft
import ConcordStorage

/// Lets a leader notice a member that stays behind without getting any further.
struct StallWatch: Sendable {
    private struct Member: Sendable {
        var position: UInt64
        var since: UInt64
        var reportAt: UInt64
    }

    private var behind: [MemberID: Member] = [:]
    private(set) var nextCheck: UInt64 = 0

    /// How long a member has been behind without progress; 0 if it is not behind.
    func milliseconds(of id: MemberID, now: UInt64) -> UInt64 { behind[id].map { now - min(now, $0.since) } ?? 0 }

    /// - Parameter positions: for each member that is behind, a number that changes when it makes progress.
    /// - Returns: the members to report now, and for how many milliseconds each has stood still.
    mutating func check(_ positions: [(id: MemberID, position: UInt64)], now: UInt64) -> [(MemberID, UInt64)] {
        nextCheck = now + ReplicaLimits.resendMilliseconds
        let before = exchange(&behind, with: [:])
        return positions.compactMap { id, position in
            var member = Member(position: position, since: now, reportAt: now + ReplicaLimits.stalledMilliseconds)
            if let known = before[id], known.position == position { member = known }
            defer { behind[id] = member }
            guard now >= member.reportAt else { return nil }
            member.reportAt = now + ReplicaLimits.stalledRepeatMilliseconds
            return (id, now - member.since)
        }
    }
}

extension Replica {
    mutating func reportStalledMembers() {
        let last = raftPosition.lastIndex
        let behind = (raft?.progress(now: now) ?? []).filter { $0.id != record.id && $0.matchIndex < last }
        let positions = behind.map { ($0.id, $0.matchIndex.rawValue + snapshotTransfers.acknowledgedBytes(of: $0.id)) }
        for (id, milliseconds) in stalls.check(positions, now: now) {
            guard let progress = behind.first(where: { $0.id == id }) else { continue }
            effects.notices.append(.memberStalled(progress, milliseconds: milliseconds))
        }
    }
}
