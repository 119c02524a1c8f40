import ConcordBytes
import ConcordDNS
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator

/// Changes services while it asks one member's DNS port for them, and predicts every response.
final class DNSScenario: Scenario {
    let cluster: ScenarioCluster<Link>
    let frontEnd: DNSFrontEnd<Int>
    let answersStale: Bool
    var model: ZoneModel
    var random: SeededRandom
    var paths: Paths?
    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0
    private var codes: [Code] = []

    init(seed: UInt64) {
        var random = SeededRandom(seed: seed ^ 0x44_4E53)
        cluster = ScenarioCluster(membersCount: 3, hurryPercent: random.draw(from: [0, 30]), seed: random.next())
        cluster.port.serveEtcd()
        model = ZoneModel(domain: random.draw(from: ["concord", "a.consul"]), servesConsul: random.chance(percent: 70))
        var zone = DNSZone(domain: model.domain.uppercased() + random.draw(from: ["", "."]))
        zone?.setServerAddress(among: ["m0", "0.0.0.0", ZoneModel.server.text, "10.0.0.3"])
        zone?.consulDatacenter = model.servesConsul ? Array("dc1".utf8) : nil
        answersStale = seed % 3 > 0
        frontEnd = DNSFrontEnd(zone: zone, staleMilliseconds: answersStale ? 3_600_000 : 0, cluster.port.gateway)
        cluster.port.add(frontEnd)
        self.random = random
    }

    var episodes: [Episode] { rareEpisodes + commonEpisodes }

    private var rareEpisodes: [Episode] {
        [
            Episode("queries share only a read that began after them", shareReads),
            Episode("at most 512 queries wait", exceedWaitingQueries),
            Episode("without a leader, a member never says that a name is gone", loseLeader),
            Episode("a response has as many records as fit", growService),
            Episode("a query has the rights of the port's token", requireTokens),
        ]
    }

    private var commonEpisodes: [Episode] {
        [
            Episode("a malformed query gets an error, or ends its connection", sendMalformed),
            Episode("a connection's queries are answered one at a time", times: 2, pipeline),
            Episode("only a complete query keeps a connection open", idle),
            Episode("the answers follow the registered instances", times: 12, change),
        ]
    }

    func run() throws {
        try cluster.form()
        let steps = Episode.steps(rareEpisodes).filter { _ in chance(40) } + Episode.steps(commonEpisodes)
        for episode in steps.shuffled(using: &random).joined() { try naming(episode) { try play(episode) } }
        try checkMetrics()
    }

    func runAlone(_ episode: Episode) throws {
        try cluster.form()
        try register(ZoneModel.Instance(host: ZoneModel.hosts[0]), as: 1, of: "web")
        for episode in Episode.steps([episode]).joined() { try play(episode) }
        try checkMetrics()
    }

    private func play(_ episode: Episode) throws {
        stepsCount += 1
        try episode.run()
        for _ in 0..<8 { try ask(drawQuestion()) }
        for link in exchange(&cluster.links, with: []) { cluster.port.gateway.close(link.channel) }
        try pass(100)
        try require(cluster.port.nextDeadline == .max, "without queries, the member still asks for a turn")
    }

