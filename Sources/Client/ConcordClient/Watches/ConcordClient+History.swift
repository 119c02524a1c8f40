import ConcordAPI
public import Foundation

/// The retained changes of one node, including those of earlier nodes at the same path.
public struct NodeHistory: Hashable, Sendable {
    /// One change of the node.
    public struct Entry: Hashable, Sendable {
        /// The revision of the change.
        public let revision: UInt64
        /// The wall clock of the member that received the write. Only `revision` orders changes reliably.
        public let time: Date
        /// What changed.
        public let change: NodeChange
    }

    /// The changes, newest first.
    public let entries: [Entry]
    /// Changes before this revision have been compacted.
    public let oldestRevision: UInt64
    /// If older changes are retained, the revision to pass as `at` to get them.
    public let nextRevision: UInt64?
}

extension ConcordClient {
    /// Returns the revision that was current at a time, by the clocks of the members that received the writes.
    /// - Parameter path: any path that the caller may read. The result does not depend on it.
    /// - Throws: `compacted` if the history does not reach back that far, or a common error.
    public func revision(at time: Date, reading path: String = "/") async throws(ConcordError) -> UInt64 {
        guard let milliseconds = UInt64(exactly: (time.timeIntervalSince1970 * 1000).rounded()) else {
            throw ConcordError(.invalidArgument, detail: "the time must not be before 1970")
        }
        var target = try RequestTarget(node: path)
        target.add("history")
        target.add("time_ms", "\(milliseconds)")
        target.add("limit", "1")
        target.add("values", "false")
        guard let revision = try await read(target).decode(HistoryDocument.self).revisionAtTime else {
            throw ConcordError(.invalidReply, detail: "the response names no revision for the time")
        }
        return revision
    }

    /// Returns up to `limit` changes of a node, newest first. The node may have been deleted.
    /// - Parameters:
    ///   - revision: the newest revision to include; `nil` for the latest.
    ///   - limit: at most 1,000, which is the default. A page also ends at 4 MiB.
    /// - Throws: `notFound` if the node neither exists nor appears in the history, `compacted`, or a common error.
    public func history(
        of path: String, at revision: UInt64? = nil, limit: Int? = nil, consistency: Consistency = .linearizable
    ) async throws(ConcordError) -> NodeHistory {
        try await history(at: RequestTarget(node: path), consistency, revision, limit: limit)
    }

    /// The same for a key that is written as `etcd:KEY` or `consul:KEY`.
    package func history(ofFlatKey key: String, at revision: UInt64?, limit: Int) async throws(ConcordError)
        -> NodeHistory
    {
        var target = RequestTarget("/v1/undo")
        target.add("prefix", key)
        return try await history(at: target, .linearizable, revision, limit: limit)
    }

    private func history(at start: RequestTarget, _ consistency: Consistency, _ revision: UInt64?, limit: Int?)
        async throws(ConcordError) -> NodeHistory
    {
        var target = start
        target.add("history")
        target.add(consistency)
        if let revision { target.add("revision", "\(revision)") }
        if let limit { target.add("limit", "\(limit)") }
        let page = try await read(target).decode(HistoryDocument.self)
        let entries = page.events.map { entry in
            NodeHistory.Entry(
                revision: entry.revision, time: Date(timeIntervalSince1970: Double(entry.timeMilliseconds) / 1000),
                change: NodeChange(entry.event))
        }
        return NodeHistory(
            entries: entries, oldestRevision: page.oldestRevision, nextRevision: page.next.flatMap { UInt64($0) })
    }
}
