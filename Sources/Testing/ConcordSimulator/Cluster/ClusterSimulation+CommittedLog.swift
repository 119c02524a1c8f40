import ConcordChecker
import ConcordModel
import ConcordRaft
import ConcordState

/// A committed command and its outcome.
struct CommittedCommand {
    var index: LogIndex
    var term: Term
    var command: Command
    var outcome: Outcome
}

extension ClusterSimulation {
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
                let outcome = state.apply(command)
                visit(
                    CommittedCommand(index: entry.index, term: entry.term, command: command, outcome: outcome), state)
            }
        }
    }

    /// Returns the committed changes to the clients' tree, and the model of leases and locks built from the log. The
    /// changes let the checker decide which operations with an unknown outcome took effect.
    func replayCommitted() -> ([CommittedOperation], CoordinationModel) {
        var newest = Revision.zero
        var operations: [CommittedOperation] = []
        var model = CoordinationModel()
        var nodesCount: UInt64 = 0
        forEachCommittedCommand { agreed, state in
            model.apply(agreed, state)
            if state.nodesCount > max(nodesCount, state.setting(.stateNodesMax)) {
                problem("entry \(agreed.index.rawValue) grows the state to \(state.nodesCount) nodes, beyond its limit")
            }
            nodesCount = state.nodesCount
            guard agreed.outcome.revision > newest, !agreed.outcome.replayed else { return }
            newest = agreed.outcome.revision
            guard let recorded = agreed.command.operation.recorded, !recorded.key.isHidden else { return }
            operations.append(
                CommittedOperation(
                    revision: Int64(newest.rawValue), function: recorded.function, key: .text(recorded.key.text),
                    argument: recorded.argument))
        }
        return (operations.map(model.foreign.removed), model)
    }

    /// The clients' history, prepared for the tree checker.
    var treeHistory: [RecordedOperation] { replayCommitted().1.foreign.removed(from: seen.history) }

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
