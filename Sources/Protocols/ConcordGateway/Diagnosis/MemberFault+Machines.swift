import ConcordAPI
import ConcordModel
package import ConcordReplica
package import ConcordState

extension MemberFault {
    /// This decodes every machine, so it should run beside the event loop.
    package static func ofMachines(in state: StateMachine, wallMilliseconds: UInt64) -> [MemberFault] {
        let present = state.machines.filter { $0.departure == nil }
        return [silent(among: present), troubled(among: present), expiring(among: present, at: wallMilliseconds)]
            .compactMap { $0 }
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
    /// Whether the agent is there, and has told of a fault. To decode the conditions of a whole fleet would take long.
    var reportsFaults: Bool { isPresent && condition.contains(#""faults":[""#.utf8) }
}
