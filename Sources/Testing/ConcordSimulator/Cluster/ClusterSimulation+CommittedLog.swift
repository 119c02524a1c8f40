import ConcordModel
import ConcordRaft
import ConcordState

/// A committed command and its outcome.
struct CommittedCommand {
    var index: LogIndex
    var term: Term
    var command: Command
    var outcome: Outcome
    /// The leases whose expiry by this command takes a revision, in order. Each model checks its own, and skips the
    /// revisions of the others.
    var expired: [LeaseID]
}

extension Outcome {
    var refusalCode: RefusalCode? { if case .refused(let refusal) = verdict { refusal.code } else { nil } }
}

extension StateMachine {
    fileprivate func leases(expiredBy command: Command) -> [LeaseID] {
        guard case .lease(.expire(let leases)) = command.operation else { return [] }
        return leases.sorted { $0.rawValue < $1.rawValue }.filter { lease in
            var (copy, single) = (self, command)
            single.operation = .lease(.expire([lease]))
            return !lease.isHidden && copy.apply(single).revision > revision
        }
    }
}

extension ClusterSimulation {
    func committedAt(_ index: LogIndex) -> UInt64 { commitTimes.dropFirst(Int(index.rawValue) - 1).first ?? now }

    /// Replays the committed log on a fresh state machine.
    /// - Parameter visit: called with each command and the resulting state.
    func forEachCommittedCommand(_ visit: (CommittedCommand, StateMachine) -> Void) {
        var state = StateMachine()
        if let initial = invariants.configurations.initial { state.configure(initial.members.map(\.clusterMember)) }
        for entry in invariants.committedEntries {
            state.beginEntry(epoch: Epoch(entry.term.rawValue), clock: entry.clock)
            if entry.kind == .configuration, let configuration = Configuration(payload: entry.payload) {
                state.configure(configuration.members.map(\.clusterMember))
            }
            guard entry.kind == .commands, let commands = try? CommandBatch.decode(entry.payload) else { continue }
            for command in commands {
                let expired = state.leases(expiredBy: command)
                let outcome = state.apply(command)
                visit(
                    CommittedCommand(
                        index: entry.index, term: entry.term, command: command, outcome: outcome, expired: expired),
                    state)
            }
        }
    }

    /// The committed log in readable form, one command per line.
    package var committedLog: [String] {
        var lines: [String] = []
        forEachCommittedCommand { agreed, _ in
            lines.append(
                "\(agreed.index.rawValue) of term \(agreed.term.rawValue), revision \(agreed.outcome.revision.rawValue): "
                    + "\(agreed.command) → \(agreed.outcome)")
        }
        return lines
    }
}
