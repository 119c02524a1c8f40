package import ConcordBytes

/// Assembles writes that name the revision that they replace, and have a retry id each.
///
/// No two clients share a key, so every condition holds. The first write of a key only requires that it exists.
package struct ConditionalWrites {
    package enum RetryID: Sendable {
        /// `Idempotency-Key`, whose outcomes the cluster keeps for ten minutes.
        case key
        /// `Concord-Client`, with which each write discards the outcome of the one before.
        case client
    }

    private struct Client {
        let retryHead: [UInt8]
        var sequence: UInt64 = 0
        /// The index in `heads` of the write in flight.
        var key = 0
    }

    private let retry: RetryID
    private let keysEach: Int
    /// For each key, the request up to the value of `If-Match`.
    private let heads: [[UInt8]]
    private let ending: [UInt8]
    private var revisions: [UInt64?]
    private var clients: [Client]

    package init(_ plan: LoadPlan, retry: RetryID, keysEach: Int) {
        precondition(keysEach > 0, "a client has no key")
        self.retry = retry
        self.keysEach = keysEach
        let value = String(repeating: "x", count: plan.valueBytes)
        heads = (plan.firstClient * keysEach..<(plan.firstClient + plan.clients) * keysEach).map { key in
            let plain = HTTPConnection.request("PUT", "/v1/kv\(LoadKeys.path(key))", body: value, token: plan.token)
            return Array(plain.dropLast("\r\n\(value)".utf8.count)) + "If-Match: ".utf8
        }
        ending = Array("\r\n\r\n\(value)".utf8)
        revisions = Array(repeating: nil, count: heads.count)
        clients = (0..<plan.clients).map { _ in
            // Seeds recur between runs, and the cluster would take their ids for retries. The top bit gives 32 digits.
            let id = String(UInt128.random(in: (1 << 127)...UInt128.max), radix: 16)
            let head = retry == .key ? "\r\nIdempotency-Key: \(id)" : "\r\nConcord-Client: \(id); seq="
            return Client(retryHead: Array(head.utf8))
        }
    }

    package mutating func next(client: Int, _ random: inout SeededRandom) -> [UInt8] {
        let key = client * keysEach + Int(random.below(UInt64(keysEach)))
        clients[client].key = key
        clients[client].sequence += 1
        var writer = ByteWriter(capacity: heads[key].count + ending.count + 160)
        writer.writeRaw(heads[key])
        if let revision = revisions[key] {
            writer.writeRaw("\"")
            writer.writeDecimal(revision)
            writer.writeRaw("\"")
        } else {
            writer.writeRaw("*")
        }
        writer.writeRaw(clients[client].retryHead)
        writer.writeDecimal(clients[client].sequence)
        if retry == .client {
            writer.writeRaw("; done=")
            writer.writeDecimal(clients[client].sequence - 1)
        }
        writer.writeRaw(ending)
        return writer.bytes
    }

    /// Records the revision that a client's write has given its key.
    package mutating func acknowledge(client: Int, revision: UInt64) {
        revisions[clients[client].key] = revision
    }
}
