import ConcordModel
import ConcordRaft
import ConcordState

/// A reference model of leases, locks, guards and services, written from the documentation. It replays the committed
/// commands and compares the product's outcomes with its own.
struct CoordinationModel {
    struct LeaseEnd {
        var index: LogIndex
        var term: Term
        var isExpiry: Bool
    }

    /// A change to a node or lock claim that a lease owns.
    struct LeaseChange {
        var revision: Revision
        var index: LogIndex
    }

    private(set) var ttls: [LeaseID: UInt64] = [:]
    private(set) var ends: [LeaseID: LeaseEnd] = [:]
    /// The entry that first evicted each lease.
    private(set) var evictions: [LeaseID: LogIndex] = [:]
    private(set) var leaseChanges: [LeaseID: [LeaseChange]] = [:]
    var locks = LockModel()
    var guards: [Key: Key] = [:]
    var nodes = HolderNodes()
    private(set) var foreign = ForeignRevisions()
    private var newest = Revision.zero
    private(set) var staleTokensCount = 0
    private(set) var leasesEndedTogetherMax = 0
    private(set) var problems: [String] = []

    mutating func note(_ what: String, _ agreed: CommittedCommand) {
        guard problems.count < 5 else { return }
        problems.append("\(what) (entry \(agreed.index.rawValue): \(agreed.command) → \(agreed.outcome))")
    }

    /// - Parameter state: the product's state after the command.
    mutating func apply(_ agreed: CommittedCommand, _ state: StateMachine) {
        let outcome = agreed.outcome
        guard !outcome.replayed else { return }
        let before = newest
        newest = max(newest, outcome.revision)
        let operation = agreed.command.operation
        let isOurs = operation.isForeignToTree
        if isOurs, newest > before { foreign.append(before.rawValue + 1...newest.rawValue) }
        guard isOurs || !agreed.command.tokens.isEmpty else { return }
        switch outcome.verdict {
        case .refused(let refusal): checkRefusal(refusal, agreed)
        case .applied(let results):
            if lacksToken(agreed.command) { note("a write without the current token was applied", agreed) }
            if let result = results.first { perform(operation, result, agreed, state) }
            if isOurs { compare(with: state, agreed) }
        }
    }

    // MARK: Refusals

    private mutating func checkRefusal(_ refusal: Refusal, _ agreed: CommittedCommand) {
        let operation = agreed.command.operation
        let isRight: Bool
        switch refusal.code {
        case .guarded, .staleToken:
            if refusal.code == .staleToken { staleTokensCount += 1 }
            if case .lock(.release) = operation { return }
            isRight = lacksToken(agreed.command)
        case .lockHeld:
            guard case .lock(.acquire(let request)) = operation else { return }
            isRight = locks.present[request.lock] != nil
        case .leaseExpired: isRight = operation.lease.map { ttls[$0] == nil || evictions[$0] != nil } ?? true
        case .leaseNotFound: isRight = false
        case .ownerNotSpecified: isRight = operation.nodeKey.map { nodes.nodes[$0]?.lease != nil } ?? false
        case .ownedByNewerLease:
            guard let lease = operation.lease, let present = operation.nodeKey.flatMap({ nodes.nodes[$0]?.lease })
            else {
                return note("a node without a lease was reported as owned", agreed)
            }
            if case .service = operation {
                isRight = present != lease
            } else {
                isRight = present.rawValue > lease.rawValue
            }
        case .parentIsEphemeral: isRight = operation.nodeKey.map { nodes.isBelowEphemeral($0) } ?? false
        case .notEmpty: isRight = operation.nodeKey.map { nodes.hasChildren($0) } ?? false
        case .invalidRequest:
            guard case .lease(.grant(let ttlMilliseconds, _)) = operation else { return }
            isRight = ttlMilliseconds < CoordinationWorkload.ttlMillisecondsMin
        default: return
        }
        if !isRight { note("there was no reason to refuse this", agreed) }
    }

    /// Whether the command lacks a token that a guard requires, or carries a stale token.
    private func lacksToken(_ command: Command) -> Bool {
        var paths: [(Key, andBelow: Bool)] = []
        switch command.operation {
        case .put(let put): paths = [(put.key, false)]
        case .increment(let increment): paths = [(increment.key, false)]
        case .createSequential(let create): paths = [(Key(create.parent.bytes + [Key.separator]), false)]
        case .delete(let delete): paths = [(delete.key, delete.recursive)]
        case .pathGuard(let change): paths = [(change.path, true)]
        default: break
        }
        let shown = command.tokens
        if shown.contains(where: { locks.present[$0.lock]?.token != $0.token }) { return true }
        return paths.contains { path, andBelow in
            guards.contains { guarded, lock in
                let counts = guarded == path || path.isBelow(guarded) || andBelow && guarded.isBelow(path)
                return counts && !shown.contains { $0.lock == lock }
            }
        }
    }

    // MARK: Changes

