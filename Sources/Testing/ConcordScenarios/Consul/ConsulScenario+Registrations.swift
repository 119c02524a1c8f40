import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordModel
import ConcordScripted
import ConcordSimulator

// The routes that change nodes and services.

extension ConsulScenario {
    struct Registration {
        let node: String
        /// `nil` leaves the node as it is.
        var machine: Machine?
        var id: String?
        /// `nil` if only checks are added to the service.
        var service: Service?
        var checks: [GivenCheck] = []
        var fallback: Check?
        var replacesChecks = false
    }

    func changeCatalog() throws {
        switch random.below(46) {
        case ..<12: try registerService()
        case ..<16: try registerCheck()
        case ..<24: try registerInCatalog()
        case ..<32: try report()
        case ..<35: try maintain(drawServiceID(on: node))
        case ..<37: try maintain(nil)
        case ..<40: try useNativeAPI()
        default:
            let named = chance(50) ? drawNode() : nil
            let checks = model.catalog.services(on: named ?? node).flatMap(\.checks).map(\.id)
            let check = chance(50) ? random.draw(from: checks + ["c1"]) : nil
            let hasService = named == nil ? check == nil : chance(35)
            try deregister(service: hasService ? drawServiceID(on: named ?? node) : nil, check: check, on: named)
        }
    }

    func drawNode() -> String { pick("ext", "ext", "Ext", "m0", "10.1.0.5") }

    func drawServiceID(on node: String) -> String {
        random.draw(from: model.catalog.services(on: node).flatMap { [$0.id, $0.id] } + ["one"])
    }

    // MARK: Registrations

    private func drawService(on node: String, at host: String, byAgent: Bool) -> (fields: Document, service: Service) {
        let name = pick("web", "web", "web", "Web", "db", "a/b")
        let id = name == "db" && chance(50) ? nil : pick("one", "one", "Two", "t/3%")
        var service = Service(node: node.lowercased(), id: id ?? name, name: name, host: host, port: pick(0, 80, 80))
        var fields: Document = [byAgent ? "Name" : "Service": name, "ID": id, "Port": service.port]
        guard chance(65) else { return (fields, service) }
        service.address = pick("", "10.1.0.8", "fd00::8", "db.example")
        service.host = service.address.isEmpty ? host : service.address
        service.tags = pick([], ["x"], ["X", "b"], ["y", "x", "y"])
        service.meta = pick(nil, [:], ["env": "prod"], ["env": "test", "A_z-9": ""])
        service.weights = pick([1, 1], [5, 0], [2, 65_535])
        service.overridesTags = chance(30)
        if chance(30) { service.tagged = [pick("lan_ipv4", "alt"): ["Address": "10.1.0.99", "Port": 99]] }
        fields =
            fields + [
                "Address": service.address, "Tags": service.tags, "Meta": service.meta.map { Document(sorting: $0) },
                "Weights": ["Passing": service.weights[0], "Warning": service.weights[1]] as Document,
                "EnableTagOverride": service.overridesTags, "TaggedAddresses": Document(sorting: service.tagged),
                "Connect": ["Native": false] as Document, "Kind": "",
            ]
        // An agent adds the service's own address under two tags.
        if byAgent, let family = ["10.1.0.8": "_ipv4", "fd00::8": "_ipv6"][service.address] {
            let own: Document = ["Address": service.address, "Port": service.port]
            service.tagged.merge(["lan" + family: own, "wan" + family: own]) { given, _ in given }
        }
        return (fields, service)
    }

