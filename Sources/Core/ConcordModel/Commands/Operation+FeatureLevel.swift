// The feature level determines which commands and formats every member understands. See docs/internals/decisions/0024.

extension Operation {
    /// The lowest feature level at which this operation may appear in the log. Older builds cannot decode it.
    package var featureLevel: UInt16 {
        switch self {
        case .put(let put): put.owner == .unspecified ? 1 : 3
        case .createSequential(let create): create.owner == .unspecified ? 1 : 3
        case .changeSettings(let values): values.map(\.setting.featureLevel).max() ?? 1
        case .changeMembers(let change) where !change.assignments.isEmpty: MemberAssignments.featureLevel
        case .increment, .delete, .raiseFeatureLevel, .changeMembers, .cancelMemberChange: 1
        case .memberInfo(let update): update.ancestors.isEmpty ? 2 : AncestralAddresses.featureLevel
        case .lease(.grant(_, _, .some)): FirstLock.featureLevel
        case .lease(.grant(_, let process, nil)) where !process.isEmpty: ModelLimits.holdersFeatureLevel
        case .lease(.evict): ModelLimits.holdersFeatureLevel
        case .lease(.prolong): ModelLimits.leaseDeadlinesFeatureLevel
        case .lock(.schedule(let operation)) where operation.takeoverTime != nil: ScheduleLimits.takeoversFeatureLevel
        case .lock(.schedule(.startOccurrence)): ScheduleLimits.calendarsFeatureLevel
        case .lock(.schedule): ScheduleLimits.featureLevel
        case .service(.machine(let operation)): operation.featureLevel
        case .service(.registerWithHealth(_, let registration)) where registration.checks.contains(where: \.isExtended):
            HealthLimits.extendedFeatureLevel
        case .service(let operation) where operation.unclaimed != nil: MachineLimits.ownersFeatureLevel
        case .service(.registerWithHealth(_, let registration)) where registration.machine != nil:
            MachineLimits.featureLevel
        case .service(.changeHealth(let changes)) where changes.contains { $0.kind == .confirm }:
            HealthLimits.confirmationFeatureLevel
        case .service(.registerWithHealth), .service(.report), .service(.changeHealth),
            .service(.setDraining(_, nil, _, _)), .service(.deregister(_, nil, _)):
            HealthLimits.featureLevel
        case .zooKeeper(.raiseRevision): ZNodeLimits.raiseFeatureLevel
        case .zooKeeper(let operation):
            operation.stepsCount > ModelLimits.stepsPerCommandMax ? ZNodeLimits.extensionsFeatureLevel : 3
        case .etcd: EtcdLimits.featureLevel
        case .undo: UndoLimits.featureLevel
        case .sighting: SightingLimits.featureLevel
        case .move: MoveLimits.featureLevel
        case .capacity: CapacityLimits.featureLevel
        case .consul(let operation): operation.featureLevel
        case .access(.setRole(let role)) where role.needsLevel4: EtcdLimits.featureLevel
        case .access(.login): LoginLimits.featureLevel
        case .access(.observeTime): AccessLimits.wallEndsFeatureLevel
        case .access(let change) where change.trustsEarlierCertificates: AccessLimits.revokedCertificatesFeatureLevel
        case .lease, .lock, .pathGuard, .service, .transaction, .topic, .access, .expireNodes: 3
        }
    }

    /// The form that a retry record hashes. It lacks what may differ between two attempts: the description of the
    /// process, a lease's first lock, the agent's claim, and the times that the members have filled in.
    package var essence: Operation {
        guard case .lease(.grant(let ttlMilliseconds, _, _)) = self else {
            if case .lock = self { return unstamped }
            if case .service(let operation) = self, let unclaimed = operation.unclaimed { return .service(unclaimed) }
            return self
        }
        return .lease(.grant(ttlMilliseconds: ttlMilliseconds))
    }

