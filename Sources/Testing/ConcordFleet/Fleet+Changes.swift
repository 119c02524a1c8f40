import ConcordAgentCore
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState

/// What happens to a fleet. Each change ends with six running machines.
package enum FleetChange: CaseIterable, Sendable {
    case serviceFlips, agentRestarts, reboot, replacement, pause, move, clone, scaleIn, partition
    case tokenRotates, tokenIsReplaced, instanceIsRemoved, forceLeave, outage, lostAnswers, moveAndAbsence
    case stragglers, reportsGetLost, thinning, mostDie, agentStaysDown

    /// Lost reports are one of the troubles that the other changes meet by chance. A thinning has many forms.
    static let drawn = allCases.filter { $0 != .reportsGetLost } + [.thinning, .thinning]
}

extension Fleet {
    /// The lease runs out, and the leader confirms that.
    var deathPromise: UInt64 { ttl + 1500 }
    /// The old lease may have to run out first.
    var returnPromise: UInt64 { ttl + 2000 + checkPromise }

    /// - Parameter isRough: whether a member fails and answers get lost meanwhile.
    func make(_ change: FleetChange, isRough: Bool) throws {
        let position = Int(cluster.random.below(UInt64(machines.count)))
        let machine = machines[position]
        note("\(change) of \(machine.name), with a TTL of \(ttl) ms")
        // The others need the administrator, or would rightly end otherwise if a lease were lost.
        let mayBeRough: [FleetChange] = [.serviceFlips, .agentRestarts, .reboot, .replacement, .pause, .move]
        if isRough, mayBeRough.contains(change) { beginTrouble() }
        switch change {
        case .serviceFlips: try promise(checkPromise) { machine.isWebHealthy.toggle() }
        case .agentRestarts: try restartAgent(of: machine)
        case .reboot, .replacement:
            try powerOff(machine, as: draw([nil, nil, .left]))
            try cluster.pass(1200 + cluster.random.below(2 * ttl))
            try boot(at: position, isSame: change == .reboot)
        case .pause:
            try promise(deathPromise) { machine.pause() }
            try cluster.pass(cluster.random.below(3 * ttl))
            try promise(returnPromise) {
                machine.isWebHealthy = cluster.random.chance(percent: 50)
                try machine.resume()
            }
        case .move: try move(machine)
        case .moveAndAbsence:
            try move(machine)
            try settle()
            try outlastRemoval(machine)
        case .reportsGetLost: try loseFirstReports(of: machine)
        case .clone: try clone(machine)
        case .scaleIn: try scaleIn()
        case .thinning: try thinOut()
        case .mostDie:
            try awaitWitnesses()
            let victims = 0..<(4 + Int(cluster.random.below(2)))
            try killBeforeWitnesses(victims)
            for position in victims { try boot(at: position, isSame: true) }
        case .agentStaysDown: try outlastRemoval(withoutAgentOf: machine)
        case .partition: try partition()
        case .stragglers: try healInSteps()
        case .outage: try outage(seenBy: machine)
        case .lostAnswers: try loseAnswers(of: machine)
        case .tokenRotates, .tokenIsReplaced: try changeToken(keepsID: change == .tokenRotates)
        case .instanceIsRemoved:
            let entries = machine.healthy.filter { $0.service == "plain" }
            judge.allow(entries, until: cluster.now + AgentLimits.refreshMilliseconds + checkPromise)
            try administer(.delete, "/v1/services/plain/\(entries[0].id)?lease=none")
        case .forceLeave:
            let entries = machine.healthy
            try powerOff(machine, as: nil)
            try administer(.post, "/v1/machines/\(machine.name)/leave")
            judge.allow(entries, until: cluster.now + 300)
            try cluster.pass(1200 + cluster.random.below(ttl))
            try boot(at: position, isSame: cluster.random.chance(percent: 50))
        }
    }

    /// Changes the truth, and gives the lists this long to follow.
    func promise(_ milliseconds: UInt64, _ change: () throws -> Void) throws {
        try look()
        judge.promise = milliseconds
        try change()
        try look()
    }

    private func administer(_ method: HTTPMethod, _ target: String) throws {
        var request = MemberRequest(method: method, target: Array(target.utf8))
        request.add(token: files.tokens[.agent])
        _ = try cluster.ask(request)
    }

