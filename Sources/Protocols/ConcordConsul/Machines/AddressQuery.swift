import ConcordAPI
import ConcordBytes
package import ConcordModel
package import ConcordState

/// What a DNS name asks for. A member reads the answer from its state, and an agent asks a member for it.
package enum AddressQuery: Equatable, Sendable {
    /// A service in Concord's own domain, as DNS spells it.
    case label([UInt8])
    /// A service in Consul's catalog. An empty tag stands for any.
    case service([UInt8], tag: [UInt8])
    case node([UInt8])

    static let path: StaticString = "/v1/concord/addresses"

    init(_ target: ConsulTarget) throws(ConsulReply) {
        switch (target["label"], target["service"], target["node"]) {
        case (let label?, nil, nil): self = .label(label)
        case (nil, let service?, nil): self = .service(service, tag: target["tag"] ?? [])
        case (nil, nil, let node?): self = .node(node)
        default: throw ConsulReply(400, "give one of label, service and node")
        }
    }

    /// The path and query of the request in Consul's API.
    package var target: [UInt8] {
        let parameters =
            switch self {
            case .label(let label): [("label", label)]
            case .service(let name, let tag): [("service", name), ("tag", tag)]
            case .node(let name): [("node", name)]
            }
        let query = parameters.map { name, value in
            name + "=" + value.map { ($0 < 16 ? "%0" : "%") + String($0, radix: 16) }.joined()
        }
        return Array("\(AddressQuery.path)?\(query.joined(separator: "&"))".utf8)
    }

    /// The name of the service that is asked for; `nil` for a node.
    package func service(in state: StateMachine) -> [UInt8]? {
        switch self {
        case .label(let label): state.service(labelled: label)
        case .service(let name, _): state.consulServices(named: name.escaping("/")).first
        case .node: nil
        }
    }

    package func right(in state: StateMachine) -> Right {
        service(in: state).map(Right.init(toRead:)) ?? Right(.services, .read)
    }

    package func addresses(in state: StateMachine, _ budget: inout StepBudget) throws -> [Catalog.Address] {
        var catalog = Catalog(state, datacenter: "")
        switch self {
        case .service(let name, let tag): return try catalog.addresses(ofService: name, tag: tag, &budget)
        case .node(let name): return try catalog.addresses(ofNode: name, &budget)
        case .label(let label):
            let query = Query.coordination(.instances(service: state.service(labelled: label)))
            guard case .coordination(.instances(let views)) = state.answer(query, &budget) else {
                throw StepBudgetExceeded()
            }
            for view in views { try budget.spend(scanning: view.document.count) }
            return views.compactMap(\.listedAddress)
        }
    }

    /// A reply has one line for each address: `HOST PORT WEIGHT`.
    static func text(of addresses: [Catalog.Address]) -> [UInt8] {
        addresses.flatMap { Array($0.host) + " \($0.port) \($0.weight)\n".utf8 }
    }

    package static func addresses(inReply text: [UInt8]) -> [Catalog.Address] {
        text.split(separator: 0x0A).compactMap { line in
            let words = line.split(separator: 0x20)
            guard words.count == 3, let port = UInt16(words[1].text), let weight = UInt32(words[2].text) else {
                return nil
            }
            return (words[0], port, weight)
        }
    }
}
