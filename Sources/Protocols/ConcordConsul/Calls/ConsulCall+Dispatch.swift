import ConcordModel
import ConcordState

extension ConsulCall {
    func dispatch(_ action: Route.Action) throws(Reply) {
        switch action {
        case .readKeys: try readKeys()
        case .putKey: try putKey()
        case .deleteKeys: try deleteKeys()
        case .transact: try withBody(Transaction.init, then: transact)
        case .createSession: try createSession()
        case .renewSession: try renewSession()
        case .destroySession: write(.destroySession(try namedSession()), answering: Reply(.bool(true)))
        case .readSession: try readSession()
        case .listSessions: listSessions(on: nil)
        case .sessionsOfNode: listSessions(on: name)
        case .catalog(let list):
            if let datacenterRefusal { throw datacenterRefusal }
            read(try CatalogQuery(list, name: name, target, caller: node, datacenter: settings.datacenter).read)
        case .registerInCatalog: try registerInCatalog()
        case .deregisterInCatalog: try deregisterInCatalog()
        case .registerService: try register { reader, fields throws(Reply) in try reader.agentService(fields) }
        case .registerCheck: try register { reader, fields throws(Reply) in try reader.agentCheck(fields) }
        case .deregisterService: try deregister(.service(id: name), orRefuse: "ServiceID missing")
        case .deregisterCheck: try deregister(.check(CheckReader.name(of: name)), orRefuse: "CheckID missing")
        case .maintainService: try maintain(serviceID: name)
        case .maintainNode: try maintain(serviceID: nil)
        case .report(let status): try report(status)
        case .agent(let list): try readAgent(list)
        case .datacenters: describe { [settings] _ in .array([JSON(settings.datacenter)]) }
        case .describeAgent: describe { [self] _ in agentDocument }
        case .describeHost: describe { [self] _ in hostDocument }
        case .agentHealth(let byID): readAgentHealth(byID: byID)
        case .attachMachine: try attachMachine()
        case .readMachine: try readMachine()
        case .reportOfMachine: try reportOfMachine()
        case .listMachines: listMachines()
        case .lookUpAddresses: try lookUpAddresses()
        case .members: try listMembers()
        case .leader: describe { [self] in JSON(leader(in: $0)?.address ?? "") }
        case .peers: describe { .array($0.members.members.filter { $0.role != .learner }.map { JSON($0.address) }) }
        }
    }

    /// Answers a read that has an index, once that exceeds the caller's.
    func read(_ read: IndexedRead) {
        afterBarrier { [self] state throws(Reply) in
            try require(read.right, in: state)
            var read = read
            read.passesCount = target.passesCount
            try checkWork(ofPasses: read.passesCount) { state.size(of: read.subject, limit: $0) }
            frontEnd.queries.add(self, read, state)
        }
    }

    /// Answers from the instances of a node, without an index and without blocking.
    func respond(fromNode node: [UInt8], in state: StateMachine, _ render: @escaping @Sendable (StateMachine) -> Reply)
        throws(Reply)
    {
        let count = target.passesCount
        try checkWork(ofPasses: count) { state.size(ofNode: node, limit: $0) }
        try respond(from: state, bytes: count * state.size(ofNode: node, limit: settings.inlineBytes), render)
    }

    /// Keeps one read from occupying the worker thread for long.
    /// - Parameter size: returns the bytes of one pass, or any number above its argument if they exceed that.
    private func checkWork(ofPasses count: Int, size: (_ limit: Int) -> Int) throws(Reply) {
        let limit = CallLimits.selectedBytesMax / count
        guard count > CallLimits.unlimitedPassesMax, size(limit) > limit else { return }
        throw Reply(413, "the filter and the other selections are too long for this much data; shorten them")
    }
}
