import ConcordBytes
package import ConcordModel

// The rights that each operation, query and watch needs. No switch here has a default, so a new case does not compile
// until it has a rule. A right covers a whole subtree, so a check on a path also settles listings, recursive deletes
// and the events below it. Each `clock` is a time on the cluster clock.

extension StateMachine {
    /// Verifies the caller of a write. Returns `nil` if its claim is false.
    @inline(__always) mutating func identify(writer principal: Principal, clock: UInt64, asEtcd: Bool)
        -> Identity?
    {
        if let known = writers.recall(principal, version: accessVersion, clock: clock, asEtcd: asEtcd) { return known }
        return writers.learn(principal, from: accessTable, clock: clock, asEtcd: asEtcd)
    }

    /// - Parameter level: whose rules hold. A new request meets the latest, and an entry those of its place in the log.
    package mutating func denial(
        of operation: Operation, tokens: [LockToken], to principal: Principal, clock: UInt64,
        level: UInt16 = ModelLimits.featureLevel
    ) -> AccessDenial? {
        if case .access(.initialize) = operation, principal.kind != .local { return .unauthenticated }
        guard isAccessEnabled else { return nil }
        let isStrict = level >= ModelLimits.strictRightsFeatureLevel
        guard
            let caller = identify(writer: principal, clock: clock, asEtcd: operation.isEtcd || !isStrict)?
                .prepared(forChecks: operation.checksCount)
        else { return .unauthenticated }
        guard !caller.isUnrestricted else { return nil }
        return caller.denial(lacking: missing(for: operation, tokens, level: level, caller))
    }

    package func denial(of query: Query, to principal: Principal, clock: UInt64) -> AccessDenial? {
        guard isAccessEnabled else { return nil }
        if case .access(.barrier) = query { return nil }
        guard let caller = accessTable.identify(principal, clock: clock) else { return .unauthenticated }
        return caller.denial(lacking: missing(for: query, caller))
    }

    package func denial(watching subject: WatchSubject, to principal: Principal, clock: UInt64) -> AccessDenial? {
        isAccessEnabled ? denial(watching: subject, to: accessTable.identify(principal, clock: clock)) : nil
    }

    /// - Parameter caller: `nil` if its claim is false.
    package func denial(watching subject: WatchSubject, to caller: Identity?) -> AccessDenial? {
        guard let caller else { return .unauthenticated }
        let right: Right =
            switch subject {
            case .node(let key), .children(let key), .subtree(let key): Right(.read, node: key)
            case .lock(let lock): Right(.locks, .read, lock)
            case .topic(let topic): Right(.topics, .read, topic)
            }
        return caller.denial(lacking: missing(right, caller))
    }

    /// Verifies the caller once for all leases.
    package func denials(renewing leases: [LeaseID], to principal: Principal, clock: UInt64) -> [AccessDenial?] {
        guard isAccessEnabled else { return leases.map { _ in nil } }
        guard let caller = accessTable.identify(principal, clock: clock)?.prepared(forChecks: leases.count) else {
            return leases.map { _ in .unauthenticated }
        }
        let ofEtcd = leases.contains(where: \.isEtcd) ? denial(of: .anyRight, to: principal, clock: clock) : nil
        return leases.map { lease in
            lease.isEtcd ? ofEtcd : caller.denial(lacking: missing(toUse: lease, caller))
        }
    }

    /// A quick test that spares most commands of a cluster without tokens the call of `accessRefusal`.
    @inline(__always) func mayDeny(_ operation: Operation) -> Bool {
        if case .access = operation { true } else { isAccessEnabled }
    }

    /// Checks a command at its position in the log. The leader's own commands have no caller.
    @inline(__always) mutating func accessRefusal(of command: Command) -> RefusalError? {
        let principal = Principal(bytes: command.principal)
        let denial = denial(
            of: command.operation, tokens: command.tokens, to: principal, clock: clock, level: featureLevel)
        guard let denial, !(command.operation.isLeaderOnly && command.origin == nil) else { return nil }
        return RefusalError(denial == .unauthenticated ? .unauthenticated : .forbidden)
    }

    /// Returns the id of the token that sent a command; empty if there is none.
    func tokenID(of command: Command) -> [UInt8] {
        accessTable.identify(Principal(bytes: command.principal), clock: clock, asEtcd: !hasStrictRights)?.token?.id
            ?? []
    }

