import ConcordSimulator
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel

// Requests that the member must refuse for their form or their connection. None has an effect.

extension EtcdScenario {
    func sendMalformed() throws {
        guard !facts.samples.isEmpty else { return }
        let (route, request, _) = random.draw(from: facts.samples)
        switch random.below(20) {
        case ..<5:
            let route = chance(80) ? route : .lease("KeepAlive")
            let broken = (route.isLasting ? WireMessage() : request).brokenProtobuf(&random)
            try refuse(route, body: [0] + broken.count.bigEndianBytes + broken, inJSON: false, EtcdStatus(13, "grpc: "))
        case ..<9:
            // The gateway ignores the fields that a method does not have.
            let isRead = route.name == "Range" || route.name == "Txn" || route.name.hasPrefix("Lease")
            let broken = (isRead ? request : WireMessage()).brokenJSON(&random)
            try refuse(route, body: Array(broken.utf8), inJSON: true, EtcdStatus(3, ""))
        case ..<10: try refuse(route, body: Array(request.framed.dropLast()), inJSON: false, EtcdStatus(13, "grpc: "))
        case ..<11: try refuse(route, body: [1] + request.framed.dropFirst(), inJSON: false, EtcdStatus(12, "grpc: "))
        case ..<12:
            let size = setting(.etcdRequestBytesMax) + 512 << 10 + Int(random.below(2))
            let isTooLarge = size > setting(.etcdRequestBytesMax) + 512 << 10
            try refuse(route, body: [0] + size.bigEndianBytes, inJSON: false, EtcdStatus(isTooLarge ? 8 : 13, "grpc: "))
        case ..<15: try sendUnknownChoice()
        case ..<16:
            let link = connect(speaksJSON: chance(50))
            link.channel.lacksTLS = route != .check && !link.speaksJSON
            guard link.channel.lacksTLS else { return try disconnect(link, isAbrupt: true) }
            try call(route, request, on: link) { _ in throw EtcdStatus(own: 16) }
        case ..<17: try callUnknownMethod()
        default:
            let (method, target, status) = random.draw(from: [
                ("POST", "/v3/kv/other", 404), ("HEAD", "/v3beta/", 404), ("GET", "/v3/" + route.path, 405),
                ("POST", "/version", 405), ("PUT", "/health", 405),
            ])
            let code = WireMessage(json: try fetch(method, target, status: status))?.number(-1, "code")
            try require(
                code == (method == "HEAD" ? nil : status == 404 ? 5 : 12), "\(method) \(target) has code \(code ?? 0)")
        }
    }

    private func refuse(_ route: EtcdRoute, body: [UInt8], inJSON: Bool, _ status: EtcdStatus) throws {
        trace?("\(route.name) gets \(inJSON ? String(decoding: body, as: UTF8.self) : "\(body)")")
        let exchange = start(route, body: body, on: drawLink(speaksJSON: inJSON))
        try cluster.settle()
        try expectEnd(status, of: exchange)
    }

    private func sendUnknownChoice() throws {
        let (key, number) = ([0x61] as [UInt8], random.draw(from: [5, 256, -1]))
        switch random.below(3) {
        case 0:
            let (field, name) = random.draw(from: [(5, "sort_order"), (6, "sort_target")])
            try call(.keys("Range"), WireMessage(EtcdRange(key)).with(field, name, number, of: [])) { _ in
                throw EtcdStatus(3, etcd: "invalid sort option")
            }
        case 1:
            let (field, name) = random.draw(from: [(1, "result"), (2, "target")])
            let comparison = WireMessage().with(field, name, number, of: []).with(3, "key", key)
            try call(.keys("Txn"), WireMessage().with(1, "compare[]", [comparison])) { _ in throw EtcdStatus(own: 3) }
        default:
            try call(.keys("Txn"), WireMessage().with(2, "success[]", [WireMessage()])) { _ in
                throw EtcdStatus(.keyNotFound)
            }
        }
    }

    /// Neither of these counts as a call.
    private func callUnknownMethod() throws {
        let exchange = EtcdExchange(.keys("Range"), on: connect(speaksJSON: false), as: caller)
        let (name, type) = random.draw(from: [("Other", "application/grpc"), ("Range", "text/plain")])
        exchange.link.open(exchange, headers: [(":path", "/etcdserverpb.KV/" + name), ("content-type", type)])
        exchange.link.send(WireMessage().framed, on: exchange, isLast: chance(50))
        try cluster.settle()
        try require(EtcdStatus(own: 12).admits(exchange.status), exchange.summary)
        try disconnect(exchange.link, isAbrupt: false)
    }

    /// Returns the body of a page of the gateway that is no call.
    func fetch(_ method: String, _ target: String, status: Int) throws -> [UInt8] {
        let exchange = EtcdExchange(EtcdRoute("", target, target), on: connect(speaksJSON: true), as: caller)
        exchange.link.request(exchange, head: ["\(method) \(target) HTTP/1.1"], body: [])
        try cluster.settle()
        try require(
            exchange.head?.status == status && exchange.flaw == nil,
            "\(method): \(exchange.summary) \(exchange.flaw ?? "")")
        try disconnect(exchange.link, isAbrupt: false)
        return exchange.messages.first ?? []
    }
}
