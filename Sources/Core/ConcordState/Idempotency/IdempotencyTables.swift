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
struct IdempotencyTables: Sendable {
    enum LookupResult {
        case fresh
        case known(StoredOutcome)
        case refused(RefusalError)
    }

    var origins = OriginTable()
    /// The outcomes of clients and idempotency keys.
    var outcomes = OrderedIndex<OutcomeRecord>()
    var clients = OrderedIndex<ClientRecord>()
    var clientExpiries = OrderedIndex<ExpiryRecord>()
    var keyExpiries = OrderedIndex<ExpiryRecord>()
    /// The bytes counted towards `idempotencyBytesMax`: clients, their outcomes, and idempotency keys.
    var bytes: UInt64 = 0
    /// The sum of all digests outside `origins`.
    var digest: UInt128 = 0

    var keysCount: UInt64 { keyExpiries.count }

    // MARK: Clients

    /// Looks up a client library request, registering the client or refreshing its session as needed.
    mutating func lookUp(
        _ call: ClientRequestID, hash: UInt128, outcomeBytes: UInt64, clock: UInt64, _ settings: ReplicatedSettings
    )
        -> LookupResult
    {
        let id = IdempotencyTables.bytes(call.client)
        if let client = clients.record(id), clock - client.lastSeen > settings[.clientKeptMilliseconds] {
            forget(client)
        }
        guard let location = clients.find(id) else {
            return registerClient(call, id, outcomeBytes: outcomeBytes, clock: clock, settings)
        }
        var client = clients[location]
        let old = client.digest
        let done = Swift.max(client.done, call.done)
        if call.sequence <= done { return .refused(RefusalError(.conflict, number: done)) }

        let forgotten = done > client.done ? forgetOutcomes(of: id, through: done) : 0
        client.openCount -= forgotten
        bytes -= forgotten * StateLimits.idempotencyRecordBytes
        client.done = done
        client.lastSeen = clock
        client.digest = StateHash.digest(of: client)
        digest = digest &- old &+ client.digest
        clients.update(location) { $0 = client }

        if let record = outcomes.record(IdempotencyTables.name(KeyPrefix.client, id, call.sequence)) {
            return record.operationHash == hash
                ? .known(record.outcome) : .refused(RefusalError(.idempotencyConflict))
        }
        if client.openCount >= settings[.clientOpenMax] {
            return .refused(
                RefusalError(.overloaded, number: settings[.clientOpenMax], setting: .clientOpenMax))
        }
        if let refused = checkCapacity(outcomeBytes, clock: clock, settings) {
            return .refused(refused)
        }
        return .fresh
    }

    private mutating func registerClient(
        _ call: ClientRequestID, _ id: [UInt8], outcomeBytes: UInt64, clock: UInt64, _ settings: ReplicatedSettings
    ) -> LookupResult {
        if call.sequence <= call.done { return .refused(RefusalError(.conflict, number: call.done)) }
        guard call.sequence == 1 else { return .refused(RefusalError(.clientExpired)) }
        if clients.count >= settings[.clientsMax] {
            expire(clock: clock, settings, limit: StateLimits.expiriesWhenFullMax) {
                $0.clients.count < settings[.clientsMax]
            }
            if clients.count >= settings[.clientsMax] {
                return .refused(RefusalError(.overloaded, number: settings[.clientsMax], setting: .clientsMax))
            }
        }
        if let refused = checkCapacity(outcomeBytes + StateLimits.idempotencyRecordBytes, clock: clock, settings) {
            return .refused(refused)
        }
        var client = ClientRecord(key: id, done: call.done, lastSeen: clock, queuedAt: clock, openCount: 0)
        client.digest = StateHash.digest(of: client)
        digest &+= client.digest
        bytes += StateLimits.idempotencyRecordBytes
        clients.insert(client)
        clientExpiries.insert(ExpiryRecord(key: IdempotencyTables.expiryKey(clock, id)))
        return .fresh
    }

    mutating func store(_ outcome: StoredOutcome, for call: ClientRequestID, hash: UInt128, clock: UInt64) {
        let id = IdempotencyTables.bytes(call.client)
        guard let location = clients.find(id) else {
            preconditionFailure("stored an outcome for a client that was not looked up")
        }
        insert(IdempotencyTables.name(KeyPrefix.client, id, call.sequence), outcome, hash: hash, clock: clock)
        bytes += StateLimits.idempotencyRecordBytes
        let (old, new) = clients.update(location) { client in
            let old = client.digest
            client.openCount += 1
            client.digest = StateHash.digest(of: client)
            return (old, client.digest)
        }
        digest = digest &- old &+ new
    }

    // MARK: Keys

    mutating func lookUp(
        _ key: [UInt8], hash: UInt128, outcomeBytes: UInt64, clock: UInt64, _ settings: ReplicatedSettings
    ) -> LookupResult {
        if let record = outcomes.record([KeyPrefix.key] + key) {
            return record.operationHash == hash
                ? .known(record.outcome) : .refused(RefusalError(.idempotencyConflict))
        }
        if keysCount >= settings[.idempotencyKeysMax] {
            expire(clock: clock, settings, limit: StateLimits.expiriesWhenFullMax) {
                $0.keysCount < settings[.idempotencyKeysMax]
            }
            if keysCount >= settings[.idempotencyKeysMax] {
                return .refused(
                    RefusalError(.overloaded, number: settings[.idempotencyKeysMax], setting: .idempotencyKeysMax))
            }
        }
        if let refused = checkCapacity(outcomeBytes + UInt64(key.count), clock: clock, settings) {
            return .refused(refused)
        }
        return .fresh
    }

    mutating func store(_ outcome: StoredOutcome, for key: [UInt8], hash: UInt128, clock: UInt64) {
        insert([KeyPrefix.key] + key, outcome, hash: hash, clock: clock)
        bytes += StateLimits.idempotencyRecordBytes + UInt64(key.count)
        keyExpiries.insert(ExpiryRecord(key: IdempotencyTables.expiryKey(clock, key)))
    }

    private mutating func checkCapacity(_ needed: UInt64, clock: UInt64, _ settings: ReplicatedSettings)
        -> RefusalError?
    {
        let max = settings[.idempotencyBytesMax]
        if bytes + needed > max {
            expire(clock: clock, settings, limit: StateLimits.expiriesWhenFullMax) { $0.bytes + needed <= max }
        }
        return bytes + needed > max ? RefusalError(.overloaded, number: max, setting: .idempotencyBytesMax) : nil
    }
}