    @inline(__always) var hasStrictRights: Bool { featureLevel >= ModelLimits.strictRightsFeatureLevel }

    // MARK: Operations

    /// A closure that used `self` would copy the whole state, so the frequent rules have none.
    @inline(never) private func missing(
        for operation: Operation, _ tokens: [LockToken], level: UInt16, _ caller: Identity
    ) -> Right? {
        if case .etcd(.compact) = operation, level < StateLimits.narrowRightsFeatureLevel {
            return caller.hasEtcdRight(.write) ? missing(for: tokens, caller) : Right.allOfEtcd
        }
        if let right = missing(for: operation, caller) { return right }
        if let right = missing(for: tokens, caller) { return right }
        guard level >= ModelLimits.strictRightsFeatureLevel, case .etcd(let operation) = operation else { return nil }
        return missingIfStrict(for: operation, caller)
    }

    private func missing(for operation: Operation, _ caller: Identity) -> Right? {
        switch operation {
        case .put(let put):
            missing(toWrite: put.key, createsParents: put.createsParents, put.owner, caller)
        case .createSequential(let create):
            missing(toWrite: create.parent, createsParents: create.createsParents, create.owner, caller)
        case .increment(let increment): missing(Right(.write, node: increment.key), caller)
        case .delete(let delete): missing(Right(.write, node: delete.key), caller)
        case .transaction(let transaction): missing(for: transaction, caller)
        case .undo(let undo): missing(for: undo, caller)
        case .lease(.grant), .zooKeeper(.openSession): missing(Right(.leases, .write), caller)
        case .zooKeeper(.resumeSession(let session, _)): missing(toUse: session, caller)
        // Only the session's connection knows its attachment. Each request of a write is checked when it runs.
        case .zooKeeper(.closeSession), .zooKeeper(.write): nil
        case .zooKeeper(.raiseRevision): missing(Right(.cluster, .admin), caller)
        case .zooKeeper(.importNodes(let nodes, _)):
            nodes.isEmpty
                ? missing(Right(.kv, .admin), caller)
                : nodes.lazy.map { Right(.admin, node: $0.key) }.first { !caller.allows($0) }
        case .lease(.revoke(let lease)), .lease(.evict(let lease, _)):
            missing(toUse: lease, caller) ?? missing(.write, onContentsOf: lease, caller)
        case .lock(.acquire(let claim)):
            missing(Right(.locks, .write, claim.lock), caller) ?? missing(toUse: claim.lease, caller)
        case .lock(.release(let lock, let lease, _)):
            missing(toEnd: Right(.locks, .write, lock), of: lease, caller)
        case .lock(.schedule(.start(let start))):
            missing(Right(.locks, .write, start.lock), caller) ?? missing(toUse: start.lease, caller)
        case .lock(.schedule(.startOccurrence(let start))):
            missing(Right(.locks, .write, start.lock), caller) ?? missing(toUse: start.lease, caller)
        case .lock(.schedule(.finish(let finish))):
            missing(Right(.locks, .write, finish.lock), caller) ?? missing(toUse: finish.lease, caller)
        case .lock(.schedule(.forget(let lock))): missing(Right(.locks, .admin, lock), caller)
        case .pathGuard(.set(let path, let lock)):
            missing(Right(.admin, node: path), caller) ?? missing(Right(.locks, .read, lock), caller)
        case .pathGuard(.remove(let path)): missing(Right(.admin, node: path), caller)
        case .service(.register(let instance, let lease, _)):
            missing(Right(.write, service: instance.service), caller) ?? missing(toUse: lease, caller)
        case .service(.registerWithHealth(let instance, let registration)):
            missing(Right(.write, service: instance.service), caller)
                ?? registration.lease.flatMap { missing(toUse: $0, caller) }
        case .service(.setDraining(let instance, nil, _, _)), .service(.deregister(let instance, nil, _)),
            .service(.report(let instance, _)):
            missing(toWrite: instance, caller)
        case .service(.machine(.attach(let machine, _))):
            missing(Right(toRunMachine: machine.name), caller) ?? missing(Right(.leases, .write), caller)
        case .service(.machine(.witness)): missing(Right.toWitness, caller)
        case .service(.machine(let operation)): missing(Right(toRunMachine: operation.name), caller)
        case .service(.setDraining(let instance, let lease?, _, _)), .service(.deregister(let instance, let lease?, _)):
            missing(toEnd: Right(.write, service: instance.service), of: lease, caller)
        case .topic(.publish(let topic, _)): missing(Right(.topics, .write, topic), caller)
        case .topic(.retain(let topic, _)), .topic(.delete(let topic)): missing(Right(.topics, .admin, topic), caller)
        case .changeSettings, .changeMembers, .cancelMemberChange, .capacity(.setQuota), .move:
            missing(Right(.cluster, .admin), caller)
        case .access, .sighting(.ofMember): missing(Right(.auth, .admin), caller)
        case .sighting(.backupJob): missing(Right(.backups, .read), caller)
        case .etcd(let operation): missing(for: operation, caller)
        case .consul(let operation): missing(for: operation, caller)
        // No role lets a client send what only the leader may propose.
        case .raiseFeatureLevel, .memberInfo, .lease(.expire), .lease(.prolong), .lock(.expireWaits), .topic(.expire),
            .expireNodes, .capacity(.setRoom),
            .service(.changeHealth):
            Right(.cluster, .admin)
        }
    }