    private mutating func perform(
        _ operation: Operation, _ result: OperationResult, _ agreed: CommittedCommand, _ state: StateMachine
    ) {
        if let lease = operation.lease, ttls[lease] == nil { note("a command of an ended lease was applied", agreed) }
        if let lease = operation.lease, evictions[lease] != nil, operation.needsDiskSpace {
            note("an evicted lease has taken on more", agreed)
        }
        let revision = agreed.outcome.revision
        switch operation {
        case .lease(.grant(let ttlMilliseconds, _)):
            if ttlMilliseconds < CoordinationWorkload.ttlMillisecondsMin { note("a TTL is too short", agreed) }
            ttls[LeaseID(revision.rawValue)] = ttlMilliseconds
            changed(LeaseID(revision.rawValue), agreed)
        case .lease(.revoke(let lease)): end([lease], isExpiry: false, agreed, state)
        case .lease(.evict(let lease, _)):
            evictions[lease] = evictions[lease] ?? agreed.index
            locks.evict(lease, at: revision)
        case .lease(.expire(let leases)):
            if agreed.command.requiredEpoch != Epoch(agreed.term.rawValue) {
                note("an expiry is not bound to the term of its entry", agreed)
            }
            end(leases.filter { ttls[$0] != nil }, isExpiry: true, agreed, state)
        case .lock(let operation):
            if let what = locks.perform(operation, result, at: revision, clock: state.clock) { note(what, agreed) }
        case .pathGuard(.set(let path, let lock)): guards[path] = lock
        case .pathGuard(.remove(let path)): guards[path] = nil
        default: if let what = nodes.perform(operation, result, at: revision) { note(what, agreed) }
        }
        for lease in locks.changedLeases + nodes.changedLeases where ttls[lease] != nil { changed(lease, agreed) }
        (locks.changedLeases, nodes.changedLeases) = ([], [])
    }

    private mutating func changed(_ lease: LeaseID, _ agreed: CommittedCommand) {
        leaseChanges[lease, default: []].append(LeaseChange(revision: agreed.outcome.revision, index: agreed.index))
    }

    /// Ends the leases in ID order, each in its own revision.
    private mutating func end(
        _ leases: [LeaseID], isExpiry: Bool, _ agreed: CommittedCommand, _ state: StateMachine
    ) {
        let ending = Set(leases)
        leasesEndedTogetherMax = max(leasesEndedTogetherMax, ending.count)
        var revision = agreed.outcome.revision.rawValue - UInt64(ending.count)
        for lease in ending.sorted(by: { $0.rawValue < $1.rawValue }) {
            revision += 1
            ttls[lease] = nil
            ends[lease] = LeaseEnd(index: agreed.index, term: agreed.term, isExpiry: isExpiry)
            locks.end(lease, at: Revision(revision), ending: ending)
            let owned = nodes.nodes.filter { $0.value.lease == lease }.keys
            for key in owned {
                nodes.delete(
                    key, recursive: false, isExpiry ? .leaseExpired : .leaseRevoked, at: Revision(revision))
                if state.answer(.node(NodeQuery(key: key))) != .notFound {
                    note("node \(key) outlives lease \(lease.rawValue)", agreed)
                }
            }
            // A lease that inherits a lock gets this revision as its change revision.
            for other in locks.changedLeases where ttls[other] != nil && !ending.contains(other) {
                leaseChanges[other, default: []].append(
                    LeaseChange(revision: Revision(revision), index: agreed.index))
            }
            locks.changedLeases = []
        }
        nodes.changedLeases = []
    }

    // MARK: Comparing

    private mutating func compare(with state: StateMachine, _ agreed: CommittedCommand) {
        if state.leasesCount != UInt64(ttls.count) {
            note("\(state.leasesCount) leases live, and \(ttls.count) should", agreed)
        }
        for lock in CoordinationWorkload.locks {
            if let what = locks.difference(from: state.lockView(lock)) { note(what, agreed) }
        }
    }
}

extension Operation {
    /// Whether the operation is absent from the tree clients' history.
    fileprivate var isForeignToTree: Bool {
        switch self {
        case .lease, .lock, .pathGuard, .service: true
        case .put(let put): put.key.isHidden
        case .increment(let increment): increment.key.isHidden
        case .createSequential(let create): create.parent.isHidden
        case .delete(let delete): delete.key.isHidden
        case .changeSettings(let values): values.contains { $0.setting == .servicePanicPercent }
        case .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access,
            .transaction, .topic, .expireNodes, .zooKeeper, .etcd, .consul, .capacity:
            false
        }
    }

    /// The lease on whose behalf the operation runs.
    fileprivate var lease: LeaseID? {
        switch self {
        case .lease(.revoke(let lease)), .lease(.evict(let lease, _)): lease
        case .lock(.acquire(let request)): request.lease
        case .lock(.release(_, let lease, _)): lease
        case .put(let put): if case .lease(let lease) = put.owner { lease } else { nil }
        case .service(.register(_, let lease, _)), .service(.setDraining(_, let lease?, _)),
            .service(.deregister(_, let lease?)):
            lease
        default: nil
        }
    }

    /// The key that the operation writes. For a sequential create, this is a placeholder under the same parent.
    fileprivate var nodeKey: Key? {
        switch self {
        case .put(let put): put.key
        case .increment(let increment): increment.key
        case .createSequential(let create): Key(create.parent.bytes + [Key.separator])
        case .delete(let delete): delete.key
        case .service(let service): service.instance?.key
        default: nil
        }
    }
}
