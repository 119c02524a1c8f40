import ConcordAPI

extension ConcordClient {
    /// Creates the node or replaces its value.
    /// - Parameters:
    ///   - value: at most 1 MiB with the default cluster settings. `nil` creates a node without a value.
    ///   - condition: a precondition on the node's current state.
    ///   - createsParents: creates missing parents as nodes without a value.
    /// - Throws: `parentNotFound`, `revisionMismatch`, `alreadyExists`, `tooLarge`, `limitExceeded`, `noSpace`, or a
    ///   common error. If `outcomeUnknown` is set, the write may have taken effect.
    @discardableResult
    public func put(
        _ path: String, _ value: ConcordValue?, if condition: Condition = .none, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        var target = try RequestTarget(node: path)
        if createsParents { target.add("parents") }
        if value == nil { target.add("directory") }
        return try await write("PUT", target, condition, body: value?.bytes ?? [])
    }

    /// Creates the node or replaces its value with a string.
    /// - Throws: the same errors as the `ConcordValue` overload.
    @discardableResult
    public func put(
        _ path: String, _ text: String, if condition: Condition = .none, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        try await put(path, ConcordValue(text), if: condition, createsParents: createsParents)
    }

    /// Deletes the node.
    /// - Parameters:
    ///   - condition: a precondition on the node's current state; `absent` is rejected.
    ///   - recursive: also deletes all descendants in the same revision, up to 10,000 nodes.
    /// - Throws: `notFound`, `notEmpty`, `revisionMismatch`, `limitExceeded`, or a common error.
    @discardableResult
    public func delete(
        _ path: String, if condition: Condition = .none, recursive: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        guard condition != .absent else {
            throw ConcordError(.invalidArgument, detail: "delete does not accept the condition .absent", path: path)
        }
        var target = try RequestTarget(node: path)
        if recursive { target.add("recursive") }
        return try await write("DELETE", target, condition, body: nil)
    }

    /// Adds `amount` to a node whose value is a decimal 64-bit integer.
    /// - Returns: a result whose `number` is the new value.
    /// - Throws: `notFound`, `conflict` if the value is not a number or the sum overflows, or a common error.
    @discardableResult
    public func increment(
        _ path: String, by amount: Int64 = 1, if condition: Condition = .none
    ) async throws(ConcordError) -> WriteResult {
        try await write(
            "PATCH", try RequestTarget(node: path), condition, body: [UInt8]("{\"increment\":\(amount)}".utf8),
            contentType: "application/json")
    }

    /// Creates a child of `parent` whose name is `prefix` followed by the parent's next 20-digit sequence number.
    /// - Returns: a result whose `node.path` is the path of the new node.
    /// - Throws: `notFound`, `parentNotFound`, `tooLarge`, `limitExceeded`, `noSpace`, or a common error.
    @discardableResult
    public func createSequential(
        in parent: String, prefix: String, _ value: ConcordValue?, createsParents: Bool = false
    ) async throws(ConcordError) -> WriteResult {
        var target = try RequestTarget(node: parent)
        target.add("sequential", prefix)
        if createsParents { target.add("parents") }
        if value == nil { target.add("directory") }
        return try await write("POST", target, .none, body: value?.bytes ?? [])
    }

    /// Sends a write with the fencing tokens of all locks that the current task holds.
    func write(
        _ method: String, _ target: RequestTarget, _ condition: Condition, body: [UInt8]?,
        contentType: String = "application/octet-stream", lease: KeptLease? = nil
    ) async throws(ConcordError) -> WriteResult {
        var request = TransportRequest(method: method, target: target.text, body: body)
        if body != nil { request.headers.append((name: "Content-Type", value: contentType)) }
        if let header = try condition.header { request.headers.append(header) }
        fence(&request)
        let reply = try await executor.run(RequestExecutor.Call(request: request, isWrite: true, lease: lease))
        do throws(ConcordError) {
            return try WriteResult(reply)
        } catch {
            // The status indicates success but the body cannot be decoded, so the write may have taken effect.
            throw error.withUnknownOutcome(true)
        }
    }
}

extension WriteResult {
    /// Decodes the reply to a write. The node is absent if its revision has been compacted.
    fileprivate init(_ reply: TransportReply) throws(ConcordError) {
        let facts = if let plain = NodeReader.read(reply.body) { Facts(plain) } else { try reply.decode(Facts.self) }
        node = facts.node.map(ConcordNode.init)
        created = reply.status == 201
        number = facts.value.flatMap { Int64($0) }
        deletedCount = facts.deletedCount
        replayed = reply.header("Idempotency-Replayed") == "true"
        position = reply.position
    }

    private struct Facts: Decodable {
        var value: String?
        var deletedCount: UInt64?
        var node: NodeDocument?

        init(_ plain: NodeReader.Document) {
            value = plain.node.text
            deletedCount = plain.deletedCount
            node = plain.node
        }

        init(from decoder: any Decoder) throws {
            let members = try decoder.container(keyedBy: CodingKeys.self)
            value = try members.decodeIfPresent(String.self, forKey: .value)
            deletedCount = try members.decodeIfPresent(UInt64.self, forKey: .deletedCount)
            let isOmitted = try members.decodeIfPresent(Bool.self, forKey: .valuesOmitted) == true
            node = isOmitted ? nil : try NodeDocument(from: decoder)
        }

        private enum CodingKeys: String, CodingKey {
            case value
            case deletedCount = "deleted_count"
            case valuesOmitted = "values_omitted"
        }
    }
}

extension Condition {
    fileprivate var header: (name: String, value: String)? {
        get throws(ConcordError) {
            switch self {
            case .none: return nil
            case .absent: return ("If-None-Match", "*")
            case .present: return ("If-Match", "*")
            case .revision(let revision): return ("If-Match", "\"\(revision)\"")
            case .anyRevision(let revisions):
                guard (1...64).contains(revisions.count) else {
                    throw ConcordError(.invalidArgument, detail: "a condition must list 1 to 64 revisions")
                }
                return ("If-Match", revisions.map { "\"\($0)\"" }.joined(separator: ", "))
            }
        }
    }
}
