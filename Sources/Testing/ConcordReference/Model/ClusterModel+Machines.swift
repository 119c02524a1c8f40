// Machines, as docs/reference/agent.md and decision 67 describe them. These have no instances and no sessions, which the
// seeds of the kind `fleet` judge.

struct ModelMachine: Equatable {
    struct Identity: Equatable {
        let id: Int
        let boot: Int
    }

    let name: String
    let address: String
    let ttlMilliseconds: Int
    let identity: Identity?
    let metadata: JSON?
    var lease: Int?
    var since: Int
    var departure: String?
    var agent: JSON?
}

extension ClusterModel {
    mutating func serveMachines(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        guard let name = request.names.first else {
            let entries = machines.sorted { $0.key < $1.key }.map(\.value.entry)
            return ModelReply(200, ["machines": entries, "revision": revision])
        }
        let (key, lease) = (name.lowercased(), request["lease"]?.lease)
        switch request.route {
        case "GET /v1/machines/{name}" where request["neighbours"] != nil: return ModelReply(200, .bytes([0, 0, 0, 0]))
        case "GET /v1/machines/{name}":
            guard let machine = machines[key] else { throw .problem("not_found") }
            return ModelReply(200, machine.view(among: featureLevel >= 7 ? machines.count : nil))
        case "PUT /v1/machines/{name}":
            try attach(request)
            // The view is read after the write, and may show later ones.
            return ModelReply(200, .unchecked)
        case "POST /v1/machines/{name}" where request.agentReport?["unreached"] != nil:
            guard featureLevel >= 7 else { throw .problem("conflict", ["retryable": true]) }
            guard let witness = machines[key], witness.lease != nil, witness.departure != "left" else {
                throw .problem("conflict")
            }
        case "POST /v1/machines/{name}" where request.agentReport?["agent"] != nil:
            guard featureLevel >= 7 else { throw .problem("conflict", ["retryable": true]) }
            guard var machine = machines[key], machine.lease == lease, machine.identity != nil else {
                throw .problem("conflict")
            }
            machine.agent = request.agentReport?["agent"]
            store(machine)
        case "POST /v1/machines/{name}":
            guard lease == nil || lease == machines[key]?.lease else { throw .problem("conflict") }
        default:
            guard var machine = machines[key] else { throw .problem("not_found") }
            guard lease == nil || lease == machine.lease else { throw .problem("conflict") }
            if machine.departure != "left" { machine.departure = request["as"] ?? "left" }
            store(machine)
        }
        return ModelReply(200, ["name": name, "revision": revision])
    }

    private mutating func attach(_ request: APIRequest) throws(ModelReply) {
        let metadata = request.body["metadata"]
        var new = ModelMachine(
            name: request.names[0], address: request["address"] ?? "",
            ttlMilliseconds: request.number("ttl_ms") ?? 10_000,
            identity: request["id"]?.lease.map { ModelMachine.Identity(id: $0, boot: request["boot"]?.lease ?? 0) },
            metadata: metadata?.members.isEmpty == false ? metadata : nil, since: wallMilliseconds)
        let (owner, known) = (caller(of: request)?.id, machines[new.name.lowercased()])
        if let old = known, let before = old.identity, let now = new.identity,
            before.id == now.id || before.boot == now.boot && old.lease != nil && old.address == new.address
        {
            new.agent = old.agent
        }
        if let old = known, let lease = old.lease {
            let (former, hasSameAddress) = (request["from"], old.address == new.address)
            var hasKeptRunning = hasSameAddress || old.address == former
            if let before = old.identity, let now = new.identity {
                hasKeptRunning = before.boot == now.boot && (before.id == now.id || hasSameAddress)
            }
            let mayMove = hasSameAddress || former == nil || former == old.address
            let maySucceed = former == nil && (hasSameAddress || old.departure == "left")
            guard hasKeptRunning ? mayMove : maySucceed else { throw .problem("conflict") }
            if hasKeptRunning, old.name == new.name, old.ttlMilliseconds == new.ttlMilliseconds,
                leases[lease]?.owner == owner, leases[lease]?.isRenewable == true
            {
                new.lease = lease
                new.since = old.since
                return store(new)
            }
        }
        if known == nil { try checkRoom(forNodes: 1) }
        guard new.ttlMilliseconds >= setting("lease_ttl_min_ms") else { throw .problem("invalid_request") }
        new.lease = nextRevision
        leases[nextRevision] = Lease(ttlMilliseconds: new.ttlMilliseconds, revision: nextRevision, owner: owner)
        store(new)
    }

    private mutating func store(_ machine: ModelMachine) {
        let old = machines.updateValue(machine, forKey: machine.name.lowercased())
        guard old != machine else { return }
        touch(old?.lease)
        touch(machine.lease)
        commit()
    }

    mutating func silenceMachine(owning lease: Int) {
        let now = wallMilliseconds
        for (key, machine) in machines where machine.lease == lease {
            machines[key]?.lease = nil
            machines[key]?.since = now
        }
    }
}

extension ModelMachine {
    fileprivate var entry: JSON {
        [
            "name": name, "address": address, "status": lease == nil ? "silent" : "alive", "departure": departure,
            "since_ms": since, "ttl_ms": ttlMilliseconds, "instances": 0, "metadata": metadata, "agent": agent,
        ]
    }

    /// See docs/formats.md.
    /// - Parameter count: the number of machines, from feature level 7 on.
    fileprivate func view(among count: Int?) -> ModelReply.Body {
        func bytes(_ number: Int, _ count: Int) -> [UInt8] {
            (0..<count).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
        }
        var head: [UInt8] = lease.map { [1] + bytes($0, 8) } ?? [0]
        head += bytes(address.utf8.count, 4) + address.bytes
        var tail = bytes(0, 4) + bytes(departure == nil ? 0 : departure == "stopped" ? 1 : 2, 1)
        tail += bytes(identity == nil ? 0 : 1, 1)
        if let identity { tail += bytes(identity.id, 8) + bytes(identity.boot, 8) }
        if let count {
            let condition = agent.map { "\($0)".bytes } ?? []
            tail += bytes(condition.count, 4) + condition + bytes(count, 4) + [0]
        }
        return .view(head: head, tail: tail)
    }
}
