import ConcordBytes
import ConcordModel

/// Per-record SipHash-128 digests, whose sum is the state hash.
///
/// A sum is order-independent and can be updated incrementally as records are added and removed. Derived data (slots,
/// links, B+tree shape) is not hashed, so a member that loaded a snapshot has the same hash as one that applied every
/// entry.
enum StateHash {
    static let globalsTag: UInt64 = 7
    static let membershipTag: UInt64 = 8
    static let etcdTag: UInt64 = 16
    static let roomTag: UInt64 = 19
    static let quotaTag: UInt64 = 20

    private enum Tag {
        static let node: UInt64 = 1
        static let directory: UInt64 = 2
        static let event: UInt64 = 3
        static let outcome: UInt64 = 4
        static let client: UInt64 = 5
        static let origin: UInt64 = 6
        static let lease: UInt64 = 9
        static let lock: UInt64 = 10
        static let waiter: UInt64 = 11
        static let pathGuard: UInt64 = 12
        static let topic: UInt64 = 13
        static let message: UInt64 = 14
        static let deadline: UInt64 = 15
    }

    static func digest(of node: NodeRecord) -> UInt128 {
        digest(
            of: node.body, isCounted: node.isCounted, createRevision: node.createRevision,
            modifyRevision: node.modifyRevision, version: node.version)
    }

    static func digest(
        of body: Body, isCounted: Bool, createRevision: UInt64, modifyRevision: UInt64, version: UInt64
    ) -> UInt128 {
        var stream = SipHashStream()
        stream.add(
            Tag.node | (isCounted ? 1 << 8 : 0) | (body.hasValue ? 1 << 9 : 0) | (body.hasLease ? 1 << 10 : 0)
                | (body.isCondensed ? 1 << 11 : 0))
        // A node without a lease must hash the same as in builds that predate leases.
        if let lease = body.lease { stream.add(lease.rawValue) }
        stream.add(createRevision)
        stream.add(modifyRevision)
        stream.add(version)
        stream.addInlined(body.bytes, from: 0, count: body.keyCount)
        if body.isCondensed {
            stream.addCondensed(body.bytes, in: body.valueRange)
        } else {
            stream.addInlined(body.bytes, from: body.keyCount, count: body.valueCount)
        }
        if body.hasAttributes {
            let start = body.attributesRange.lowerBound
            stream.add(body.bytes, from: start, count: body.attributesRange.count)
        }
        return stream.finish()
    }

