// Locks, their queues, and the guards that demand their tokens.

struct Locks {
    struct Claim {
        let lease: Int
        let value: [UInt8]?
        /// When the wait ends, on the cluster clock.
        var deadline = 0
    }

    struct Lock {
        var holder: Claim
        var token: Int
        var grantedAt: Int?
        var queue: [Claim] = []
        var revision: Int

        /// 1 is next in line.
        func place(of lease: Int) -> Int? { queue.firstIndex { $0.lease == lease }.map { $0 + 1 } }
    }

    var held: [String: Lock] = [:]
    /// The revision at which any lock last became free.
    var freedAt = 0

    func paths(claimedBy lease: Int) -> [String] {
        held.filter { $1.holder.lease == lease || $1.place(of: lease) != nil }.keys.sorted()
    }
}

extension ClusterModel {
    mutating func serveLocks(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let path = request.path
        switch request.route {
        case "POST /v1/locks/{path}": return try acquire(request)
        case "GET /v1/locks/{path}": return request.flag("watch") ? .stream : ModelReply(200, document(ofLock: path))
        case "GET /v1/locks":
            let all = locks.held.keys.filter {
                $0.isAtOrBelow(request["prefix"] ?? "/") && $0 > request.cursor?.after ?? ""
            }
            let (page, hasMore) = all.sorted().page(limit: request.number("limit"))
            return ModelReply(
                200, ["revision": revision, "locks": page.map(document(ofLock:)), "next": hasMore ? JSON.any : nil])
        default:
            let lease = request["lease"]?.lease ?? 0
            guard locks.paths(claimedBy: lease).contains(path), let lock = locks.held[path] else {
                throw .problem("not_found")
            }
            if let token = request.number("token") {
                guard lock.holder.lease == lease else { throw .problem("not_found") }
                guard lock.token == token else { throw .problem("stale_token") }
            }
            endClaim(of: lease, on: path)
            commit()
            return ModelReply(200, ["path": path, "revision": revision])
        }
    }

    private mutating func acquire(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        let (path, lease) = (request.path, request.claimingLease)
        let claim = Locks.Claim(lease: lease, value: request.body.value, deadline: clock + request.waitMilliseconds)
        try checkSize(of: path, claim.value)
        try checkAlive(lease)
        guard var lock = locks.held[path] else {
            locks.held[path] = Locks.Lock(holder: claim, token: nextRevision, grantedAt: wallMilliseconds, revision: 0)
            touch(lease)
            noteChange(ofLock: path)
            commit()
            return settlement(of: request)
        }
        if lock.holder.lease == lease {
            return settlement(of: request).adding(["revision": revision, "repeated": true])
        }
        let place = lock.place(of: lease)
        guard request.waitMilliseconds > 0 else {
            throw .problem("lock_held", ["holder": holder(of: lock), "place": place ?? lock.queue.count + 1])
        }
        if let place {
            lock.queue[place - 1].deadline = max(lock.queue[place - 1].deadline, claim.deadline)
        } else {
            lock.queue.append(claim)
        }
        locks.held[path] = lock
        if place == nil {
            touch(lease)
            noteChange(ofLock: path)
            commit()
        }
        return settlement(of: request)
    }

    /// Gives the lock in `Concord-Lock` to the lease that is about to be granted. Returns what that adds to the reply.
    mutating func takeFirstLock(of request: APIRequest) -> JSON {
        guard command?.hasFirstLock == true, let (path, value) = request.firstLock else { return [:] }
        let claim = Locks.Claim(lease: nextRevision, value: value)
        guard allows(caller(of: request), "locks", "write", path), (try? checkSize(of: path, claim.value)) != nil else {
            return [:]
        }
        guard locks.held[path] == nil else { return ["lock_held": true] }
        locks.held[path] = Locks.Lock(holder: claim, token: nextRevision, grantedAt: wallMilliseconds, revision: 0)
        noteChange(ofLock: path)
        return ["token": nextRevision]
    }

    /// Returns what this state means for a lock request whose claim has been made.
    func settlement(of request: APIRequest) -> ModelReply {
        let (lease, lock) = (request.claimingLease, locks.held[request.path])
        if let lock, lock.holder.lease == lease {
            return ModelReply(
                200, ["path": request.path, "token": lock.token, "lease": lease.leaseText, "revision": lock.token])
        }
        var reply = ModelReply.problem(leases[lease]?.isRenewable == true ? "lock_timeout" : "lease_expired")
        reply.isQueued = lock?.place(of: lease) != nil
        return reply
    }

