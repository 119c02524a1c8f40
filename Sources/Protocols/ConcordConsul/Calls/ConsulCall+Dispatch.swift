import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

extension ConsulCall {
    func dispatch(_ action: Route.Action) throws(ConsulReply) {
        switch action {
        case .readKeys: try readKeys()
        case .putKey: try putKey()
        case .deleteKeys: try deleteKeys()
        case .transact: try withBody(TransactionBody.init, then: transact)
        case .createSession: try createSession()
        case .renewSession: try renewSession()
        case .destroySession: write(.destroySession(try namedSession()), answering: ConsulReply(.bool(true)))
        case .readSession: try readSession()
        case .listSessions: listSessions(on: nil)
        case .sessionsOfNode: listSessions(on: name)
        case .catalog(let list):
            if let datacenterRefusal { throw datacenterRefusal }
            read(try CatalogQuery(list, name: name, target, caller: node, datacenter: settings.datacenter).read)
        case .registerInCatalog: try registerInCatalog()
        case .deregisterInCatalog: try deregisterInCatalog()
        case .registerService: try register { reader, fields throws(ConsulReply) in try reader.agentService(fields) }
        case .registerCheck: try register { reader, fields throws(ConsulReply) in try reader.agentCheck(fields) }
        case .deregisterService: try deregister(.service(id: name), orRefuse: "ServiceID missing")
        case .deregisterCheck: try deregister(.check(CheckReader.name(of: name)), orRefuse: "CheckID missing")
        case .maintainService: try maintain(serviceID: name)
        case .maintainNode: try maintain(serviceID: nil)
        case .report(let status): try report(status)
        case .agent(let list): try readAgent(list)
        case .datacenters: describe { [settings] _ in .array([GoJSON(settings.datacenter)]) }
        case .describeAgent: describe(agentDocument)
        case .describeHost: describe { [self] _ in hostDocument }
        case .agentHealth(let byID): readAgentHealth(byID: byID)
        case .leave: try leave()
        case .forceLeave: try forceLeave()
        case .reload: try allowReload()
        case .lookUpAddresses: try lookUpAddresses()
        case .describePassage: describePassage()
        case .logIn: try logIn()
        case .logOut: logOut()
        case .describeOwnToken: describeOwnToken()
        case .members: try listMembers()
        case .leader:
            // Probes take a leader's address to mean that this member can serve.
            describe { [self] in GoJSON(gateway.member.status.readsFail ? "" : leader(in: $0)?.address ?? "") }
        case .peers: describe { .array($0.members.members.filter { $0.role.votes }.map { GoJSON($0.address) }) }
        }
    }

    /// Answers a read that has an index, once that exceeds the caller's.
    func read(_ read: IndexedRead) {
        afterBarrier { [self] state throws(ConsulReply) in
            try require(read.right, in: state)
            frontEnd.queries.add(self, read, state)
        }
    }
}