    private func beginTrouble() {
        let (member, duration) = (draw(cluster.scripted.members), 1000 + cluster.random.below(2 * ttl))
        note("\(member.name) fails for \(duration) ms")
        cluster.lossPercent = draw([0, 10, 25])
        cluster.scripted.paused = [member]
        // A call that is lost at each member takes longest. Afterwards the leader may have doubts to get over.
        judge.roughUntil = cluster.now + duration + 2 * AgentLimits.callMilliseconds + 2 * ttl + returnPromise
        cluster.after(duration) { [self] in
            cluster.lossPercent = 0
            cluster.scripted.paused = []
            if cluster.random.chance(percent: 50) { try cluster.restart(member) }
        }
    }

    private func move(_ machine: FleetMachine) throws {
        try promise(AgentLimits.watchMilliseconds + 1000) { machine.address = newAddress() }
    }

    /// Pauses a machine until `remove_after` has taken its program's instance, which the agent must then restore.
    private func outlastRemoval(_ machine: FleetMachine) throws {
        try promise(deathPromise) { machine.pause() }
        try cluster.pass(deathPromise + removeAfter + 1000)
        let key = ServiceInstanceKey(service: Array("app".utf8), id: Array(machine.name.utf8))
        guard cluster.now < judge.roughUntil || cluster.state.health(of: key) == nil else {
            throw Violation("app on \(machine.name) has outlived its remove_after")
        }
        try promise(returnPromise) { try machine.resume() }
    }

    /// The same while only the agent is down. Its program does not notice.
    private func outlastRemoval(withoutAgentOf machine: FleetMachine) throws {
        try promise(deathPromise) {
            machine.killAgent()
            machine.isAgentMissed = true
        }
        try cluster.pass(deathPromise + removeAfter + 1000)
        let key = ServiceInstanceKey(service: Array("app".utf8), id: Array(machine.name.utf8))
        guard cluster.state.health(of: key) == nil else { throw Violation("app has outlived its remove_after") }
        try promise(returnPromise) { try machine.startAgent(isNoticed: false) }
    }

    /// The machine keeps its lease, but `remove_after` takes a new instance before the agent could say that it is healthy.
    private func loseFirstReports(of machine: FleetMachine) throws {
        let key = ServiceInstanceKey(service: Array("app".utf8), id: Array(machine.name.utf8))
        let time = removeAfter + 2000
        judge.allow(
            machine.healthy.filter { $0.service == "app" },
            until: cluster.now + time + 3 * AgentLimits.callMilliseconds + checkPromise)
        machine.losesReports = true
        try administer(.delete, "/v1/services/app/\(machine.name)?lease=none")
        machine.register("app")
        try cluster.pass(time)
        guard cluster.state.health(of: key) == nil else { throw Violation("app has outlived its remove_after") }
        machine.losesReports = false
    }

    // MARK: Power

    /// - Parameter departure: `nil` for a crash.
    func powerOff(_ machine: FleetMachine, as departure: MachineDeparture?) throws {
        let entries = machine.healthy
        let heldUntil = machine.session?.isTrusted == true ? machine.core?.standing.safeUntil ?? 0 : 0
        if let departure {
            judge.allow(entries, until: cluster.now + 400)
            try machine.step(.depart(departure))
            try cluster.pass(50)
        }
        try promise(departure == .left ? 300 : deathPromise) { machine.powerOff() }
        if let session = machine.session { orphans.append((session.lease, heldUntil, cluster.now + deathPromise)) }
    }

    /// Half of the machines come back without their service.
    func boot(at position: Int, isSame: Bool) throws {
        let old = machines[position]
        let new = machine(old.name, id: isSame ? old.identity.id : nil, address: draw([old.address, nil]))
        new.isWebHealthy = cluster.random.chance(percent: 50)
        new.hasWebRun = new.isWebHealthy
        try promise(returnPromise) {
            machines[position] = new
            try new.startAgent()
        }
    }

