import ConcordBytes
import ConcordModel

/// Rebuilds a state from the pieces of an image, in the order they were written.
///
/// Any input yields either an error or a state that satisfies all the invariants `apply` relies on.
package struct StateImageReader: Sendable {
    private var state = StateMachine()
    /// The state hash recorded in the image.
    private var hash: UInt128 = 0
    private var section = StateImage.Kind.globals
    /// The number of records still expected, per kind.
    private var counts: [UInt64] = [1]
    /// The key of the previous record in this section.
    private var lastKey: [UInt8]?
    private var lastNode: NodeRecord?
    private var lastRevision: UInt64 = 0
    /// The number of keys that have no node although their latest event is not a deletion. Must end at zero.
    private var keysWithoutNode = 0

    /// The number of records that the image declares, once its first piece has been read.
    package private(set) var declaredCount: UInt64 = 0

    private let featureLevelMax: UInt16

    /// - Parameter featureLevelMax: images with a higher feature level are rejected.
    package init(featureLevelMax: UInt16 = ModelLimits.featureLevel) {
        self.featureLevelMax = featureLevelMax
    }

    /// Reads the next piece, which must contain only whole records.
    package mutating func read(_ piece: [UInt8]) throws(StateImageError) {
        var reader = ByteReader(piece)
        while reader.remaining > 0 {
            let record: StateImageRecord
            do throws(ByteError) { record = try StateImageRecord(decoding: &reader, hasShares: state.hasShares) } catch
            { throw .malformed(error) }
            switch record {
            case .newer(let version): throw .newerVersion(version)
            case .globals(let globals):
                try enter(.globals)
                try take(globals)
            case .node(let node): try take(node)
            case .directory(let directory):
                try enter(.directory)
                try checkAscending(to: directory.key)
                try state.tree.restore(directory, revision: state.revision)
            case .event(let event):
                try enter(.event)
                try checkForm(of: event.body)
                try take(event)
            case .origin(let origin):
                try enter(.origin)
                try checkAscending(to: origin.key)
                state.idempotency.origins.restore(origin)
            case .client(let client):
                try enter(.client)
                try checkAscending(to: client.key)
                try state.idempotency.restore(client, clock: state.clock)
            case .outcome(let outcome):
                try enter(.outcome)
                try checkAscending(to: outcome.key)
                guard outcome.outcome.stepResults.isEmpty || state.featureLevel >= 3 else {
                    throw .inconsistent("an outcome that needs a higher feature level")
                }
                try state.idempotency.restore(outcome, clock: state.clock)
            case .lease(let lease):
                try enter(.lease)
                try checkAscending(to: lease.key)
                try state.restore(lease)
            case .lock(let lock):
                try enter(.lock)
                try checkAscending(to: lock.key)
                try state.restore(lock)
            case .waiter(let waiter):
                try enter(.waiter)
                try checkAscending(to: waiter.key)
                try state.restore(waiter)
            case .pathGuard(let pathGuard):
                try enter(.pathGuard)
                try checkAscending(to: pathGuard.key)
                state.guards.restore(pathGuard)
            case .topic(let topic): try take(topic)
            case .message(let message): try take(message)
            case .deadline(let deadline): try take(deadline)
            case .role(let role): try take(role)
            case .token(let token): try take(token)
            case .etcd(let space): try take(space)
            case .room(let room): try take(room)
            case .quota(let quota): try take(quota)
            case .charge(let charge): try take(charge)
            case .loginRule(let rule): try take(rule)
            case .revocation(let revocation): try take(revocation)
            case .users(let users):
                try enterSightings(.users, at: users.token)
                state.sightingTable.set(users)
            case .backups(let backups):
                try enterSightings(.backups, at: [])
                guard backups != BackupHistory() else { throw .inconsistent("an empty record of backups") }
                state.sightingTable.backups = backups
            case .move(let move): try take(move)
            }
        }
    }

    /// Validates and returns the state after the last piece has been read. It completes the state in place, because
    /// a second reference would make it copy every page.
    package mutating func finish() throws(StateImageError) -> StateMachine {
        guard counts.count > 1, counts.allSatisfy({ $0 == 0 }) else { throw .inconsistent("records are missing") }
        guard keysWithoutNode == 0 else { throw .inconsistent("an event whose node is missing") }
        try state.tree.checkRestored(floor: state.historyFloor.rawValue)
        state.tree.services.catalogChanges = state.tree.rebuiltCatalogChanges
        try state.idempotency.checkRestored()
        guard state.tree.leases.countLinks() else {
            throw .inconsistent("a node or lock claim owned by a missing lease")
        }
        guard state.isAccessEnabled || state.access.digest == 0 || state.featureLevel >= EtcdLimits.featureLevel else {
            throw .inconsistent("roles without the admin role")
        }
        let lastLease = state.tree.leases.records.last(before: [0xFF])?.id.rawValue ?? 0
        guard lastLease <= LeaseID.firstOfEtcd.rawValue + state.tree.etcd.leasesGranted else {
            throw .inconsistent("a lease that was never granted")
        }
        guard state.stateHash == hash else { throw .otherHash(state.stateHash) }
        return state
    }

    // MARK: Record order

    private mutating func enter(_ kind: StateImage.Kind) throws(StateImageError) {
        if kind != section {
            let isKnown = kind.isCounted ? counts.count > Int(kind.rawValue) - 1 : state.featureLevel >= 3
            guard kind.rawValue > section.rawValue, isKnown else {
                throw .inconsistent("a record out of order")
            }
            section = kind
            lastKey = nil
        }
        guard kind.isCounted else { return }
        guard counts[Int(kind.rawValue) - 1] > 0 else { throw .inconsistent("more records than declared") }
        counts[Int(kind.rawValue) - 1] -= 1
    }

    private mutating func checkAscending(to key: [UInt8]) throws(StateImageError) {
        if let lastKey, ByteOrder.compare(lastKey, lastKey.count, key, key.count) >= 0 {
            throw .inconsistent("keys out of order")
        }
        lastKey = key
    }

    // MARK: Records

    private mutating func take(_ globals: StateImageRecord.Globals) throws(StateImageError) {
        guard globals.featureLevel <= featureLevelMax else { throw .newerFeatureLevel(globals.featureLevel) }
        guard globals.featureLevel > 0, globals.version == StateImage.version(at: globals.featureLevel) else {
            throw .inconsistent("a format version that does not match the feature level")
        }
        guard globals.settings.allSatisfy({ $0.setting.featureLevel <= globals.featureLevel }) else {
            throw .inconsistent("a setting that needs a higher feature level")
        }
        guard globals.membership.featureLevel <= globals.featureLevel else {
            throw .inconsistent("observers or priorities below their feature level")
        }
        guard globals.floor <= globals.revision + 1, globals.counts[2] <= StateLimits.eventsMax else {
            throw .inconsistent("a history that starts in the future or has too many events")
        }
        do throws(RefusalError) { try state.restore(globals) } catch {
            throw .inconsistent("a setting out of range")
        }
        hash = globals.hash
        counts += globals.counts
        declaredCount = globals.counts.reduce(0) { $0 + min($1, 1 << 40) }
    }

    private mutating func take(_ node: NodeRecord) throws(StateImageError) {
        try enter(.node)
        if let last = lastNode, ByteOrder.compare(last.keyBytes, last.keyCount, node.keyBytes, node.keyCount) >= 0 {
            throw .inconsistent("keys out of order")
        }
        guard !node.body.hasAttributes || state.featureLevel >= ZNodeLimits.featureLevel else {
            throw .inconsistent("a node that needs a higher feature level")
        }
        guard
            state.featureLevel >= HealthLimits.featureLevel || InstanceSummary(node.body)?.healthRange.isEmpty != false
        else { throw .inconsistent("an instance that needs a higher feature level") }
        if state.featureLevel < HealthLimits.extendedFeatureLevel,
            let health = InstanceSummary(node.body)?.health(in: node.body),
            health.checks.contains(where: \.definition.isExtended) || health.isNodeCheck || health.isNodeFailing
        {
            throw .inconsistent("a check that needs a higher feature level")
        }
        guard state.featureLevel >= ScheduleLimits.featureLevel || ConsulSpace(of: node.body.bytes) != .schedule else {
            throw .inconsistent("a schedule that needs a higher feature level")
        }
        guard state.hasCalendars || node.schedule(runsMax: 0)?.ledger == nil else {
            throw .inconsistent("a schedule that needs a higher feature level")
        }
        try checkForm(of: node.body)
        try state.tree.restore(node, after: lastNode, revision: state.revision)
        lastNode = node
    }

    private func checkForm(of body: Body) throws(StateImageError) {
        guard !body.isCondensed || state.featureLevel >= StateLimits.condensedFeatureLevel else {
            throw .inconsistent("a digest that needs a higher feature level")
        }
    }

    private mutating func take(_ topic: TopicRecord) throws(StateImageError) {
        try enter(.topic)
        try checkAscending(to: topic.key)
        try state.topics.restore(topic, revision: state.revision.rawValue)
    }

    private mutating func take(_ message: MessageRecord) throws(StateImageError) {
        try enter(.message)
        try checkAscending(to: message.key)
        try state.topics.restore(message, revision: state.revision.rawValue)
    }

    private mutating func take(_ deadline: DeadlineRecord) throws(StateImageError) {
        try enter(.deadline)
        try checkAscending(to: deadline.key)
        try state.tree.restore(deadline)
    }

    private mutating func take(_ role: AccessRole) throws(StateImageError) {
        try enter(.role)
        try checkAscending(to: role.name)
        state.accessTable.set(role)
    }

    private mutating func take(_ token: AccessToken) throws(StateImageError) {
        try enter(.token)
        try checkAscending(to: token.id)
        guard state.featureLevel >= AccessLimits.wallEndsFeatureLevel || token.wallEnd ?? token.previousWallEnd == nil
        else { throw .inconsistent("a token above the feature level") }
        try state.accessTable.restore(token)
    }

    private mutating func take(_ revocation: RevocationRecord) throws(StateImageError) {
        try enter(.revocation)
        try checkAscending(to: revocation.name)
        guard state.featureLevel >= AccessLimits.revokedCertificatesFeatureLevel else {
            throw .inconsistent("a revocation above the feature level")
        }
        state.accessTable.revokedCertificates.add(revocation.name, at: revocation.milliseconds)
    }

    private mutating func take(_ rule: LoginRule) throws(StateImageError) {
        try enter(.loginRule)
        try checkAscending(to: rule.name)
        guard state.featureLevel >= LoginLimits.featureLevel, state.access.loginRules.count < LoginLimits.rulesMax,
            rule.roles.allSatisfy({ state.access.role(named: $0) != nil })
        else { throw .inconsistent("a login rule that no operation could have left") }
        state.accessTable.set(rule)
    }

    private mutating func take(_ move: Move) throws(StateImageError) {
        try enter(.move)
        try checkAscending(to: UInt64.recordKey(UInt64(move.id)))
        guard state.featureLevel >= MoveLimits.featureLevel, move.stage != .ended,
            state.moves.all.count < MoveLimits.movesMax
        else { throw .inconsistent("a move that no operation could have left") }
        state.moveTable.set(state.moves.all + [move])
    }

    private mutating func enterSightings(_ kind: StateImage.Kind, at key: [UInt8]) throws(StateImageError) {
        try enter(kind)
        try checkAscending(to: key)
        guard state.featureLevel >= SightingLimits.featureLevel else {
            throw .inconsistent("a sighting above the feature level")
        }
    }

    private mutating func take(_ space: EtcdSpace) throws(StateImageError) {
        try enter(.etcd)
        try checkAscending(to: [])
        guard state.featureLevel >= EtcdLimits.featureLevel, space.floor <= state.etcdRevision + 1 else {
            throw .inconsistent("an invalid record for etcd's clients")
        }
        state.tree.etcd = space
    }

    private mutating func take(_ room: Room) throws(StateImageError) {
        try enter(.room)
        try checkAscending(to: [])
        guard state.featureLevel >= CapacityLimits.featureLevel, room != .unlimited else {
            throw .inconsistent("an invalid room")
        }
        state.set(room)
    }

    private mutating func take(_ record: QuotaRecord) throws(StateImageError) {
        try enter(.quota)
        try checkAscending(to: record.quota.prefix.stored)
        guard state.featureLevel >= CapacityLimits.featureLevel, (try? state.tree.set(record)) != nil else {
            throw .inconsistent("an invalid quota")
        }
    }

    private mutating func take(_ charge: ChargeRecord) throws(StateImageError) {
        try enter(.charge)
        try checkAscending(to: charge.key)
        guard state.hasShares else { throw .inconsistent("a charge that needs a higher feature level") }
        try state.tree.charges.restore(charge)
    }

    private mutating func take(_ event: RetainedEvent) throws(StateImageError) {
        guard event.revision >= max(lastRevision, state.historyFloor.rawValue),
            event.revision <= state.revision.rawValue
        else { throw .inconsistent("an event out of order or outside the retained revisions") }
        lastRevision = event.revision
        keysWithoutNode += try state.tree.restore(event)
    }
}
