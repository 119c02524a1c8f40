import ConcordBytes
import ConcordModel

/// A stored outcome, keyed by the identifier that a retry of the request carries.
struct OutcomeRecord: IndexedRecord {
    let key: [UInt8]
    let outcome: StoredOutcome
    /// The hash of the encoded operation; 0 for an origin, since a member never reuses a sequence.
    var operationHash: UInt128
    /// When the outcome was stored, on the cluster clock.
    let storedAt: UInt64
    var account = Account.common
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
}

struct ClientRecord: IndexedRecord {
    let key: [UInt8]
    /// The highest `done` sequence the client has sent.
    var done: UInt64
    /// The cluster clock at the client's latest request.
    var lastSeen: UInt64
    /// The timestamp of the client's entry in the expiry queue; at most `lastSeen`.
    var queuedAt: UInt64
    var openCount: UInt64
    /// Is charged for this record. Each outcome has the account of its own request.
    var account = Account.common
    var digest: UInt128 = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
}

/// An entry in an expiry queue, ordered by cluster clock and then by name.
struct ExpiryRecord: IndexedRecord {
    let key: [UInt8]

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var clock: UInt64 { IdempotencyTables.number(key, at: 0) }
    var name: [UInt8] { Array(key[8...]) }
}

/// Stores the outcomes of writes so that retries are deduplicated.
///
/// A command is first looked up by its origin (member, boot, sequence), so a resend by that member finds the outcome
/// even if the client's record has expired. It is then looked up by the client's idempotency token, which catches a
/// retry through another member. An outcome found that way is also stored under the new origin, so both lookups agree.
///
/// A record is charged to the account that made it, but any caller finds it, so a retry may come with another token.
/// Callers choose their keys alone, so each of them may use one key for a request of its own.
struct IdempotencyTables: Sendable {
    enum LookupResult {
        case fresh(Place)
        case known(StoredOutcome)
        case refused(RefusalError)
    }

    /// Where the outcome of a new request will be stored. The tables must not change until then.
    struct Place {
        fileprivate var name: [UInt8]
        fileprivate let hash: UInt128
        fileprivate let account: Account
        /// `nil` for an idempotency key.
        fileprivate var client: OrderedIndex<ClientRecord>.Location?
    }

    var origins = OriginTable()
    /// The outcomes of clients and idempotency keys.
    var outcomes = OrderedIndex<OutcomeRecord>()
    var clients = OrderedIndex<ClientRecord>()
    var clientExpiries = OrderedIndex<ExpiryRecord>()
    var keyExpiries = OrderedIndex<ExpiryRecord>()
    /// The bytes counted towards `idempotencyBytesMax`: clients, their outcomes, and idempotency keys.
    private(set) var bytes: UInt64 = 0
    /// The sum of the records by account. Derived, so neither hashed nor serialized.
    private(set) var holdings = Holdings()
    /// The sum of all digests outside `origins`.
    var digest: UInt128 = 0
    /// No entry of the two expiry queues is older than this, so most commands need not look at them.
    var oldest: (key: UInt64, client: UInt64) = (0, 0)

    var keysCount: UInt64 { keyExpiries.count }

    mutating func lookUp(
        _ retry: IdempotencyToken, of operation: Operation, for account: Account, clock: UInt64, level: UInt16,
        _ settings: ReplicatedSettings
    ) -> LookupResult {
        // The hash reveals a token that is used again for a different operation.
        var writer = ByteWriter(capacity: operation.expectedBytes())
        if case .put = operation { operation.encode(into: &writer) } else { operation.essence.encode(into: &writer) }
        let hash = SipHash128.hash(writer.bytes)
        // The capacity check comes before the results are known, so it assumes that every step runs.
        let needed = StateLimits.idempotencyRecordBytes + UInt64(operation.stepsCount) * StateLimits.stepResultBytes
        switch retry {
        case .none: preconditionFailure("looked up a request without a token")
        case .client(let call): return lookUp(call, hash: hash, outcomeBytes: needed, account, clock: clock, settings)
        case .key(let key):
            var place = Place(name: IdempotencyTables.name(ofKey: key), hash: hash, account: account)
            if let answer = level >= StateLimits.ownKeysFeatureLevel ? recall(sharing: &place) : recall(place) {
                return answer
            }
            return reserve(place, outcomeBytes: needed, clock: clock, settings)
        }
    }

