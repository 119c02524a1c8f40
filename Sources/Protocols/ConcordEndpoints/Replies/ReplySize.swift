import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica

extension ReplicaReply.Result {
    /// Roughly the size of the response, and so the work of encoding it, unless it is too large for a turn anyway.
    /// Renewals count as nothing, because they must never wait for the worker thread.
    var estimatedBytes: Int {
        switch self {
        case .answer(let answer): return answer.responseBytes(limit: OverloadLimits.inlineBytesMax)
        case .outcome(let outcome):
            guard case .applied(let results) = outcome.verdict else { return 0 }
            // Only the steps of a transaction return lists.
            if results.count == 1 { return results[0].node?.sharedValue?.range.count ?? 0 }
            return size(of: results) { ($0.node?.valueCount ?? 0) + size(of: $0.nodes ?? []) { $0.bytesCount } }
        case .cluster, .backup, .watch, .leases, .leader, .failed: return 0
        }
    }
}

extension Outcome {
    /// The nodes that the response shows, and their bytes.
    var resultSize: (items: Int, bytes: Int) {
        guard case .applied(let results) = verdict else { return (0, 0) }
        return results.reduce((0, 0)) { size, result in
            let nodes = result.nodes ?? []
            let bytes = nodes.reduce(result.node?.valueCount ?? 0) { $0 + $1.bytesCount + OverloadLimits.itemBytes }
            return (size.0 + 1 + nodes.count, size.1 + bytes)
        }
    }
}

extension PendingReply {
    /// Whether the response shows an instance whose tags and metadata take long to encode. One turn may answer hundreds.
    @inline(__always) var repeatsManyLabels: Bool {
        guard case .coordination(.instance(_, let content?, _)) = kind else { return false }
        return (content.tags?.count ?? 0) + (content.metadata?.count ?? 0) > EndpointLimits.inlineLabelsMax
    }
}

private func size<Item>(of items: [Item], _ bytes: (Item) -> Int) -> Int {
    items.responseBytes(limit: OverloadLimits.inlineBytesMax, bytes)
}
