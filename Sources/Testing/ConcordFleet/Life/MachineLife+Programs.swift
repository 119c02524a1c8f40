import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted

// The steps in which programs and operators use the machine's agent, or another.

extension MachineLife {
    /// `cron` and `mail` have no token of their own.
    private func caller(of service: DrawnService, for line: String) -> FleetCaller {
        if ["cron", "mail"].contains(service.name) { return .anonymous }
        return caller(["api", "job"].contains(service.name) ? tokens.program : tokens.operating, for: line)
    }

    private func ask(_ line: String, _ body: JSON? = nil, for service: DrawnService) throws {
        try ask(line, body, as: caller(of: service, for: line))
    }

    // MARK: Registrations

    func registerAny() throws {
        let name = draw(["api", "job", "cron", "mail"])
        var service = author.service(name, isConsul: ["job", "mail"].contains(name), ofProgram: true)
        if let old = model.programs[name], chance(50) { service.checks = old.checks }
        try expect { try register(service) }
    }

    func register(_ service: DrawnService) throws {
        model.programs[service.name] = service
        model.remembered.insert(service.name)
        var members = service.members(address: host.address)
        guard !service.isConsul else {
            return try ask("PUT /v1/agent/service/register?replace-existing-checks", .object(members), for: service)
        }
        members["lease"] = "none".json
        members["address"] = (service.address ?? host.address).json
        try ask("PUT /v1/services/\(service.key)", .object(members), for: service)
    }

    /// Leaves out a service with an added check, which the registration would drop.
    func registerAgain(_ name: String) throws {
        if let service = model.programs[name], service.addedCheck == nil { try register(service) }
    }

    func deregisterAny() throws {
        guard let service = drawAny(wanted.filter { !$0.isFromFile })?.service else { return }
        try expect {
            model.programs[service.name] = nil
            try deregister(service)
        }
    }

    private func deregister(_ service: DrawnService) throws {
        let (own, consul) = (
            "DELETE /v1/services/\(service.key)?lease=none", "PUT /v1/agent/service/deregister/\(service.consulID)"
        )
        try ask(service.isConsul ? consul : own, for: service)
    }

    func addOrRemoveCheck() throws {
        let services = wanted.filter { model.remembered.contains($0.service.name) }.map(\.service)
        guard var service = drawAny(services.filter { $0.isConsul && $0.checks.contains(where: \.isRun) }) else {
            return
        }
        let id = "\(service.name)-added"
        let check =
            service.addedCheck == nil ? author.check([.tcp, .ttl], isConsul: true, id: id, ofProgram: true) : nil
        service.addedCheck = check
        try expect {
            model.programs[service.name] = service
            guard let check else { return try ask("PUT /v1/agent/check/deregister/\(id)", for: service) }
            let members = check.members(address: host.address).merging([
                "name": id.json, "ServiceID": service.consulID.json,
            ]) { $1 }
            try ask("PUT /v1/agent/check/register", .object(members), for: service)
        }
    }

    /// A check that a program has added is restored with its service, until a registration drops it. A file's check
    /// always returns.
    func dropAddedCheck() throws {
        var service = author.service("job", isConsul: true, ofProgram: true)
        service.checks = [author.check([.tcp], isConsul: true, id: nil)]
        try expect { try register(service) }
        try addOrRemoveCheck()
        if chance(50) { try beAbsent(by: .pause) }
        try expect { try register(service) }
        for instance in wanted where instance.isFromFile && instance.service.isConsul {
            _ = try removeCheck(of: instance)
        }
    }

    /// Somebody removes an instance, or a check of a file. The agent restores only what its files have.
    func removeAny() throws {
        guard let instance = drawAny(wanted) else { return }
        let (service, isSlow) = (instance.service, chance(25))
        if instance.isFromFile, service.isConsul, chance(70), try removeCheck(of: instance) { return }
        try expect(in: isSlow ? Self.patient : Self.prompt, .gaps) {
            model.remembered.remove(service.name)
            lose([instance], isAgentKept: true)
            if instance.isFromFile, !isSlow { return try deregister(service) }
            try askMember(.delete, "/v1/services/\(instance.key)?lease=none")
            guard !instance.isFromFile else { return }
            // A silence before the agent's next comparison would undo the removal.
            if isSlow { try cluster.pass(AgentLimits.refreshMilliseconds + 1000) } else { try reload() }
        }
    }

    /// - Returns: whether the instance has a check with a known id.
    private func removeCheck(of instance: LifeInstance) throws -> Bool {
        // The removal of a check of the whole machine is refused.
        let spared = [DrawnCheck.sharedID] + model.machineChecks.map(\.name)
        guard let (name, check) = drawAny(instance.checks.filter { !spared.contains($0.name) }) else { return false }
        try expect(in: Self.prompt, .anything) {
            model.reports[LifeModel.Report(key: instance.key, name: name, target: check.target)] = .failing
            try ask("PUT /v1/agent/check/deregister/\(name)", for: instance.service)
        }
        return true
    }

    // MARK: Statuses

    func reportAny() throws {
        guard let report = drawAny(model.reports(of: wanted)),
            let service = wanted.first(where: { $0.key == report.key })?.service
        else { return }
        let (status, verb) = draw([
            (CheckStatus.passing, "pass"), (.passing, "pass"), (.warning, "warn"), (.failing, "fail"),
        ])
        try expect {
            model.reports[report] = status
            guard !service.isConsul else { return try ask("PUT /v1/agent/check/\(verb)/\(report.name)", for: service) }
            try ask("PUT /v1/services/\(service.key)/checks/\(report.name)", ["status": status.name], for: service)
        }
    }

    func drainAny() throws {
        if let service = drawAny(wanted)?.service { try drain(service, isOn: !model.drained.contains(service.key)) }
    }

