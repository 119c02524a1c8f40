import Synchronization

/// The id of the cluster that answered last. It changes when a cluster is rebuilt or restored at the same addresses.
final class KnownCluster: Sendable {
    private let latest = Mutex<String?>(nil)

    /// `nil` until a member has named its cluster.
    var id: String? { latest.withLock { $0 } }

    func note(_ reply: TransportReply) {
        if let cluster = reply.cluster { latest.withLock { $0 = cluster } }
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
