import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel

/// A route of Consul's API. A path that ends in a slash is followed by a key, a name or an id.
struct Route: Sendable {
    enum Action: Equatable, Sendable {
        case readKeys, putKey, deleteKeys, transact
        case createSession, renewSession, destroySession, readSession, listSessions, sessionsOfNode
        case registerInCatalog, deregisterInCatalog, catalog(CatalogList), datacenters
        case registerService, deregisterService, maintainService, maintainNode, agent(AgentList)
        case registerCheck, deregisterCheck, report(CheckStatus?)
        case describeAgent, describeHost, agentHealth(byID: Bool), members, leader, peers
        case leave, forceLeave, reload, lookUpAddresses, describePassage
        case logIn, logOut, describeOwnToken
    }

    let method: HTTPMethod
    let path: StaticString
    let action: Action
    let takesName: Bool
    /// The error if nothing follows the path.
    let missing: String?

    private init(_ method: HTTPMethod, _ path: StaticString, _ action: Action, needs name: String? = nil) {
        self.method = method
        self.path = path
        self.action = action
        missing = name.map { "Missing \($0)" }
        takesName = "\(path)".hasSuffix("/")
    }

    /// The first match counts.
    static let all = [
        Route(.get, "/v1/kv/", .readKeys),
        Route(.put, "/v1/kv/", .putKey, needs: "key name"),
        Route(.delete, "/v1/kv/", .deleteKeys),
        Route(.get, "/v1/health/service/", .catalog(.health), needs: "service name"),
        Route(.put, "/v1/txn", .transact),
        Route(.put, "/v1/session/create", .createSession),
        Route(.put, "/v1/session/renew/", .renewSession, needs: "session"),
        Route(.put, "/v1/session/destroy/", .destroySession, needs: "session"),
        Route(.get, "/v1/session/info/", .readSession, needs: "session"),
        Route(.get, "/v1/session/list", .listSessions),
        Route(.get, "/v1/session/node/", .sessionsOfNode, needs: "node name"),
        Route(.get, "/v1/health/checks/", .catalog(.checksOfService), needs: "service name"),
        Route(.get, "/v1/health/node/", .catalog(.checksOfNode), needs: "node name"),
        Route(.get, "/v1/health/state/", .catalog(.checksInState), needs: "check state"),
        Route(.put, "/v1/catalog/register", .registerInCatalog),
        Route(.put, "/v1/catalog/deregister", .deregisterInCatalog),
        Route(.get, "/v1/catalog/services", .catalog(.services)),
        Route(.get, "/v1/catalog/service/", .catalog(.service), needs: "service name"),
        Route(.get, "/v1/catalog/nodes", .catalog(.nodes)),
        Route(.get, "/v1/catalog/node/", .catalog(.node), needs: "node name"),
        Route(.get, "/v1/catalog/node-services/", .catalog(.servicesOfNode), needs: "node name"),
        Route(.get, "/v1/catalog/datacenters", .datacenters),
        Route(.put, "/v1/agent/service/register", .registerService),
        Route(.put, "/v1/agent/service/deregister/", .deregisterService),
        Route(.put, "/v1/agent/service/maintenance/", .maintainService, needs: "service ID"),
        Route(.get, "/v1/agent/service/", .agent(.service)),
        Route(.get, "/v1/agent/services", .agent(.services)),
        Route(.get, "/v1/agent/checks", .agent(.checks)),
        Route(.put, "/v1/agent/maintenance", .maintainNode),
        Route(.put, "/v1/agent/check/register", .registerCheck),
        Route(.put, "/v1/agent/check/deregister/", .deregisterCheck),
        Route(.put, "/v1/agent/check/pass/", .report(.passing)),
        Route(.put, "/v1/agent/check/warn/", .report(.warning)),
        Route(.put, "/v1/agent/check/fail/", .report(.failing)),
        Route(.put, "/v1/agent/check/update/", .report(nil)),
        Route(.get, "/v1/agent/self", .describeAgent),
        Route(.get, "/v1/agent/members", .members),
        Route(.get, "/v1/status/leader", .leader),
        Route(.get, "/v1/status/peers", .peers),
        Route(.get, "/v1/agent/host", .describeHost),
        Route(.get, "/v1/agent/health/service/id/", .agentHealth(byID: true), needs: "serviceID"),
        Route(.get, "/v1/agent/health/service/name/", .agentHealth(byID: false), needs: "service Name"),
        Route(.get, AddressQuery.path, .lookUpAddresses),
        Route(.put, "/v1/agent/leave", .leave),
        Route(.put, "/v1/agent/force-leave/", .forceLeave, needs: "node name"),
        Route(.put, "/v1/agent/reload", .reload),
        Route(.get, Passage.path, .describePassage),
        Route(.post, "/v1/acl/login", .logIn),
        Route(.post, "/v1/acl/logout", .logOut),
        Route(.get, "/v1/acl/token/self", .describeOwnToken),
    ]

