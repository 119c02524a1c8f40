import ConcordAPI

extension ConcordClient {
    /// Yields every change exactly once, in order.
    ///
    /// Without `after`, the first element is the full state. The full state is sent again if the changes missed during
    /// an outage have been compacted, or if the cluster was rebuilt or restored.
    /// - Parameter revision: the last revision the caller has seen. If set, the full state is never sent, and the
    ///   sequence throws `compacted` instead. It is taken to be a revision of the cluster that answered last.
    public func watch(
        _ path: String, _ scope: WatchScope = .node, after revision: UInt64? = nil
    ) -> ConcordSequence<WatchUpdate> {
        let (executor, cluster) = (executor, executor.known.id)
        return ConcordSequence { WatchSource(executor, path: path, scope: scope, after: revision, of: cluster, $0) }
    }

    /// Yields a node, or `nil` if it does not exist, initially and after each change. May skip intermediate states.
    ///
    /// Up to a hundred such sequences of a client share one connection.
    public func values(of path: String) -> ConcordSequence<ConcordNode?> {
        let key = FollowedKey<ConcordNode?>(path, keyStreams) { $0?.revision }
        return latest(missing: .some(nil), key: executor.transport.streamsReplies ? key : nil) {
            () throws(ConcordError) in
            try RequestTarget(node: path)
        } decode: { reply throws(ConcordError) in
            ConcordNode(try reply.decode(NodeDocument.self))
        }
    }

    /// Yields the holder of a lock (the leader of an election), or `nil` if the lock is free, initially and after each
    /// change. May skip intermediate states.
    public func holders(of path: String) -> ConcordSequence<LockHolder?> {
        latest(missing: .some(nil)) { () throws(ConcordError) in
            try RequestTarget("/v1/locks", path: path)
        } decode: { reply throws(ConcordError) in
            try reply.decode(LockDocument.self).holder.map(LockHolder.init)
        }
    }

    /// Returns a sequence that follows the latest state of `target`.
    func latest<Element: Equatable & Sendable>(
        missing: Element? = nil, key: FollowedKey<Element>? = nil, _ target: () throws(ConcordError) -> RequestTarget,
        decode: @escaping @Sendable (TransportReply) throws(ConcordError) -> Element
    ) -> ConcordSequence<Element> {
        let executor = executor
        do throws(ConcordError) {
            let target = try target()
            return ConcordSequence { LatestSource(executor, target, missing: missing, key: key, $0, decode: decode) }
        } catch {
            return ConcordSequence { _ in FailedSource(error: error) }
        }
    }
}

/// The holder of a lock.
public struct LockHolder: Hashable, Sendable {
    /// The fencing token of the current grant.
    public let token: FencingToken
    /// The value published by the holder, such as its address.
    public let value: ConcordValue?

    init(_ document: LockHolderDocument) {
        token = FencingToken(rawValue: Int64(clamping: document.token))
        value = document.value.map { ConcordValue($0) }
    }
}

/// A source that always throws the error that prevented the stream from starting.
private struct FailedSource<Element: Sendable>: ElementSource {
    let error: ConcordError

    mutating func next() async throws(ConcordError) -> Element { throw error }
}
