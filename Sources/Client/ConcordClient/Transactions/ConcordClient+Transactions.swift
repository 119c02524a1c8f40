import ConcordAPI

extension ConcordClient {
    /// Runs `then` if all tests hold, and `else` otherwise. The branch takes effect in one revision or not at all.
    ///
    /// A write sees the writes before it, and a read shows the state after the whole transaction. A transaction has at
    /// most 1,000 tests, 1,000 steps and 4 MiB. Retries never apply it twice.
    /// - Throws: the error of the first step that fails, whose `detail` begins with its position, such as `then[2]`;
    ///   `tooLarge`, `limitExceeded`, or a common error. A test that does not hold is not an error.
    @discardableResult
    public func transaction(
        if tests: [TransactionTest] = [], then: [TransactionStep], else otherwise: [TransactionStep] = []
    ) async throws(ConcordError) -> TransactionResult {
        guard tests.allSatisfy(\.isValid) else {
            throw ConcordError(.invalidArgument, detail: "a test compares with one revision; put a list on a step")
        }
        let body = TransactionElement().with("if", list: tests.compactMap(\.element)).with(
            "then", list: then.map(\.element)
        ).with("else", list: otherwise.map(\.element))
        for lease in (then + otherwise).compactMap(\.lease) {
            try lease.requireValid()
            // The node would outlive its scope if the lease were reused.
            lease.kept.preventReuse()
        }
        let (result, _) = try await transaction(
            json: body.json, under: (then + otherwise).lazy.compactMap(\.sender).first)
        let leases = (result.succeeded ? then : otherwise).compactMap(\.lease)
        if let ended = leases.first(where: \.hasEnded) { throw ended.expired().withUnknownOutcome(true) }
        return result
    }

    /// Runs a transaction given in the format of the HTTP API.
    package func transaction(json: [UInt8]) async throws(ConcordError) -> (result: TransactionResult, json: [UInt8]) {
        try await transaction(json: json, under: nil)
    }

    private func transaction(json: [UInt8], under lease: ConcordLease?) async throws(ConcordError) -> (
        result: TransactionResult, json: [UInt8]
    ) {
        guard json.count <= ParsedTransaction.bytesMax else {
            throw ConcordError(.tooLarge, detail: "a transaction has at most \(ParsedTransaction.bytesMax) bytes")
        }
        var request = TransportRequest.json("POST", "/v1/txn", json)
        fence(&request)
        let reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: true, lease: lease?.kept))
        let document = try reply.decodeAfterWrite(TransactionDocument.self)
        let result = TransactionResult(
            succeeded: document.succeeded, revision: document.revision,
            results: document.results.map(TransactionStepResult.init),
            replayed: reply.header("Idempotency-Replayed") == "true", valuesOmitted: document.valuesOmitted ?? false)
        return (result, reply.body)
    }
}

/// The result of a transaction.
public struct TransactionResult: Hashable, Sendable {
    /// Whether all tests held, so that `then` ran.
    public let succeeded: Bool
    /// The revision of all writes or, if there were none, of the state that was read.
    public let revision: UInt64
    /// One result for each step of the branch that ran.
    public let results: [TransactionStepResult]
    /// Whether this is the stored outcome of an earlier attempt that had already taken effect.
    public let replayed: Bool
    /// Whether reads lack their nodes, because this is a replay and the history no longer reaches `revision`.
    public let valuesOmitted: Bool
}

/// The result of one step of a transaction.
public struct TransactionStepResult: Hashable, Sendable {
    /// The step's path or, for a sequential node, the new path.
    public let path: String
    /// Whether the step created the node.
    public let created: Bool
    /// For `increment`, the new value.
    public let number: Int64?
    /// For `delete`, the number of nodes deleted.
    public let deletedCount: UInt64?
    /// For `get`, the node; `nil` if it does not exist.
    public let node: ConcordNode?
    /// For `list`, the nodes; empty if the listed node does not exist.
    public let nodes: [ConcordNode]
    /// For `list`, whether a limit cut the listing short.
    public let hasMore: Bool

    init(_ document: TransactionDocument.Result) {
        path = document.path
        created = document.created ?? false
        number = document.value.flatMap { Int64($0) }
        deletedCount = document.deletedCount
        node = document.node.map(ConcordNode.init)
        nodes = document.nodes?.map(ConcordNode.init) ?? []
        hasMore = document.next != nil
    }
}

extension TransportReply {
    /// Decodes the reply to a write, which may have taken effect even if its body cannot be decoded.
    func decodeAfterWrite<Document: Decodable>(_ type: Document.Type) throws(ConcordError) -> Document {
        do { return try decode(type) } catch { throw error.withUnknownOutcome(true) }
    }
}
