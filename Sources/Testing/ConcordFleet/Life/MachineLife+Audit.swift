import ConcordAgentCore
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordState

// The APIs must show the machine and its instances as the model has them.

extension MachineLife {
    private func read(_ target: String) throws -> JSON? { JSON(parsing: try askMember(.get, target).body[...]) }

    private func require<Value: Equatable>(_ shown: Value, _ actual: Value, _ what: String) throws {
        guard shown == actual else { throw Violation("\(what): \(shown), not \(actual)") }
    }

    /// Asks one API about the machine, or about one of its instances.
    func audit() throws {
        guard let instance = drawAny(wanted), chance(model.isAway ? 50 : 85) else { return try auditMachine() }
        let (service, row) = (instance.service, instance.row)
        let worst: CheckStatus = row.isListed ? row.checks.values.max() ?? .passing : .failing
        switch cluster.random.below(4) {
        case 0:
            let all = try read("/v1/services/\(service.name)?all")?["instances"]?.elements ?? []
            try require(all.map { $0["machine"]?.string }, ["m1"], "the machine of \(instance.key)")
            let listed = try read("/v1/services/\(service.name)")?["instances"]?.elements ?? []
            try require(
                listed.map { $0["port"] }, row.isListed ? [.number(service.port)] : [], "the list of \(instance.key)")
        case 1:
            let name = Array(service.name.utf8)
            let query = draw([AddressQuery.label(name), .service(name, tag: []), .service(name, tag: name)])
            let reply = try askMember(.get, String(decoding: query.target, as: UTF8.self)).body
            let found = AddressQuery.addresses(inReply: reply).map {
                "\(String(decoding: $0.host, as: UTF8.self)):\($0.port)"
            }
            let actual = "\(service.address ?? model.address):\(service.port)"
            try require(found, row.isListed ? [actual] : [], "the addresses of \(instance.key)")
        case 2:
            let path = draw(["id/\(service.consulID)", "name/\(service.name)"])
            let status = try askMember(.get, "/v1/agent/health/service/\(path)", or: [429, 503]).status
            try require(status, [CheckStatus.passing: 200, .warning: 429][worst] ?? 503, "the verdict on \(path)")
        default:
            let critical = try criticalChecks(of: service)
            let causes = [
                ("serfHealth", model.isAway), ("_node_maintenance", model.isInMaintenance),
                ("_service_maintenance:\(service.consulID)", model.drained.contains(instance.key)),
                ("_unchecked:\(service.consulID)", false),
            ]
            for (id, isCause) in causes {
                try require(critical.contains(id), isCause, "\(id) of \(instance.key) fails")
            }
            let passing =
                try read("/v1/health/service/\(service.name)?passing&node-meta=rack:\(model.rack)")?.elements ?? []
            try require(passing.count, worst == .passing ? 1 : 0, "the passing instances of \(service.name)")
        }
    }

    /// A blocked query would sleep through a change that does not move the index.
    func auditIndex(across step: () throws -> Void) throws {
        var targets = ["/v1/catalog/nodes", "/v1/catalog/services", "/v1/health/state/any"]
        if let service = drawAny(wanted)?.service { targets.append("/v1/health/service/\(service.name)") }
        let earlier = try targets.map { try askMember(.get, $0) }
        try step()
        for (target, before) in zip(targets, earlier) {
            let after = try askMember(.get, target)
            let indexes = [before, after].map { $0.number(ofHeader: "X-Consul-Index") }
            guard indexes[0] == indexes[1], before.body != after.body else { continue }
            throw Violation("\(target) has changed, but its index has not")
        }
    }

    private func criticalChecks(of service: DrawnService) throws -> [String] {
        let checks = try read("/v1/health/service/\(service.name)")?.elements.first?["Checks"]?.elements ?? []
        return checks.filter { $0["Status"]?.string == "critical" }.compactMap { $0["CheckID"]?.string }
    }

    private func auditMachine() throws {
        let own = try read("/v1/machines")?["machines"]?.elements.first { $0["name"]?.string == "m1" }
        try require(own?["instances"], .number(wanted.count), "the machine's instances")
        try require(own?["departure"]?.string, model.departure, "the machine's departure")
        let member = try read("/v1/agent/members")?.elements.first { $0["Name"]?.string == "m1" }
        try require(
            member?["Status"], .number(!model.isAway ? 1 : model.departure == nil ? 4 : 3), "the status in Serf")
        try require(member?["Addr"]?.string, model.address, "the address in Serf")
    }

    /// Looks at an instance in the moment between the machine's return and the results of its checks.
    func auditReturn() throws {
        for _ in 0..<ttl / 10 where stored?.isPresent != true { try cluster.pass(20) }
        guard stored?.isPresent == true, let instance = drawAny(wanted.filter { judge.rows[$0.key]?.isSilent == true })
        else { return }
        let critical = try criticalChecks(of: instance.service)
        guard judge.rows[instance.key]?.isSilent == true, !critical.contains(where: { $0.hasPrefix("_unchecked:") })
        else { return }
        throw Violation("\(instance.key) has not been checked yet, but only \(critical) fail")
    }
}
