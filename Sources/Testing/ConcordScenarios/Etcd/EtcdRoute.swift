import ConcordSimulator

/// A method of etcd's API, with its names in gRPC and in the gateway.
struct EtcdRoute: Equatable {
    /// Empty for a page that only the gateway has.
    let service: String
    let name: String
    let path: String

    init(_ service: String, _ name: String, _ path: String) {
        self.service = service.isEmpty || service.contains(".") ? service : "etcdserverpb." + service
        self.name = name
        self.path = path
    }

    var hasRequestStream: Bool { name == "Watch" || name == "LeaseKeepAlive" }
    var hasResponseStream: Bool { hasRequestStream || ["Observe", "Snapshot", "RangeStream"].contains(name) }
    var isLasting: Bool { hasResponseStream || name == "Lock" || name == "Campaign" }

    static func keys(_ name: String) -> EtcdRoute {
        EtcdRoute("KV", name, name == "Compact" ? "kv/compaction" : "kv/" + name.lowercased())
    }

    static func lease(_ name: String) -> EtcdRoute { EtcdRoute("Lease", "Lease" + name, "lease/" + name.lowercased()) }
    static func lock(_ name: String) -> EtcdRoute { EtcdRoute("v3lockpb.Lock", name, "lock/" + name.lowercased()) }

    static func election(_ name: String) -> EtcdRoute {
        EtcdRoute("v3electionpb.Election", name, "election/" + name.lowercased())
    }

    static func member(_ name: String) -> EtcdRoute {
        EtcdRoute("Cluster", "Member" + name, "cluster/member/" + name.lowercased())
    }

    static func maintenance(_ name: String) -> EtcdRoute {
        EtcdRoute(
            "Maintenance", name, "maintenance/" + (name == "MoveLeader" ? "transfer-leadership" : name.lowercased()))
    }

    static func auth(_ name: String, _ path: String) -> EtcdRoute { EtcdRoute("Auth", name, "auth/" + path) }

    static let watch = EtcdRoute("Watch", "Watch", "watch")
    static let check = EtcdRoute("grpc.health.v1.Health", "Check", "health/check")
    static let importStep = EtcdRoute("concord.Import", "ImportStep", "concord/import")
    static let importRange = EtcdRoute("concord.Import", "ImportRange", "concord/range")
}
