import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState

// The steps in which the machine, or what the cluster has of it, goes and returns.

extension MachineLife {
    enum Exit: CaseIterable { case crash, stop, shutdown, leave, pause }

    func move() {
        model.address = "10.2.1.\(cluster.now / 1000 % 250 + 1)"
        host.address = model.address
    }

    /// The cluster loses these instances. An agent that has kept running restores what it knows, with failing checks.
    func lose(_ lost: [LifeInstance], isAgentKept: Bool) {
        for instance in lost where !isAgentKept || !model.remembered.contains(instance.service.name) {
            model.programs[instance.service.name] = nil
        }
        model.drained.subtract(lost.map(\.key))
        for report in model.reports(of: lost) { model.reports[report] = isAgentKept ? .failing : nil }
        if !isAgentKept { judge.before.removeAll { old in lost.contains { $0.key == old.key } } }
    }

    func forceLeave(isAgentKept: Bool) throws {
        guard chance(60) else {
            let (method, target) = draw([
                (HTTPMethod.put, "/v1/agent/force-leave/m1"), (.post, "/v1/machines/m1/leave"),
            ])
            try askMember(method, target)
            guard judge.rows.values.contains(where: \.isListed) else { return }
            throw Violation("a machine that has left is still listed")
        }
        lose(wanted, isAgentKept: isAgentKept)
        model.isInMaintenance = false
        try askMember(.put, "/v1/agent/force-leave/m1?prune")
    }

    func beAbsent() throws { try beAbsent(by: draw(Exit.allCases + [.pause, .pause])) }

    func beAbsent(by exit: Exit) throws {
        let isAwaited = exit == .pause || exit == .leave || chance(50)
        note("\(exit)")
        if isAwaited {
            try auditIndex {
                try expect(in: exit == .shutdown || exit == .leave ? 200 : ttl + 1500) {
                    model.isAway = true
                    try go(exit)
                }
            }
            if exit == .leave { try expect(in: 0, .nothing, stayAway) }
            try audit()
        }
        // A check that goes on from its old status needs a streak.
        try expect(in: isAwaited ? ttl + Self.prompt : Self.patient, .gaps) {
            if !isAwaited { try go(exit) }
            if exit != .pause { host.killAgent() }
            try cluster.pass(cluster.random.below(ttl / 2))
            // Checks that go on from their old statuses change at their own pace, so two could list an instance between.
            for check in checksThatRun.filter({ _ in chance(30) }).prefix(isAwaited ? .max : 1) {
                model.health[check.target] = otherStatus(of: check)
            }
            if isAwaited, chance(50) {
                let lost = wanted.filter { _ in chance(60) }
                lose(lost, isAgentKept: exit == .pause)
                for instance in lost { try askMember(.delete, "/v1/services/\(instance.key)?lease=none") }
            } else if isAwaited, chance(40) {
                try forceLeave(isAgentKept: exit == .pause)
            }
            model.isAway = false
            model.departure = nil
            let moves = chance(25)
            if moves { move() }
            try auditIndex {
                if exit == .pause {
                    try host.resume()
                } else {
                    try startAgain(mustBoot: exit == .shutdown, mayChangeID: !isAwaited && !moves)
                }
                if isAwaited { try auditReturn() }
            }
        }
    }

    /// The agent of a machine that has left does not join again, and takes nothing new.
    private func stayAway() throws {
        try ask("PUT /v1/agent/service/register", ["Name": "cron"], as: .anonymous, expecting: [409, 500])
        try ask("PUT /v1/session/create", .object([:]), as: .bearer(tokens.operating), expecting: [409, 500])
        try cluster.pass(ttl / 2)
    }

    private func go(_ exit: Exit) throws {
        if model.isAway, exit != .crash, exit != .pause { model.departure = exit == .stop ? "stopped" : "left" }
        switch exit {
        case .pause: return host.pause()
        case .leave: return _ = try ask("PUT /v1/agent/leave", as: .bearer(tokens.operating))
        case .stop, .shutdown: try host.step(.depart(exit == .stop ? .stopped : .left))
        case .crash: break
        }
        try cluster.pass(50)
        host.killAgent()
    }

