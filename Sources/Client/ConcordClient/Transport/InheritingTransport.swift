import ConcordAPI
import Synchronization

/// Fences the writes of a client that reaches its cluster by other URLs than the enclosing `concord lock` does. Only a
/// reply can tell whether that is the lock's cluster, so the writes name it, and any other refuses them.
final class InheritingTransport: ConcordTransport {
    private let base: any ConcordTransport
    private let tokens: [FencingTokenText]
    private let cluster: String
    /// `nil` until a member has answered a write.
    private let isSameCluster = Mutex<Bool?>(nil)

    init(_ base: any ConcordTransport, tokens: [FencingTokenText], cluster: String) {
        self.base = base
        self.tokens = tokens
        self.cluster = cluster
    }

    var streamsReplies: Bool { base.streamsReplies }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        let named = request.headers.first { $0.name == "Concord-Cluster" }?.value
        guard request.isFenceable, named ?? cluster == cluster, isSameCluster.withLock({ $0 }) != false else {
            return try await base.send(request, to: endpoint, timeout: timeout)
        }
        var fenced = request.meant(for: cluster)
        let position = fenced.headers.firstIndex { $0.name == FencingTokenText.headerName }
        let lists = [position.map { fenced.headers.remove(at: $0).value }, FencingTokenText.header(tokens)]
        fenced.headers.append((FencingTokenText.headerName, lists.compactMap(\.self).joined(separator: ", ")))
        let reply = try await base.send(fenced, to: endpoint, timeout: timeout)
        guard let answering = reply.cluster else { return reply }
        let isSame = isSameCluster.withLock { isSame in
            isSame = isSame ?? (answering == cluster)
            return isSame
        }
        guard isSame == false, answering != cluster else { return reply }
        return try await base.send(request, to: endpoint, timeout: timeout)
    }

    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        try await base.download(request, to: endpoint, patience: patience, take)
    }

    func close() { base.close() }
}

extension TransportRequest {
    /// Whether this is a write that carries the tokens of an enclosing `concord lock`.
    package var isFenceable: Bool {
        let routes = ["/v1/kv", "/v1/guards", "/v1/txn", "/v1/topics", "/v1/import", "/v1/undo"]
        return method != "GET" && routes.contains { target.hasPrefix($0) }
    }
}
