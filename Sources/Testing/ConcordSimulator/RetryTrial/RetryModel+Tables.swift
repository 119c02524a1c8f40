import ConcordModel
import ConcordState

// The model's idempotency tables: client and key records, their retention and their size.

struct RememberedClient {
    /// The highest `done` that the client has reported.
    var done: UInt64 = 0
    /// The cluster time of the client's latest call with a sequence number above `done`.
    var heard: UInt64 = 0
    /// The cluster time of the client's latest call of any kind. Whether a call at or below `done` extends the
    /// retention is unspecified, so the model allows both.
    var asked: UInt64 = 0
    /// The outcomes of the calls above `done`, by sequence number.
    var outcomes: [UInt64: (operation: Operation, outcome: Outcome)] = [:]
    var mayBeGone = false
}

struct RememberedKey {
    let operation: Operation
    let outcome: Outcome
    let since: UInt64
    var mayBeGone = false
}

extension RetryModel {
    /// What a command adds to the tables.
    enum Need {
        case newClient
        case call
        case key([UInt8])
    }

    struct Occupied {
        /// The space used by records that must still be retained.
        var certain: UInt64 = 0
        /// The space used by all unexpired records. Expired ones do not count, because a full table evicts them.
        var possible: UInt64 = 0
    }

    // MARK: Time

    /// Marks the records that are past the current retention. They may be dropped even if the retention is raised
    /// later.
    mutating func age() {
        let keptKeys = setting(.idempotencyKeptMilliseconds)
        for (key, known) in keys where !known.mayBeGone && clock - known.since > keptKeys {
            keys[key]?.mayBeGone = true
        }
        let keptClients = setting(.clientKeptMilliseconds)
        for (id, client) in clients where !client.mayBeGone && clock - client.heard > keptClients {
            clients[id]?.mayBeGone = true
        }
    }

    /// Updates the client's record from a call, before the call's outcome is checked.
    mutating func recordCall(_ call: ClientRequestID) {
        guard var client = clients[call.client] else { return }
        if clock - client.asked > setting(.clientKeptMilliseconds) {
            clients[call.client] = nil
            return
        }
        client.asked = clock
        if call.sequence > client.done {
            client.done = max(client.done, call.done)
            client.outcomes = client.outcomes.filter { $0.key > client.done }
        }
        clients[call.client] = client
    }

    /// Records the outcome of a command whose origin had no stored outcome.
    mutating func remember(_ command: Command, _ outcome: Outcome, isFirst: Bool, isForgotten: Bool) {
        switch command.retry {
        case .none: break
        case .client(let call):
            if isForgotten { clients[call.client] = isFirst ? RememberedClient(asked: clock) : nil }
            guard var client = clients[call.client], call.sequence > client.done else { return }
            client.heard = clock
            client.mayBeGone = false
            if isFirst { client.outcomes[call.sequence] = (command.operation, outcome) }
            clients[call.client] = client
        case .key(let key):
            if isFirst {
                keys[key] = RememberedKey(operation: command.operation, outcome: outcome, since: clock)
            } else if isForgotten {
                keys[key] = nil
            } else {
                // The outcome proves that the record still exists, but it may already be past its retention.
                keys[key]?.mayBeGone = false
                age()
            }
        }
    }

    // MARK: Capacity

    /// Returns the limits that a command must fit within, each with its current usage and the amount needed.
    func capacityDemands(_ need: Need) -> [(Setting, Occupied, needed: UInt64)] {
        let record = StateLimits.idempotencyRecordBytes
        switch need {
        case .call: return [(.idempotencyBytesMax, occupiedBytes, record)]
        case .newClient:
            return [(.clientsMax, occupiedClients, 1), (.idempotencyBytesMax, occupiedBytes, 2 * record)]
        case .key(let key):
            let bytes = record + UInt64(key.count)
            return [(.idempotencyKeysMax, occupiedKeys, 1), (.idempotencyBytesMax, occupiedBytes, bytes)]
        }
    }

    private var occupiedKeys: Occupied { occupied(byKey: { _ in 1 }, byClient: { _ in 0 }) }

    private var occupiedClients: Occupied { occupied(byKey: { _ in 0 }, byClient: { _ in 1 }) }

    private var occupiedBytes: Occupied {
        let record = StateLimits.idempotencyRecordBytes
        return occupied(
            byKey: { record + UInt64($0.count) }, byClient: { record * (1 + UInt64($0.outcomes.count)) })
    }

    private func occupied(
        byKey keyCost: ([UInt8]) -> UInt64, byClient clientCost: (RememberedClient) -> UInt64
    ) -> Occupied {
        var occupied = Occupied()
        for (key, known) in keys {
            if !known.mayBeGone { occupied.certain += keyCost(key) }
            if clock - known.since <= setting(.idempotencyKeptMilliseconds) { occupied.possible += keyCost(key) }
        }
        for client in clients.values {
            if !client.mayBeGone { occupied.certain += clientCost(client) }
            if clock - client.asked <= setting(.clientKeptMilliseconds) { occupied.possible += clientCost(client) }
        }
        return occupied
    }
}