    mutating func noteChange(ofLock path: String) {
        let next = nextRevision
        locks.held[path]?.revision = next
        draft.locks.insert(path)
    }

    /// Removes a holder or a waiter. The lock passes to the first waiter whose lease is not `ending`.
    mutating func endClaim(of lease: Int, on path: String, ending: [Int] = []) {
        guard var lock = locks.held.removeValue(forKey: path) else { return }
        defer { noteChange(ofLock: path) }
        touch(lease)
        lock.queue.removeAll { $0.lease == lease }
        if lock.holder.lease == lease {
            guard let next = lock.queue.firstIndex(where: { !ending.contains($0.lease) }) else {
                locks.freedAt = nextRevision
                draft.hasFreedLock = true
                return
            }
            lock.holder = lock.queue.remove(at: next)
            lock.token = nextRevision
            lock.grantedAt = wallMilliseconds
            touch(lock.holder.lease)
        }
        locks.held[path] = lock
    }

    /// Ends the waits that the leader has named, unless they were extended or granted meanwhile.
    mutating func expire(_ waits: [LoggedCommand.Wait]) {
        for wait in waits
        where locks.held[wait.lock]?.queue.first(where: { $0.lease == wait.lease })?.deadline == wait.deadline {
            endClaim(of: wait.lease, on: wait.lock)
        }
        if !draft.locks.isEmpty { commit() }
    }

    private func holder(of lock: Locks.Lock) -> JSON {
        let members: JSON = ["lease": lock.holder.lease.leaseText, "token": lock.token, "since_ms": lock.grantedAt]
        return members + JSON(value: lock.holder.value) + (leases[lock.holder.lease]?.details ?? [:])
    }

    func document(ofLock path: String) -> JSON {
        let lock = locks.held[path]
        // A member that has loaded a snapshot does not know when a lock was last freed.
        return [
            "path": path, "revision": lock?.revision.json ?? .within(locks.freedAt...revision),
            "holder": lock.map(holder).orNull,
            "queue": lock?.queue.map(\.lease.leaseText) ?? [], "waiting": lock?.queue.count ?? 0,
        ]
    }

    // MARK: Guards

    mutating func serveGuards(_ request: APIRequest) throws(ModelReply) -> ModelReply {
        if request.route == "GET /v1/guards" {
            let all = guards.keys.filter {
                $0.isAtOrBelow(request["prefix"] ?? "/") && $0 > request.cursor?.after ?? ""
            }
            let (page, hasMore) = all.sorted().page(limit: request.number("limit"))
            let entries = page.map { path -> JSON in ["path": path, "lock": guards[path]] }
            return ModelReply(200, ["revision": revision, "guards": entries, "next": hasMore ? JSON.any : nil])
        }
        let path = request.path
        if request.method == "PUT" || request.method == "DELETE" {
            try check(request.fencingTokens, needing: locks(guarding: path, andBelow: true))
        }
        if let lock = request.body["lock"]?.string {
            try checkSize(of: lock, nil)
            try checkSize(of: path, nil)
            guards[path] = lock
            commit()
        }
        guard let lock = guards[path] else { throw .problem("not_found", ["path": path]) }
        guard request.method == "DELETE" else {
            return ModelReply(200, ["path": path, "lock": lock, "revision": revision])
        }
        guards[path] = nil
        commit()
        return ModelReply(200, ["path": path, "revision": revision])
    }

    func locks(guarding path: String, andBelow: Bool) -> [String] {
        guards.filter { path.isAtOrBelow($0.key) || andBelow && $0.key.isBelow(path) }.values.sorted()
    }

    /// Every token that is sent is checked, even if no guard needs it.
    func check(_ tokens: [ShownToken], needing needed: [String]) throws(ModelReply) {
        func isCurrent(_ shown: ShownToken) -> Bool { locks.held[shown.lock]?.token == shown.token }
        for lock in needed {
            let shown = tokens.filter { $0.lock == lock }
            guard locks.held[lock] != nil, !shown.isEmpty else { throw .problem("guarded") }
            guard shown.contains(where: isCurrent) else { throw .problem("stale_token") }
        }
        guard tokens.allSatisfy(isCurrent) else { throw .problem("stale_token") }
    }
}

extension APIRequest {
    var claimingLease: Int { body["lease"]?.string?.lease ?? 0 }
}
