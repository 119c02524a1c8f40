import ConcordModel
import ConcordReplica

/// A reference model of tokens and roles. It lists the rights that a request needs, and matches them as text.
struct TenantRights {
    private struct Token {
        var roles: [[UInt8]] = []
        var expiresAt = UInt64.max
        var proof: Principal
        var previous: (proof: Principal, expiresAt: UInt64)?
    }

    private var roles: [[UInt8]: [Right]] = [:]
    private var tokens: [[UInt8]: Token] = [:]
    /// The token that was granted each lease.
    var leaseOwners: [LeaseID: [UInt8]] = [:]

    /// Follows a change that the product has applied.
    /// - Returns: false if the change revives a token that has expired or been revoked.
    mutating func follow(_ operation: AccessOperation, clock: UInt64) -> Bool {
        switch operation {
        case .initialize(let id, let digest, let start):
            roles[AccessRole.admin] = Right.all
            if start == .keepingAnonymous { roles[AccessRole.anonymous] = Right.all.filter { $0.scope != .auth } }
            tokens[id] = Token(roles: [AccessRole.admin], proof: Principal(token: id, digest: digest))
        case .setRole(let role): roles[role.name] = role.rights
        case .deleteRole(let name): roles[name] = nil
        case .createToken(let id, let proof, let settings):
            tokens[id] = Token(proof: proof.principal(id: id))
            return follow(.updateToken(id: id, settings), clock: clock)
        case .updateToken(let id, let settings):
            guard clock < tokens[id]?.expiresAt ?? 0 else { return false }
            if let roles = settings.roles { tokens[id]?.roles = roles }
            if let ttl = settings.ttlMilliseconds { tokens[id]?.expiresAt = ttl == 0 ? .max : clock + ttl }
        case .rotateToken(let id, let digest, let overlap):
            guard let token = tokens[id], clock < token.expiresAt else { return false }
            tokens[id]?.previous = (token.proof, clock + overlap)
            tokens[id]?.proof = Principal(token: id, digest: digest)
        case .revokeToken(let id): tokens[id] = nil
        // Expiry depends on the clock alone.
        case .expire: break
        }
        return true
    }

    /// Returns the id of the token that a principal proves.
    func identity(of principal: Principal, clock: UInt64) -> [UInt8]? {
        tokens.first { _, token in
            let isPrevious = token.previous?.proof == principal && clock < token.previous?.expiresAt ?? 0
            return clock < token.expiresAt && (token.proof == principal || isPrevious)
        }?.key
    }

    func allows(_ body: ReplicaRequest.Body, to principal: Principal, clock: UInt64, _ tree: TenantTree) -> Bool {
        if principal == .local { return true }
        if case .write(.access(.initialize), _, _) = body { return false }
        if roles.isEmpty { return true }
        let id = identity(of: principal, clock: clock)
        guard id != nil || principal.kind == .anonymous || principal.kind == .certificate else { return false }
        let held = (id.flatMap { tokens[$0]?.roles } ?? [AccessRole.anonymous]).flatMap { roles[$0] ?? [] }
        return needs(body, id, tree).allSatisfy { needed in
            held.contains {
                $0.scope == needed.scope && $0.level.rawValue >= needed.level.rawValue
                    && (needed.path.bytes + [Key.separator]).starts(with: $0.path.bytes + [Key.separator])
            }
        }
    }

    private func needs(_ body: ReplicaRequest.Body, _ id: [UInt8]?, _ tree: TenantTree) -> [Right] {
        switch body {
        case .write(let operation, _, _): needs(operation, id, tree)
        case .read(let query, _, _), .poll(let query, _, _, _, _): [need(query)]
        case .keepAlive(let keepAlive): keepAlive.leases.map { need(toUse: $0, id) }
        case .watch(let watches): watches.map { Right(.kv, .read, $0.subject.watchedKey) }
        case .cluster: [Right(.cluster, .read)]
        case .transferLeadership: [Right(.cluster, .write)]
        case .backup: [Right(.backups, .read)]
        }
    }

    private func need(_ query: Query) -> Right {
        switch query {
        case .node(let query): Right(.kv, .read, query.key)
        case .list(let query): Right(.kv, .read, query.key)
        case .history(let query): Right(.kv, .read, query.key)
        case .topic(.messages(let read)): Right(.topics, .read, read.topic)
        case .coordination(.lock(let lock)): Right(.locks, .read, lock)
        case .coordination(.instances(let service)), .coordination(.serviceChanges(let service, _)):
            Right(.services, .read, Key([Key.separator] + service))
        case .access: Right(.auth, .read)
        default: Right(.cluster, .read)
        }
    }

    private func need(toUse lease: LeaseID, _ id: [UInt8]?) -> Right {
        Right(.leases, leaseOwners[lease] == nil || leaseOwners[lease] == id ? .write : .admin)
    }

    private func needs(_ operation: Operation, _ id: [UInt8]?, _ tree: TenantTree) -> [Right] {
        func writing(_ key: Key, parents: Bool = false) -> [Right] {
            guard parents, let parent = key.parent, tree.nodes[parent] == nil else { return [Right(.kv, .write, key)] }
            return writing(parent, parents: true)
        }
        switch operation {
        case .put(let put): return writing(put.key, parents: put.createsParents)
        case .createSequential(let create): return writing(create.parent, parents: create.createsParents)
        case .increment(let increment): return writing(increment.key)
        case .delete(let delete): return writing(delete.key)
        case .transaction(let transaction):
            var needed = transaction.comparisons.map { Right($0.isAboutLock ? .locks : .kv, .read, $0.key) }
            for step in transaction.success + transaction.failure {
                switch step {
                case .write(let operation, _): needed += needs(operation, id, tree)
                case .get(let key): needed.append(Right(.kv, .read, key))
                case .list(let listing): needed.append(Right(.kv, .read, listing.key))
                }
            }
            // Anonymous readers may not fill the log with transactions.
            return id == nil && needed.allSatisfy { $0.level == .read } ? needed + [Right(.kv, .write)] : needed
        case .topic(.publish(let topic, _)): return [Right(.topics, .write, topic)]
        case .topic(.retain(let topic, _)), .topic(.delete(let topic)): return [Right(.topics, .admin, topic)]
        case .lease(.grant): return [Right(.leases, .write)]
        case .lease(.revoke(let lease)): return [need(toUse: lease, id)]
        case .access: return [Right(.auth, .admin)]
        default: return [Right(.cluster, .admin)]
        }
    }
}

extension AccessToken.Proof {
    func principal(id: [UInt8]) -> Principal {
        switch self {
        case .digest(let digest): Principal(token: id, digest: digest)
        case .certificate(let name): Principal(certificate: name)
        }
    }
}

extension WatchSubject {
    var watchedKey: Key {
        switch self {
        case .node(let key), .children(let key), .subtree(let key), .lock(let key), .topic(let key): key
        }
    }
}
