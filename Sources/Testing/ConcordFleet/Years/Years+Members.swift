import ConcordAgentCore
import ConcordModel
import ConcordScripted

// The cluster changes under a fleet that keeps running.

extension Years {
    /// Three members join, and the old ones leave a little later. Then one agent restarts.
    func replaceMembers(_ restart: YearsEvent.Restart) throws {
        let old = cluster.scripted.members
        try cluster.addMembers(count: 3)
        try cluster.pass(AgentLimits.refreshMilliseconds + 1000)
        try cluster.removeMembers(old)
        try doctor.expect(["agent_faults"], because: "all members that the agents were given are gone")
        let machine = fleet.draw(fleet.machines)
        switch restart {
        case .newMembers: break
        case .memory: try fleet.restartAgent(of: machine)
        case .nothing:
            try fleet.promise(fleet.deathPromise) {
                machine.killAgent()
                machine.loseMemory()
                try machine.startAgent()
                machine.isAgentMissed = true
            }
            try doctor.expect(["machines_silent"], because: "\(machine.name) finds no member")
            try fleet.awaitPromises()
        }
        fleet.files.members = cluster.positions
        try fleet.promise(fleet.returnPromise) { try restartAgents(of: fleet.machines[...]) }
        try cluster.pass(2000)
    }

    func failBackups(inSilence: Bool) throws {
        try skip(to: wall + 2 * Self.day, backupFailure: inSilence ? nil : "the disk is full")
        try doctor.expect([inSilence ? "backup_overdue" : "backup_failed"], because: "two nights had no backup")
    }

    /// Loses all members, and restores a backup at an address that the agents were given. The operator then repeats
    /// the changes of the tokens, without touching a machine.
    func restore(beforeRotationOf token: FleetCredential?) throws {
        if let token {
            try rotate(token, .inTime)
            // The backup has nothing of a new machine's programs.
            try fleet.make(
                token == .program ? .replacement : fleet.draw([.reboot, .replacement, .move]), isRough: false)
            try fleet.settle()
        }
        let backup = token == nil ? fleet.draw(backups) : backups[backups.count - 1]
        let place = fleet.draw(
            cluster.scripted.members.filter {
                fleet.files.members?.contains(FleetCluster.position(ofName: $0.name)) == true
            })
        fleet.judge.roughUntil = .max
        fleet.orphans = []
        for machine in fleet.machines { machine.session = nil }
        try cluster.restore(backup.content, at: place, succeeding: backup.source)
        try cluster.pass(1000 + below(2 * fleet.ttl))
        let changed = FleetCredential.tokens.filter {
            backup.tokens[$0] != fleet.files.tokens[$0] || backup.ends[$0] != ends[$0]
        }
        let refused = changed.filter { backup.tokens[$0] != fleet.files.tokens[$0] || backup.ends[$0] ?? .max < wall }
        // An agent that is locked out shows no other token, so its own comes first.
        for token in changed.filter({ $0 == .agent }) + changed.filter({ $0 != .agent }) {
            if refused.contains(token) {
                try doctor.expect(token.findingsOfLockout, because: "the backup lacks the secret of \(token)")
            }
            try impose(token)
        }
        try cluster.addMembers()
        // The leases in the backup must run out first.
        fleet.judge.roughUntil = cluster.now + fleet.deathPromise + fleet.returnPromise
        // A registration that was refused is repeated at the next refresh.
        if refused.contains(.program) { fleet.judge.roughUntil += AgentLimits.refreshMilliseconds }
    }
}
