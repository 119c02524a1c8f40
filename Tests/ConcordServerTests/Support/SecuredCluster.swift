import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// A scripted cluster of three with access control, which serves the HTTP API.
final class SecuredCluster {
    /// A request and what has arrived of its response.
    final class Exchange {
        var text = ""

        var status: Int { Int(text.dropFirst(9).prefix(3)) ?? 0 }

        func field(_ name: String) -> String {
            String(text.split(separator: "\"\(name)\":\"").dropFirst().first?.prefix { $0 != "\"" } ?? "")
        }
    }

    struct Failure: Error {
        let response: String
    }

    private let cluster = ScriptedCluster(now: 0)
    private(set) var leader = 0
    private(set) var admin = ""
    private var exchanges: [ObjectIdentifier: (channel: Channel, exchange: Exchange)] = [:]
    private var delayed: [ScriptedCluster.Sent] = []

    /// Messages to this member are held back until it is `nil` again.
    var lagging: Int? {
        didSet { for sent in exchange(&delayed, with: []) { sent.to.receive(sent.message, from: sent.from) } }
    }

    var follower: Int { (leader + 1) % 3 }
    var followerGateway: Gateway { cluster.members[follower].gateway }

    var replicas: [Replica] {
        get { cluster.members.map(\.replica) }
        set { for (member, replica) in zip(cluster.members, newValue) { member.replica = replica } }
    }

    init(initializes: Bool = true) throws {
        var random = SeededRandom(seed: 1)
        let environment = Gateway.Environment(
            nanoseconds: { 0 }, randomBytes: { (0..<$0).map { _ in UInt8(random.below(256)) } })
        var settings = EndpointSettings(version: "test", build: "test")
        settings.requiresTokens = true
        let names = ["m1", "m2", "m3"]
        for (number, name) in names.enumerated() {
            let start = ReplicaStart(
                inMemory: name, id: MemberID(UInt128(number + 1)), listed: names, seed: UInt64(number), now: 0)
            let member = ScriptedMember(start, environment: environment, requiresTokens: true)
            member.port.add(HTTPFrontEnd(Endpoints(settings: settings), member.gateway))
            member.port.send = { [unowned self] channel in
                let bytes = channel.output.take(channel.output.count)
                exchanges[ObjectIdentifier(channel)]?.exchange.text += String(decoding: bytes, as: UTF8.self)
            }
            cluster.add(member)
        }
        cluster.filter = { [unowned self] sent in
            guard let lagging, sent.to === cluster.members[lagging] else { return true }
            delayed.append(sent)
            return false
        }
        cluster.connectAll()
        try pass(milliseconds: 2000)
        leader = replicas.firstIndex { $0.isLeader } ?? 0
        if initializes { admin = try ask("POST /v1/auth/init", as: nil, onAdminSocket: true).field("token") }
    }

    /// Lets time pass. At its end, every member has a turn, so that its front end knows the time.
    func pass(milliseconds: UInt64) throws {
        try cluster.pass(milliseconds)
        for member in cluster.members { member.hasInput = true }
        try cluster.settle()
    }

    // MARK: Requests

    /// Sends a request given as `METHOD TARGET [BODY]`, by default to a follower, and lets the cluster come to rest.
    func start(_ request: String, as token: String?, at member: Int? = nil, onAdminSocket: Bool = false) throws
        -> Exchange
    {
        let port = cluster.members[member ?? follower].port
        let channel = port.connect(from: Channel.Origin(address: "127.0.0.1", isAdmin: onAdminSocket))
        let exchange = Exchange()
        exchanges[ObjectIdentifier(channel)] = (channel, exchange)
        let words: [Substring] = request.split(separator: " ", maxSplits: 2) + [""]
        var text = "\(words[0]) \(words[1]) HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(words[2].utf8.count)\r\n"
        if let token { text += "Authorization: Bearer \(token)\r\n" }
        port.receive(Array("\(text)\r\n\(words[2])".utf8), on: channel)
        try cluster.settle()
        return exchange
    }

    func ask(_ request: String, as token: String?, at member: Int? = nil, onAdminSocket: Bool = false) throws
        -> Exchange
    {
        try read(try start(request, as: token, at: member, onAdminSocket: onAdminSocket))
    }

    func read(_ exchange: Exchange, until marker: String = "\r\n\r\n") throws -> Exchange {
        try cluster.settle()
        guard exchange.text.contains(marker) else { throw Failure(response: exchange.text) }
        return exchange
    }

    /// Sends a request that must succeed to the leader, by default as the administrator.
    @discardableResult
    func arrange(_ request: String, as token: String? = nil) throws -> Exchange {
        let exchange = try ask(request, as: token ?? admin, at: leader)
        guard exchange.status / 100 == 2 else { throw Failure(response: "\(request): \(exchange.text)") }
        return exchange
    }

    func setRole(_ name: String, _ rights: [Right]) throws {
        let documents = rights.map { right in
            let prefix = right.prefix.map { #","prefix":"\#($0)""# } ?? ""
            return #"{"scope":"\#(right.scope.name)","level":"\#(right.level.name)"\#(prefix)}"#
        }
        try arrange(#"PUT /v1/auth/roles/\#(name) {"rights":[\#(documents.joined(separator: ","))]}"#)
    }

    /// Creates a token and a role of the same name.
    func token(_ id: String, _ rights: [Right] = Right.all, ttl: String = "never") throws -> String {
        try setRole(id, rights)
        return try arrange(#"PUT /v1/auth/tokens/\#(id) {"roles":["\#(id)"],"ttl":"\#(ttl)"}"#).field("token")
    }

    func lease(as token: String, ttl: String = "1h") throws -> String {
        try arrange(#"POST /v1/leases {"ttl":"\#(ttl)"}"#, as: token).field("lease")
    }
}