    /// The files may have changed, and the machine may have booted or be another.
    /// - Parameter mayChangeID: whether the lease still runs at the same address, where only the boot counts.
    private func startAgain(mustBoot: Bool, mustBeNew: Bool = false, mayChangeID: Bool = false) throws {
        var identity = host.identity
        if mustBoot || chance(60) {
            let isNew = mustBeNew || chance(35)
            note(isNew ? "a new machine boots" : "the machine boots")
            identity = MachineIdentity(id: isNew ? cluster.now : identity.id, boot: cluster.now)
            if isNew { model.isInMaintenance = false }
            if isNew { lose(wanted, isAgentKept: false) }
            model.failReports(of: judge.before)
        } else if mayChangeID, chance(50) {
            identity = MachineIdentity(id: cluster.now, boot: identity.boot)
        }
        if chance(50) { model.rack += 1 }
        if chance(50) { edit() }
        tidy()
        host = FleetHost(host.name, identity, address: model.address, on: cluster)
        try startAgent()
    }

    func replaceInMaintenance() throws {
        try setMaintenance(true)
        try expect(in: Self.patient, .gaps) {
            host.killAgent()
            try startAgain(mustBoot: true, mustBeNew: true)
        }
    }

    /// The agent's member falls silent. A read goes to another, a write fails in time, and the machine stays.
    func loseMember() throws {
        // Once the agent has gone home, no renewal finds out that its former member is silent.
        for _ in 0..<100 where host.link?.mayReturnHome(before: cluster.now + ttl) == true { try cluster.pass(100) }
        guard
            let member = cluster.scripted.members.first(where: {
                FleetCluster.position(ofName: $0.name) == host.link?.current
            })
        else { return }
        if member.replica.isLeader {
            cluster.scripted.send(.transferLeadership(to: nil), to: member, as: .local)
            try cluster.pass(500)
        }
        var statuses: [String: Int] = [:]
        try expect {
            cluster.scripted.paused = [member]
            for line in ["GET /v1/session/list", "PUT /v1/kv/job"] {
                host.serve(host.request(line, nil, isConsul: true, as: .anonymous)) { statuses[line] = $0?.status ?? 0 }
            }
            try cluster.pass(ttl / 2 + 2 * AgentLimits.pollMilliseconds)
            guard statuses["GET /v1/session/list"] == 200, statuses.count == 2 else {
                throw Violation("with a silent member, only \(statuses.sorted { $0.key < $1.key }) have ended")
            }
            cluster.scripted.paused = []
        }

    }

    /// The cluster is lost some changes after its backup. The restored one grows, and its first member fails.
    func restore(after change: () throws -> Void) throws {
        // The agent's own token may not report to the checks of programs.
        for instance in wanted where !instance.isFromFile && !model.reports(of: [instance]).isEmpty {
            var service = instance.service
            service.addedCheck = nil
            if !model.remembered.contains(service.name) { try expect { try register(service) } }
        }
        try reportAny()
        let (backup, drained) = (cluster.backUp(), model.drained)
        try change()
        try expect(in: Self.patient, .anything) {
            model.failReports(of: wanted)
            model.drained = drained
            try cluster.restore(backup, at: draw(cluster.scripted.members))
            // By then, the lease in the backup has ended.
            try cluster.pass(ttl + 2500)
        }
        try expect {
            try cluster.addMembers()
            try reload()
        }
        try expect(in: Self.patient, .gaps) {
            cluster.scripted.paused = [cluster.scripted.members[0]]
            try cluster.pass(ttl)
        }
        try expect { cluster.scripted.paused = [] }
        // The lost members leave the agent's flags.
        try restartAgent()
    }

    func changeAtRandom() throws {
        try deregisterAny()
        let removeAnyFile = { [self] in try removeFile(draw(LifeAuthor.serviceFiles)) }
        let changes: [() throws -> Void] = [
            editAndReload, registerAny, registerAny, flipAny, spoilAndReload, removeAnyFile,
        ]
        for _ in 0..<3 { try draw(changes)() }
    }

    /// The agent cannot know what the new file was meant to have, but it knows what has gone with the old one.
    func replaceFileByBadOne() throws {
        guard let path = drawAny(LifeAuthor.serviceFiles.filter { model.held[$0] != nil }) else { return }
        try removeFile(path)
        try spoilAndReload(path)
    }

    private func removeFile(_ path: String) throws {
        try expect {
            model.disk[path] = nil
            try reload()
        }
    }
}
