import ConcordRaft

/// Checks that the cluster clock does not jump: a leader begins no later than where the leader of the entry before would
/// be by now.
struct LeaderClocks {
    private var starts: [Term: (member: Int, clock: UInt64, milliseconds: UInt64)] = [:]

    /// - Parameter previous: the term of the entry before.
    /// - Returns: the milliseconds by which the entry is ahead, if it is the first of its term.
    mutating func lead(
        of entry: Entry, after previous: Term, by member: SimulatedMember, reading: (Int) -> UInt64
    ) -> UInt64? {
        guard starts[entry.term] == nil else { return nil }
        starts[entry.term] = (member.position, entry.clock, member.turnMilliseconds)
        guard let start = starts[previous] else { return nil }
        let reached = start.clock + reading(start.member) - start.milliseconds
        return entry.clock > reached ? entry.clock - reached : nil
    }
}

extension ClusterSimulation {
    func checkClusterClock(in writes: [LogWrite], of member: SimulatedMember) {
        for entry in writes.lazy.flatMap(\.entries) where entry.kind == .noop {
            let lead = leaderClocks.lead(of: entry, after: invariants.term(before: entry), by: member) {
                members[$0].clock.milliseconds(now)
            }
            if let lead { problem("the cluster clock jumps by \(lead) ms at entry \(entry.index.rawValue)") }
        }
    }
}
