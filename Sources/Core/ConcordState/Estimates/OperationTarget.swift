import ConcordModel

/// Something that an operation may change, as far as the operation alone tells.
enum OperationTarget {
    /// A node that is created, replaced or deleted.
    case node(Key, valueBytes: Int)
    /// A node that is created under a name that `apply` chooses.
    case sequentialNode(valueBytes: Int)
    /// The ancestors of a node, which are created if they are missing.
    case ancestors(Key)
    /// The descendants of a node, or `batch` of them if that is not 0.
    case descendants(Key, batch: UInt32)
    /// The guards at and below a path, which are only read.
    case guards(Key)
    /// A lease that is granted, or gains or loses one node or claim.
    case lease(LeaseID?)
    /// A lease that may release a lock to the next waiter.
    case holder(LeaseID)
    /// A lease that ends or is evicted, with all that it owns.
    case wholeLease(LeaseID)
    /// An instance whose checks are decoded and written again.
    case health(Key)
    case topic(TopicOperation)
    case settings([SettingValue])
    /// The containers and TTL nodes whose time is up.
    case dueNodes
    /// Tokens or roles, and perhaps every token.
    case tokens(all: Bool)
    case etcd(EtcdOperation)
    /// The nodes whose keys start with these bytes.
    case deletedPrefix([UInt8])
    /// The same, if they are only added up.
    case countedPrefix([UInt8])
    /// This many lookups, each with a check of a right, which change nothing.
    case checks(Int)
    /// Up to this many instances on one of Consul's nodes.
    case instances(node: [UInt8], countMax: Int)
    /// The instance that has this part, which is among those, and is decoded and written again.
    case owner(of: ConsulPart, node: [UInt8])
}

extension Operation {
    /// Visits the targets in both branches of a transaction, and regardless of conditions and rights.
    func forEachTarget(_ visit: (OperationTarget) -> Void) {
        switch self {
        case .put(let put):
            visit(.node(put.key, valueBytes: put.valueCount))
            if put.createsParents { visit(.ancestors(put.key)) }
            if case .lease(let lease) = put.owner { visit(.lease(lease)) }
        case .createSequential(let create):
            visit(.sequentialNode(valueBytes: create.value?.count ?? 0))
            if create.createsParents { visit(.ancestors(Key(create.parent.bytes + [Key.separator]))) }
            if case .lease(let lease) = create.owner { visit(.lease(lease)) }
        case .increment(let increment): visit(.node(increment.key, valueBytes: 0))
        case .delete(let delete):
            visit(.node(delete.key, valueBytes: 0))
            guard delete.recursive else { return }
            visit(.descendants(delete.key, batch: delete.batch))
            visit(.guards(delete.key))
        case .changeSettings(let values): visit(.settings(values))
        case .capacity(.setRoom(let room)):
            visit(.settings([SettingValue(.historyBytesMax, room.share(of: .historyBytesMax))]))
        case .capacity(.setQuota(let quota)): visit(.countedPrefix(quota.prefix.stored))
        case .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .sighting(.backupJob), .move: break
        case .sighting(.ofMember(let shown, _)): visit(.checks(shown.count))
        case .lease(.grant): visit(.lease(nil))
        case .lease(.revoke(let lease)), .lease(.evict(let lease, _)): visit(.wholeLease(lease))
        case .lease(.expire(let leases)): for lease in leases { visit(.wholeLease(lease)) }
        // No renewal has to wait until this is applied.
        case .lease(.prolong(let leases)): for _ in leases { visit(.lease(nil)) }
        case .lock(.acquire(let claim)): visit(.lease(claim.lease))
        case .lock(.release(_, let lease, _)): visit(.holder(lease))
        case .lock(.expireWaits(let waits)): for wait in waits { visit(.lease(wait.lease)) }
        case .lock(.schedule(let operation)):
            visit(.node(Key(ConsulSpace.schedule.stored(operation.lock.bytes)), valueBytes: 0))
            if case .start(let start) = operation { visit(.lease(start.lease)) }
        case .pathGuard(let change): visit(.guards(change.path))
        case .service(let operation): operation.forEachTarget(visit)
        case .transaction(let transaction):
            var checksCount = transaction.comparisons.count
            for step in [transaction.success, transaction.failure].joined() {
                switch step {
                case .write(let operation, let tokens):
                    operation.forEachTarget(visit)
                    checksCount += tokens.count
                case .get, .list: checksCount += 1
                }
            }
            if checksCount > 0 { visit(.checks(checksCount)) }
        case .undo(let undo):
            for step in undo.steps { visit(.node(step.key, valueBytes: step.contents?.value?.count ?? 0)) }
        case .topic(let topic): visit(.topic(topic))
        case .access: visit(.tokens(all: false))
        case .expireNodes: visit(.dueNodes)
        case .zooKeeper(let operation): operation.forEachTarget(visit)
        case .etcd(.access(.deleteRole)): visit(.tokens(all: true))
        case .etcd(.access): visit(.tokens(all: false))
        case .etcd(let operation): visit(.etcd(operation))
        case .consul(let operation): operation.forEachTarget(visit)
        }
    }
}

