import ConcordRaft

/// History variables: facts that must stay true even after the members forget them. They are part of the state, so the
/// invariants do not depend on the path by which a state was first reached.
struct ExplorerHistory: Hashable {
    /// The interned ID of the longest log prefix that any member has committed.
    var committed: UInt32
    /// For each committed entry, the term of the member that committed it first.
    var committedIn: [UInt64] = []
    /// The 1-based number of each term's leader, or 0 if there was none.
    var leaders: [UInt8]
    /// Indexed by barrier number.
    var barriers: [Barrier] = []

    struct Barrier: Hashable {
        var asker: Int
        /// The commit index when the barrier was requested, or `nil` once the barrier has ended.
        var committed: Int?
    }
}

/// Converts between 0-based barrier numbers and 1-based barrier IDs.
enum BarrierID {
    static func of(_ number: Int) -> UInt32 { UInt32(number + 1) }
    static func number(_ id: UInt64) -> Int { Int(id) - 1 }
}

extension ExplorerHistory {
    /// Records the result of a step by `member`.
    /// - Returns: the violated invariant, if any.
    mutating func take(
        _ result: ExplorerInterner.Result, by member: Int, term: UInt64, _ interner: inout ExplorerInterner
    ) -> String? {
        if !result.committed.isEmpty {
            var log = interner.logs[Int(committed)]
            for entry in result.committed {
                let position = Int(entry.index.rawValue) - 1
                if position == log.count {
                    log.append(entry)
                    committedIn.append(term)
                } else if position > log.count || log[position] != entry {
                    return "state machine safety: member \(member + 1) committed another entry at index "
                        + "\(entry.index.rawValue) than was committed before"
                }
            }
            committed = interner.add(log: log)
        }
        if let won = result.wonTerm.map(Int.init) {
            if leaders[won] != 0, Int(leaders[won]) != member + 1 {
                return "election safety: members \(leaders[won]) and \(member + 1) both lead term \(won)"
            }
            leaders[won] = UInt8(member + 1)
        }
        for barrier in result.lost { barriers[BarrierID.number(barrier)].committed = nil }
        for barrier in result.ready {
            guard let known = barriers[BarrierID.number(barrier.id)].committed else {
                return "read barrier \(barrier.id) ended twice"
            }
            if barrier.index.rawValue < UInt64(known) {
                return "read barrier \(barrier.id) is ready at index \(barrier.index.rawValue), but \(known) was "
                    + "committed when it was asked"
            }
            barriers[BarrierID.number(barrier.id)].committed = nil
        }
        return nil
    }

    /// Ends the barriers of a crashed member, which will never receive their results.
    mutating func forgetBarriers(of member: Int) {
        for number in barriers.indices where barriers[number].asker == member { barriers[number].committed = nil }
    }
}

extension Explorer {
    /// Returns the invariant that a new state violates, if any. Only `member` has changed since the last check.
    mutating func brokenRule(in state: ExplorerState, changed member: Int) -> String? {
        let changed = interner.members[Int(state[member])]
        for other in 0..<3 {
            let raftStatus = interner.members[Int(state[other])]
            for log in [changed.log, changed.durableLog] {
                for otherLog in [raftStatus.log, raftStatus.durableLog] where !interner.logsMatch(log, otherLog) {
                    return "log matching: members \(member + 1) and \(other + 1) hold different logs up to an entry "
                        + "of one term"
                }
            }
        }
        return brokenCommitRule(state) ?? brokenExtraRule(state)
    }

    private func brokenExtraRule(_ state: ExplorerState) -> String? {
        guard let extraRule else { return nil }
        return extraRule((0..<3).map { interner.values[Int(state[$0])].raft.raftStatus })
    }

    /// Checks that committed entries are durable on a quorum and present on every later leader (leader completeness).
    private func brokenCommitRule(_ state: ExplorerState) -> String? {
        let history = histories[Int(state.history)]
        let count = history.committedIn.count
        guard count > 0 else { return nil }
        var holding = 0
        for member in 0..<3 {
            let one = interner.members[Int(state[member])]
            if interner.agree(one.durableLog, history.committed, count: count) { holding += 1 }
            guard one.role == .leader else { continue }
            let mustHold = history.committedIn.prefix { $0 < one.term }.count
            if !interner.agree(one.log, history.committed, count: mustHold) {
                return "leader completeness: member \(member + 1) leads term \(one.term) without what was committed"
            }
        }
        return holding >= 2 ? nil : "a committed entry is not on the disks of a quorum"
    }

    /// Checks that the entries a member acknowledges match the log of that term's leader.
    func brokenRule(in sent: [UInt32], by member: Int, in state: ExplorerState) -> String? {
        for number in sent {
            let message = interner.messages[Int(number)]
            guard case .appendResponse(let response) = message.body, case .matched(let index) = response.result
            else { continue }
            let sender = interner.members[Int(state[member])]
            let leader = interner.members[Int(state[Int(message.to.rawValue) - 1])]
            guard leader.role == .leader, leader.term == message.term.rawValue, sender.durableTerm == leader.term
            else { continue }
            if !interner.agree(sender.durableLog, leader.log, count: Int(index.rawValue)) {
                return "member \(member + 1) acknowledged index \(index.rawValue) of a log that is not its leader's"
            }
        }
        return nil
    }
}