    /// The lists get no time, because nothing may change.
    func restartAgent(of machine: FleetMachine) throws {
        let lease = cluster.state.machine(named: Array(machine.name.utf8))?.lease
        if cluster.random.chance(percent: 50) {
            try machine.step(.depart(.stopped))
            try cluster.pass(50)
        }
        machine.killAgent()
        try cluster.pass(cluster.random.below(ttl / 2))
        try machine.startAgent()
        try cluster.pass(ttl + 1000)
        let stored = cluster.state.machine(named: Array(machine.name.utf8))
        guard cluster.now >= judge.roughUntil, stored?.lease != lease || stored?.departure != nil else { return }
        throw Violation("a restart of its agent has changed \(machine.name)")
    }

    /// Most machines stop as planned, and at the same time one may crash. That is no reason for panic.
    private func scaleIn() throws {
        let gone = cluster.random.chance(percent: 50) ? 0..<4 : 0..<5
        for position in gone {
            try powerOff(machines[position], as: position == 4 ? nil : draw([.stopped, .stopped, .left]))
        }
        try settle()
        for position in gone { try boot(at: position, isSame: cluster.random.chance(percent: 50)) }
    }

    // MARK: Others

    /// A copy under the same name is refused, so its program must not reach the original's instances.
    private func clone(_ original: FleetMachine) throws {
        let copy = machine(original.name, id: draw([original.identity.id, nil]))
        try copy.startAgent()
        try cluster.pass(500)
        copy.call("DELETE /v1/services/web/\(original.name)?lease=none", nil, isConsul: false) { _ in }
        copy.call("PUT /v1/agent/service/deregister/t\(original.identity.id)", nil, isConsul: true) { _ in }
        let neighbour = draw(machines.filter { $0 !== original })
        neighbour.call("PUT /v1/services/app/\(original.name)/drain?lease=none", ["draining": true], isConsul: false) {
            _ in
        }
        try cluster.pass(2000)
        copy.powerOff()
    }

    /// An agent reads its neighbours twice in a TTL, and a read and its round take up to a second.
    private var witnessRound: UInt64 { ttl / 2 + 1500 }

    /// Two rounds of a witness fail after a lease has ended.
    var witnessPromise: UInt64 { deathPromise + witnessRound + 3500 }

    /// Lets each agent try its neighbours.
    func awaitWitnesses() throws { try cluster.pass(2 * witnessRound) }

    /// Most machines crash. The others have reached them before, so their word ends the panic, but removes nothing.
    func killBeforeWitnesses(_ victims: Range<Int>) throws {
        for position in victims {
            judge.allow(machines[position].healthy, until: cluster.now + witnessPromise)
            try powerOff(machines[position], as: nil)
        }
        try settle()
        try cluster.pass(removeAfter + 1000)
        for machine in machines[victims] {
            let key = ServiceInstanceKey(service: Array("app".utf8), id: Array(machine.name.utf8))
            guard cluster.state.health(of: key) != nil else {
                throw Violation("a witness's word has removed an instance")
            }
        }
    }

    /// Most machines are cut off, so panic keeps their instances listed, also while they return.
    private func partition() throws {
        let victims = machines.suffix(4 + Int(cluster.random.below(3)))
        for machine in victims { machine.isCutOff = true }
        // Each lease that ends takes a revision, so a new leader may find some ended and give the others a new TTL.
        handoverRevision = Revision(cluster.newest.status.revision.rawValue + 1 + cluster.random.below(6))
        defer { handoverRevision = nil }
        try cluster.pass(ttl + cluster.random.below(2 * ttl))
        for machine in victims { machine.isCutOff = false }
        try cluster.pass(AgentLimits.callMilliseconds + returnPromise)
    }

