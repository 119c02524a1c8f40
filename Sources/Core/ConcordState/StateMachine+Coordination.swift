import ConcordBytes
import ConcordModel

// Applies commands for leases, locks and guards.

extension StateMachine {
    /// The bytes counted towards `stateBytesMax`.
    @inline(__always) package var stateBytes: UInt64 {
        tree.bytes + tree.leases.bytes + locks.bytes + guards.bytes + topics.bytes
    }

    @inline(__always) func change(_ cause: EventCause, wallMilliseconds: UInt64) -> ChangeContext {
        ChangeContext(
            revision: revision.rawValue + 1, wallMilliseconds: wallMilliseconds, cause: cause,
            stateBytes: stateBytes, clock: clock, featureLevel: featureLevel, sender: sender)
    }

    /// Checks that a write presents the required fencing tokens. Leader operations are exempt, so lease expiry deletes
    /// ephemeral nodes even under a guard.
    @inline(never) mutating func checkTokens(_ command: Command) throws(RefusalError) {
        if hasHeldKeys || !command.tokens.isEmpty { try checkMoves(command) }
        if command.tokens.isEmpty, !guards.mayConcern(command.operation) { return }
        try checkGuardsAndTokens(command)
    }

    @inline(never) private mutating func checkGuardsAndTokens(_ command: Command) throws(RefusalError) {
        guard !command.operation.isLeaderOnly else { return }
        var needed: Set<Key> = []
        switch command.operation {
        case .put(let put): needed = guards.locks(guarding: put.key, andBelow: false)
        case .increment(let increment): needed = guards.locks(guarding: increment.key, andBelow: false)
        case .delete(let delete): needed = guards.locks(guarding: delete.key, andBelow: delete.recursive)
        case .createSequential(let create):
            let key = (try? tree.nextSequential(create))?.key ?? create.parent
            needed = guards.locks(guarding: key, andBelow: false)
        case .pathGuard(let change): needed = guards.locks(guarding: change.path, andBelow: true)
        case .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access, .lease,
            .lock, .service, .transaction, .topic, .expireNodes, .zooKeeper, .etcd, .consul, .capacity, .undo,
            .sighting, .move:
            break
        }
        try guards.check(lockTokens(of: command), against: locks, needed: needed)
    }

    /// Leaves out the token of a move, which has been checked before.
    func lockTokens(of command: Command) -> [LockToken] {
        hasHeldKeys ? command.tokens.filter { $0.lock != Move.lock } : command.tokens
    }

    // MARK: Leases

    mutating func perform(_ operation: LeaseOperation, of command: Command) throws(RefusalError) -> Outcome {
        let wallMilliseconds = command.wallMilliseconds
        switch operation {
        case .grant(let ttlMilliseconds, let process, let lock):
            let change = change(.client, wallMilliseconds: wallMilliseconds)
            let lease = try tree.grantLease(
                ttlMilliseconds: ttlMilliseconds, owner: tokenID(of: command), process: process, settings, change)
            var details: Outcome.Details?
            if let lock { details = take(lock, for: lease, of: command) }
            revision = Revision(change.revision)
            var granted = outcome(.leaseGranted, number: ttlMilliseconds)
            granted.details = details
            return granted
        case .revoke(let lease):
            try requireLease(lease)
            endLeases([lease], .leaseRevoked, wallMilliseconds: wallMilliseconds)
            return outcome(.leaseEnded, number: 1)
        case .expire(let leases):
            let living = leases.filter { tree.leases.record($0) != nil }
            endLeases(living, .leaseExpired, wallMilliseconds: wallMilliseconds)
            expireChecks(of: leases, wallMilliseconds: wallMilliseconds)
            return outcome(.leaseEnded, number: UInt64(living.count))
        case .evict(let lease, let ttlMilliseconds):
            try requireLease(lease)
            let change = change(.client, wallMilliseconds: wallMilliseconds)
            revision = Revision(change.revision)
            locks.evict(lease, &tree.leases, change)
            tree.leases.update(lease) { record in
                record.isRenewable = false
                record.ttlMilliseconds = Swift.min(record.ttlMilliseconds, ttlMilliseconds)
                // The leader has answered no renewal since it proposed this command.
                let latest = change.deadline(ofNewLease: record.ttlMilliseconds)
                if latest > 0, record.deadline == 0 || latest < record.deadline { record.deadline = latest }
            }
            return outcome(.leaseEnded, number: 0)
        case .prolong(let leases):
            for lease in leases { tree.leases.prolong(lease, clock: clock) }
            return outcome(.leaseGranted, number: nil)
        }
    }

