import ConcordAPI

/// A rule that restricts writes in a subtree to the holder of a lock.
public struct GuardRule: Hashable, Sendable {
    /// Writes at or below this path must carry the lock's fencing token.
    public let path: String
    /// The lock's path.
    public let lock: String
    /// The revision at which the rule was set or read.
    public let revision: UInt64

    init(_ document: GuardDocument) {
        path = document.path
        lock = document.lock
        revision = document.revision
    }
}

extension ConcordClient {
    /// Restricts writes at or below `path` to the holder of `lock`. Writes inside `withLock` carry the fencing token
    /// automatically. The guard remains if the node is deleted.
    /// - Throws: `guarded` or `staleToken` if the current task does not hold the locks of all overlapping guards; or a
    ///   common error.
    @discardableResult
    public func guardPath(_ path: String, by lock: String) async throws(ConcordError) -> GuardRule {
        _ = try RequestTarget("/v1/locks", path: lock)
        let body = JSONDocument.encode(GuardRequest(lock: lock))
        return GuardRule(try await changeGuard("PUT", path, body).decode(GuardDocument.self))
    }

    /// Returns the guard set on exactly `path`, or `nil`. Guards on ancestors are not returned but also apply to
    /// writes.
    /// - Throws: a common error (see `ConcordClient`).
    public func guardRule(of path: String) async throws(ConcordError) -> GuardRule? {
        do throws(ConcordError) {
            let reply = try await read(try RequestTarget("/v1/guards", path: path))
            return GuardRule(try reply.decode(GuardDocument.self))
        } catch {
            guard error.code == .notFound else { throw error }
            return nil
        }
    }

    /// Returns the guards at and below `path`, sorted by path. More than 1,000 are read at several revisions.
    /// - Throws: a common error (see `ConcordClient`).
    public func guardRules(below path: String = "/") async throws(ConcordError) -> [GuardRule] {
        var rules: [GuardRule] = []
        var cursor: String?
        repeat {
            var target = RequestTarget("/v1/guards")
            target.add("prefix", path)
            if let cursor { target.add("next", cursor) }
            let page = try await read(target).decode(GuardListDocument.self)
            rules += page.guards.map { GuardRule(GuardDocument(path: $0.path, lock: $0.lock, revision: page.revision)) }
            cursor = page.next
        } while cursor != nil
        return rules
    }

    /// Removes the guard at `path`.
    /// - Returns: the removed guard.
    /// - Throws: `notFound`; `guarded` or `staleToken` unless the current task holds the guard's lock; or a common
    ///   error.
    @discardableResult
    public func removeGuard(of path: String) async throws(ConcordError) -> GuardRule {
        guard let rule = try await guardRule(of: path) else {
            throw ConcordError(.notFound, detail: "\(path) itself has no guard", path: path)
        }
        _ = try await changeGuard("DELETE", path, nil)
        return rule
    }

    private func changeGuard(
        _ method: String, _ path: String, _ body: [UInt8]?
    ) async throws(ConcordError) -> TransportReply {
        let target = try RequestTarget("/v1/guards", path: path).text
        var request = TransportRequest(method: method, target: target)
        if let body { request = .json(method, target, body) }
        fence(&request)
        return try await executor.run(
            RequestExecutor.Call(request: request, isWrite: true))
    }

    /// Adds the fencing tokens of all locks that the current task and an enclosing command hold in this cluster.
    func fence(_ request: inout TransportRequest) {
        let own = LeaseScope.locks(in: endpoints).compactMap { lock in
            (try? NodePath(lock.path)).map { FencingTokenText(token: UInt64(lock.token.rawValue), lock: $0) }
        }
        let tokens = own + inherited.tokens
        guard !tokens.isEmpty else { return }
        request.headers.append((FencingTokenText.headerName, FencingTokenText.header(tokens)))
        request = request.meant(for: inherited.cluster)
    }
}