    /// Some machines go, and well afterwards half of the others fall silent, or one more. Only these count for panic.
    private func thinOut() throws {
        let gone = 0..<draw([0, 1, 2, 3, 3])
        let departure: MachineDeparture? = draw([nil, nil, .stopped])
        for position in gone { try powerOff(machines[position], as: departure) }
        if !gone.isEmpty { try cluster.pass(deathPromise + ttl / 2) }
        let (others, areMost) = (machines.dropFirst(gone.count), cluster.random.chance(percent: 50))
        let silent = others.suffix(others.count / 2 + (areMost ? 1 : 0))
        let percent: UInt64 = draw([0, 1, 60])
        note("\(silent.count) of \(others.count) fall silent, and service_panic_percent is \(percent)")
        try cluster.perform(.changeSettings([SettingValue(.servicePanicPercent, percent)]))
        if areMost, percent > 0 {
            for machine in silent { machine.isCutOff = true }
            try cluster.pass(deathPromise + ttl / 2)
            try checkLookups(of: draw(["web", "plain", "tag"]), through: machines[gone.count], areStale: false)
            for machine in silent { machine.isCutOff = false }
            try cluster.pass(returnPromise)
        } else {
            // A new leader gives each lease a full TTL, and doubts its view until it has heard the others.
            let handsOver = cluster.random.chance(percent: 30)
            let time = deathPromise + (handsOver ? 2 * ttl : 0)
            try promise(time) { for machine in silent { machine.pause() } }
            // It would also count the machines that fell silent within a TTL before its term.
            try cluster.pass(ttl / 2)
            if handsOver { handoverRevision = Revision(cluster.newest.status.revision.rawValue + 1) }
            try cluster.pass(time + 200 - ttl / 2)
            handoverRevision = nil
            try promise(returnPromise) { for machine in silent { try machine.resume() } }
        }
        for position in gone { try boot(at: position, isSame: true) }
        try settle()
        try cluster.perform(.changeSettings([SettingValue(.servicePanicPercent, 1)]))
    }

    /// All machines are cut off, and the leader changes when the first lease ends. Four return before their new TTL is
    /// over, and the others just after it.
    private func healInSteps() throws {
        for machine in machines { machine.isCutOff = true }
        func isAlive(_ machine: FleetMachine) -> Bool {
            cluster.state.machine(named: Array(machine.name.utf8))?.lease != nil
        }
        for _ in 0..<ttl / 10 where machines.allSatisfy(isAlive) { try cluster.pass(20) }
        handOver()
        try cluster.pass(ttl * 6 / 10 + cluster.random.below(ttl / 5))
        for machine in machines.filter(isAlive).prefix(4) { machine.isCutOff = false }
        try cluster.pass(ttl / 2)
        for machine in machines { machine.isCutOff = false }
        try cluster.pass(AgentLimits.callMilliseconds + returnPromise)
    }

    /// Two members fail. The agent knows one service, and must ask the survivor for the other.
    private func outage(seenBy machine: FleetMachine) throws {
        try checkLookups(of: "web", through: machine, areStale: false)
        let survivor = draw(cluster.scripted.members)
        cluster.scripted.paused = cluster.scripted.members.filter { $0 !== survivor }
        judge.roughUntil = .max
        try cluster.pass(ttl + cluster.random.below(ttl))
        try checkLookups(of: "web", through: machine, areStale: true)
        let other = draw(["plain", "app", "tag"])
        // An older answer serves until the agent has found the survivor, which may be the last member that it tries.
        if machine.link?.askedServices.contains(other) == true {
            try cluster.pass(AgentLimits.watchMilliseconds + 3 * AgentLimits.connectMilliseconds)
        }
        try checkLookups(of: other, through: machine, areStale: true)
        cluster.scripted.paused = []
        judge.roughUntil = cluster.now + 2 * AgentLimits.callMilliseconds + returnPromise
    }

    /// A program writes without retry ids, while requests and answers get lost.
    private func loseAnswers(of machine: FleetMachine) throws {
        beginTrouble()
        cluster.lossPercent = 25
        for _ in 0..<12 {
            counters.append("/c\(counters.count)")
            machine.call("PATCH /v1/kv/c\(counters.count - 1)", ["increment": 1], isConsul: false, hasRetryID: false) {
                _ in
            }
            try cluster.pass(80)
        }
    }

    /// The agents find the new token in their files before the old one ends.
    private func changeToken(keepsID: Bool) throws {
        let (old, overlap) = (Array(agentTokenID.utf8), AgentLimits.watchMilliseconds + 500)
        if keepsID {
            let (text, digest) = cluster.newToken(agentTokenID)
            try cluster.administer(.rotateToken(id: old, digest: digest, overlapMilliseconds: overlap))
            files.tokens[.agent] = text
        } else {
            agentTokenID += "x"
            files.tokens[.agent] = try cluster.issueToken(agentTokenID, role: "agent")
            try cluster.pass(overlap)
            try cluster.administer(.revokeToken(old))
        }
        try cluster.pass(overlap + deathPromise)
    }
}
