import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

// The reads under /v1/catalog, /v1/health, /v1/agent and /v1/status, and their filters.

extension ConsulScenario {
    private typealias Filter<Element> = (text: String, holds: (Element) -> Bool)

    // MARK: Filters

    /// - Parameter prefix: what precedes the names of a service's fields in this list.
    private func serviceFilters(_ prefix: String) -> [Filter<Listing>] {
        let all: [Filter<Service>] = [
            ("\(prefix)ID == one", { $0.id == "one" }), ("\(prefix)ID!=\"T\\u0077o\"", { $0.id != "Two" }),
            ("\(prefix)ID contains `o`", { $0.id.contains("o") }), ("\"\" in \(prefix)ID", { _ in true }),
            ("\(prefix)Port == 80", { $0.port == 80 }), ("\(prefix)Port != -1", { _ in true }),
            ("x in \(prefix)Tags", { $0.tags.contains("x") }),
            ("\(prefix)Tags not contains y", { !$0.tags.contains("y") }),
            ("\(prefix)Tags is empty", { $0.tags.isEmpty }),
            ("\(prefix)Meta is not empty", { $0.meta?.isEmpty == false }),
            ("\(prefix)Meta.env == prod", { $0.meta?["env"] == "prod" }),
            ("env not in \(prefix)Meta", { $0.meta?["env"] == nil }),
            ("\(prefix)Meta[\"env\"] != `test`", { $0.meta?["env"] != "test" }),
            ("\(prefix)EnableTagOverride == true", { $0.overridesTags }),
            ("\(prefix)Kind == ``", { _ in true }), ("\(prefix)Kind == `connect-proxy`", { _ in false }),
            ("\(prefix)Address == db.example", { $0.address == "db.example" }),
            ("\(prefix)TaggedAddresses.alt.Port == 99", { $0.tagged["alt"] != nil }),
        ]
        return all.map { text, holds in (text, { holds($0.service) }) }
    }

    /// A test through a list holds if it does for any element.
    private var healthFilters: [Filter<Listing>] {
        [
            ("Checks.Status == warning", { $0.statuses.contains("warning") }),
            ("Checks.Status != passing", { $0.statuses.contains { $0 != "passing" } }),
            ("x in Checks.ServiceTags", { !$0.checks.isEmpty && $0.service.tags.contains("x") }),
            ("Node.Meta.rack == r1", { $0.machine.meta["rack"] == "r1" }),
        ]
    }

    private var checkFilters: [Filter<CheckListing>] {
        [
            ("Status == passing", { $0.check.status == "passing" }),
            ("ServiceName != web", { $0.service?.name != "web" }),
            ("x in ServiceTags", { $0.service?.tags.contains("x") == true }),
            ("Node == \"10.1.0.5\"", { $0.machine.name == "10.1.0.5" }),
        ]
    }

    private var nodeFilters: [Filter<Machine>] {
        [("Node == ext", { $0.name == "ext" }), ("rack in Meta", { $0.meta["rack"] != nil })]
    }

    private func combine<Element>(_ tests: [Filter<Element>], depth: Int) -> Filter<Element> {
        guard depth > 0, chance(55) else { return random.draw(from: tests) }
        let (one, two) = (combine(tests, depth: depth - 1), combine(tests, depth: depth - 1))
        let three = random.draw(from: tests)
        switch random.below(4) {
        case 0: return ("not \(one.text)", { !one.holds($0) })
        case 1: return ("(\(one.text) and \(two.text))", { one.holds($0) && two.holds($0) })
        case 2: return ("( \(one.text)  or \(two.text) ) ", { one.holds($0) || two.holds($0) })
        default:
            return (
                "(\(one.text) or \(two.text) and \(three.text))", { one.holds($0) || two.holds($0) && three.holds($0) }
            )
        }
    }

    /// May add a filter to the request, and returns what it selects.
    private func filter<Element>(_ request: inout Request, by tests: [Filter<Element>]) -> (Element) -> Bool {
        let drawn: Filter<Element> = chance(45) ? combine(tests, depth: 2) : ("", { _ in true })
        if !drawn.text.isEmpty || chance(10) { request.query.append("filter=" + ConsulScenario.escaped(drawn.text)) }
        return drawn.holds
    }

    // MARK: The catalog

