internal import ConcordCommandLine
internal import ConcordText

/// An environment variable that looks like a setting but is none, such as `CONCORD_TLS_DIRECTORY`.
struct UnknownVariable: Equatable, Sendable {
    let name: String
    let nearest: String

    /// The variables of the `concord` tool and of the backup timer, which share the server's environment file.
    static let others = [
        "ENDPOINTS", "TIMEOUT", "TOKEN", "TOKEN_FILE", "CA_FILE", "CERT_FILE", "KEY_FILE", "LOCK", "LOCK_CLUSTER",
        "FENCING_TOKEN", "ZOOKEEPER_DIGEST", "ZOOKEEPER_DIGEST_FILE", "BACKUP_COPY", "BACKUP_DIRECTORY", "BACKUP_KEEP",
        "BACKUP_RECIPIENT", "BACKUP_TARGET",
    ].map { "CONCORD_" + $0 }

    static let own = ServerFlags.serve.flags.compactMap(\.environment) + ["CONCORD_CLUSTER_SECRET"]

    static func all(in names: [String]) -> [UnknownVariable] {
        names.compactMap { name in
            let upper = name.uppercased()
            guard upper.hasPrefix("CONCORD_"), !own.contains(name), !others.contains(name), !isOfKubernetes(name)
            else { return nil }
            return NearestName.closest(to: upper, among: own).map { UnknownVariable(name: name, nearest: $0) }
        }
    }

    static let agents = ServerFlags.agent.flags.compactMap(\.environment)

    static func ofAgent(in names: [String]) -> [UnknownVariable] {
        names.compactMap { name in
            let upper = name.uppercased()
            guard upper.hasPrefix("CONCORD_AGENT_"), !agents.contains(name), !isOfKubernetes(name) else { return nil }
            return NearestName.closest(to: upper, among: agents).map { UnknownVariable(name: name, nearest: $0) }
        }
    }

    /// Kubernetes describes each service in variables such as `CONCORD_PORT_7400_TCP` and `CONCORD_PEERS_SERVICE_HOST`.
    private static func isOfKubernetes(_ name: String) -> Bool {
        name.split(separator: "_").contains { $0 == "PORT" || $0 == "SERVICE" }
    }
}