    /// Returns the digest of a directory whose node exists. Other directories are derived from events and not hashed.
    static func digest(of directory: DirectoryRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.directory)
        add(directory.counters, to: &stream)
        stream.add(directory.sequence)
        stream.add(directory.key, from: 0, count: directory.key.count)
        return stream.finish()
    }

    /// - Parameter after: the digest of the node version the event wrote; 0 for a deletion.
    /// - Parameter before: the digest of the node version it replaced; 0 for a creation.
    static func digest(of event: RetainedEvent, after: UInt128, before: UInt128) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.event | UInt64(event.cause.rawValue) << 8 | (event.isCounted ? 1 << 16 : 0))
        stream.add(event.revision)
        stream.add(event.wallMilliseconds)
        stream.add(event.createRevision)
        stream.add(event.version)
        stream.add(event.previousRevision)
        add(event.parentBefore, to: &stream)
        add(event.ownBefore, to: &stream)
        stream.add(after)
        stream.add(before)
        return stream.finish()
    }

    /// Recomputes an event's digest without using any cached digest.
    static func recomputed(_ event: RetainedEvent) -> UInt128 {
        let after = event.after.map {
            digest(
                of: $0, isCounted: event.isCounted, createRevision: event.createRevision,
                modifyRevision: event.revision, version: event.version)
        }
        return digest(of: event, after: after ?? 0, before: replacedDigest(event))
    }

    /// Returns the digest of the node version that an event replaced; 0 for a creation.
    static func replacedDigest(_ event: RetainedEvent) -> UInt128 {
        guard let before = event.before else { return 0 }
        return digest(
            of: before, isCounted: event.isCounted, createRevision: event.createRevision,
            modifyRevision: event.previousRevision, version: event.isDeletion ? event.version : event.version - 1)
    }

    static func digest(of record: OutcomeRecord) -> UInt128 {
        var stream = begin(record.outcome, operationHash: record.operationHash, storedAt: record.storedAt)
        stream.add(record.key, from: 0, count: record.key.count)
        if record.account != .common { stream.add(record.account.rawValue) }
        return finish(stream, with: record.outcome.stepResults)
    }

    /// Returns the digest of the `OutcomeRecord` for an origin, without building its key.
    @inline(__always) static func digest(
        of outcome: StoredOutcome, member: UInt128, sequence: UInt64, storedAt: UInt64
    ) -> UInt128 {
        var stream = begin(outcome, operationHash: 0, storedAt: storedAt)
        stream.add(UInt64(1 + IdempotencyTables.idBytes + 8))
        // After the prefix, each big-endian number straddles two words.
        let high = UInt64(truncatingIfNeeded: member >> 64).byteSwapped
        let low = UInt64(truncatingIfNeeded: member).byteSwapped
        stream.add(UInt64(IdempotencyTables.KeyPrefix.origin) | high << 8)
        stream.add(high >> 56 | low << 8)
        stream.add(low >> 56 | sequence.byteSwapped << 8)
        stream.add(sequence.byteSwapped >> 56)
        return finish(stream, with: outcome.stepResults)
    }

    /// Hashes what precedes an outcome's key.
    @inline(__always) private static func begin(_ outcome: StoredOutcome, operationHash: UInt128, storedAt: UInt64)
        -> SipHashStream
    {
        var stream = SipHashStream()
        stream.add(
            Tag.outcome | UInt64(outcome.verdict.byte) << 8 | (outcome.number == nil ? 0 : 1 << 16)
                | (outcome.wasReplay ? 1 << 17 : 0)
                | UInt64(outcome.setting?.rawValue ?? 0) << 32)
        stream.add(outcome.revision)
        stream.add(outcome.number ?? 0)
        stream.add(operationHash)
        stream.add(storedAt)
        return stream
    }

    @inline(__always) private static func finish(_ stream: SipHashStream, with results: [StoredOutcome.StepResult])
        -> UInt128
    {
        var stream = stream
        for result in results {
            let hasNumber: UInt64 = result.number == nil ? 0 : 1 << 24
            stream.add(UInt64(result.step) | UInt64(result.status.rawValue) << 16 | hasNumber)
            stream.add(UInt64(bitPattern: result.number ?? 0))
        }
        return stream.finish()
    }

    static func digest(of client: ClientRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.client)
        stream.add(client.done)
        stream.add(client.lastSeen)
        stream.add(client.queuedAt)
        stream.add(client.openCount)
        stream.add(client.key, from: 0, count: client.key.count)
        if client.account != .common { stream.add(client.account.rawValue) }
        return stream.finish()
    }

    static func digest(of origin: OriginRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.origin)
        stream.add(origin.boot)
        stream.add(origin.done)
        stream.add(origin.openCount)
        stream.add(origin.key, from: 0, count: origin.key.count)
        return stream.finish()
    }

    static func digest(of lease: LeaseRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(
            Tag.lease | (lease.isRenewable ? 1 << 8 : 0) | (lease.process.isEmpty ? 0 : 1 << 9)
                | (lease.deadline == 0 ? 0 : 1 << 10))
        stream.add(lease.id.rawValue)
        stream.add(lease.ttlMilliseconds)
        stream.add(lease.changeRevision)
        if lease.deadline != 0 { stream.add(lease.deadline) }
        if lease.etcdID != 0 { stream.add(UInt64(bitPattern: lease.etcdID)) }
        if !lease.owner.isEmpty { stream.add(lease.owner, from: 0, count: lease.owner.count) }
        if !lease.process.isEmpty { stream.add(lease.process, from: 0, count: lease.process.count) }
        if !lease.passwordDigest.isEmpty {
            stream.add(lease.attachment)
            stream.add(lease.passwordDigest, from: 0, count: lease.passwordDigest.count)
            if !lease.writer.isEmpty { stream.add(lease.writer, from: 0, count: lease.writer.count) }
        }
        return stream.finish()
    }

    static func digest(of record: DeadlineRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.deadline)
        stream.add(record.deadline)
        stream.add(record.key, from: 0, count: record.key.count)
        return stream.finish()
    }

    static func digest(of lock: LockRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.lock | (lock.value == nil ? 0 : 1 << 8) | (lock.grantedAt == 0 ? 0 : 1 << 9))
        stream.add(lock.lease.rawValue)
        stream.add(lock.token)
        stream.add(lock.changeRevision)
        if lock.grantedAt != 0 { stream.add(lock.grantedAt) }
        stream.add(lock.key, from: 0, count: lock.key.count)
        if let value = lock.value { stream.add(value, from: 0, count: value.count) }
        return stream.finish()
    }

    static func digest(of waiter: LockWaiterRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.waiter | (waiter.value == nil ? 0 : 1 << 8))
        stream.add(waiter.lease.rawValue)
        stream.add(waiter.deadline)
        stream.add(waiter.key, from: 0, count: waiter.key.count)
        if let value = waiter.value { stream.add(value, from: 0, count: value.count) }
        return stream.finish()
    }

    static func digest(of pathGuard: GuardRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.pathGuard)
        stream.add(pathGuard.key, from: 0, count: pathGuard.key.count)
        stream.add(pathGuard.lock.bytes, from: 0, count: pathGuard.lock.bytes.count)
        return stream.finish()
    }

    static func digest(of topic: TopicRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.topic)
        stream.add(topic.waitingOffset)
        stream.add(topic.startOffset)
        stream.add(topic.nextOffset)
        stream.add(topic.retention?.messages ?? 0)
        stream.add(topic.retention?.bytes ?? 0)
        stream.add(topic.retention?.ageMilliseconds ?? 0)
        stream.add(topic.key, from: 0, count: topic.key.count)
        return stream.finish()
    }

    static func digest(of message: MessageRecord) -> UInt128 {
        var stream = SipHashStream()
        stream.add(Tag.message)
        stream.add(message.revision)
        stream.add(message.clock)
        stream.add(message.key, from: 0, count: message.key.count)
        stream.add(message.value, from: 0, count: message.value.count)
        return stream.finish()
    }

    @inline(__always) private static func add(_ counters: ChildCounters, to stream: inout SipHashStream) {
        stream.add(counters.childRevision)
        stream.add(counters.childVersion)
        stream.add(counters.childrenCount)
    }
}

