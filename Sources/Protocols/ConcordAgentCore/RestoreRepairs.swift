import ConcordAPI
import ConcordConsul
import ConcordHTTP
import ConcordModel
import ConcordServiceFiles

/// Takes back what a restore from a backup has revived on the machine: instances that have been removed since, and the
/// statuses of checks with a TTL.
struct RestoreRepairs {
    struct Repair: Equatable {
        let instance: ServiceInstanceKey
        /// The check that must fail until its next report; `nil` if the instance must go.
        let check: String?

        var request: MemberRequest {
            guard let check else { return MemberRequest(method: .delete, target: instance.path + "?lease=none".utf8) }
            let report = ReportRequest(status: CheckStatus.failing.name, reason: "the cluster has been restored")
            return MemberRequest(
                method: .put, target: instance.path + "/checks/\(check)".utf8, body: JSONDocument.encode(report))
        }
    }

    private var known: (cluster: UInt128, instances: Set<ServiceInstanceKey>)?
    private var due: [Repair] = []
    /// The latest ones. The agent's own token need not have the right to repeat them.
    private var removals: [RememberedRemoval] = []

    var next: Repair? { due.first }

    /// - Returns: whether the view is the first of another cluster.
    mutating func compare(_ view: MachineView, _ remembered: RememberedRegistrations, _ files: WantedFiles) -> Bool {
        defer { known = (view.cluster, Set(view.instances.map(\.key))) }
        guard let known, known.cluster != view.cluster else { return false }
        due = view.instances.flatMap { instance -> [Repair] in
            guard
                files.wants(instance.key) || known.instances.contains(instance.key)
                    || remembered.registration(of: instance.key) != nil
            else {
                return [Repair(instance: instance.key, check: nil)]
            }
            return instance.checks.filter { $0.definition.ttlMilliseconds != nil }.map {
                Repair(instance: instance.key, check: $0.definition.name)
            }
        }
        return true
    }

    mutating func note(_ removal: RememberedRemoval) {
        guard removal.request.target.count + removal.request.headers.count <= AgentLimits.removalBytesMax,
            removal.request.body.isEmpty
        else { return }
        removals.removeAll { $0.subject == removal.subject }
        removals = removals.suffix(AgentLimits.removalsMax - 1) + [removal]
    }

    func removal(for repair: Repair) -> RememberedRemoval? {
        repair.check == nil ? removals.last { $0.subject.names(repair.instance) } : nil
    }

    mutating func finish(_ repair: Repair) { due.removeAll { $0 == repair } }

    /// A program has registered the instance again, so it must stay.
    mutating func spare(_ subject: RegistrationSubject) {
        due.removeAll { $0.check == nil && subject.names($0.instance) }
    }
}
