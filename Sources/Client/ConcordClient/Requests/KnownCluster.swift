import ConcordAPI
import ConcordModel
import Synchronization

/// The id of the cluster that answered last. It changes when a cluster is rebuilt or restored at the same addresses, but
/// never back to one from which a known cluster has taken over.
final class KnownCluster: Sendable {
    private let latest = Mutex<(id: String?, successor: ClusterLineage?)>((nil, nil))

    /// `nil` until a member has named its cluster.
    var id: String? { latest.withLock { $0.id } }

    func note(_ reply: TransportReply) {
        guard let cluster = reply.cluster else { return }
        latest.withLock { latest in
            guard cluster != latest.id else { return }
            let lineage = ClusterLineage(HexadecimalText.number128(ArraySlice(cluster.utf8)) ?? 0)
            guard latest.successor?.succeeds(lineage) != true else { return }
            latest = (cluster, lineage.newestSuccessor(after: latest.successor))
        }
    }

    /// Counts a cluster as seen, although it has answered only an enclosing command.
    func shunAncestors(of cluster: String?) {
        guard let id = cluster.flatMap({ HexadecimalText.number128(ArraySlice($0.utf8)) }) else { return }
        latest.withLock { $0.successor = ClusterLineage(id).newestSuccessor(after: $0.successor) }
    }

    /// Returns the request with a header that makes the ancestors of the newest known successor refuse it.
    func shunningAncestors(_ request: TransportRequest) -> TransportRequest {
        guard let successor = latest.withLock({ $0.successor }) else { return request }
        var request = request
        request.headers.append((name: "Concord-Successor", value: HexadecimalText.text(successor.id)))
        return request
    }
}

extension TransportRequest {
    /// Returns the request with a header that makes every other cluster refuse it.
    package func meant(for cluster: String?) -> TransportRequest {
        guard let cluster, !headers.contains(where: { $0.name == "Concord-Cluster" }) else { return self }
        var request = self
        request.headers.append((name: "Concord-Cluster", value: cluster))
        return request
    }
}

extension TransportReply {
    package var cluster: String? { header("Concord-Cluster") }
}
