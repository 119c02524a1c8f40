/// A permission, which a role grants or a request needs. It extends to everything below its path.
package struct Right: Hashable, Sendable {
    /// The kind of resource. Raw values are stored on disk.
    package enum Scope: UInt8, CaseIterable, Sendable {
        case kv = 1
        case locks = 2
        case services = 3
        case topics = 4
        case leases = 5
        case cluster = 6
        case backups = 7
        /// Tokens and roles.
        case auth = 8
        /// The keys of etcd's clients.
        case etcd = 9
        /// The keys of Consul's clients. The path is a prefix of their bytes.
        case consul = 10

        package var name: String {
            switch self {
            case .kv: "kv"
            case .locks: "locks"
            case .services: "services"
            case .topics: "topics"
            case .leases: "leases"
            case .cluster: "cluster"
            case .backups: "backups"
            case .auth: "auth"
            case .etcd: "etcd"
            case .consul: "consul"
            }
        }

        package var hasPaths: Bool {
            switch self {
            case .kv, .locks, .services, .topics: true
            case .leases, .cluster, .backups, .auth, .etcd, .consul: false
            }
        }
    }

    /// Each level includes the lower ones, so a write's reply reveals nothing that its sender could not read. Raw
    /// values are stored on disk.
    package enum Level: UInt8, CaseIterable, Sendable {
        case read = 1
        case write = 2
        case admin = 3

        package var name: String {
            switch self {
            case .read: "read"
            case .write: "write"
            case .admin: "admin"
            }
        }
    }

    package var scope: Scope
    package var level: Level
    /// The root if the scope has no paths. A service or topic has the path `/NAME`.
    package var path: Key
    /// For etcd's keys, `path` and this are the two parts of an `EtcdRange`.
    package var end: [UInt8] = []
    /// Only etcd's Auth service grants writing without reading.
    package var isWriteOnly = false

    package init(_ scope: Scope, _ level: Level, _ path: Key = .root) {
        self.scope = scope
        self.level = level
        self.path = path
    }

    package init(_ level: Level, etcd range: EtcdRange) {
        self.init(.etcd, level, Key(range.key))
        end = range.end
    }

    package var range: EtcdRange { EtcdRange(path.bytes, end: end) }

    package static let allOfEtcd = Right(.write, etcd: EtcdRange(prefix: []))

    /// Rights on etcd's keys are not compared by this, since they add up.
    package func includes(_ other: Right) -> Bool {
        // Whoever manages tokens could take any right. The role `admin` is frozen, and has no other claim to these keys.
        if other.scope == .consul, scope == .auth { return level == .admin }
        guard scope == other.scope, level.rawValue >= other.level.rawValue else { return false }
        if scope == .consul { return other.path.bytes.starts(with: path.bytes) }
        return path.isRoot || other.path.isBelow(path) || other.path == path
    }

    /// The path with a final slash, or the prefix of etcd's or Consul's keys, as the API shows it; `nil` if there is none.
    package var prefix: String? {
        if scope == .consul { return String(decoding: path.bytes, as: UTF8.self) }
        guard scope == .etcd else { return scope.hasPaths ? (path.isRoot ? "/" : path.text + "/") : nil }
        return range == EtcdRange(prefix: path.bytes) ? String(validating: path.bytes, as: UTF8.self) : nil
    }

    /// The command line's notation, such as `kv:write:/app/` or `leases:write`.
    package var text: String { "\(scope.name):\(level.name)" + (prefix.map { ":" + $0 } ?? "") }

    /// The rights of the role `admin`. Applying a log entry stores this list, so it must never change, not even for a
    /// new scope: members would diverge when they replay an old entry.
    package static let all = [Scope.kv, .locks, .services, .topics, .leases, .cluster, .backups, .auth].map {
        Right($0, .admin)
    }
}
