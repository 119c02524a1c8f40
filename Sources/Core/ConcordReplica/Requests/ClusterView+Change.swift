import ConcordModel
import ConcordRaft

extension ClusterView {
    /// A human-readable description of what the pending membership change is waiting for; empty if there is none.
    package var changeWaitsFor: String {
        guard let change else { return "" }
        if members.contains(where: { $0.role == .incoming || $0.role == .outgoing }) {
            return "majorities of both the old and the new members to commit it"
        }
        if change.isCancelled { return "the added learners to be removed" }
        if !lackingRoom.isEmpty {
            return "\(lackingRoom.joined(separator: ", ")) to have enough memory and disk for a voter"
        }
        let late = change.newVoters.compactMap { id in
            let member = members.first { $0.id.rawValue == id }
            return member?.lag == 0 ? nil : change.add.first { $0.id == id }?.name ?? member?.name
        }
        if !late.isEmpty { return "\(late.joined(separator: ", ")) to catch up" }
        return "a majority of the resulting members to be reachable and not diverged"
    }
}