    private func registerService() throws {
        let (fields, service) = drawService(on: node, at: node, byAgent: true)
        var registration = Registration(node: node, id: service.id, service: service, fallback: fallback(for: service))
        let ids = ConsulScenario.checkIDs.shuffled(using: &random).prefix(pick(0, 0, 1, 1, 2))
        for (position, drawn) in ids.enumerated() {
            let (id, title) = (pick(nil, drawn), pick(nil, "Mine"))
            let standard = "service:" + service.id + (ids.count > 1 ? ":\(position + 1)" : "")
            var given = drawCheck(id: id ?? standard, title: title ?? "Service '\(service.name)' check")
            given.fields = given.fields + ["CheckID": id, "Name": title]
            registration.checks.append(given)
        }
        let (all, isSplit) = (registration.checks.map(\.fields), chance(50))
        let checks: Document = [
            "Check": (isSplit ? all.first : nil)
                ?? pick(nil, ["TTL": "", "Args": [String](), "Timeout": 0] as Document),
            "Checks": Array(all.dropFirst(isSplit ? 1 : 0)),
        ]
        let option = pick(nil, nil, "", "=true", "=false")
        registration.replacesChecks = option != nil && option != "=false"
        let query = option.map { ["replace-existing-checks" + $0] } ?? []
        let request = Request("PUT agent/service/register", query: query, body: spelled(fields + checks))
        for _ in 0..<pick(1, 1, 2) { try register(request, registration) }
    }

    private func registerCheck() throws {
        let (id, serviceID) = (random.draw(from: ConsulScenario.checkIDs), drawServiceID(on: node))
        let given = drawCheck(id: id, title: pick(id, "Mine"))
        let own: Document = [
            "ID": given.check.title == id ? nil : id, "Name": given.check.title, "ServiceID": serviceID,
        ]
        let query = pick([], ["replace-existing-checks"])
        try register(
            Request("PUT agent/check/register", query: query, body: spelled(given.fields + own)),
            Registration(node: node, id: serviceID, checks: [given]))
    }

    private func registerInCatalog() throws {
        let (name, skips) = (drawNode(), chance(35))
        var machine = model.catalog.node(name)
        var registration = Registration(node: name)
        let (id, address) = (pick("", "", ConsulScenario.unknownSession), pick("10.1.0.77", "10.1.0.77", "ext.example"))
        let (tagged, meta) = pick(([:], [:]), ([:], ["rack": "r1"]), (["wan": "10.1.0.78"], ["rack": "r2", "os": ""]))
        if !skips || !model.catalog.has(name) {
            machine = Machine(
                id: id, name: name, address: address, tagged: tagged, meta: meta, hasAgent: machine.hasAgent,
                isRegistered: true, maintenance: machine.maintenance, created: machine.created,
                modified: machine.modified)
            registration.machine = machine
        }
        var fields: Document = [
            "ID": id, "Node": name, "Address": address, "TaggedAddresses": Document(sorting: tagged),
            "NodeMeta": Document(sorting: meta), "SkipNodeUpdate": skips, "Datacenter": pick(nil, settings.datacenter),
        ]
        if chance(65) {
            let (own, service) = drawService(on: name, at: machine.address, byAgent: false)
            fields = fields + ["Service": own]
            registration.service = service
            registration.id = service.id
        }
        for id in ConsulScenario.checkIDs.shuffled(using: &random).prefix(pick(0, 1, 1, 2)) {
            registration.id = registration.id ?? drawServiceID(on: name)
            let (status, title) = (pick(nil, "passing", "passing", "warning"), pick(id, "Stated"))
            let check = Check(
                id: id, title: title, type: pick("", "http"), status: status ?? "critical", output: pick("", "fine"))
            let own: Document = [
                "Node": pick(nil, name.uppercased()), "CheckID": title == id ? nil : id, "Name": title,
                "Status": status,
                "Type": check.type, "Output": check.output, "ServiceID": registration.id,
            ]
            registration.checks.append(GivenCheck(fields: own, check: check))
        }
        let all = registration.checks.map(\.fields)
        fields = fields + pick(["Checks": all], ["Checks": Array(all.dropLast()), "Check": all.last])
        let request = Request("PUT catalog/register", body: spelled(fields))
        for _ in 0..<pick(1, 1, 2) { try register(request, registration) }
    }