    func healthQuery(of name: String) -> Query {
        Query(
            request: Request("GET health/service/", name), subject: "catalog " + name, right: "services:read:/\(name)/",
            service: name
        ) { [unowned self] model in
            let names = services(named: name, in: model)
            let listed = model.catalog.listings.filter { names.contains($0.service.name) }
            return Answer(listed.map { $0.healthDocument(in: model.catalog.datacenter) })
        }
    }

    func readCatalog() throws {
        let meta =
            chance(20)
            ? pick(
                ("rack:r1", "rack", "r1"), ("os", "os", ""), ("consul-network-segment:", "consul-network-segment", ""))
            : nil
        let options = meta.map { ["node-meta=" + $0.0] } ?? []
        let selects: (Machine) -> Bool = { machine in meta.map { machine.meta[$0.1] == $0.2 } ?? true }
        try chance(55) ? readService(options, selects) : readWholeCatalog(options, selects)
    }

    private func readService(_ options: [String], _ selects: @escaping (Machine) -> Bool) throws {
        let name = pick("web", "web", "web", "WEB", "db", "a/b", "Consul", "none")
        let (tags, passing) = (pick([], [], [], ["x"], ["Y", "x"]), pick(nil, nil, "", "=1", "=false"))
        let line = pick("GET health/service/", "GET health/service/", "GET catalog/service/", "GET health/checks/")
        var request = Request(
            line, name, query: options + tags.map { "tag=" + $0 } + (passing.map { ["passing" + $0] } ?? []))
        let spellings = { [unowned self] (model: Model) in services(named: name, in: model) }
        func listed(_ model: Model, tags: [String]) -> [Listing] {
            let names = spellings(model)
            return model.catalog.listings.filter { listing in
                names.contains(listing.service.name) && selects(listing.machine)
                    && Set(listing.service.tags.map { $0.lowercased() }).isSuperset(of: tags.map { $0.lowercased() })
            }
        }
        let (render, datacenter): ((Model) -> [Document], String)
        datacenter = settings.datacenter
        switch line {
        case "GET health/service/":
            let holds = filter(&request, by: serviceFilters("Service.") + healthFilters + healthFilters)
            let takesAll = passing == nil || passing == "=false"
            render = { model in
                listed(model, tags: tags).filter {
                    holds($0) && (takesAll || $0.statuses.allSatisfy { $0 == "passing" })
                }
                .map { $0.healthDocument(in: datacenter) }
            }
        case "GET catalog/service/":
            let holds = filter(&request, by: serviceFilters("Service"))
            render = { listed($0, tags: tags).filter(holds).map { $0.flatDocument(in: datacenter) } }
        default:
            let holds = filter(&request, by: checkFilters)
            render = {
                listed($0, tags: []).flatMap(\.checks).filter(holds).sorted { $0.order < $1.order }.map(\.document)
            }
        }
        let right = "services:read:/\(name.replacing("/", with: "%2F"))/"
        try ask(
            Query(request: request, subject: "catalog " + name.lowercased(), right: right, service: name) {
                Answer(render($0))
            })
        if options.isEmpty, tags.count < 2 {
            try checkAddresses(listed(model, tags: tags), name: name, tag: tags.first ?? "")
        }
    }

    /// DNS gets the instances without a critical check, each with the weight of its status.
    private func checkAddresses(_ listings: [Listing], name: String, tag: String) throws {
        var catalog = Catalog(cluster.state, datacenter: settings.datacenter)
        let node = pick(drawNode(), "10.1.0.200")
        let found = StepBudget.without {
            try catalog.addresses(ofService: Array(name.utf8), tag: Array(tag.utf8), &$0)
                + catalog.addresses(ofNode: Array(node.utf8), &$0)
        }
        var due = listings.filter { !$0.statuses.contains("critical") }.map { listing in
            let (service, position) = (listing.service, listing.statuses.contains("warning") ? 1 : 0)
            return
                "\(service.address.isEmpty ? listing.machine.address : service.address) \(service.port) \(service.weights[position])"
        }
        let machine = model.catalog.node(node)
        if machine.hasAgent || machine.isRegistered { due.append("\(machine.address) 0 1") }
        let shown = found.map { "\(String(decoding: $0.host, as: UTF8.self)) \($0.port) \($0.weight)" }
        try require(shown == due, "DNS finds \(shown) for \(name) and \(node), not \(due)")
    }

