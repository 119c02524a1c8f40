package import ConcordChecker
import Synchronization

/// A pattern of client operations and the check for the resulting history.
package protocol Workload: Sendable {
    /// Sets up the cluster for the clients, before the first fault.
    func prepare(_ client: WorkloadClient) throws
    /// Undoes what `prepare` did to a user's cluster, other than creating nodes.
    /// - Returns: whether that is done.
    func cleanUp(_ client: WorkloadClient) -> Bool
    /// Returns the behaviour of client `index`. Only that client's thread uses the object.
    func actor(_ index: Int) -> any WorkloadActor
    func check(_ history: History, limits: CheckLimits) -> Verdict
    /// Violations that the history cannot show.
    var problems: [String] { get }
    /// Says how much the history has exercised, if its number of operations does not.
    func summary(of history: History) -> String?
}

extension Workload {
    package var problems: [String] { [] }

    package func cleanUp(_ client: WorkloadClient) -> Bool { true }

    package func summary(of history: History) -> String? { nil }
}

extension History {
    /// Whether some operation or delivery of `function` succeeded, with the field `name` in its result if given.
    /// - Parameter path: a required prefix of the operation's key.
    func hasAnswer(_ function: String, with name: String?, below path: String = "") -> Bool {
        operations.contains { operation in
            guard operation.function == function, operation.outcome == .ok,
                path.isEmpty || operation.key?.text?.hasPrefix(path) == true
            else { return false }
            return operation.result["refused"] == nil && name.map { operation.result[$0] != nil } ?? true
        }
    }
}

/// The behaviour of one client in a workload.
package protocol WorkloadActor {
    /// Performs one step of at most a few seconds. Called repeatedly while faults are injected.
    func step(_ client: WorkloadClient)
    /// Runs once after all faults are healed. Reads made here must reflect every acknowledged write.
    func finish(_ client: WorkloadClient)
}

extension WorkloadActor {
    package func finish(_ client: WorkloadClient) {}
}

/// Retries the reads at the end of a run, since an unanswered one could hide a lost write.
final class FinalReads: Sendable {
    private static let time = Duration.seconds(30)
    private let unread = Mutex<String?>(nil)

    var problems: [String] {
        unread.withLock {
            $0.map { ["\($0) could not be read within \(Self.time) after the faults were healed"] } ?? []
        }
    }

    /// - Parameter attempt: returns whether the read was answered.
    func read(_ subject: String, _ attempt: () -> Bool) {
        guard problems.isEmpty, !eventually(within: Self.time, attempt) else { return }
        unread.withLock { $0 = subject }
    }
}