    private func checkMetrics() throws {
        let names = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "BADVERS"]
        let metrics = cluster.port.metrics
        let lines = zip(Code.allCases, names).map { code, name in
            "concord_dns_queries_total{code=\"\(name)\"} \(codes.count { $0 == code })\n"
        }
        for line in lines + ["# TYPE concord_dns_queries_total counter"] {
            try require(metrics.contains(line), "the metrics lack \(line)")
        }
    }

    // MARK: Services

    private func change() throws {
        let (service, id) = (pick("web", "web", "Billing.v2"), pick(1, 2, 3, 4))
        let key = ServiceInstanceKey(service: Array(service.utf8), id: Array("\(id)".utf8))
        guard model.instances[service]?[id] != nil else {
            let instance = ZoneModel.Instance(
                host: random.draw(from: ZoneModel.hosts), port: id, weight: pick(1, 3, 255, 256, 1_000_000),
                tag: pick("x", "y"), isListed: chance(85))
            return try register(instance, as: id, of: service)
        }
        let isDraining = chance(50)
        try cluster.administer(.service(isDraining ? .setDraining(key, nil, true) : .deregister(key, nil)))
        if isDraining { model.instances[service]?[id]?.isListed = false } else { model.instances[service]?[id] = nil }
        if model.instances[service]?.isEmpty == true { model.instances[service] = nil }
    }

    func register(_ instance: ZoneModel.Instance, as id: Int, of service: String) throws {
        let key = ServiceInstanceKey(service: Array(service.utf8), id: Array("\(id)".utf8))
        let document = """
            {"address":"\(instance.host.text)","port":\(instance.port),"tags":["\(instance.tag)"],"weight":\(instance.weight)}
            """
        let failing = CheckDefinition(name: "c", source: .reported(ttlMilliseconds: 3_600_000), initialStatus: .failing)
        let registration = InstanceRegistration(
            lease: nil, document: Array(document.utf8), checks: instance.isListed ? [] : [failing],
            removeAfterMilliseconds: nil)
        try cluster.administer(.service(.registerWithHealth(key, registration)))
        model.instances[service, default: [:]][id] = instance
    }

    private func requireTokens() throws {
        cluster.port.gateway.member = MemberView(status: cluster.status, requiresTokens: true)
        model.readable = []
        try ask(question("web.\(model.domain)"))
        try cluster.administer(.access(.initialize(id: [1], digest: Array(repeating: 1, count: 32), .closed)))
        try ask(question("web.\(model.domain)"))
        let role = AccessRole(name: [2], rights: [Right(.services, .read, Key(Array("/web".utf8)))])
        try cluster.administer(.access(.setRole(role)))
        let port = pick("dns", "dns", "etcd")
        let proof = AccessToken.Proof.certificate(Array("port:\(port)".utf8))
        try cluster.administer(.access(.createToken(id: [2], proof, TokenSettings(roles: [role.name]))))
        if port == "dns" { model.readable = ["web"] }
    }

    // MARK: Queries

    func question(_ name: String, _ kind: Kind = .srv) -> Question {
        Question(id: Int(random.below(65_536)), name: name, kind: kind)
    }

    func drawQuestion() -> Question {
        let service = pick("web", "web", "Web", "billing-V2", "z")
        let address = pick(random.draw(from: ZoneModel.hosts.filter { !$0.bytes.isEmpty }).label, "0a00000g")
        let own = pick(
            "", "_tcp.", "\(service).", "\(service).", "_\(service)._\(pick("tcp", "udp")).", "\(address).\(service).",
            "a.b.web.")
        let consul = pick(
            "", "service.", "query.", "\(service).service.", "\(pick("x", "y")).\(service).service.",
            "_\(service)._\(pick("x", "tcp")).service.", "\(address).addr.")
        let name = pick(own + model.domain, own + model.domain, consul + pick("", "dc1.") + "Consul", "web.example")
        var question = question(name, pick(.a, .aaaa, .srv, .any, random.draw(from: Kind.allCases)))
        question.payloadBytes = pick(nil, 100, 1232, 65_535)
        question.isStream = chance(30)
        return question
    }

    @discardableResult func ask(_ question: Question) throws -> Response {
        trace?("\(question)")
        guard question.isStream else { return try check(exchangeDatagrams([question.bytes]), [question])[0] }
        let link = try connect()
        link.unsent = question.framed[...]
        try pass(100)
        return try check(link.takeMessages(), [question])[0]
    }

    func connect() throws -> Link {
        try cluster.turn()
        let link = Link(cluster.port.connect(to: frontEnd, from: Channel.Origin(address: "10.0.0.1", isAdmin: false)))
        link.pieceBytes = pick(1, 7, .max, .max)
        cluster.links.append(link)
        return link
    }

    /// Returns the datagrams that have arrived after some time.
    func exchangeDatagrams(_ messages: [[UInt8]], waiting milliseconds: UInt64 = 100) throws -> [[UInt8]] {
        for message in messages { frontEnd.receive(message, along: Int(message[0])) }
        try cluster.turn()
        try pass(milliseconds)
        let sent = frontEnd.takeDatagrams()
        try require(sent.allSatisfy { $0.path == $0.message[0] }, "a response goes to another client")
        return sent.map(\.message)
    }

    func pass(_ milliseconds: UInt64) throws {
        try cluster.settle()
        cluster.frontEndTime += milliseconds
        try cluster.settle()
    }

    /// - Parameter code: replaces the model's answer.
    @discardableResult func check(_ messages: [[UInt8]], _ questions: [Question], _ code: Code? = nil) throws
        -> [Response]
    {
        try require(messages.count == questions.count, "\(questions.prefix(3)) got \(messages.count) responses")
        return try zip(messages, questions).map { message, question in
            let response = try Response(message)
            let expected = code.map { Answer(code: $0) } ?? model.answer(question.name, question.kind)
            try require(
                response.isCorrect(expected, for: question), "\(question) got \(response.answer), not \(expected)")
            codes.append(expected.code)
            return response
        }
    }
}

extension DNSScenario.Response {
    /// Records may come in any order, and may be missing only if no more fit.
    fileprivate func isCorrect(_ expected: DNSScenario.Answer, for question: DNSScenario.Question) -> Bool {
        let space = question.responseBytesMax - bytes.count
        let sections = [\DNSScenario.Answer.records, \.authority, \.additional].allSatisfy { section in
            let (found, all) = (answer[keyPath: section], Set(expected[keyPath: section]))
            let next = all.subtracting(found).map { 12 + ($0.kind == .srv ? 8 + $0.names[0].count : $0.numbers.count) }
            let isExcused = section == \.additional && (isTruncated || bytes.count >= 0x4000)
            return all.intersection(found).count == found.count && (isExcused || next.max() ?? .max > space)
        }
        let isCut = answer.records.count < Set(expected.records).count && !question.isStream
        let isAuthoritative = expected.code == .noError || expected.code == .nameError
        let echo = 12..<12 + question.name.count + 6
        return sections && space >= 0 && id == question.id && answer.code == expected.code && isTruncated == isCut
            && bytes[2] & 0x85 == (isAuthoritative ? 0x85 : 0x81) && hasEDNS == (question.payloadBytes != nil)
            && bytes.count >= echo.upperBound && bytes[echo] == question.bytes[echo]
    }
}
