// Leases, and what ends with them.

struct Lease {
    var ttlMilliseconds: Int
    /// The revision of the last change to anything that it owns.
    var revision: Int
    var isRenewable = true
    /// The id of the token that was granted it.
    var owner: String?
    var process: JSON?
    /// For a ZooKeeper session, the number of its latest connection.
    var attachment: Int?
    /// The token that last wrote in the session.
    var writer: String?

    var details: JSON { ["process": process, "ending": (!isRenewable).ifTrue] }
}

extension ClusterModel {
    mutating func serveLeases(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let id = request.names.first?.lease ?? 0
        switch request.route {
        case "POST /v1/leases":
            let ttl = request.body["ttl"]?.string?.milliseconds ?? 0
            let fields = request.header("Concord-Process")?.split(separator: "&").map {
                $0.split(separator: "=").map(String.init)
            }
            let process = fields.map {
                JSON.object($0.reduce(into: [:]) { $0[$1[0]] = Int($1[1])?.json ?? $1[1].json })
            }
            let firstLock = takeFirstLock(of: request)
            try grant(
                Lease(ttlMilliseconds: ttl, revision: nextRevision, owner: caller(of: request)?.id, process: process))
            var reply = ModelReply(201, try renewal(of: revision))
            reply.stored = reply.document
            return reply.adding(firstLock)
        case "GET /v1/leases":
            let all = leases.filter { $0.key > request["next"]?.lease ?? 0 }.sorted { $0.key < $1.key }
            let (page, hasMore) = all.page(limit: request.number("limit"))
            let entries = page.map { ["lease": $0.leaseText, "ttl_ms": $1.ttlMilliseconds] + $1.details }
            return ModelReply(
                200, ["revision": revision, "leases": entries, "next": hasMore ? page.last?.key.leaseText : nil])
        case "POST /v1/leases/{id}/keepalive": return ModelReply(200, try renewal(of: id))
        case "POST /v1/leases/keepalive":
            let results = request.renewedLeases.map { id -> JSON in
                guard allows(caller(of: request), toUse: id) else {
                    return ["lease": id.leaseText, "code": "forbidden"]
                }
                do throws(ModelReply) { return try renewal(of: id) } catch {
                    return ["lease": id.leaseText, "code": error.document["code"]]
                }
            }
            return ModelReply(200, ["leases": results])
        case "GET /v1/leases/{id}": return ModelReply(200, try status(of: id))
        case "DELETE /v1/leases/{id}":
            _ = try lease(id)
            end([id], cause: "lease_revoked")
        default: try evict(id, ttlMilliseconds: request["ttl"]?.milliseconds ?? .max)
        }
        return ModelReply(200, ["lease": id.leaseText, "revision": revision])
    }

    mutating func grant(_ lease: Lease) throws(ModelReply) {
        guard (setting("lease_ttl_min_ms")...86_400_000).contains(lease.ttlMilliseconds) else {
            throw .problem("invalid_request")
        }
        leases[nextRevision] = lease
        commit()
    }

    private func lease(_ id: Int) throws(ModelReply) -> Lease {
        guard let lease = leases[id] else { throw .problem(id <= revision ? "lease_expired" : "lease_not_found") }
        return lease
    }

    func checkAlive(_ id: Int) throws(ModelReply) {
        guard try lease(id).isRenewable else { throw .problem("lease_expired") }
    }

    mutating func touch(_ id: Int?) {
        let next = nextRevision
        if let id { leases[id]?.revision = next }
    }

    private func renewal(of id: Int) throws(ModelReply) -> JSON {
        try checkAlive(id)
        return ["lease": id.leaseText, "ttl_ms": leases[id]?.ttlMilliseconds, "revision": leases[id]?.revision]
    }

    func paths(ownedBy id: Int) -> [String] { nodes.filter { $0.value.lease == id }.keys.sorted() }
    func instanceNames(ownedBy id: Int) -> [InstanceName] { instances.filter { $0.value.lease == id }.keys.sorted() }

    private func status(of id: Int) throws(ModelReply) -> JSON {
        let lease = try lease(id)
        let names: [JSON] = instanceNames(ownedBy: id).map { ["service": $0.service, "id": $0.id] }
        return lease.details + [
            "lease": id.leaseText, "ttl_ms": lease.ttlMilliseconds,
            "remaining_ms": JSON.within(0...lease.ttlMilliseconds),
            "revision": lease.revision, "nodes": paths(ownedBy: id), "locks": locks.paths(claimedBy: id),
            "instances": names.isEmpty ? nil : names,
        ]
    }

    private mutating func evict(_ id: Int, ttlMilliseconds: Int) throws(ModelReply) {
        let ttl = min(try lease(id).ttlMilliseconds, ttlMilliseconds)
        for path in locks.paths(claimedBy: id) {
            if locks.held[path]?.holder.lease == id { noteChange(ofLock: path) } else { endClaim(of: id, on: path) }
        }
        leases[id]?.isRenewable = false
        leases[id]?.ttlMilliseconds = ttl
        commit()
    }

    /// Ends each lease in a revision of its own. No lock passes from one of them to another.
    mutating func end(_ ids: [Int], cause: String) {
        let ending = ids.filter { leases[$0] != nil || command?.expiredLeases.contains($0) == true }.sorted()
        for id in ending {
            for path in paths(ownedBy: id) { remove(path, cause: cause) }
            for name in instanceNames(ownedBy: id) {
                deregister(name, reason: cause == "lease_expired" ? "its lease expired" : "its lease was revoked")
            }
            for path in locks.paths(claimedBy: id) { endClaim(of: id, on: path, ending: ending) }
            silenceMachine(owning: id)
            leases[id] = nil
            commit()
        }
    }
}

extension APIRequest {
    /// The lock that a grant names in `Concord-Lock`.
    var firstLock: (path: String, value: [UInt8]?)? {
        let values = header("Concord-Lock")?.split(separator: "&").map { $0.drop { $0 != "=" }.dropFirst() }
        return values.map { (String($0[0]), $0.dropFirst().first.map { Array($0.utf8) }) }
    }

    /// The leases that a keep-alive names.
    var renewedLeases: [Int] {
        guard template.hasSuffix("/keepalive"), defect == nil else { return [] }
        return (names + (body["leases"]?.elements.compactMap(\.string) ?? [])).compactMap(\.lease)
    }
}