extension ServiceOperation {
    fileprivate func forEachTarget(_ visit: (OperationTarget) -> Void) {
        switch self {
        case .register(let instance, let lease, let document):
            visit(.node(instance.key, valueBytes: document.count))
            visit(.lease(lease))
        case .registerWithHealth(let instance, let registration):
            visit(.node(instance.key, valueBytes: registration.document.count))
            visit(.lease(registration.lease))
        case .deregister(let instance, _, _) where instance.isNodeCheck: visit(.health(instance.key))
        case .setDraining(let instance, _, _, _), .deregister(let instance, _, _):
            visit(.node(instance.key, valueBytes: 0))
        case .machine(.report(_, let reports, let checked)):
            for instance in reports.map(\.instance) + (checked?.instances ?? []) { visit(.health(instance.key)) }
        case .machine(.witness(_, let unreached)):
            for silence in unreached { visit(.instances(node: silence.name, countMax: .max)) }
        case .machine(let operation):
            visit(.node(Key(ConsulSpace.machine.stored(operation.name.folded)), valueBytes: 0))
            visit(.instances(node: operation.name, countMax: .max))
        case .report(let instance, _): visit(.health(instance.key))
        case .changeHealth(let changes): for change in changes { visit(.health(change.instance.key)) }
        }
    }
}

extension ZooKeeperOperation {
    fileprivate func forEachTarget(_ visit: (OperationTarget) -> Void) {
        switch self {
        case .openSession: visit(.lease(nil))
        case .resumeSession(let session, _): visit(.lease(session))
        case .closeSession(let attachment): visit(.wholeLease(attachment.session))
        case .raiseRevision: break
        case .importNodes(let nodes, _):
            for node in nodes { visit(.node(node.key, valueBytes: node.value?.count ?? 0)) }
        case .write(let write):
            var checksCount = 0
            for step in write.requests.joined() {
                switch step {
                case .create(let node):
                    visit(.node(node.key, valueBytes: node.value?.count ?? 0))
                    if node.isEphemeral { visit(.lease(write.attachment.session)) }
                case .setValue(let key, let value, _): visit(.node(key, valueBytes: value?.count ?? 0))
                case .delete(let key, _), .setACL(let key, _, _): visit(.node(key, valueBytes: 0))
                case .check, .fail, .failToCreate: checksCount += 1
                }
            }
            if checksCount > 0 { visit(.checks(checksCount)) }
        }
    }
}

extension ConsulOperation {
    fileprivate func forEachTarget(_ visit: (OperationTarget) -> Void) {
        switch self {
        case .transaction(let steps):
            for step in steps {
                let key = ConsulSpace.key.stored(step.key)
                if step.verb == .deleteTree {
                    visit(.deletedPrefix(key))
                } else if step.verb != .getTree {
                    visit(.node(Key(key), valueBytes: step.value.count))
                }
                if step.verb == .lock { visit(.lease(step.session?.lease)) }
            }
        case .createSession: visit(.lease(nil))
        case .destroySession(let id): visit(.wholeLease(id.lease))
        case .register(let registration):
            if let instance = registration.instance {
                visit(.node(instance.name.key, valueBytes: instance.document.count))
            }
            let isNarrow = registration.nodeDocument == nil && !registration.isNodeCheck
            let countMax = isNarrow ? 1 + registration.checks.count : .max
            visit(.instances(node: registration.node, countMax: countMax))
            if let id = registration.serviceID { visit(.owner(of: .service(id: id), node: registration.node)) }
        case .deregister(let node, nil), .maintain(let node, nil, _): visit(.instances(node: node, countMax: .max))
        case .deregister(let node, let part?):
            visit(.instances(node: node, countMax: 1))
            visit(.owner(of: part, node: node))
        case .maintain(let node, let id?, _):
            visit(.instances(node: node, countMax: 1))
            visit(.owner(of: .service(id: id), node: node))
        }
    }
}
