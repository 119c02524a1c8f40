import ConcordAPI

extension ConcordClient {
    /// Reads a node.
    /// - Parameters:
    ///   - consistency: by default the read reflects every write that was acknowledged before it began.
    ///   - revision: the revision to read at; `nil` for the latest.
    /// - Throws: `notFound`, `compacted` if that revision is no longer retained, or a common error.
    public func get(
        _ path: String, consistency: Consistency = .linearizable, at revision: UInt64? = nil
    ) async throws(ConcordError) -> ReadResult {
        var target = try RequestTarget(node: path)
        target.add(consistency)
        if let revision { target.add("revision", "\(revision)") }
        let reply = try await read(target)
        let document =
            if let plain = NodeReader.read(reply.body) { plain.node } else { try reply.decode(NodeDocument.self) }
        return ReadResult(node: ConcordNode(document), position: reply.position)
    }

    /// Reads a node that may not exist.
    /// - Returns: `nil` if the node does not exist.
    /// - Throws: the same errors as `get`, except `notFound`.
    public func getIfPresent(
        _ path: String, consistency: Consistency = .linearizable, at revision: UInt64? = nil
    ) async throws(ConcordError) -> ReadResult? {
        do {
            return try await get(path, consistency: consistency, at: revision)
        } catch  where error.code == .notFound {
            return nil
        }
    }

    func read(_ target: RequestTarget) async throws(ConcordError) -> TransportReply {
        let request = TransportRequest(method: "GET", target: target.text)
        return try await executor.run(RequestExecutor.Call(request: request, isWrite: false))
    }

    /// Sends a request that has no method of its own, with the retries of any call.
    /// - Parameter awaitsUpgrade: whether to retry while the cluster's feature level is too low.
    package func send(_ request: TransportRequest, awaitsUpgrade: Bool = true) async throws(ConcordError)
        -> TransportReply
    {
        try await executor.run(
            RequestExecutor.Call(request: request, isWrite: request.method != "GET", awaitsUpgrade: awaitsUpgrade))
    }
}

extension RequestTarget {
    mutating func add(_ consistency: Consistency) {
        switch consistency {
        case .linearizable: break
        case .local: add("consistency", "local")
        case .atLeast(let revision):
            add("consistency", "local")
            add("min_revision", "\(revision)")
        }
    }
}