    mutating func store(_ outcome: StoredOutcome, at place: Place, clock: UInt64) {
        insert(
            OutcomeRecord(
                key: place.name, outcome: outcome, operationHash: place.hash, storedAt: clock, account: place.account))
        if let location = place.client { return update(clientAt: location) { $0.openCount += 1 } }
        keyExpiries.insert(ExpiryRecord(key: IdempotencyTables.expiryKey(clock, place.name, from: 1)))
    }

    /// Returns the answer to a request whose outcome is stored.
    private mutating func recall(_ place: Place) -> LookupResult? {
        guard let location = outcomes.find(place.name, place.name.count) else { return nil }
        let record = outcomes[location]
        return record.operationHash == place.hash
            ? .known(record.outcome) : .refused(RefusalError(.idempotencyConflict))
    }

    // MARK: Clients

    /// Looks up a client library request, registering the client or refreshing its session as needed.
    private mutating func lookUp(
        _ call: ClientRequestID, hash: UInt128, outcomeBytes: UInt64, _ account: Account, clock: UInt64,
        _ settings: ReplicatedSettings
    ) -> LookupResult {
        let id = IdempotencyTables.bytes(call.client)
        var place = Place(
            name: IdempotencyTables.name(KeyPrefix.client, id, call.sequence), hash: hash, account: account,
            client: clients.find(id, id.count))
        if let location = place.client,
            clock - clients.read(location, { $0.lastSeen }) > settings[.clientKeptMilliseconds]
        {
            forget(clients[location])
            place.client = nil
        }
        guard let location = place.client else {
            if let refused = registerClient(call, id, outcomeBytes: outcomeBytes, account, clock: clock, settings) {
                return .refused(refused)
            }
            place.client = clients.find(id)
            return .fresh(place)
        }
        let known = clients.read(location) { $0.done }
        let done = Swift.max(known, call.done)
        if call.sequence <= done { return .refused(RefusalError(.conflict, number: done)) }

        let forgotten = done > known ? forgetOutcomes(of: id, in: known + 1...done) : 0
        let openCount = clients.update(location) { client in
            client.openCount -= forgotten
            client.done = done
            client.lastSeen = clock
            return client.openCount
        }
        let clientsCount = clients.count
        var answer = openCount > 0 ? recall(place) : nil
        if case .none = answer, openCount >= settings[.clientOpenMax] {
            answer = .refused(RefusalError(.overloaded, number: settings[.clientOpenMax], setting: .clientOpenMax))
        } else if case .none = answer,
            let refused = makeRoom(outcomeBytes, in: .idempotencyBytes, account, clock: clock, settings)
        {
            answer = .refused(refused)
        }
        // Making room may have removed other clients.
        if clients.count != clientsCount { place.client = clients.find(id) }
        // The record of a fresh request is hashed when its outcome is stored.
        guard let answer else { return .fresh(place) }
        if let location = place.client { update(clientAt: location) { _ in } }
        return answer
    }

    @inline(__always) mutating func update(
        clientAt location: OrderedIndex<ClientRecord>.Location, _ change: (inout ClientRecord) -> Void
    ) {
        digest &+= clients.update(location) { client in
            let old = client.digest
            change(&client)
            client.digest = StateHash.digest(of: client)
            return client.digest &- old
        }
    }

    private mutating func registerClient(
        _ call: ClientRequestID, _ id: [UInt8], outcomeBytes: UInt64, _ account: Account, clock: UInt64,
        _ settings: ReplicatedSettings
    ) -> RefusalError? {
        if call.sequence <= call.done { return RefusalError(.conflict, number: call.done) }
        guard call.sequence == 1 else { return RefusalError(.clientExpired) }
        if let refused = makeRoom(1, in: .clients, account, clock: clock, settings) { return refused }
        let needed = outcomeBytes + StateLimits.idempotencyRecordBytes
        if let refused = makeRoom(needed, in: .idempotencyBytes, account, clock: clock, settings) { return refused }
        insert(ClientRecord(key: id, done: call.done, lastSeen: clock, queuedAt: clock, openCount: 0, account: account))
        return nil
    }

    // MARK: Keys

