import ConcordAPI
import ConcordClient

extension FakeCluster {
    /// Expires overdue leases, slightly later than their clients expect.
    func expire(_ state: inout State) {
        for (id, lease) in state.leases.sorted(by: { $0.key < $1.key })
        where clock.now >= lease.renewed + lease.ttl * 103 / 100 {
            end(id, &state)
        }
    }

    private func end(_ id: String, _ state: inout State) {
        state.leases[id] = nil
        state.revision += 1
        for path in state.locks.keys { remove(id, from: path, &state) }
        state.instances = state.instances.filter { $0.value.lease != id }
    }

    /// Removes a lease from a lock's queue and grants the lock to the next waiter if it is now free.
    private func remove(_ id: String, from path: String, _ state: inout State) {
        state.locks[path]?.removeAll { $0.lease == id }
        passOn(path, &state)
    }

    private func passOn(_ path: String, _ state: inout State) {
        guard let next = state.locks[path]?.first else {
            state.locks[path] = nil
            return
        }
        guard next.token == nil else { return }
        state.revision += 1
        state.locks[path]?[0].token = state.revision
        state.leases[next.lease]?.revision = state.revision
    }

    /// - Returns: `nil` if the request must keep waiting.
    func answer(_ request: Request, begun: Duration, _ state: inout State) -> TransportReply? {
        let parts = request.path.split(separator: "/").map(String.init)
        switch parts.dropFirst().first {
        case "leases": return leases(request, parts, begun, &state)
        case "locks": return locks(request, "/" + parts.dropFirst(2).joined(separator: "/"), begun, &state)
        case "guards": return guards(request, "/" + parts.dropFirst(2).joined(separator: "/"), &state)
        case "services": return services(request, parts, begun, &state)
        default:
            if request.method != "GET" { state.revision += 1 }
            return .node(revision: state.revision)
        }
    }

    private func reply(_ document: some Encodable, status: Int = 200, _ state: State) -> TransportReply {
        TransportReply(
            status: status, headers: [(name: "Concord-Revision", value: "\(state.revision)")],
            body: JSONDocument.encode(document))
    }

    // MARK: Leases

    private func leases(
        _ request: Request, _ parts: [String], _ begun: Duration, _ state: inout State
    ) -> TransportReply? {
        if parts.count == 2 {
            guard let grant = try? JSONDocument.decodeRequest(LeaseRequest.self, from: request.body) else {
                return .problem(400, "invalid_request")
            }
            state.revision += 1
            let id = HexadecimalText.text(state.revision)
            state.leases[id] = Lease(
                ttl: .milliseconds(Int64(grant.ttlMilliseconds)), renewed: clock.now, revision: state.revision)
            return reply(
                LeaseDocument(lease: id, ttlMilliseconds: grant.ttlMilliseconds, revision: state.revision), status: 201,
                state)
        }
        let id = parts[2]
        guard let lease = state.leases[id] else { return .problem(410, "lease_expired") }
        if request.method == "DELETE" {
            end(id, &state)
            return reply(LeaseEndDocument(lease: id, revision: state.revision), state)
        }
        state.leases[id]?.renewed = clock.now
        let ttl = UInt64(lease.ttl / .milliseconds(1))
        return reply(LeaseDocument(lease: id, ttlMilliseconds: ttl, revision: lease.revision), state)
    }

    // MARK: Locks

    private func locks(_ request: Request, _ path: String, _ begun: Duration, _ state: inout State) -> TransportReply? {
        switch request.method {
        case "GET":
            guard isDue(request, begun, state) else { return nil }
            let claims = state.locks[path] ?? []
            let holder = claims.first.map { LockHolderDocument(lease: $0.lease, token: $0.token ?? 0, value: $0.value) }
            return reply(
                LockDocument(path: path, revision: state.revision, holder: holder, queue: [], waiting: 0), state)
        case "DELETE":
            let lease = request.query["lease"] ?? ""
            guard state.locks[path]?.contains(where: { $0.lease == lease }) == true else {
                return .problem(404, "not_found")
            }
            state.revision += 1
            remove(lease, from: path, &state)
            return reply(LockReleaseDocument(path: path, revision: state.revision), state)
        default:
            return claim(request, path, begun, &state)
        }
    }

