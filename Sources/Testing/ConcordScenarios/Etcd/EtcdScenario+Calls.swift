import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordScripted
import ConcordSimulator

// Makes a call in one of the many possible ways, and compares its answer with a prediction.

extension EtcdScenario {
    /// - Parameter predict: gets the call, and the response for what nobody can foresee. It changes the model, and
    ///   returns the response or throws the status. It returns `nil` if the call stays open.
    @discardableResult func call(
        _ route: EtcdRoute, _ request: WireMessage = WireMessage(), subject: [UInt8] = [], on link: EtcdLink? = nil,
        predict: (EtcdExchange) throws -> WireMessage?
    ) throws -> EtcdExchange {
        let jobsBefore = cluster.jobsCount
        let exchange = start(route, [request], subject: subject, on: link)
        try cluster.settle()
        try checkJobs(cluster.jobsCount - jobsBefore, of: exchange, request)
        try expect(exchange) { try predict(exchange) }
        guard exchange.status == .ok, !route.isLasting, request.fields.count < 9, request.protobuf.count < 300 else {
            return exchange
        }
        facts.samples.removeAll { $0.route == route }
        facts.samples.append((route, request, subject))
        return exchange
    }

    /// Compares a call's only response or its error with the prediction.
    func expect(_ exchange: EtcdExchange, _ predict: () throws -> WireMessage?) throws {
        do {
            guard let expected = try predict() else { return }
            try expect(expected, on: exchange)
            try expectEnd(.ok, of: exchange)
        } catch let status as EtcdStatus {
            try expectEnd(status, of: exchange)
        }
    }

    func expect(_ message: WireMessage, on exchange: EtcdExchange) throws {
        try require(exchange.take(message), "\(exchange.summary), not \(message.json.prefix(900))")
    }

    func expectSilence(of exchange: EtcdExchange) throws {
        try require(
            exchange.messages.isEmpty && exchange.status == nil && exchange.flaw == nil,
            "\(exchange.summary), but must wait \(exchange.flaw ?? "")")
        try require(
            exchange.head == nil || exchange.link.channel.resetsIfCutShort == exchange.isOld,
            "\(exchange.summary), and a connection must be reset exactly if a part could pass for the whole")
    }

    func expectEnd(_ status: EtcdStatus, of exchange: EtcdExchange) throws {
        try require(status.admits(exchange.status) && exchange.messages.isEmpty, "\(exchange.summary), not \(status)")
        try require(exchange.flaw == nil, "\(exchange.summary): \(exchange.flaw ?? "")")
        try retire(exchange, status)
    }

    /// Heavy work leaves the event loop, and light work does not pay for that.
    private func checkJobs(_ count: Int, of exchange: EtcdExchange, _ request: WireMessage) throws {
        let size = max(request.protobuf.count, exchange.messages.first?.count ?? 0)
        let isHeavy = exchange.link.speaksJSON && exchange.status == .ok && size > 100_000
        let isLight =
            size < 4000 && budgets.inlineSteps == EtcdBudgets().inlineSteps
            && !["Authenticate", "UserAdd", "UserChangePassword", "Snapshot"].contains(exchange.route.name)
        try require(count == 0 ? !isHeavy : !isLight, "\(exchange.summary) after \(count) jobs")
    }

    // MARK: Connections

    func connect(speaksJSON: Bool) -> EtcdLink {
        let origin = Channel.Origin(address: "10.0.0.1", isAdmin: caller == .local)
        let link = EtcdLink(cluster.port.connect(from: origin), speaksJSON: speaksJSON)
        if case .certificate(let name) = caller { link.channel.certificate = Principal(certificate: Array(name.utf8)) }
        cluster.links.append(link)
        return link
    }

    /// A connection to the gateway carries one call at a time, and some callers are known by their connection.
    func drawLink(speaksJSON: Bool, mayShare: Bool = true) -> EtcdLink {
        let isBound = if case .certificate = caller { true } else { caller == .local }
        guard mayShare, !isBound, chance(90) else { return connect(speaksJSON: speaksJSON) }
        let link = sharedLinks[speaksJSON] ?? connect(speaksJSON: speaksJSON)
        sharedLinks[speaksJSON] = link
        return link
    }

    func disconnect(_ link: EtcdLink, isAbrupt: Bool) throws {
        if isAbrupt {
            gateway.close(link.channel)
        } else {
            link.channel.hasInputEnded = true
            cluster.port.receive([], on: link.channel)
        }
        try cluster.turn()
        try require(link.channel.stage == .closed, "a connection stays open after its client has left")
        cluster.links.removeAll { $0 === link }
        if sharedLinks[link.speaksJSON] === link { sharedLinks[link.speaksJSON] = nil }
    }

