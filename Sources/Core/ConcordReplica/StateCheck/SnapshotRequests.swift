import ConcordRaft

/// The snapshots that diverged members have asked the leader for.
struct SnapshotRequests: Sendable {
    private var requests: [MemberID: (index: LogIndex, until: UInt64)] = [:]

    var isEmpty: Bool { requests.isEmpty }

    /// The lowest index that the member's snapshot may have.
    subscript(member: MemberID) -> LogIndex? { requests[member]?.index }

    func members(where isWanted: (LogIndex) -> Bool) -> [MemberID] {
        requests.filter { isWanted($1.index) }.keys.sorted()
    }

    mutating func add(from index: LogIndex, of member: MemberID, until: UInt64) { requests[member] = (index, until) }
    mutating func remove(of member: MemberID) { requests[member] = nil }
    mutating func remove(dueBy time: UInt64) { requests = requests.filter { $1.until > time } }
}
