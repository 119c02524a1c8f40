package import ConcordModel
package import ConcordReplica
import ConcordRaft
package import ConcordState

/// Checks the invariants of one replica and of its state after each turn, or as often as their cost allows.
///
/// A check takes time linear in what it looks at. Each turn earns a little credit, and a check spends its size. So the
/// checks take a fixed share of a run however large its tables grow, and the same seed makes them at the same turns.
package struct InvariantWatch {
    private var replicaCredit = 0
    /// The state is nearly empty at first, so the first check waits.
    private var stateCredit = -1000
    private var checkedProgress: (applied: LogIndex, last: LogIndex, term: Term, size: Int)?
    private var checkedHash: UInt128 = 0

    /// A replica with up to this many requests and leases is checked after every turn that has changed its log, its
    /// state or its tables.
    private static let replicaCreditPerTurn = 24
    /// After other turns, which are mostly heartbeats, it must have saved this much.
    private static let replicaCreditMax = 16 * replicaCreditPerTurn
    /// So many turns pay for the comparison of one record.
    private static let turnsPerRecord = 50
    /// What an empty state costs, in records.
    private static let emptyStateRecords = 20

    package init() {}

    /// Makes the next look check the replica, and the state if that is asked for.
    package mutating func insist(onState: Bool) {
        replicaCredit = Self.replicaCreditMax
        if onState { stateCredit = 0 }
    }

    /// - Parameter checksState: false if the state may have been damaged on purpose.
    /// - Parameter renewals: see `Replica.brokenInvariants`.
    /// - Returns: what is broken, or `nil`.
    package mutating func look(
        at replica: inout Replica, checksState: Bool, renewals: @autoclosure () -> [LeaseID: UInt64] = [:]
    ) -> String? {
        replicaCredit = min(replicaCredit + Self.replicaCreditPerTurn, Self.replicaCreditMax)
        stateCredit = min(stateCredit + 1, 0)
        let progress = replica.progress
        if replicaCredit >= (checkedProgress.map { $0 == progress } == true ? Self.replicaCreditMax : 0) {
            checkedProgress = progress
            replicaCredit = -progress.size
            let broken = replica.brokenInvariants(renewals: replica.isLeader ? renewals() : [:])
            if !broken.isEmpty { return Self.text(broken) }
        }
        guard stateCredit == 0, checksState, replica.state.stateHash != checkedHash else { return nil }
        let state = replica.state
        checkedHash = state.stateHash
        stateCredit -= Self.turnsPerRecord * (Self.emptyStateRecords + Int(StateScrub(state).recordsCount))
        return Self.look(at: state)
    }

    /// - Returns: what is broken, or `nil`.
    package static func look(at state: StateMachine) -> String? {
        let broken = state.brokenInvariants
        return broken.isEmpty ? StateComparison.difference(inImageOf: state) : text(broken)
    }

    private static func text(_ broken: [String]) -> String {
        "these invariants do not hold: \(broken.joined(separator: "; "))"
    }
}

extension Replica {
    fileprivate var progress: (applied: LogIndex, last: LogIndex, term: Term, size: Int) {
        let position = consensusPosition
        return (appliedIndex, position.lastIndex, position.term, tablesSize)
    }
}
