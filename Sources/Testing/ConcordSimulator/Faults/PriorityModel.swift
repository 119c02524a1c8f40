import ConcordModel
import ConcordState

/// The priorities that operators have asked for. The check of the lead's place reads them from the state, so it cannot
/// notice that the state has lost one.
struct PriorityModel {
    private var priorities: [UInt128: UInt8] = [:]
    /// The change that has begun, and has neither ended nor been cancelled.
    private var pending: ChangeMembersOperation?

    mutating func follow(_ command: Command, _ outcome: Outcome, _ membership: Membership) {
        guard case .applied = outcome.verdict, !outcome.replayed else { return }
        if case .changeMembers(let change) = command.operation { pending = change }
        if case .cancelMemberChange = command.operation { pending = nil }
        endChange(membership)
    }

    /// - Returns: what is wrong with the members after an entry.
    mutating func check(_ membership: Membership) -> String? {
        endChange(membership)
        for member in membership.members where member.priority != priorities[member.id] ?? 50 {
            return "\(member.name) has the priority \(member.priority), which nobody has asked for"
        }
        guard let change = pending else { return nil }
        let voting = membership.members.filter { $0.role != .observer }.map(\.id) + change.add.map(\.id)
        let staying = Set(voting + change.assignments.voters).subtracting(change.remove + change.assignments.observers)
        return staying.isEmpty ? "a change is under way that leaves no voter" : nil
    }

    private mutating func endChange(_ membership: Membership) {
        guard membership.change == nil, let ended = pending.take() else { return }
        for priority in ended.assignments.priorities { priorities[priority.member] = priority.value }
    }
}