    /// Checks both branches, so that a refusal does not reveal which one would have run.
    private func missing(for transaction: Transaction, _ caller: Identity) -> Right? {
        for comparison in transaction.comparisons {
            let right =
                comparison.isAboutLock ? Right(.locks, .read, comparison.key) : Right(.read, node: comparison.key)
            if let right = missing(right, caller) { return right }
        }
        let steps = transaction.success + transaction.failure
        for step in steps {
            let right: Right? =
                switch step {
                case .write(let operation, let tokens): missing(for: operation, caller) ?? missing(for: tokens, caller)
                case .get(let key): missing(Right(.read, node: key), caller)
                case .list(let listing): missing(Right(.read, node: listing.key), caller)
                }
            if let right { return right }
        }
        // Even a transaction that writes nothing takes space in the log, which anonymous readers must not fill.
        let writes = steps.contains { if case .write = $0 { true } else { false } }
        return writes || !caller.isAnonymous ? nil : missing(Right(.kv, .write), caller)
    }

    /// A refusal for a stale fencing token reveals the lock's current one.
    @inline(__always) private func missing(for tokens: [LockToken], _ caller: Identity) -> Right? {
        for token in tokens {
            let isOfMove = token.lock == Move.lock && featureLevel >= MoveLimits.featureLevel
            let right = isOfMove ? Right(.cluster, .admin) : Right(.locks, .read, token.lock)
            if !caller.allows(right) { return right }
        }
        return nil
    }

    private func missing(toWrite key: Key, createsParents: Bool, _ owner: NodeOwner, _ caller: Identity) -> Right? {
        if let right = missing(Right(.write, node: key), caller) { return right }
        if case .lease(let lease) = owner, let right = missing(toUse: lease, caller) { return right }
        guard createsParents else { return nil }
        var topmost = key
        while let parent = topmost.parent, tree.nodes.find(parent.bytes) == nil { topmost = parent }
        return missing(Right(.write, node: topmost), caller)
    }

    // MARK: Leases

    /// A lease belongs to the token that was granted it. One granted without a token has no owner, so that a client
    /// keeps its leases when it starts to send a token.
    func missing(toUse lease: LeaseID, _ caller: Identity) -> Right? {
        let owner = tree.leases.owner(of: lease)
        return missing(Right(.leases, owner.isEmpty || owner == caller.tokenID ? .write : .admin), caller)
    }

    /// The admin level on a lock or service also allows ending the claims and registrations of others.
    private func missing(toEnd right: Right, of lease: LeaseID, _ caller: Identity) -> Right? {
        if caller.allows(Right(right.scope, .admin, right.path)) { return nil }
        return missing(right, caller) ?? missing(toUse: lease, caller)
    }

    /// Inspecting a lease lists what it holds, and revoking it deletes that. The result names no path, because the
    /// caller may not know them.
    func missing(_ level: Right.Level, onContentsOf lease: LeaseID, _ caller: Identity) -> Right? {
        guard let record = tree.leases.record(lease), record.owner != caller.tokenID else { return nil }
        guard let right = missing(Right(.leases, .admin), caller) else { return nil }
        let caller = caller.prepared(forChecks: Int(record.ownedCount))
        func allows(_ needed: Right) -> Bool { caller.allows(needed) }
        let isAllowed =
            tree.leases.paths(of: lease, .node).allSatisfy {
                allows(Right(level, node: $0.path)) && (level == .read || aclsAllow(caller, toDelete: $0.path))
            }
            && tree.leases.paths(of: lease, .claim).allSatisfy { allows(Right(.locks, level, $0.path)) }
        return isAllowed ? nil : right
    }

