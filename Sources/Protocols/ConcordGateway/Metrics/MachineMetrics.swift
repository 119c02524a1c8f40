import ConcordModel
package import ConcordState

extension MetricsText {
    package mutating func addMachines(_ state: StateMachine) {
        let machines = state.machines
        let states = machines.map { $0.departure?.name ?? ($0.lease == nil ? "silent" : "alive") }
        begin(.gauge, "concord_machines", "Machines with agents. A silent one has neither stopped nor left.")
        for name in ["alive", "silent", "stopped", "left"] { sample(states.count { $0 == name }, [("state", name)]) }
        begin(.gauge, "concord_agents_with_faults", "Running agents that report a fault.")
        sample(machines.count(where: \.reportsFaults), [])
    }
}
