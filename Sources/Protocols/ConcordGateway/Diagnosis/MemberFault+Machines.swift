import ConcordAPI
import ConcordModel
package import ConcordReplica
package import ConcordState

extension MemberFault {
    /// This decodes every machine, so it should run beside the event loop.
    package static func ofMachines(in state: StateMachine) -> [MemberFault] {
        let present = state.machines.filter { $0.departure == nil }
        return [silent(among: present), troubled(among: present)].compactMap { $0 }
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
}

extension StoredMachine {
    /// Whether the agent is there, and has told of a fault. To decode the conditions of a whole fleet would take long.
    var reportsFaults: Bool { isPresent && condition.contains(#""faults":[""#.utf8) }
}
