import ConcordBytes
import ConcordModel

// Expiry and key encoding for the idempotency tables.

extension IdempotencyTables {
    /// The first byte of a stored outcome's key.
    enum KeyPrefix {
        static let origin = UInt8(ascii: "o")
        static let client = UInt8(ascii: "c")
        static let key = UInt8(ascii: "k")
    }

    /// Removes expired keys and clients, oldest first, until `isEnough` returns true or `limit` rounds have run.
    mutating func expire(
        clock: UInt64, _ settings: ReplicatedSettings, limit: Int,
        isEnough: (IdempotencyTables) -> Bool = { _ in false }
    ) {
        for _ in 0..<limit where !isEnough(self) {
            let key = expireKey(clock: clock, kept: settings[.idempotencyKeptMilliseconds])
            let client = expireClient(clock: clock, kept: settings[.clientKeptMilliseconds])
            guard key || client else { return }
        }
    }

    private mutating func expireKey(clock: UInt64, kept: UInt64) -> Bool {
        guard keyExpiries.count > 0, let oldest = keyExpiries.record(at: keyExpiries.start), clock - oldest.clock > kept
        else { return false }
        keyExpiries.remove(oldest.key)
        remove([KeyPrefix.key] + oldest.key[8...])
        bytes -= StateLimits.idempotencyRecordBytes + UInt64(oldest.key.count - 8)
        return true
    }

    /// Expires the oldest queued client, or requeues it if it was seen recently. This avoids requeuing on every
    /// request.
    private mutating func expireClient(clock: UInt64, kept: UInt64) -> Bool {
        guard clientExpiries.count > 0, let oldest = clientExpiries.record(at: clientExpiries.start),
            clock - oldest.clock > kept
        else {
            return false
        }
        guard let location = clients.find(oldest.name) else {
            preconditionFailure("the expiry queue contains an unknown client")
        }
        let client = clients[location]
        if clock - client.lastSeen > kept {
            forget(client)
            return true
        }
        clientExpiries.remove(oldest.key)
        clientExpiries.insert(ExpiryRecord(key: IdempotencyTables.expiryKey(client.lastSeen, client.key)))
        let (old, new) = clients.update(location) { client in
            let old = client.digest
            client.queuedAt = client.lastSeen
            client.digest = StateHash.digest(of: client)
            return (old, client.digest)
        }
        digest = digest &- old &+ new
        return true
    }

    mutating func forget(_ client: ClientRecord) {
        let forgotten = forgetOutcomes(of: client.key, through: UInt64.max)
        bytes -= (forgotten + 1) * StateLimits.idempotencyRecordBytes
        digest &-= client.digest
        clientExpiries.remove(IdempotencyTables.expiryKey(client.queuedAt, client.key))
        clients.remove(client.key)
    }

    /// Removes a client's outcomes up to sequence `through` and returns how many were removed.
    mutating func forgetOutcomes(of id: [UInt8], through: UInt64) -> UInt64 {
        let kind = KeyPrefix.client
        var (forgotten, digests, resultBytes): (UInt64, UInt128, UInt64) = (0, 0, 0)
        outcomes.remove(from: IdempotencyTables.name(kind, id, 0), through: IdempotencyTables.name(kind, id, through)) {
            forgotten += 1
            digests &+= $0.digest
            resultBytes += $0.outcome.stepResultsBytes
        }
        digest &-= digests
        bytes -= resultBytes
        return forgotten
    }

    mutating func insert(_ name: [UInt8], _ outcome: StoredOutcome, hash: UInt128, clock: UInt64) {
        var record = OutcomeRecord(key: name, outcome: outcome, operationHash: hash, storedAt: clock)
        record.digest = StateHash.digest(of: record)
        digest &+= record.digest
        bytes += outcome.stepResultsBytes
        outcomes.insert(record)
    }

    private mutating func remove(_ name: [UInt8]) {
        guard let record = outcomes.remove(name) else {
            preconditionFailure("removed an outcome that was not stored")
        }
        digest &-= record.digest
        bytes -= record.outcome.stepResultsBytes
    }
}

// MARK: - Key encoding

extension IdempotencyTables {
    /// Encodes an id as 16 big-endian bytes.
    static func bytes(_ id: UInt128) -> [UInt8] {
        var writer = ByteWriter(capacity: idBytes)
        writer.write(id.byteSwapped)
        return writer.bytes
    }

    /// Returns the key of a stored outcome. Keys with the same id sort by sequence.
    static func name(_ kind: UInt8, _ id: [UInt8], _ sequence: UInt64) -> [UInt8] {
        var writer = ByteWriter(capacity: 1 + idBytes + 8)
        writer.write(kind)
        writer.writeRaw(id)
        writer.write(sequence.byteSwapped)
        return writer.bytes
    }

    /// Returns a key for an expiry queue. The keys sort by cluster clock.
    static func expiryKey(_ clock: UInt64, _ name: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: 8 + name.count)
        writer.write(clock.byteSwapped)
        writer.writeRaw(name)
        return writer.bytes
    }

    static func number(_ bytes: [UInt8], at offset: Int) -> UInt64 {
        var number: UInt64 = 0
        for position in offset..<offset + 8 { number = number << 8 | UInt64(bytes[position]) }
        return number
    }
}
