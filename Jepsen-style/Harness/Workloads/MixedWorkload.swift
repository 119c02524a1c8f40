import ConcordChecker

/// Divides the clients among several workloads on one cluster, and checks each workload's part of the history.
///
/// A client first records a `role` operation that names its workload, so the history can be checked again later.
struct MixedWorkload: Workload {
    let parts: [(name: String, workload: any Workload)]

    var problems: [String] { parts.flatMap(\.workload.problems) }

    func prepare(_ client: WorkloadClient) throws {
        for part in parts { try part.workload.prepare(client) }
    }

    func actor(_ index: Int) -> any WorkloadActor {
        let part = parts[index % parts.count]
        return Role(part.name, part.workload.actor(index / parts.count))
    }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard let histories = histories(in: history) else {
            return .unknown("the history does not say which client ran which workload")
        }
        var verdict = Verdict.valid
        for (name, workload, part) in histories {
            switch workload.check(part, limits: limits) {
            case .valid: continue
            case .unknown(let reason): verdict = .unknown("\(name): \(reason)")
            case .violation(let found):
                return .violation(HistoryViolation("\(name): \(found.explanation)", found.operations))
            }
        }
        return verdict
    }

    /// Divides a history among the workloads, or returns `nil` if it has no roles.
    func histories(in history: History) -> [(name: String, workload: any Workload, history: History)]? {
        let roles = history.operations.filter { $0.function == "role" }
        guard let stride = roles.first?.argument["process_stride"]?.int, stride > 0 else { return nil }
        return parts.map { name, workload in
            let clients = Set(roles.filter { $0.key == .text(name) }.compactMap(\.process.int))
            var part = history
            part.operations.removeAll { $0.function == "role" || !clients.contains(($0.process.int ?? -1) % stride) }
            return (name, workload, part)
        }
    }

    private final class Role: WorkloadActor {
        private let name: String
        private let actor: any WorkloadActor
        private var isRecorded = false

        init(_ name: String, _ actor: any WorkloadActor) {
            self.name = name
            self.actor = actor
        }

        func step(_ client: WorkloadClient) {
            if !isRecorded {
                let argument = HistoryValue.object(["process_stride": .int(Int64(client.clientsCount))])
                client.perform("role", key: name, argument, isPaced: false) { .ok() }
                isRecorded = true
            }
            actor.step(client)
        }

        func finish(_ client: WorkloadClient) { actor.finish(client) }
    }
}
