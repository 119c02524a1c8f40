import ConcordChecker
import Foundation
import Synchronization

/// Judges what Concord promises while faults are active. It knows all of them, since one can void another's promise.
final class PromiseJudge: Sendable {
    enum Promise: String, CaseIterable {
        case progress = "writes commit through each member that a fault leaves with a quorum"
        case stableLeader = "a narrow or lossy link deposes no leader"
        case plannedStop = "a planned stop costs no write its answer"
        case rollback = "a member whose directory was rolled back serves, or says so and exits at each start"
        case comeback = "a program that was refused works again without a restart"
        case shortCalls = "a program's short calls leave a paused member"
        case abandonedWait = "an abandoned wait leaves no lock blocked"
    }

    private struct State {
        /// The faults that are being injected or healed, or that promise nothing.
        var unsettled: Set<String> = []
        var settled: [String: FaultConditions] = [:]
        /// The members that a fault has hit, and that have not been seen to serve since.
        var recovering: Set<Int> = []
        /// Grows whenever a fault begins, changes or ends.
        var generation = 0
        var testsCounts: [Promise: Int] = [:]
        var problems: [String] = []

        var conditions: FaultConditions? {
            guard unsettled.isEmpty, let first = settled.values.first else { return nil }
            var all = settled.values.dropFirst().reduce(first) { $0.adding($1) }
            all.impaired.formUnion(recovering)
            return all
        }
    }

    private let cluster: LocalCluster
    private let state = Mutex(State())

    init(cluster: LocalCluster) { self.cluster = cluster }

    var problems: [String] { state.withLock { $0.problems } }

    /// Progress is always listed, so that a run says if it was never judged.
    var properties: [TestedProperty] {
        let counts = state.withLock { $0.testsCounts }
        return Promise.allCases.filter { counts[$0] != nil || $0 == .progress }
            .map { TestedProperty($0.rawValue, counts[$0] ?? 0) }
    }

    // MARK: The active faults

    /// - Parameter conditions: `nil` while the fault promises nothing.
    func set(_ conditions: FaultConditions?, for fault: String) {
        state.withLock { state in
            state.settled[fault] = conditions
            if conditions == nil { state.unsettled.insert(fault) } else { state.unsettled.remove(fault) }
            state.generation += 1
        }
    }

    func end(_ fault: String, on members: [Int]) {
        state.withLock { state in
            state.settled[fault] = nil
            state.unsettled.remove(fault)
            state.recovering.formUnion(members)
            state.generation += 1
        }
    }

    /// Whether a write commits through a member, which then counts as recovered.
    func isServing(_ member: Int) -> Bool {
        guard cluster.isServing(member) else { return false }
        state.withLock { _ = $0.recovering.remove(member) }
        return true
    }

    /// Finds out which members have recovered, unless an active fault would make that slow.
    func noteRecoveries() {
        let members = state.withLock { $0.settled.isEmpty && $0.unsettled.isEmpty ? $0.recovering : [] }
        for member in members where !isServing(member) { return }
    }

    /// Identifies the period in which the caller's fault is the only trouble; `nil` if it is not.
    var solitude: Int? {
        state.withLock { $0.settled.count == 1 && $0.unsettled.isEmpty && $0.recovering.isEmpty ? $0.generation : nil }
    }

    // MARK: Judging

    /// Counts one test of a promise.
    func note(_ promise: Promise, problem: String? = nil) {
        state.withLock { state in
            state.testsCounts[promise, default: 0] += 1
            if let problem { state.problems.append(problem) }
        }
    }

    /// Returns once a write has committed through each member that the active faults leave with a quorum, or has been
    /// waited for in vain. The caller must keep its fault up meanwhile.
    func requireProgress(during description: String) {
        guard cluster.target is ConcordTarget else { return }
        let threads = RunThreads()
        for member in cluster.addresses.indices {
            threads.start("progress") { [self] in requireProgress(of: member, during: description) }
        }
        threads.join()
    }

    private func requireProgress(of member: Int, during description: String) {
        var period: (generation: Int, start: ContinuousClock.Instant)?
        while cluster.unexpectedEnds.isEmpty {
            let (conditions, generation) = state.withLock { ($0.conditions, $0.generation) }
            guard let conditions, conditions.promisedMembers(of: cluster.addresses.count).contains(member) else {
                return
            }
            // Another fault may have cost the leader, so the wait begins anew with each change.
            if period?.generation != generation { period = (generation, .now) }
            let rest = conditions.patience - (.now - (period?.start ?? .now))
            guard rest > .zero else {
                let name = cluster.names([member])
                let waited = (conditions.patience / .seconds(1)).durationText
                return note(
                    .progress, problem: "no write committed through \(name) for \(waited) during: \(description)")
            }
            let port = cluster.addresses[member].clientPort
            if ConcordTarget.probe(port: port, bytes: 1, within: min(rest, conditions.writeTime)) {
                return note(.progress)
            }
            Thread.sleep(forTimeInterval: 0.02)
        }
    }

    /// Returns the test of whether the present leader is still in office. It is skipped if another fault interferes.
    func watchLeader(during description: String) -> () -> Void {
        guard cluster.target is ConcordTarget, let period = solitude, let before = term else { return {} }
        return { [self] in
            guard let after = term, solitude == period else { return }
            let problem = "a healthy leader was deposed, and the term rose from \(before) to \(after), during: "
            note(.stableLeader, problem: after > before ? problem + description : nil)
        }
    }

    private var term: Int64? {
        cluster.addresses.compactMap { ConcordTarget.get("/v1/status", port: $0.clientPort)?.document["epoch"]?.int }
            .max()
    }
}
