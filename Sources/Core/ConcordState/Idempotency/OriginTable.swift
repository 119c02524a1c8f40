import ConcordBytes
import ConcordModel

/// A member's latest boot, with the outcomes of its writes after `done`.
struct OriginRecord: IndexedRecord {
    let key: [UInt8]
    var boot: UInt64
    var done: UInt64
    var openCount: UInt64
    var outcomes = OriginOutcomes()
    /// Covers the record without its outcomes, which have their own digests.
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
}

/// Recognizes the writes that a member sends again, and keeps their outcomes.
///
/// Every write passes through this table on every member, so its outcomes are packed by sequence number. In the hash
/// and in an image, each is an `OutcomeRecord` of its own.
struct OriginTable: Sendable {
    enum LookupResult {
        case fresh
        case known(StoredOutcome)
        case refused(RefusalError)
    }

    private(set) var records = OrderedIndex<OriginRecord>()
    private(set) var outcomesCount: UInt64 = 0
    /// The sum of the stored digests.
    private var storedDigest: UInt128 = 0
    /// The member of the last lookup. Most commands in a row have the same one.
    private var last: (member: UInt128, location: OrderedIndex<OriginRecord>.Location)?
    /// Whether that member's record has changed since its digest was stored. It changes with every command.
    private var isLastUnhashed = false

    @inline(__always) var digest: UInt128 { isLastUnhashed ? storedDigest &+ pendingDigest : storedDigest }

    private var pendingDigest: UInt128 {
        guard let last else { return 0 }
        return records.read(last.location) { StateHash.digest(of: $0) &- $0.digest }
    }

    /// Stores the digest of the last record, so that a scrub notices any further change to it.
    mutating func seal() {
        guard isLastUnhashed, let last else { return }
        storedDigest &+= records.update(last.location) { $0.rehash() }
        isLastUnhashed = false
    }

    /// Looks up a command by its origin. Unless the command is superseded, this also updates the member's record and
    /// discards its outcomes up to `origin.done`.
    @inline(__always) mutating func lookUp(_ origin: Origin) -> LookupResult {
        guard let location = last?.member == origin.member ? last?.location : locate(origin) else {
            return .refused(RefusalError(.superseded))
        }
        // Most commands follow their predecessor, and change nothing before they are stored.
        if records.read(location, { $0.isNext(origin) }) { return .fresh }
        return lookUp(origin, at: location)
    }

    @inline(never) private mutating func lookUp(_ origin: Origin, at location: OrderedIndex<OriginRecord>.Location)
        -> LookupResult
    {
        var (dropped, droppedDigest) = (0 as UInt64, 0 as UInt128)
        let result = records.update(location) { record -> LookupResult in
            if origin.boot < record.boot { return .refused(RefusalError(.superseded)) }
            let isSameBoot = record.boot == origin.boot
            let done = Swift.max(origin.done, isSameBoot ? record.done : 0)
            if origin.sequence <= done { return .refused(RefusalError(.superseded)) }
            if !isSameBoot || done != record.done {
                (dropped, droppedDigest) = record.outcomes.remove(through: isSameBoot ? done : .max)
                record.openCount -= dropped
                record.boot = origin.boot
                record.done = done
            }
            if let stored = record.outcomes[origin.sequence] { return .known(stored) }
            // A correct member never gets this far. Further commands are dropped, because their outcomes cannot be stored.
            guard record.openCount < StateLimits.originOpenMax else {
                return .refused(RefusalError(.superseded, number: StateLimits.originOpenMax))
            }
            return .fresh
        }
        outcomesCount -= dropped
        storedDigest &-= droppedDigest
        isLastUnhashed = true
        return result
    }

    /// Finds or adds the record of an origin's member.
    /// - Returns: `nil` if there is no record, and the command is superseded by its own `done`.
    private mutating func locate(_ origin: Origin) -> OrderedIndex<OriginRecord>.Location? {
        seal()
        let key = IdempotencyTables.bytes(origin.member)
        if records.find(key) == nil, origin.sequence > origin.done {
            restore(OriginRecord(key: key, boot: origin.boot, done: origin.done, openCount: 0))
        }
        last = records.find(key).map { (origin.member, $0) }
        return last?.location
    }

    /// Stores the outcome of the command that `lookUp` has just found to be fresh.
    @inline(__always) mutating func store(_ outcome: StoredOutcome, for origin: Origin, clock: UInt64) {
        guard let last, last.member == origin.member else {
            preconditionFailure("stored an outcome for an origin that was not looked up")
        }
        let added = StateHash.digest(of: outcome, member: origin.member, sequence: origin.sequence, storedAt: clock)
        records.update(last.location) { record in
            record.outcomes.insert(.init(digest: added, sequence: origin.sequence, storedAt: clock, outcome: outcome))
            record.openCount += 1
        }
        isLastUnhashed = true
        outcomesCount += 1
        storedDigest &+= added
    }

    /// Returns the outcome stored for this origin without modifying the table.
    func stored(for origin: Origin) -> StoredOutcome? {
        guard let record = records.record(IdempotencyTables.bytes(origin.member)), record.boot == origin.boot else {
            return nil
        }
        return record.outcomes[origin.sequence]
    }

    // MARK: Images

    mutating func restore(_ origin: OriginRecord) {
        var origin = origin
        storedDigest &+= origin.rehash()
        records.insert(origin)
        last = nil
    }

    /// - Returns: false if the record's key names no known member.
    mutating func restore(_ record: OutcomeRecord) -> Bool {
        let idEnd = 1 + IdempotencyTables.idBytes
        guard record.key.count == idEnd + 8, record.operationHash == 0,
            let location = records.find(Array(record.key[1..<idEnd]))
        else { return false }
        let stored = OriginOutcomes.Stored(
            digest: StateHash.digest(of: record), sequence: IdempotencyTables.number(record.key, at: idEnd),
            storedAt: record.storedAt, outcome: record.outcome)
        records.update(location) { $0.outcomes.insert(stored) }
        outcomesCount += 1
        storedDigest &+= stored.digest
        return true
    }

    /// Flips a bit that deduplication does not use in the first outcome.
    /// - Returns: false if there is no outcome.
    mutating func damageFirstOutcome() -> Bool {
        var cursor = records.start
        while let record = records.record(at: cursor), let location = records.find(record.key) {
            if records.update(location, { $0.outcomes.damageFirst() }) { return true }
            records.advance(&cursor)
        }
        return false
    }
}

extension OriginRecord {
    /// Whether the command is of this boot, newer than all others, and reports no further answers.
    @inline(__always) fileprivate func isNext(_ origin: Origin) -> Bool {
        origin.boot == boot && origin.done == done && origin.sequence > max(done, outcomes.highest)
            && openCount < StateLimits.originOpenMax
    }

    /// - Returns: the change of the digest.
    fileprivate mutating func rehash() -> UInt128 {
        let old = digest
        digest = StateHash.digest(of: self)
        return digest &- old
    }
}
