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
        guard keyExpiries.count > 0, clock - self.oldest.key > kept,
            let oldest = keyExpiries.record(at: keyExpiries.start)
        else { return false }
        self.oldest.key = oldest.clock
        guard clock - oldest.clock > kept else { return false }
        keyExpiries.remove(oldest.key)
        guard remove(IdempotencyTables.name(ofKey: oldest.key, from: 8)) else {
            preconditionFailure("removed an outcome that was not stored")
        }
        return true
    }

    /// Expires the oldest queued client, or requeues it if it was seen recently. This avoids requeuing on every
    /// request.
    private mutating func expireClient(clock: UInt64, kept: UInt64) -> Bool {
        guard clientExpiries.count > 0, clock - self.oldest.client > kept,
            let oldest = clientExpiries.record(at: clientExpiries.start)
        else { return false }
        self.oldest.client = oldest.clock
        guard clock - oldest.clock > kept else { return false }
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
        update(clientAt: location) { $0.queuedAt = $0.lastSeen }
        return true
    }

    mutating func forget(_ client: ClientRecord) {
        _ = forgetOutcomes(of: client.key, in: 0...UInt64.max)
        discount(RetryCharge(client))
        digest &-= client.digest
        clientExpiries.remove(IdempotencyTables.expiryKey(client.queuedAt, client.key))
        clients.remove(client.key)
    }

    /// Removes a client's outcomes with these sequences and returns how many were removed.
    mutating func forgetOutcomes(of id: [UInt8], in sequences: ClosedRange<UInt64>) -> UInt64 {
        let last = IdempotencyTables.name(KeyPrefix.client, id, sequences.upperBound)
        if sequences.lowerBound == sequences.upperBound { return remove(last) ? 1 : 0 }
        return removeOutcomes(from: IdempotencyTables.name(KeyPrefix.client, id, sequences.lowerBound), through: last)
    }

    mutating func insert(_ client: ClientRecord) {
        var client = client
        client.digest = StateHash.digest(of: client)
        digest &+= client.digest
        count(RetryCharge(client))
        clientExpiries.insert(ExpiryRecord(key: IdempotencyTables.expiryKey(client.queuedAt, client.key)))
        clients.insert(client)
    }

    mutating func insert(_ record: OutcomeRecord) {
        var record = record
        record.digest = StateHash.digest(of: record)
        digest &+= record.digest
        count(RetryCharge(record))
        outcomes.insert(record)
    }

    /// - Returns: false if there is no such outcome.
    private mutating func remove(_ name: [UInt8]) -> Bool {
        guard let record = outcomes.remove(name) else { return false }
        digest &-= record.digest
        discount(RetryCharge(record))
        return true
    }
}

// MARK: - Key encoding

extension IdempotencyTables {
    /// Encodes an id as 16 big-endian bytes.
    static func bytes(_ id: UInt128) -> [UInt8] {
        [UInt8](atMost: idBytes) { $0.write(id.byteSwapped) }
    }

    /// Returns the key of a stored outcome. Keys with the same id sort by sequence.
    static func name(_ kind: UInt8, _ id: [UInt8], _ sequence: UInt64) -> [UInt8] {
        [UInt8](atMost: 1 + idBytes + 8) {
            $0.write(kind)
            $0.writeRaw(id)
            $0.write(sequence.byteSwapped)
        }
    }

    /// The same for the idempotency key that begins at `start`.
    static func name(ofKey bytes: [UInt8], from start: Int = 0) -> [UInt8] {
        [UInt8](atMost: 1 + bytes.count - start) {
            $0.write(KeyPrefix.key)
            $0.writeRaw(bytes, in: start..<bytes.count)
        }
    }

    static let suffixBytes = 9

    /// Follows an idempotency key that another caller has used first.
    static func suffix(of account: Account) -> [UInt8] {
        [UInt8](atMost: suffixBytes) {
            $0.write(UInt8(0))
            $0.write(account.rawValue)
        }
    }

    /// Returns a key for an expiry queue. The keys sort by cluster clock.
    static func expiryKey(_ clock: UInt64, _ name: [UInt8], from start: Int = 0) -> [UInt8] {
        [UInt8](atMost: 8 + name.count - start) {
            $0.write(clock.byteSwapped)
            $0.writeRaw(name, in: start..<name.count)
        }
    }

    static func number(_ bytes: [UInt8], at offset: Int) -> UInt64 {
        ByteOrder.word(bytes, from: offset, count: offset + 8)
    }
}
