import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordLinux
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordServer
import ConcordStorage

/// Three replicas with access control, each behind real client connections. Peers, disks and time are in memory.
final class SecuredCluster {
    /// A request and what has arrived of its response.
    final class Exchange {
        let client: ConnectionDriver.Client
        var text = ""

        init(_ client: ConnectionDriver.Client) { self.client = client }

        var status: Int { Int(text.dropFirst(9).prefix(3)) ?? 0 }

        func field(_ name: String) -> String {
            String(text.split(separator: "\"\(name)\":\"").dropFirst().first?.prefix { $0 != "\"" } ?? "")
        }
    }

    struct Failure: Error {
        let response: String
    }

    var replicas: [Replica] = []
    /// Messages to this member are held back until it is `nil` again.
    var lagging: Int?
    private(set) var leader = 0
    private(set) var admin = ""
    private let drivers: [ConnectionDriver]
    private let scratch = ScratchBuffer()
    private var messages: [(from: Int, to: Int, message: PeerMessage)] = []
    private var now: UInt64 = 0

    var follower: Int { (leader + 1) % 3 }
    var followerDriver: ConnectionDriver { drivers[follower] }

    init(initializes: Bool = true) throws {
        drivers = try (0..<3).map { _ in try ConnectionDriver(connectionsMax: 100, requiresTokens: true) }
        let members = (1...3).map {
            Configuration.Member(id: MemberID(UInt128($0)), name: "m\($0)", peerAddress: "m:\($0)")
        }
        for member in members {
            let record = MemberRecord(
                id: member.id, name: member.name, boot: 1, clusterID: ClusterID(1),
                initialConfiguration: Configuration(members: members))
            var replica = Replica(
                ReplicaStart(
                    record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [], listed: [],
                    clientURL: "http://m", build: "test", raft: RaftSettings(), seed: UInt64(replicas.count), now: 0))
            replica.trackChanges(true)
            for peer in members {
                let identity = PeerIdentity(
                    id: peer.id, name: peer.name, boot: 1, peerAddress: peer.peerAddress, clientURL: "http://m",
                    featureLevel: ModelLimits.featureLevel, build: "test", clusterID: ClusterID(1))
                replica.step(.peerConnected(identity))
            }
            replicas.append(replica)
        }
        pass(milliseconds: 2000)
        leader = replicas.firstIndex { $0.status.raftStatus.role == .leader } ?? 0
        if initializes { admin = try ask("POST /v1/auth/init", as: nil, onAdminSocket: true).field("token") }
    }

    // MARK: Requests

    /// Sends a request given as `METHOD TARGET [BODY]`, by default to a follower, and lets the cluster come to rest.
    func start(_ request: String, as token: String?, at member: Int? = nil, onAdminSocket: Bool = false) throws
        -> Exchange
    {
        let driver = drivers[member ?? follower]
        let exchange = Exchange(try driver.connect(isAdmin: onAdminSocket))
        let words: [Substring] = request.split(separator: " ", maxSplits: 2) + [""]
        var text = "\(words[0]) \(words[1]) HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(words[2].utf8.count)\r\n"
        if let token { text += "Authorization: Bearer \(token)\r\n" }
        try exchange.client.stream.sendAll(Array("\(text)\r\n\(words[2])".utf8), deadline: .max)
        let admitted = driver.gateway.admittedCount
        try driver.run {
            !driver.gateway.requests.isEmpty || driver.gateway.admittedCount > admitted
                || receive(exchange, milliseconds: 0)
        }
        settle()
        return exchange
    }

    func ask(_ request: String, as token: String?, at member: Int? = nil, onAdminSocket: Bool = false) throws
        -> Exchange
    {
        try read(try start(request, as: token, at: member, onAdminSocket: onAdminSocket))
    }

    func read(_ exchange: Exchange, until marker: String = "\r\n\r\n") throws -> Exchange {
        settle()
        while !exchange.text.contains(marker) {
            guard receive(exchange, milliseconds: 10_000) else { throw Failure(response: exchange.text) }
        }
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

    private func receive(_ exchange: Exchange, milliseconds: Int32) -> Bool {
        var input = ByteQueue()
        _ = try? exchange.client.stream.socket.descriptor.waitReadable(milliseconds: milliseconds)
        guard case .moved = exchange.client.stream.socket.receive(into: &input, scratch: scratch) else { return false }
        exchange.text += String(decoding: input.take(input.count), as: UTF8.self)
        return true
    }

    // MARK: Time and turns

    func pass(milliseconds: UInt64) {
        for _ in 0..<milliseconds / 50 {
            now += 50
            for member in replicas.indices {
                replicas[member].step(.tick(now: now, wallMilliseconds: 1))
                replicas[member].step(.pollCompleted)
            }
            settle()
        }
    }

    func settle() {
        var quietRounds = 0
        while quietRounds < 2 { quietRounds = replicas.indices.map(turn).contains(true) ? 0 : quietRounds + 1 }
    }

    /// - Returns: whether the member did anything.
    private func turn(_ member: Int) -> Bool {
        let gateway = drivers[member].gateway
        if member != lagging {
            for sent in messages where sent.to == member {
                replicas[member].step(.peerMessage(from: MemberID(UInt128(sent.from + 1)), sent.message))
            }
            messages.removeAll { $0.to == member }
        }
        let hadJobs = drivers[member].runJobs()
        gateway.feed(&replicas[member])
        let effects = replicas[member].takeEffects()
        if let write = effects.logWrites.last { replicas[member].step(.logDurable(write.sequence)) }
        messages += effects.messages.map { (member, Int($0.to.rawValue) - 1, $0.message) }
        gateway.observe(&replicas[member], effects.changes)
        effects.replies.forEach(gateway.deliver)
        gateway.advance(replicas[member].state)
        drivers[member].flush()
        return hadJobs || !effects.logWrites.isEmpty || !effects.messages.isEmpty || !effects.replies.isEmpty
    }
}