    func register(_ request: Request, _ registration: Registration) throws {
        guard registration.checks.allSatisfy(\.isAllowed) else { return _ = try call(request, 400, "--probe-allow") }
        if settings.probeAllowList.isEmpty, registration.checks.isEmpty, request.path == "/v1/agent/service/register" {
            return _ = try call(request, 400, "would pass for ever")
        }
        let (node, isByAgent) = (registration.node, request.path.hasPrefix("/v1/agent"))
        let old = model.catalog.services(on: node).first { $0.id == registration.id }
        let owners = registration.checks.compactMap { owner(ofCheck: $0.check.id, on: node) }
        let machine = registration.machine.flatMap { machine -> Machine? in
            var (given, known) = (machine, model.catalog.node(node))
            given.created = known.created
            given.modified = known.modified
            return given == known ? nil : given
        }
        let named = (owners + [old, registration.service].compactMap(\.self)).map(\.right)
        let details =
            ["node " + node + (registration.id.map { ", service " + $0 } ?? "")]
            + registration.checks.map { "check \(nativeName(ofCheck: $0.check.id)) \($0.target)" }
        let rights = machine != nil ? ["services:write:/"] : named + ["services:write*"]
        try write(request, needs: rights, details: details) {
            var changed: [String] = []
            if registration.id != nil {
                guard let service = registration.service ?? old else {
                    throw Answer(500, phrase: isByAgent ? "does not exist" : "Missing service registration")
                }
                changed = merge(registration, as: service, with: old)
            }
            model.commit(changed + (machine.map { store($0, changesDraining: false) } ?? []))
            return isByAgent ? .ok : Answer(true)
        }
        for service in model.catalog.services(on: node) { try checkDefinitions(of: service) }
    }

    /// Earlier checks stay unless they are replaced. A check that another service on the node has moves here.
    private func merge(_ registration: Registration, as given: Service, with old: Service?) -> [String] {
        var service = given
        let ids = registration.checks.map(\.check.id)
        let earlier = old?.checks ?? []
        let surviving = earlier.filter { !registration.replacesChecks && !$0.isFallback && !ids.contains($0.id) }
        var added = registration.checks.map(\.check)
        if added.isEmpty, surviving.isEmpty, let fallback = registration.fallback { added = [fallback] }
        for (position, check) in added.enumerated() where check.source != .reported(ttlMilliseconds: nil) {
            guard let kept = earlier.first(where: { $0.id == check.id && $0.source == check.source }) else { continue }
            added[position].status = kept.status
            added[position].result = kept.result
        }
        service.checks = (surviving + added).sorted { $0.id < $1.id }
        service.removeAfter =
            registration.checks.compactMap(\.removeAfter).min() ?? (surviving.isEmpty ? nil : old?.removeAfter)
        service.maintenance = old?.maintenance
        service.isDraining = old?.isDraining ?? (model.catalog.node(service.node).maintenance != nil)
        service.created = (old?.name == service.name ? old?.created : nil) ?? model.next
        service.modified = old?.modified ?? 0
        guard service != old else { return [] }
        let moved = ids.flatMap {
            owner(ofCheck: $0, on: service.node)?.id == service.id ? [] : remove(check: $0, on: service.node)
        }
        return moved + store(service) + [old?.subject].compactMap(\.self)
    }

    // MARK: Deregistrations and maintenance