    /// Looks at every caller's use of a key. The first is stored under the key, and each other under the key, a zero
    /// byte and its account. A key has no zero byte, so they are adjacent.
    private func recall(sharing place: inout Place) -> LookupResult? {
        let name = place.name
        var (cursor, isUsed, isUsedByCaller) = (outcomes.seek(name), false, false)
        func isUse(_ record: borrowing OutcomeRecord) -> Bool {
            let key = record.key
            return key.count >= name.count && (key.count == name.count || key[name.count] == 0)
                && ByteOrder.compare(key, name.count, name, name.count) == 0
        }
        while outcomes.read(at: cursor, isUse) == true, let record = outcomes.record(at: cursor) {
            if record.operationHash == place.hash { return .known(record.outcome) }
            isUsed = true
            if record.account.forAdministration == place.account.forAdministration { isUsedByCaller = true }
            outcomes.advance(&cursor)
        }
        if isUsedByCaller { return .refused(RefusalError(.idempotencyConflict)) }
        if isUsed { place.name += IdempotencyTables.suffix(of: place.account) }
        return nil
    }

    private mutating func reserve(
        _ place: Place, outcomeBytes: UInt64, clock: UInt64, _ settings: ReplicatedSettings
    ) -> LookupResult {
        let account = place.account
        if let refused = makeRoom(1, in: .idempotencyKeys, account, clock: clock, settings) { return .refused(refused) }
        let needed = outcomeBytes + UInt64(place.name.count - 1)
        if let refused = makeRoom(needed, in: .idempotencyBytes, account, clock: clock, settings) {
            return .refused(refused)
        }
        return .fresh(place)
    }

    // MARK: Capacity

    @inline(__always) func level(of pool: SharedPool, _ settings: ReplicatedSettings) -> PoolLevel {
        switch pool {
        case .clients: PoolLevel(pool: pool, used: clients.count, limit: settings[.clientsMax])
        case .idempotencyKeys: PoolLevel(pool: pool, used: keysCount, limit: settings[.idempotencyKeysMax])
        default: PoolLevel(pool: pool, used: bytes, limit: settings[.idempotencyBytesMax])
        }
    }

    /// Removes expired records if the pool is full, and returns a refusal if the account still may not take more.
    private mutating func makeRoom(
        _ needed: UInt64, in pool: SharedPool, _ account: Account, clock: UInt64, _ settings: ReplicatedSettings
    ) -> RefusalError? {
        let before = level(of: pool, settings)
        guard before.used + needed > before.limit else { return nil }
        expire(clock: clock, settings, limit: StateLimits.expiriesWhenFullMax) {
            $0.level(of: pool, settings).used + needed <= before.limit
        }
        guard !holdings.admits(needed, to: level(of: pool, settings), for: account) else { return nil }
        return RefusalError(.overloaded, number: before.limit, setting: pool.setting).naming(pool)
    }

    mutating func count(_ charge: RetryCharge) {
        bytes += charge.bytes
        holdings.add(charge.bytes, of: .idempotencyBytes, to: charge.account)
        if let pool = charge.pool { holdings.add(1, of: pool, to: charge.account) }
    }

    mutating func discount(_ charge: RetryCharge) {
        bytes -= charge.bytes
        holdings.subtract(charge.bytes, of: .idempotencyBytes, from: charge.account)
        if let pool = charge.pool { holdings.subtract(1, of: pool, from: charge.account) }
    }

    /// Removes a range of a client's outcomes, and returns how many there were.
    mutating func removeOutcomes(from first: [UInt8], through last: [UInt8]) -> UInt64 {
        let before = outcomes.count
        outcomes.remove(from: first, through: last) { record in
            let charge = RetryCharge(record)
            digest &-= record.digest
            bytes -= charge.bytes
            holdings.subtract(charge.bytes, of: .idempotencyBytes, from: charge.account)
        }
        return before - outcomes.count
    }
}

/// What one record counts towards the limits.
struct RetryCharge {
    let account: Account
    let bytes: UInt64
    /// The pool that limits the number of such records; `nil` for a client's outcome.
    let pool: SharedPool?

    @inline(__always) init(_ client: ClientRecord) {
        account = client.account
        bytes = StateLimits.idempotencyRecordBytes
        pool = .clients
    }

    @inline(__always) init(_ record: OutcomeRecord) {
        let isKey = record.key.first == IdempotencyTables.KeyPrefix.key
        let keyBytes = isKey ? UInt64(record.key.count - 1) : 0
        account = record.account
        bytes = StateLimits.idempotencyRecordBytes + keyBytes + record.outcome.stepResultsBytes
        pool = isKey ? .idempotencyKeys : nil
    }
}