    // MARK: Queries

    private func missing(for query: Query, _ caller: Identity) -> Right? {
        switch query {
        case .node(let query): missing(Right(.read, node: query.key), caller)
        case .list(let query): missing(Right(.read, node: query.key), caller)
        case .history(let query): missing(toReadHistoryOf: query.key, caller)
        case .undo(let query): missing(for: query, caller)
        case .capacity(.usage(let prefix?, _)): missing(toSee: prefix.right, caller)
        case .settings, .capacity: missing(Right(.cluster, .read), caller)
        case .coordination(.lease(let lease)):
            missing(Right(.leases, .read), caller) ?? missing(.read, onContentsOf: lease, caller)
        case .coordination(.leases): missing(Right(.leases, .read), caller)
        case .coordination(.lock(let path)), .coordination(.locks(let path, _, _)), .coordination(.schedule(let path)),
            .coordination(.schedules(let path)):
            missing(Right(.locks, .read, path), caller)
        case .coordination(.pathGuard(let path)): missing(Right(.read, node: path), caller)
        case .coordination(.guards(let prefix, _, _)): missing(Right(.read, node: prefix), caller)
        case .coordination(.instances(let service)), .coordination(.serviceChanges(let service, _)):
            missing(Right(.read, service: service), caller)
        case .coordination(.neighbours): missing(Right.toWitness, caller)
        case .coordination(.machine(let name)): missing(Right(toRunMachine: name), caller)
        case .coordination(.services), .coordination(.registry), .coordination(.machines):
            missing(Right(.services, .read), caller)
        case .topic(.messages(let read)): missing(Right(.topics, .read, read.topic), caller)
        case .topic(.list(let path, _, _)): missing(Right(.topics, .read, path), caller)
        case .access(.barrier), .access(.identity): nil
        case .access(.role), .access(.roles), .access(.token), .access(.tokens), .access(.loginRules):
            missing(Right(.auth, .read), caller)
        }
    }

    @inline(__always) func missing(_ right: Right, _ caller: Identity) -> Right? {
        caller.allows(right) ? nil : right
    }
}

extension Operation {
    var isEtcd: Bool { if case .etcd = self { true } else { false } }

    /// About how many rights the operation needs.
    fileprivate var checksCount: Int {
        if case .zooKeeper(.importNodes(let nodes, _)) = self { return nodes.count }
        if case .undo(let undo) = self { return undo.steps.count }
        guard case .transaction(let transaction) = self else { return 1 }
        return [transaction.success, transaction.failure].joined().reduce(transaction.comparisons.count) {
            if case .write(_, let tokens) = $1 { $0 + 1 + tokens.count } else { $0 + 1 }
        }
    }
}

extension Right {
    fileprivate init(_ level: Level, service: some Sequence<UInt8>) {
        self.init(.services, level, Key([Key.separator] + service))
    }

    /// The right on a key of the tree, which also holds the service instances and Consul's data. Other hidden keys
    /// are reserved for administrators.
    @inline(__always) init(_ level: Level, node key: Key) {
        self = key.isRoot || key.storage[0] == Key.separator ? Right(.kv, level, key) : Right(level, hidden: key)
    }

    @inline(never) private init(_ level: Level, hidden key: Key) {
        if key.bytes.starts(with: ServiceInstanceKey.root) {
            self.init(level, service: key.bytes.dropFirst(ServiceInstanceKey.root.count).prefix { $0 != Key.separator })
        } else if ConsulSpace(of: key.bytes) == .key {
            self.init(.consul, level, Key(Array(key.bytes.dropFirst(2))))
        } else if [.session, .binding].contains(ConsulSpace(of: key.bytes)) {
            self.init(.leases, level)
        } else if ConsulSpace(of: key.bytes) == .machine {
            self.init(.services, level, Right(toRunMachine: Array(key.bytes.dropFirst(2))).path)
        } else {
            self.init(.auth, .admin)
        }
    }
}
