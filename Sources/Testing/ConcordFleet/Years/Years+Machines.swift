import ConcordAgentCore
import ConcordModel
import ConcordScripted

extension Years {
    /// Only a witness may unlist the silent machines within the hour, and if there is one, it must.
    func silenceMost(_ kind: YearsEvent.Survivors) throws {
        let count = fleet.machines.count
        let victims = 0..<(kind == .none ? count : count / 2 + 1 + Int(below(UInt64(count - count / 2 - 1))))
        let survivors = fleet.machines[victims.endIndex...]
        // Where a witness must not count, it is also tried with machines that are alive.
        let areDead = kind != .inTouch && (kind != .besideMembers && kind != .behindFirewall || chance(50))
        if kind == .besideMembers || kind == .behindFirewall {
            for machine in survivors {
                machine.isBesideMember = kind == .besideMembers
                if kind == .behindFirewall { machine.obstacle = .unanswered(.unreachable, reason: "") }
            }
            try restartAsStrangers(survivors)
        }
        try fleet.awaitWitnesses()
        if kind == .witnesses {
            try fleet.killBeforeWitnesses(victims)
        } else {
            for machine in fleet.machines[victims] {
                machine.isPresumedAlive = areDead
                if areDead { try fleet.powerOff(machine, as: nil) } else { machine.isCutOff = true }
            }
            // A member's machine is on the members' side of a partition.
            for machine in survivors where machine.isBesideMember {
                machine.obstacle = .unanswered(.unreachable, reason: "")
            }
            if kind == .newcomers { try restartAsStrangers(survivors) }
            try cluster.pass(fleet.witnessPromise)
        }
        try doctor.expect(["machines_silent"], because: "\(victims.count) of \(count) machines are silent")
        if areDead { try bury(victims) } else { try reconnect(victims) }
        for machine in survivors { machine.obstacle = nil }
        guard kind == .besideMembers || kind == .behindFirewall else { return }
        for machine in survivors { machine.isBesideMember = false }
        try restartAgents(of: survivors)
        try cluster.pass(2000)
    }

    /// The machines return at once, or after panic has ended, or after the cluster has forgotten them.
    private func bury(_ victims: Range<Int>) throws {
        if let absence = fleet.draw([nil, Self.hour + Self.minute, 4 * Self.day]) {
            try fleet.promise(fleet.checkPromise) {
                try skip(to: wall + absence)
                for machine in fleet.machines[victims] { machine.isPresumedAlive = false }
            }
            try fleet.awaitPromises()
        }
        try fleet.promise(fleet.returnPromise) {
            for machine in fleet.machines[victims] { machine.isPresumedAlive = false }
        }
        for position in victims { try fleet.boot(at: position, isSame: chance(50)) }
    }

    private func reconnect(_ victims: Range<Int>) throws {
        for machine in fleet.machines[victims] { machine.isCutOff = false }
        try cluster.pass(AgentLimits.callMilliseconds + fleet.returnPromise)
    }

    /// Each agent forgets whom it has reached.
    private func restartAsStrangers(_ machines: ArraySlice<FleetMachine>) throws {
        for machine in machines { machine.loseMemory() }
        try restartAgents(of: machines)
    }

    /// Each agent reads its flags again.
    func restartAgents(of machines: ArraySlice<FleetMachine>) throws {
        for machine in machines {
            machine.killAgent()
            try machine.startAgent()
        }
    }

    /// The newcomer has the machine's boot and address, but must get nothing while the first agent renews.
    func startTwin() throws {
        let first = fleet.draw(fleet.machines)
        let identity = MachineIdentity(id: ~first.identity.id, boot: first.identity.boot)
        let twin = FleetMachine(first.name, identity, address: first.address, in: fleet)
        defer { twin.powerOff() }
        let wereGiven = fleet.areIDsGiven
        fleet.areIDsGiven = true
        try twin.startAgent()
        fleet.areIDsGiven = wereGiven
        try cluster.pass(2 * fleet.ttl)
        guard twin.core?.standing.datacenter == nil else { throw Violation("the twin of \(first.name) has attached") }
    }
}
