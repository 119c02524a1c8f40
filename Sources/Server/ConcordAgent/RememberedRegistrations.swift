internal import ConcordConsul
internal import ConcordModel

/// A registration that has succeeded, with its caller's token.
struct RememberedRegistration: Sendable {
    let subject: RegistrationSubject
    let request: MemberRequest

    fileprivate var bytes: Int { request.target.count + request.headers.count + request.body.count }

    fileprivate func exists(in instances: [[UInt8]: [MachineView.Instance]]) -> Bool {
        instances[subject.id, default: []].contains { instance in
            (subject.service ?? instance.key.service) == instance.key.service
                && subject.check.map { name in instance.checks.contains { $0.definition.name == name } } ?? true
        }
    }
}

/// What the agent registers again when it returns, because the cluster may have removed it meanwhile. It is kept in
/// memory only, in the order of the registrations.
struct RememberedRegistrations {
    private var all: [RememberedRegistration] = []

    mutating func add(_ new: RememberedRegistration) {
        if let known = all.firstIndex(where: { $0.subject == new.subject }) {
            all[known] = new
        } else if all.reduce(new.bytes, { $0 + $1.bytes }) <= AgentLimits.rememberedBytesMax {
            all.append(new)
        }
    }

    func missing(from view: MachineView) -> [RememberedRegistration] {
        let instances = Dictionary(grouping: view.instances, by: \.key.id)
        return all.filter { !$0.exists(in: instances) }
    }

    /// Forgets what has been removed while the machine was attached.
    mutating func keep(those view: MachineView) {
        let instances = Dictionary(grouping: view.instances, by: \.key.id)
        all.removeAll { !$0.exists(in: instances) }
    }
}
