import ConcordScenarios
import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// A scripted cluster of three with access control, which serves the HTTP API.
final class SecuredCluster: ServedCluster {
    private(set) var admin = ""
    private var delayed: [ScriptedCluster.Sent] = []

    /// Messages to this member are held back until it is `nil` again.
    var lagging: Int? {
        didSet { for sent in exchange(&delayed, with: []) { sent.to.receive(sent.message, from: sent.from) } }
    }

    var replicas: [Replica] {
        get { members.map(\.replica) }
        set { for (member, replica) in zip(members, newValue) { member.replica = replica } }
    }

    init(initializes: Bool = true) throws {
        var settings = EndpointSettings(version: "test", build: "test")
        settings.requiresTokens = true
        super.init(requiresTokens: true) { $0.add(HTTPFrontEnd(Endpoints(settings: settings), $0.gateway)) }
        scripted.filter = { [unowned self] sent in
            guard let lagging, sent.to === members[lagging] else { return true }
            delayed.append(sent)
            return false
        }
        if initializes { admin = try ask("POST /v1/auth/init", as: nil, onAdminSocket: true).field("token") }
    }

    /// Sends a request given as `METHOD TARGET [BODY]`, by default to a follower, and lets the cluster come to rest.
    func start(_ request: String, as token: String?, at member: Int? = nil, onAdminSocket: Bool = false)
        -> ScriptedHTTPClient
    {
        let exchange = dialHTTP(as: token, at: member, isAdmin: onAdminSocket)
        exchange.send(request)
        settle()
        return exchange
    }

    func ask(_ request: String, as token: String?, at member: Int? = nil, onAdminSocket: Bool = false) throws
        -> ScriptedHTTPClient
    {
        try read(start(request, as: token, at: member, onAdminSocket: onAdminSocket))
    }

    func read(_ exchange: ScriptedHTTPClient, until marker: String? = nil) throws -> ScriptedHTTPClient {
        settle()
        guard exchange.status != 0, marker.map({ exchange.body.contains($0) }) ?? true else {
            throw Violation(exchange.body)
        }
        return exchange
    }

    /// Sends a request that must succeed to the leader, by default as the administrator.
    @discardableResult
    func arrange(_ request: String, as token: String? = nil) throws -> ScriptedHTTPClient {
        let exchange = try ask(request, as: token ?? admin, at: leader)
        guard exchange.status / 100 == 2 else { throw Violation("\(request): \(exchange.body)") }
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

extension ScriptedHTTPClient {
    /// Returns the first JSON string of this name.
    func field(_ name: String) -> String {
        String(body.split(separator: "\"\(name)\":\"").dropFirst().first?.prefix { $0 != "\"" } ?? "")
    }
}