    /// The client gives up on an open call.
    func cancel(_ exchange: EtcdExchange) throws {
        if exchange.link.speaksJSON {
            try disconnect(exchange.link, isAbrupt: !exchange.route.isLasting || chance(50))
        } else if sharedLinks[false] === exchange.link || chance(50) {
            exchange.link.reset(exchange)
            try cluster.settle()
        } else {
            try disconnect(exchange.link, isAbrupt: chance(50))
        }
        try retire(exchange, .canceled)
    }

    func retire(_ exchange: EtcdExchange, _ status: EtcdStatus) throws {
        record(end: status, of: exchange)
        let link = exchange.link
        if let head = exchange.head, exchange.status != nil {
            // A stream's head may be older than the decision to close.
            let isAnnounced = head.keepAlive == exchange.keepsAlive || head.keepAlive && exchange.route.isLasting
            try require(
                isAnnounced && (link.channel.stage == .open) == exchange.keepsAlive,
                "\(exchange.summary) on a connection that is \(link.channel.stage)")
        }
        let isUsed = records.open.contains { $0.link === link }
        guard sharedLinks[link.speaksJSON] !== link, !isUsed else { return }
        try disconnect(link, isAbrupt: chance(50))
    }

    // MARK: Requests

    /// Sends the messages of a call. A gRPC stream of requests stays open.
    func start(_ route: EtcdRoute, _ messages: [WireMessage], subject: [UInt8] = [], on link: EtcdLink? = nil)
        -> EtcdExchange
    {
        let speaksJSON = chance(40)
        let link = link ?? drawLink(speaksJSON: speaksJSON, mayShare: !speaksJSON || !route.isLasting)
        trace?("\(caller) asks \(route.name) \(messages.map { $0.json.prefix(900) })")
        let body = encode(messages, for: link)
        let isEmpty = link.speaksJSON && body == Array("{}".utf8) && !route.hasRequestStream && chance(50)
        return start(route, body: isEmpty ? random.draw(from: [[], [0x20]]) : body, subject: subject, on: link)
    }

    func encode(_ messages: [WireMessage], for link: EtcdLink) -> [UInt8] {
        var body: [UInt8] = []
        for message in messages {
            // Unknown fields count towards the size of a request.
            let isPlain = chance(60) || message.protobuf.count > 300
            let spelled = isPlain ? message : message.respelled(inJSON: link.speaksJSON, &random)
            body += link.speaksJSON ? Array((spelled.json + (chance(20) ? "\n" : "")).utf8) : spelled.framed
        }
        return body
    }

    func start(_ route: EtcdRoute, body: [UInt8], subject: [UInt8] = [], on link: EtcdLink, isWhole: Bool = true)
        -> EtcdExchange
    {
        let exchange = EtcdExchange(route, on: link, as: caller)
        exchange.subject = subject
        exchange.requiresLeader = chance(30)
        records.open.append(exchange)
        var metadata = credentials(inJSON: link.speaksJSON)
        if exchange.requiresLeader || chance(20) {
            metadata.append((link.speaksJSON ? "grpc-metadata-hasleader" : "hasleader", "\(exchange.requiresLeader)"))
        }
        guard link.speaksJSON else {
            let type = random.draw(from: ["application/grpc", "application/grpc+proto"])
            link.open(
                exchange, headers: [(":path", "/\(route.service)/\(route.name)"), ("content-type", type)] + metadata)
            link.send(body, on: exchange, isLast: isWhole && !route.hasRequestStream)
            return exchange
        }
        let hasAlias = ["LeaseRevoke", "LeaseTimeToLive", "LeaseLeases"].contains(route.name)
        let path = (chance(80) ? "/v3/" : "/v3beta/") + (hasAlias && chance(50) ? "kv/" : "") + route.path
        exchange.keepsAlive = sharedLinks[true] === link || chance(60)
        exchange.isOld = !exchange.keepsAlive && chance(50)
        if !exchange.keepsAlive, !exchange.isOld { metadata.append(("connection", "close")) }
        let head = ["POST \(path) HTTP/1.\(exchange.isOld ? 0 : 1)"] + metadata.map { "\($0): \($1)" }
        link.request(exchange, head: head, body: body)
        return exchange
    }

    /// Other schemes than `Bearer` are meant for a proxy, and the metadata `token` comes first.
    private func credentials(inJSON: Bool) -> [(String, String)] {
        let (name, other) = (inJSON ? "grpc-metadata-token" : "token", ("authorization", "Basic eDp5"))
        guard case .token(let text, _, _) = caller else {
            return chance(80) ? [] : [random.draw(from: [other, (name, "")])]
        }
        return random.draw(from: [
            [(name, text)], [other, (name, text)], [("authorization", text)], [("authorization", "Bearer " + text)],
            [("authorization", "bearer  " + text)],
        ])
    }
}
