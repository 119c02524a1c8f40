import ConcordAPI
import ConcordModel
package import ConcordReplica
package import ConcordState

extension MemberFault {
    /// This decodes every machine, so it should run beside the event loop.
    package static func ofMachines(in state: StateMachine, wallMilliseconds: UInt64) -> [MemberFault] {
        let all = state.machines
        let present = all.filter { $0.departure == nil }
        return [
            silent(among: present), stopped(among: all, in: state), troubled(among: present),
            expiring(among: present, at: wallMilliseconds),
        ].compactMap { $0 }
    }

    /// An agent that cannot return after a restart looks like one that is meant to stay away.
    private static func stopped(among all: [StoredMachine], in state: StateMachine) -> MemberFault? {
        let services = all.filter { $0.departure == .stopped && $0.lease == nil }
            .map { state.services(on: $0.machine.name) }.filter { !$0.isEmpty }
        guard !services.isEmpty, case .coordination(.services(let views)) = state.answer(.coordination(.services))
        else { return nil }
        let affected = Set(services.joined())
        let lost = views.first { $0.instancesCount == 0 && affected.contains($0.name) }
        return MemberFault(
            "machines_stopped", lost == nil ? .notice : .warning, subject: "",
            "The agents of \(services.count) of \(all.count) machines have stopped and not returned, so their instances are unlisted."
                + (lost.map { " The service \(String(decoding: $0.name, as: UTF8.self)) has no other." } ?? ""),
            advice:
                "'concord machines list' names them. Start each, or read in its log why it cannot return. Use 'concord machines "
                + "leave NAME' for one that is gone.")
    }

    /// A few machines of a large fleet are always down. If half of them are, the cause is probably a common one.
    private static func silent(among present: [StoredMachine]) -> MemberFault? {
        let count = present.count { $0.lease == nil }
        guard count > 0 else { return nil }
        return MemberFault(
            "machines_silent", 2 * count >= present.count ? .warning : .notice, subject: "",
            "The agents of \(count) of \(present.count) machines are silent, and have neither stopped nor left.",
            advice:
                "'concord machines list' names them. Their logs say whether the cluster refuses their token or cannot "
                + "be reached. Use 'concord machines leave NAME' for one that is gone.")
    }

    private static func troubled(among present: [StoredMachine]) -> MemberFault? {
        let troubled = present.filter(\.reportsFaults)
        guard let first = troubled.first, let fault = AgentCondition(first)?.faults.first else { return nil }
        return MemberFault(
            "agent_faults", .warning, subject: "",
            "The agents of \(troubled.count) of \(present.count) machines report faults. That of "
                + "\(String(decoding: first.machine.name, as: UTF8.self)) says: \(HealthCheck.shortened(fault))",
            advice: "'concord machines list' shows all of them. Mend each on its machine, and reload the agent there.")
    }

    /// An agent that is locked out can tell nothing, so its last word counts.
    private static func expiring(among present: [StoredMachine], at now: UInt64) -> MemberFault? {
        let near = present.compactMap { stored in
            AgentCondition.certificateExpiry(in: stored.condition).map { (expiry: $0, name: stored.machine.name) }
        }.filter { $0.expiry < now + DiagnosisLimits.expiryMilliseconds }
        guard let first = near.min(by: { $0.expiry < $1.expiry }) else { return nil }
        let when = first.expiry > now ? "expires in \(Diagnosis.span(first.expiry - now))" : "has expired"
        return MemberFault(
            "agent_certificate_expires", first.expiry > now ? .warning : .error, subject: "",
            "A certificate or the authority of the agent on \(String(decoding: first.name, as: UTF8.self)) \(when)"
                + (near.count > 1 ? ", and \(near.count - 1) other agents follow." : "."),
            advice: "Replace the files of --tls-cert, --tls-key and --tls-ca there. The agent notices them by itself.")
    }
}

extension StoredMachine {
    /// Whether the agent is there, and has told of a fault.
    var reportsFaults: Bool { isPresent && AgentCondition.hasFaults(condition) }
}