    private func readWholeCatalog(_ options: [String], _ selects: @escaping (Machine) -> Bool) throws {
        let (name, state) = (
            pick(drawNode(), node, "M0").lowercased(), pick("any", "any", "passing", "warning", "critical", "other")
        )
        let datacenter = settings.datacenter
        var request: Request
        var subject = "catalog *"
        let render: (Directory) -> Answer
        switch random.below(5) {
        case 0:
            request = Request("GET catalog/services", query: options)
            let holds = filter(&request, by: serviceFilters("Service"))
            render = { catalog in
                let services = catalog.listings.filter { selects($0.machine) && holds($0) }.map(\.service)
                let tags = Dictionary(grouping: services, by: \.name).mapValues { Set($0.flatMap(\.tags)).sorted() }
                return Answer(Document(sorting: tags))
            }
        case 1:
            request = Request("GET catalog/nodes", query: options)
            subject = "nodes"
            let holds = filter(&request, by: nodeFilters)
            render = { Answer($0.machines.filter { selects($0) && holds($0) }.map { $0.document(in: datacenter) }) }
        case 2:
            let isList = chance(40)
            subject = "node " + name
            let line = isList ? "GET catalog/node-services/" : "GET catalog/node/"
            request = Request(line, pick(name, name.uppercased()), query: options)
            let holds = filter(&request, by: serviceFilters(""))
            render = { catalog in
                guard let machine = catalog.visibleNode(name)?.document(in: datacenter) else {
                    return Answer(isList ? ["Node": Document.null, "Services": Document.null] : Document.null)
                }
                let services = catalog.listings.filter { $0.service.node == name && holds($0) }
                return isList
                    ? Answer(["Node": machine, "Services": services.map(\.document)] as Document)
                    : Answer(
                        ["Node": machine, "Services": Document(services.map { ($0.service.id, $0.document) })]
                            as Document)
            }
        default:
            let isOfNode = chance(50)
            if isOfNode { subject = "node " + name }
            request =
                isOfNode
                ? Request("GET health/node/", name, query: options)
                : Request("GET health/state/", state, query: options)
            let holds = filter(&request, by: checkFilters)
            render = { catalog in
                let machines = isOfNode ? catalog.visibleNode(name).map { [$0] } ?? [] : catalog.machines
                let listed = (machines.flatMap(\.checks) + catalog.listings.flatMap(\.checks)).filter {
                    isOfNode
                        ? $0.machine.name.lowercased() == name
                        : selects($0.machine) && ["any", $0.check.status].contains(state)
                }
                return Answer(listed.filter(holds).sorted { $0.order < $1.order }.map(\.document))
            }
        }
        try ask(Query(request: request, subject: subject, right: "services:read:/") { render($0.catalog) })
    }

    // MARK: The agent

    func readAgent() throws {
        let machine = model.catalog.node(node)
        let listings = model.catalog.services(on: node).map { Listing(machine: machine, service: $0) }
        var (request, rights) = (Request("GET agent/services"), ["services:read:/"])
        var answer: Answer
        switch random.below(3) {
        case 0:
            let holds = filter(&request, by: serviceFilters(""))
            answer = Answer(Document(listings.filter(holds).map { ($0.service.id, $0.agentDocument) }))
        case 1:
            request = Request("GET agent/checks")
            let holds = filter(&request, by: checkFilters)
            let checks = machine.checks.filter { $0.check.id != "serfHealth" } + listings.flatMap(\.checks)
            answer = Answer(Document(checks.filter(holds).map { ($0.check.id, $0.document) }))
        default:
            let id = drawServiceID(on: node)
            let found = listings.first { $0.service.id == id }
            request = Request(
                "GET agent/service/", id, query: pick([], ["filter=%28", "stale", "consistent", "dc=far"]))
            rights = [found.map { "services:read:/\($0.service.escapedName)/" } ?? "*"]
            answer = Answer(404, phrase: "unknown service ID: " + id)
            if let found {
                answer = Answer(found.agentDocument + ["ContentHash": ConsulScenario.digits])
                    .adding("x-consul-contenthash: " + ConsulScenario.digits)
            }
        }
        try call(request) { _ in
            try authorize(caller, rights)
            return answer.at(model.index)
        }
    }