    private func claim(_ request: Request, _ path: String, _ begun: Duration, _ state: inout State) -> TransportReply? {
        guard let document = try? JSONDocument.decodeRequest(LockRequest.self, from: request.body) else {
            return .problem(400, "invalid_request")
        }
        let lease = document.lease
        guard state.leases[lease] != nil else { return .problem(410, "lease_expired") }
        let waitEnd = begun + .milliseconds(Int64(document.waitMilliseconds))
        if let index = state.locks[path]?.firstIndex(where: { $0.lease == lease }),
            let claim = state.locks[path]?[index]
        {
            if let token = claim.token {
                return reply(
                    LockGrantDocument(path: path, token: token, lease: lease, revision: token, repeated: true), state)
            }
            state.locks[path]?[index].waitEnd = max(claim.waitEnd, waitEnd)
            guard clock.now >= max(claim.waitEnd, waitEnd) else { return nil }
            remove(lease, from: path, &state)
            return .problem(409, "lock_timeout")
        }
        if state.locks[path]?.isEmpty == false, document.waitMilliseconds == 0 { return .problem(409, "lock_held") }
        state.revision += 1
        state.locks[path, default: []].append(
            Claim(lease: lease, token: nil, waitEnd: waitEnd, value: document.value))
        state.leases[lease]?.revision = state.revision
        passOn(path, &state)
        guard let token = state.locks[path]?.first(where: { $0.lease == lease })?.token else { return nil }
        return reply(LockGrantDocument(path: path, token: token, lease: lease, revision: token), state)
    }

    /// A long poll completes when the revision passes `after` or its wait elapses.
    private func isDue(_ request: Request, _ begun: Duration, _ state: State) -> Bool {
        guard let after = request.query["after"].flatMap({ UInt64($0) }),
            let wait = request.query["wait"].flatMap({ DurationText.milliseconds([UInt8]($0.utf8)[...]) })
        else { return true }
        return state.revision > after || clock.now >= begun + .milliseconds(Int64(wait))
    }

    // MARK: Guards and services

    private func guards(_ request: Request, _ path: String, _ state: inout State) -> TransportReply? {
        switch request.method {
        case "PUT":
            guard let document = try? JSONDocument.decodeRequest(GuardRequest.self, from: request.body) else {
                return .problem(400, "invalid_request")
            }
            state.revision += 1
            let rule = GuardDocument(path: path, lock: document.lock, revision: state.revision)
            state.guards[path] = rule
            return reply(rule, status: 201, state)
        default:
            guard let rule = state.guards[path] else { return .problem(404, "not_found") }
            if request.method == "DELETE" { state.guards[path] = nil }
            return reply(rule, state)
        }
    }

    private func services(
        _ request: Request, _ parts: [String], _ begun: Duration, _ state: inout State
    ) -> TransportReply? {
        guard parts.count > 3 else {
            guard isDue(request, begun, state) else { return nil }
            // This is a cluster from before health checks.
            guard request.query["all"] == nil else { return .problem(400, "invalid_request") }
            let isDraining = request.query["draining"] != nil
            let instances = state.instances.values.filter { $0.draining == isDraining }.sorted { $0.id < $1.id }
            return reply(ServiceDocument(service: parts[2], revision: state.revision, instances: instances), state)
        }
        let id = parts[3]
        if parts.count == 5 {
            state.revision += 1
            state.instances[id]?.draining = true
            return reply(DrainRequest(draining: true), state)
        }
        guard let document = try? JSONDocument.decodeRequest(RegistrationRequest.self, from: request.body) else {
            return .problem(400, "invalid_request")
        }
        guard state.leases[document.lease] != nil else { return .problem(410, "lease_expired") }
        let former = state.instances[id]
        if let former, former.lease > document.lease { return .problem(409, "conflict") }
        state.revision += 1
        let instance = InstanceDocument(
            id: id, address: document.address, port: document.port, tags: document.tags ?? [], zone: document.zone,
            weight: document.weight ?? 1, metadata: document.metadata ?? [:],
            draining: former?.lease == document.lease && former?.draining == true, lease: document.lease,
            revision: state.revision)
        state.instances[id] = instance
        state.leases[document.lease]?.revision = state.revision
        if let former, former.lease != document.lease { state.leases[former.lease]?.revision = state.revision }
        return reply(instance, status: 201, state)
    }
}