    /// Whether only the leader may propose this operation. It is never forwarded, and clients cannot request it.
    package var isLeaderOnly: Bool {
        switch self {
        case .raiseFeatureLevel, .memberInfo, .lease(.expire), .lock(.expireWaits), .topic(.expire), .access(.expire),
            .expireNodes, .service(.changeHealth), .lease(.prolong), .capacity(.setRoom), .access(.observeTime):
            true
        case .put, .createSequential, .increment, .delete, .changeSettings, .changeMembers, .cancelMemberChange,
            .lease, .lock, .pathGuard, .service, .transaction, .topic, .access, .zooKeeper, .etcd, .consul, .capacity,
            .undo, .sighting, .move:
            false
        }
    }

    /// Whether the operation may change thousands of nodes at once.
    package var isBulk: Bool {
        switch self {
        case .delete(let delete): delete.recursive
        case .transaction(let transaction): transaction.stepsCount > 1 || transaction.containsWrite(where: \.isBulk)
        case .lease(.expire), .lease(.revoke), .lease(.evict), .expireNodes, .zooKeeper(.closeSession),
            .service(.changeHealth), .service(.machine):
            true
        case .zooKeeper(let operation): operation.stepsCount > 1
        case .undo(let operation): operation.steps.count > 1
        case .etcd(let operation): operation.isBulk
        case .consul(let operation): operation.isBulk
        case .put, .createSequential, .increment, .changeSettings, .raiseFeatureLevel, .changeMembers,
            .cancelMemberChange, .memberInfo, .lease, .lock, .pathGuard, .service, .topic, .access, .capacity,
            .sighting, .move:
            false
        }
    }

    /// Whether the leader has more to do than to append the command.
    package var concernsProposer: Bool {
        switch self {
        case .changeMembers, .cancelMemberChange, .lock(.schedule(.start)), .lock(.schedule(.startOccurrence)),
            .lease(.evict):
            true
        case .put, .createSequential, .increment, .delete, .changeSettings, .raiseFeatureLevel, .memberInfo, .lease,
            .lock, .pathGuard, .service, .transaction, .topic, .access, .expireNodes, .zooKeeper, .etcd, .consul,
            .capacity, .undo, .sighting, .move:
            false
        }
    }

    /// Whether the operation may grow the state. Other operations, such as deletions and administrative changes, are
    /// still accepted on a full disk as long as the current log segments have space.
    package var needsDiskSpace: Bool {
        switch self {
        case .transaction(let transaction): transaction.containsWrite(where: \.needsDiskSpace)
        case .zooKeeper(let operation): operation.needsDiskSpace
        case .undo(let operation): operation.steps.contains { $0.action != .delete }
        case .etcd(let operation): operation.needsDiskSpace
        case .consul(let operation): operation.needsDiskSpace
        case .put, .createSequential, .increment, .lease(.grant), .lock(.acquire), .pathGuard(.set),
            .service(.register), .service(.registerWithHealth), .topic(.publish), .lock(.schedule(.start)),
            .lock(.schedule(.startOccurrence)):
            true
        case .delete, .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .lease,
            .lock, .pathGuard, .service, .topic, .access, .expireNodes, .capacity, .sighting, .move:
            false
        }
    }
}

extension Command {
    /// The feature level that must be active at this command's log position. Older builds cannot decode the command.
    @inline(__always) package var formatFeatureLevel: UInt16 {
        // A command of a cluster at the latest level needs no look at its operation.
        guard featureLevel < ModelLimits.featureLevel else { return featureLevel }
        return max(max(featureLevel, tokens.isEmpty ? 1 : 3), operation.featureLevel)
    }

    /// The feature level that a build must support to apply this command and the entries after it.
    @inline(__always) package var requiredFeatureLevel: UInt16 {
        let needed = formatFeatureLevel
        if case .raiseFeatureLevel(let level) = operation { return max(needed, level) }
        return needed
    }
}