extension StateMachine {
    /// The sum of the digests of all replicated records, maintained incrementally by `apply`.
    package var stateHash: UInt128 { summary.hash }

    package var summary: StateSummary { computedSummary }

    /// The same as `summary`, but reads the state in place, like `eventCounts`.
    package mutating func summarize() -> StateSummary { computedSummary }

    @inline(__always) private var computedSummary: StateSummary {
        let tables =
            tree.digest &+ tree.history.digest &+ idempotency.digest &+ idempotency.origins.digest &+ membership.digest
            &+ tree.leases.digest &+ locks.digest &+ guards.digest &+ topics.digest &+ accessVersion
            &+ tree.deadlines.digest &+ tree.etcd.digest &+ tree.quotas.digest &+ roomDigest &+ tree.charges.digest
            &+ sightingsDigest &+ movesDigest
        return StateSummary(
            revision: revision, epoch: epoch, featureLevel: featureLevel, nodesCount: nodesCount, bytes: stateBytes,
            historyBytes: tree.history.bytes, retriesBytes: idempotency.bytes,
            hasChecks: checksCount + tree.services.machineInstancesCount > 0, nextDeadline: nextDeadline,
            clock: clock, floor: tree.history.floor, settings: settings, tablesDigest: tables)
    }

    /// Recomputes the state hash from every record. A result that differs from `stateHash` indicates memory corruption.
    /// `StateScrub` does the same in small steps.
    package func recomputedHash() -> UInt128 {
        var cursor = StateRecordCursor(self)
        var step = StateRecordCursor.Step()
        cursor.advance(&step)
        return cursor.hash
    }

    /// The recomputed digest of the state outside the tables: the globals and the membership.
    var recomputedRemainder: UInt128 { summary.globalsDigest &+ membership.recomputedDigest }
}