    /// Returns the positions of the routes that share the first path that matches.
    static func matching(_ request: HTTPRequest) -> Range<Int> {
        let (head, range) = (request.headers.head, request.pathRange)
        let first = all.firstIndex { route in
            let count = route.path.utf8CodeUnitCount
            return (route.takesName ? range.count >= count : range.count == count)
                && head.has(route.path, at: range.lowerBound)
        }
        guard let first else { return 0..<0 }
        return first..<first + (all[first].action == .readKeys ? 3 : 1)
    }

    /// Answers a request that no route takes.
    static func refusal(of request: HTTPRequest) -> ConsulReply {
        let methods = matching(request).map { "\(all[$0].method.name)" }
        guard methods.isEmpty else {
            let reply = request.method == .options ? .ok : ConsulReply(405, "method \(request.method.name) not allowed")
            return reply.adding("Allow", Array((["OPTIONS"] + methods).joined(separator: ",").utf8))
        }
        if all.contains(where: { $0.takesName && (request.path + "/".utf8).equals($0.path) }) {
            return redirect(request, to: request.path + "/".utf8)
        }
        if request.path.equals("/") || request.path.starts(with: "/ui") {
            return .unsupported("Consul's UI", status: 501)
        }
        let part = leftOut.first { $0.paths.contains { request.path.starts(with: "/v1/\($0)".utf8) } }
        return part.map { .unsupported($0.name, status: 501) } ?? ConsulReply(404)
    }

    static func redirect(_ request: HTTPRequest, to path: some Sequence<UInt8>) -> ConsulReply {
        ConsulReply(301).adding("Location", Array(path) + (request.query.isEmpty ? [] : "?".utf8 + request.query))
    }

    private static let leftOut: [(name: String, paths: [String])] = [
        (
            "the service mesh",
            ["connect/", "agent/connect/", "catalog/connect/", "health/connect/", "config", "discovery-chain/"]
                + ["health/ingress/", "catalog/gateway-services/"]
        ),
        ("gossip and joining agents", ["agent/join/", "operator/keyring"]),
        ("ACL management; use 'concord token' and 'concord role'", ["acl/", "agent/token/"]),
        ("namespaces", ["namespace"]),
        ("prepared queries", ["query"]),
        ("events", ["event/"]),
        ("network coordinates", ["coordinate/"]),
        ("snapshots; use 'concord snapshot'", ["snapshot"]),
        ("the operator routes; use 'concord member'", ["operator/"]),
        ("Consul's UI", ["internal/"]),
        (
            "this route of the agent",
            ["agent/health/", "agent/metrics", "agent/monitor", "agent/version"]
        ),
        ("partitions and peering", ["partition", "peering", "exported-services"]),
    ]
}

// A route ignores the parameters that it does not take, even if they are malformed.
extension Route.Action {
    /// Whether the route takes `index` and `wait`.
    var takesWait: Bool {
        switch self {
        case .readKeys, .putKey, .deleteKeys, .renewSession, .readSession, .listSessions, .sessionsOfNode: true
        case .catalog, .agent(.service), .leader, .peers: true
        default: false
        }
    }

    /// Whether the route takes `stale` and `consistent`.
    var takesConsistency: Bool { takesWait && self != .agent(.service) || self == .datacenters }

    var isRegistration: Bool { [.registerService, .registerCheck, .registerInCatalog].contains(self) }

    var takesDatacenter: Bool {
        takesWait && self != .agent(.service) || [.transact, .createSession, .destroySession].contains(self)
    }
}
