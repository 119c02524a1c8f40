import ConcordModel

// Loads the idempotency tables from an image: origins and clients first, then the stored outcomes.

extension IdempotencyTables {
    static let idBytes = 16

    mutating func restore(_ client: ClientRecord, clock: UInt64) throws(StateImageError) {
        guard client.queuedAt <= client.lastSeen, client.lastSeen <= clock else {
            throw .inconsistent("a client with a future timestamp")
        }
        insert(client)
    }

    mutating func restore(_ outcome: OutcomeRecord, clock: UInt64) throws(StateImageError) {
        guard outcome.storedAt <= clock else { throw .inconsistent("an outcome with a future timestamp") }
        let name = outcome.key
        let isOfSequence = name.count == 1 + IdempotencyTables.idBytes + 8
        let id = Array(name.dropFirst().prefix(IdempotencyTables.idBytes))
        switch name.first {
        case KeyPrefix.origin where outcome.account == .common && origins.restore(outcome): return
        case KeyPrefix.client where isOfSequence && clients.find(id) != nil: break
        case KeyPrefix.key where name.count > 1:
            keyExpiries.insert(
                ExpiryRecord(key: IdempotencyTables.expiryKey(outcome.storedAt, Array(name.dropFirst()))))
        default: throw .inconsistent("an outcome without an origin, client or key")
        }
        insert(outcome)
    }

    /// Checks that each origin's and client's `openCount` matches its stored outcomes.
    func checkRestored() throws(StateImageError) {
        var origin = origins.records.start
        while let record = origins.records.record(at: origin) {
            guard record.openCount == record.outcomes.count else {
                throw .inconsistent("an origin with a wrong outcome count")
            }
            origins.records.advance(&origin)
        }
        var client = clients.start
        while let record = clients.record(at: client) {
            guard record.openCount == count(KeyPrefix.client, record.key) else {
                throw .inconsistent("a client with a wrong outcome count")
            }
            clients.advance(&client)
        }
    }

    private func count(_ kind: UInt8, _ id: [UInt8]) -> UInt64 {
        outcomes.count(from: IdempotencyTables.name(kind, id, 0), before: IdempotencyTables.name(kind, id, .max) + [0])
    }
}
