import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState

// Consul's view of the machines, and the lookup behind the DNS of agents.

extension ConsulCall {
    private static let unknownMachine = ConsulReply(404, "no machine has this name")

    /// The agent stops renewing when it sees that this has succeeded.
    func leave() throws(ConsulReply) {
        guard let machine else { throw .unsupported("leave without an agent; members do not gossip", status: 501) }
        asOwnMachine { [self] in write(.depart(machine: machine.claim.name, .left), answering: .ok) }
    }

    func forceLeave() throws(ConsulReply) {
        let name = name
        guard Machine.isName(name) else {
            throw ConsulReply(400, "a machine's name has only letters, digits and - _ .")
        }
        let operation = Operation.service(.machine(.depart(machine: name, .left)))
        submit(.write(operation, .none), notFound: Self.unknownMachine) { [self] _ in
            guard target.has("prune") else { return respond(.ok) }
            write(.deregister(node: name, nil), answering: .ok)
        }
    }

    /// The agent reads its files when it sees that this has succeeded.
    func allowReload() throws(ConsulReply) {
        guard let machine else { throw .unsupported("this route of the agent", status: 501) }
        afterBarrier { [self] state throws(ConsulReply) in
            try require(Right(toRunMachine: machine.claim.name), in: state)
            respond(.ok)
        }
    }

    /// Refuses a request through an agent whose name belongs to another machine.
    func checkOwnMachine(in state: StateMachine) throws(ConsulReply) {
        guard let claim = machine?.claim, state.machine(named: claim.name)?.machine.secret != claim.secret else {
            return
        }
        throw .detached
    }

    func asOwnMachine(
        unless refusal: @escaping (StateMachine) -> ConsulReply? = { _ in nil }, _ body: @escaping () -> Void
    ) {
        guard machine != nil else { return body() }
        afterBarrier { [self] state throws(ConsulReply) in
            try require(nil, in: state)
            try checkOwnMachine(in: state)
            if let refusal = refusal(state) { throw refusal }
            body()
        }
    }

    /// Through an agent, the catalog's routes change no other machine that is still there.
    func unlessForeign(node: [UInt8], _ body: @escaping () -> Void) {
        guard let claim = machine?.claim else { return body() }
        guard node.folded != claim.name.folded else { return asOwnMachine(body) }
        afterBarrier { [self] state throws(ConsulReply) in
            try require(nil, in: state)
            guard state.machine(named: node)?.isPresent != true else { throw .foreignMachine }
            body()
        }
    }

    func lookUpAddresses() throws(ConsulReply) {
        let query = try AddressQuery(target)
        afterBarrier { [self] state throws(ConsulReply) in
            try require(query.right(in: state), in: state)
            try respond(from: state) { ConsulReply(raw: AddressQuery.text(of: try query.addresses(in: $0, &$1))) }
        }
    }
}