    /// During the node's maintenance, only Consul's API can tell an instance's own drain from it.
    func drain(_ service: DrawnService, isOn: Bool) throws {
        try expect {
            if isOn { model.drained.insert(service.key) } else { model.drained.remove(service.key) }
            guard !model.isInMaintenance, chance(50) else {
                return try ask("PUT /v1/agent/service/maintenance/\(service.consulID)?enable=\(isOn)", for: service)
            }
            try ask("PUT /v1/services/\(service.key)/drain?lease=none", ["draining": isOn], for: service)
        }
    }

    /// Something else happens during the maintenance.
    func maintain() throws {
        if chance(60) { try drainAny() }
        try setMaintenance(true)
        try audit()
        for _ in 0..<2 { try draw([registerAny, editAndReload, drainAny, beAbsent])() }
        try setMaintenance(false)
    }

    func setMaintenance(_ isOn: Bool) throws {
        try expect {
            model.isInMaintenance = isOn
            try ask("PUT /v1/agent/maintenance?enable=\(isOn)&reason=disk", as: .bearer(tokens.operating))
        }
    }

    // MARK: Others

    private func startOther(_ name: String, id: UInt64) throws -> FleetHost {
        let other = FleetHost(name, MachineIdentity(id: id, boot: cluster.now), address: "10.3.0.1", on: cluster)
        try other.launch(ttl: ttl, in: FleetHost.Surroundings(tokens: { [tokens] in (tokens.agent, nil) }))
        try cluster.pass(300)
        return other
    }

    /// A program cannot remove an instance that is on no machine or on one that has left, but it can take it over.
    func takeOver() throws {
        let service = author.service("api", isConsul: false, ofProgram: true)
        let (target, other) = ("/v1/services/\(service.key)", try startOther("m2", id: 99))
        defer { other.killAgent() }
        let body: JSON = ["lease": "none", "address": "10.3.0.1", "port": 1]
        try expect(in: Self.prompt, .anything) {
            if model.programs["api"] != nil { try deregister(service) }
            model.drained.remove(service.key)
            if chance(50) {
                try askMember(.put, target, body)
            } else {
                try ask("PUT \(target)", body, as: .bearer(tokens.program), through: other)
            }
            try other.step(.depart(.left))
            try cluster.pass(50)
            try ask("DELETE \(target)?lease=none", as: .bearer(tokens.program), expecting: [409])
            try register(service)
        }
    }

    /// The agent of another machine, or that of a copy with the same name, changes nothing of this one.
    func trespass() throws {
        guard let instance = drawAny(wanted) else { return }
        let (service, isCopy) = (instance.service, chance(50))
        let other = try startOther(isCopy ? host.name : "m2", id: isCopy ? draw([host.identity.id, 99]) : 99)
        defer { other.killAgent() }
        let stated: JSON = ["Service": service.name, "ID": service.consulID, "Port": 1]
        var requests: [(String, JSON?)] = [
            ("PUT /v1/services/\(service.key)", ["lease": "none", "address": "10.3.0.1", "port": 1]),
            ("PUT /v1/services/\(service.key)/drain?lease=none", ["draining": !instance.row.isDraining]),
            ("DELETE /v1/services/\(service.key)?lease=none", nil),
            ("PUT /v1/catalog/register", ["Node": "m1", "Address": "10.3.0.1", "Service": stated]),
            ("PUT /v1/catalog/deregister", ["Node": draw(["m1", "M1"]), "ServiceID": draw([service.consulID, nil])]),
        ]
        for report in model.reports(of: [instance]) {
            requests.append(("PUT /v1/services/\(service.key)/checks/\(report.name)", ["status": "warning"]))
            if isCopy, service.isConsul { requests.append(("PUT /v1/agent/check/warn/\(report.name)", nil)) }
        }
        if isCopy {
            let routes = ["service/deregister/\(service.consulID)", "maintenance?enable=true", "leave"]
            requests += routes.map { ("PUT /v1/agent/\($0)", nil) }
            requests.append(("PUT /v1/agent/service/register", ["Name": service.name, "Port": 1]))
        }
        let script: JSON = ["Args": ["test"], "Interval": "1s"]
        try expect {
            for (line, body) in requests {
                let statuses = isCopy ? [409, 500, 503] : [409]
                try ask(line, body, as: .bearer(tokens.operating), through: other, expecting: statuses)
            }
            try other.step(.depart(.left))
            let (line, refusals) = ("PUT /v1/agent/service/register", [400, 403])
            try ask(line, ["Name": "job", "Check": script], as: .bearer(tokens.program), expecting: refusals)
            try ask(line, ["Name": "f0"], as: .anonymous, expecting: [403])
        }
    }

    /// A query with the hash of a service waits until the service's definition changes.
    func blockOnHash() throws {
        var service = author.service("job", isConsul: true, ofProgram: true)
        try expect { try register(service) }
        let line = "GET /v1/agent/service/job"
        let hash = JSON(parsing: try ask(line, as: .anonymous).body[...])?["ContentHash"]?.string ?? ""
        try ask("\(line)?hash=0123456789abcdef&wait=30s", as: .anonymous)
        var answer: ServiceResponse??
        host.serve(host.request("\(line)?hash=\(hash)&wait=14s", nil, isConsul: true, as: .anonymous)) {
            answer = .some($0)
        }
        try reportAny()
        try cluster.pass(1500)
        guard answer == nil else { throw Violation("a query with the current hash has not waited") }
        service.port = author.newPort()
        try expect { try register(service) }
        guard JSON(parsing: ((answer ?? nil)?.body ?? [])[...])?["Port"] == .number(service.port) else {
            throw Violation("a query has not learned that its service has changed")
        }
    }
}
