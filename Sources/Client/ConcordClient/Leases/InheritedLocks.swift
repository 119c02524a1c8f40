package import ConcordAPI

/// The locks that `concord lock` passes to its command. `CONCORD_LOCK` holds their percent-encoded paths and
/// `CONCORD_FENCING_TOKEN` their tokens. Both lists are space-separated, innermost lock first.
/// `CONCORD_LOCK_CLUSTER` names the cluster that issued them.
package struct InheritedLocks: Sendable {
    package static let lockName = "CONCORD_LOCK"
    package static let tokenName = "CONCORD_FENCING_TOKEN"
    package static let clusterName = "CONCORD_LOCK_CLUSTER"

    package private(set) var tokens: [FencingTokenText] = []
    package private(set) var cluster: String?
    /// The locks, if the client has none of the `CONCORD_ENDPOINTS` and so may use another cluster.
    package private(set) var doubtful: (tokens: [FencingTokenText], cluster: String)?

    package init(_ variables: [String: String], for endpoints: [ConcordEndpoint], usesTLS: Bool) throws(ConcordError) {
        let paths = (variables[Self.lockName] ?? "").split(separator: " ")
        let numbers = (variables[Self.tokenName] ?? "").split(separator: " ")
        let named = zip(paths, numbers).compactMap { path, number -> FencingTokenText? in
            guard let token = UInt64(number), let lock = try? NodePath(percentEncoded: [UInt8](path.utf8)[...]) else {
                return nil
            }
            return FencingTokenText(token: token, lock: lock)
        }
        guard named.count == max(paths.count, numbers.count) else {
            throw ConcordError(
                .invalidArgument, detail: "\(Self.lockName) and \(Self.tokenName) are malformed or do not match")
        }
        let around = (variables["CONCORD_ENDPOINTS"] ?? "").split(separator: ",").compactMap {
            ConcordEndpoint(setting: String($0), usesTLS: usesTLS)
        }
        guard !named.isEmpty else { return }
        let issuer = variables[Self.clusterName].flatMap { $0.isEmpty ? nil : $0 }
        if around.isEmpty || endpoints.contains(where: around.contains) {
            tokens = named
            cluster = issuer
        } else if let issuer {
            doubtful = (named, issuer)
        }
    }

    /// Returns a transport that adds the locks which are not in `tokens`, if they turn out to be of its cluster.
    package func addingDoubtful(to transport: any ConcordTransport) -> any ConcordTransport {
        doubtful.map { InheritingTransport(transport, tokens: $0.tokens, cluster: $0.cluster) } ?? transport
    }
}