    func readAgentHealth() throws {
        try begin()
        let codes = [("critical", 503), ("warning", 429), ("passing", 200)]
        for _ in 0..<20 {
            try changeCatalog()
            let machine = model.catalog.node(node)
            let listings = model.catalog.services(on: node).map { Listing(machine: machine, service: $0) }
            guard !listings.isEmpty, case let (service, isByID) = (random.draw(from: listings).service, chance(30))
            else { continue }
            let chosen = listings.filter { isByID ? $0.service.id == service.id : $0.service.name == service.name }
            let statuses = (machine.checks + chosen.flatMap(\.checks)).map(\.check.status)
            let (worst, code) = codes.first { statuses.contains($0.0) } ?? codes[2]
            let route = "GET agent/health/service/" + (isByID ? "id/" : "name/")
            try call(Request(route, isByID ? service.id : service.name, query: ["format=text"])) { _ in
                Answer(code, worst, type: Answer.text).at(model.index)
            }
        }
    }

    /// Each address has an id of its own.
    func learnNodeIDs() throws {
        for next in ConsulScenario.addresses.suffix(4) {
            address = next
            let body = try call(Request("GET agent/self")).body
            model.catalog.ids[node] = body.firstRange(of: "\"NodeID\":\"").map {
                String(body[$0.upperBound...].prefix(36))
            }
        }
        try require(Set(model.catalog.ids.values).count == 4, "nodes have the ids \(model.catalog.ids.values.sorted())")
    }

    func describeCluster(passesBarriers: Bool = true) throws {
        let (members, id) = (model.catalog.members, model.catalog.ids[node])
        let configuration: Document = [
            "Datacenter": settings.datacenter, "NodeName": node, "NodeID": id, "Revision": "", "Server": false,
            "Version": "1.21.0",
        ]
        let mesh: Document = ["ConnectEnabled": false, "GRPCPort": -1, "GRPCTLSPort": -1]
        let own: Document = [
            "Config": configuration, "DebugConfig": configuration + mesh, "Coord": Document.null,
            "Member": member(node, port: 0, tags: ["id": id, "role": "node"]), "Stats": Document([]),
            "Meta": ["consul-network-segment": ""] as Document,
        ]
        let listed = zip(members, Directory.memberIDs).map {
            member($0, port: 2, tags: ["id": $1, "role": "consul", "port": "2", "raft_vsn": "3"])
        }
        let leader = cluster.status.raftStatus.leader.map { members[Int($0.rawValue >> 64) - 1] + ":2" }
        let (line, answer) = pick(
            ("GET agent/self?dc=far&index=x", Answer(own)), ("GET agent/members", Answer(listed)),
            ("GET catalog/datacenters?dc=far&wait=x", Answer([settings.datacenter])),
            ("GET status/leader", Answer(leader ?? "")), ("GET status/peers", Answer(members.map { $0 + ":2" })))
        try call(Request(line)) { _ in
            try authorize(caller, ["*"])
            return answer
        }
        // An agent asks this for callers of whose rights it knows nothing. The answer is never stale.
        if chance(20), passesBarriers {
            try call(Request("GET concord/move")) { _ in Answer.ok.adding("concord-move: none", "concord-move-to: ") }
        }
    }

    /// A member's node keeps its name at another address, which only the leader can record.
    func moveMember() throws {
        guard gateway.member.isLeader, let member = cluster.state.members.members.last, var info = member.info
        else { return }
        for host in ["10.3.0.1", member.name] {
            info.boot += 1
            info.peerAddress = host + ":2"
            try administer(.memberInfo(MemberInfoOperation(member: member.id, info: info)))
            try call(Request("GET catalog/service/consul"), 200, #""Node":"\#(member.name)","Address":"\#(host)""#)
        }
    }

    private func member(_ name: String, port: Int, tags: Document) -> Document {
        let common: Document = [
            "build": "1.21.0:", "dc": settings.datacenter, "segment": "", "vsn": "2", "vsn_max": "3", "vsn_min": "2",
        ]
        return [
            "Name": name, "Addr": name, "Port": port, "Tags": common + tags, "Status": 1, "ProtocolMin": 1,
            "ProtocolMax": 5, "ProtocolCur": 2, "DelegateMin": 2, "DelegateMax": 5, "DelegateCur": 4,
        ]
    }
}