    /// - Parameter named: the node in a request to the catalog; `nil` for the caller's own.
    func deregister(service id: String?, check: String?, on named: String?) throws {
        let node = named ?? node
        let request =
            named != nil
            ? Request("PUT catalog/deregister", body: spelled(["Node": node, "ServiceID": id, "CheckID": check]))
            : Request("PUT agent/\(id == nil ? "check" : "service")/deregister/", id ?? check ?? "")
        let all = model.catalog.services(on: node)
        let service = id == nil ? check.flatMap { owner(ofCheck: $0, on: node) } : all.first { $0.id == id }
        let part = id ?? check.map(nativeName)
        let right = part == nil ? "services:write:/" : service?.right ?? "services:write*"
        try write(request, needs: [right], details: [(part.map { $0 + " on " } ?? "") + "node " + node]) {
            if id != nil {
                model.commit(service.map(remove) ?? [])
            } else if let check {
                model.commit(remove(check: check, on: node))
            } else {
                let wasStored = model.catalog.nodes.removeValue(forKey: node.lowercased()) != nil
                model.commit(all.flatMap(remove) + (wasStored ? subjects(ofNode: node) : []))
            }
            return named == nil ? .ok : Answer(true)
        }
        for service in model.catalog.services(on: node) { try checkDefinitions(of: service) }
    }

    /// Maintenance that is under way keeps its first reason.
    private func maintain(_ id: String?) throws {
        let (isOn, text) = (chance(id == nil ? 35 : 55), pick("", "patch", letters(1025)))
        let flag = isOn ? pick("1", "t", "T", "true", "TRUE", "True") : pick("0", "f", "F", "false", "FALSE", "False")
        let line = id == nil ? "PUT agent/maintenance" : "PUT agent/service/maintenance/"
        let (reason, old) = (
            isOn ? String(text.prefix(1024)) : nil, model.catalog.services(on: node).first { $0.id == id }
        )
        let right = id == nil ? "services:write:/" : old?.right ?? "services:write*"
        let request = Request(line, id ?? "", query: ["enable=" + flag, "reason=" + text])
        try write(request, needs: [right], details: ["node " + node]) {
            var machine = model.catalog.node(node)
            guard id != nil else {
                guard (machine.maintenance != nil) != isOn else { return .ok }
                machine.maintenance = reason
                model.commit(store(machine, changesDraining: true))
                return .ok
            }
            guard var service = old else { throw Answer(404, phrase: "No service registered with ID") }
            service.maintenance = (isOn && service.isDraining ? service.maintenance : nil) ?? reason
            service.isDraining = isOn || machine.maintenance != nil
            if service != old { model.commit(store(service)) }
            return .ok
        }
    }

    // MARK: The model

    func owner(ofCheck id: String, on node: String) -> Service? {
        model.catalog.services(on: node).first { $0.checks.contains { $0.id == id } }
    }

    /// This and the following functions return the subjects that they have changed.
    func store(_ service: Service) -> [String] {
        var service = service
        service.modified = model.next
        let stays = model.catalog.services.contains { $0.key == service.key }
        let changed = remove(service).filter { !stays || $0 != "nodes" }
        model.catalog.services.append(service)
        return changed
    }

    func remove(_ service: Service) -> [String] {
        model.catalog.services.removeAll { $0.node == service.node && $0.id == service.id }
        return [service.subject, service.nodeSubject, "nodes"]
    }

    private func subjects(ofNode name: String) -> [String] { ["catalog ", "node " + name.lowercased(), "nodes"] }

    private func remove(check id: String, on node: String) -> [String] {
        guard var service = owner(ofCheck: id, on: node) else { return [] }
        service.checks.removeAll { $0.id == id }
        if service.checks.isEmpty { service.removeAfter = nil }
        return store(service)
    }

    /// The services on a node show it, so they change with it.
    private func store(_ machine: Machine, changesDraining: Bool) -> [String] {
        var (machine, changed) = (machine, subjects(ofNode: machine.name))
        let name = machine.name.lowercased()
        if model.catalog.nodes[name] == nil { machine.created = model.next }
        machine.modified = model.next
        model.catalog.nodes[name] = machine.isRegistered || machine.maintenance != nil ? machine : nil
        for var service in model.catalog.services(on: name) {
            if changesDraining, machine.maintenance != nil {
                service.maintenance = service.isDraining ? service.maintenance ?? "" : nil
            }
            if changesDraining { service.isDraining = machine.maintenance != nil || service.maintenance != nil }
            changed += store(service)
        }
        return changed
    }
}