    /// Gives the lock to a lease in the revision of its grant, so the fencing token equals the lease's id.
    /// - Returns: `nil` if a request for the lock would be refused for another reason than its holder.
    private mutating func take(_ lock: FirstLock, for lease: LeaseID, of command: Command) -> Outcome.Details? {
        if isAccessEnabled {
            let (right, caller) = (Right(.locks, .write, lock.path), Principal(bytes: command.principal))
            guard accessTable.denial(of: right, to: caller, clock: clock) == nil else { return nil }
        }
        let change = change(.client, wallMilliseconds: command.wallMilliseconds)
        do throws(RefusalError) {
            try tree.checkKeyAndValue(lock.path, valueCount: lock.value?.count ?? 0, settings)
            let claim = LockClaimRequest(lock: lock.path, lease: lease, value: lock.value)
            _ = try locks.acquire(claim, &tree.leases, clock: clock, settings, change)
            return .firstLock(isGranted: true)
        } catch {
            return error.code == .lockHeld ? .firstLock(isGranted: false) : nil
        }
    }

    private func requireLease(_ lease: LeaseID) throws(RefusalError) {
        guard tree.leases.record(lease) == nil || lease.isEtcd else { return }
        throw RefusalError(lease.rawValue <= revision.rawValue ? .leaseExpired : .leaseNotFound)
    }

    /// Removes leases and everything they own, in id order with one revision per lease. A released lock never passes to
    /// another lease in the same batch. One of etcd's leases takes a revision only if it has keys. The sessions of a
    /// machine end after it.
    mutating func endLeases(_ leases: [LeaseID], _ cause: EventCause, wallMilliseconds: UInt64) {
        let ending = Set(leases)
        var bound: [LeaseID] = []
        for lease in ending.sorted(by: { $0.rawValue < $1.rawValue }) {
            let change = change(cause, wallMilliseconds: wallMilliseconds)
            let nodes = tree.leases.paths(of: lease, .node)
            let session =
                nodes.last?.path.storage.first == Key.consulMark ? tree.consulSession(of: lease)?.session : nil
            for node in nodes {
                if let session {
                    tree.take(node.path, from: session, change)
                } else if ConsulSpace(of: node.path.storage) == .machine {
                    bound += silenceMachine(at: node.path, change).filter { !ending.contains($0) }
                } else {
                    tree.remove(node.path, change)
                }
            }
            for claim in tree.leases.paths(of: lease, .claim) {
                locks.endClaim(of: lease, on: claim.path, claim.position, &tree.leases, change, ending: ending)
            }
            tree.leases.remove(lease)
            if tree.charges.records.count > 0 {
                tree.charges.release(lease.isEtcd ? .etcdLeases : .leases, lease.recordKey)
            }
            if !lease.isEtcd || !nodes.isEmpty { revision = Revision(change.revision) }
        }
        guard !bound.isEmpty else { return }
        tree.services.changedLeases += bound
        endLeases(bound, cause, wallMilliseconds: wallMilliseconds)
    }

    // MARK: Locks

    mutating func perform(_ operation: LockOperation, wallMilliseconds: UInt64) throws(RefusalError) -> Outcome {
        let change = change(.client, wallMilliseconds: wallMilliseconds)
        switch operation {
        case .acquire(let request):
            try tree.checkKeyAndValue(request.lock, valueCount: request.value?.count ?? 0, settings)
            let result = try locks.acquire(request, &tree.leases, clock: clock, settings, change)
            if result.isChange { revision = Revision(change.revision) }
            return outcome(result.status, number: result.number)
        case .release(let lock, let lease, let token):
            try locks.release(lock, lease, token: token, &tree.leases, change)
            revision = Revision(change.revision)
            return outcome(.lockReleased, number: nil)
        case .expireWaits(let waits):
            let ended = locks.expire(waits, &tree.leases, change)
            if ended > 0 { revision = Revision(change.revision) }
            return outcome(.lockReleased, number: UInt64(ended))
        case .schedule(let operation): return try perform(operation, change)
        }
    }

    // MARK: Guards

    mutating func perform(_ operation: GuardOperation, wallMilliseconds: UInt64) throws(RefusalError) -> Outcome {
        let change = change(.client, wallMilliseconds: wallMilliseconds)
        switch operation {
        case .set(let path, let lock):
            try tree.checkKeyAndValue(lock, valueCount: 0, settings)
            if !path.isRoot { try tree.checkKeyAndValue(path, valueCount: 0, settings) }
            if guards.lock(guarding: path) == nil { try checkShare(of: .guards) }
            func size(_ lock: Key) -> UInt64 { UInt64(path.bytes.count + lock.bytes.count) + StateLimits.claimBytes }
            try change.checkStateSize(added: size(lock), removed: guards.lock(guarding: path).map(size) ?? 0, settings)
            guards.set(path, lock: lock)
            tree.charges.charge(.guards, path.bytes, to: sender.account)
        case .remove(let path):
            guard guards.remove(path) else { throw RefusalError(.notFound) }
            tree.charges.release(.guards, path.bytes)
        }
        revision = Revision(change.revision)
        return outcome(.guardChanged, number: nil)
    }

    func outcome(_ status: OperationResult.Status, number: UInt64?) -> Outcome {
        let result = OperationResult(status: status, key: .root, node: nil, number: number.map { Int64(clamping: $0) })
        return Outcome(revision: revision, verdict: .applied([result]))
    }
}
