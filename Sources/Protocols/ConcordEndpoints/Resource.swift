import ConcordBytes
import ConcordHTTP
import ConcordModel

/// The kind of resource that a URL path refers to.
enum Resource: UInt8, Sendable {
    case root
    case node
    case cluster
    case leader
    case change
    case settings
    case snapshot
    case status
    case version
    case live
    case ready
    case metrics
    case leases
    case keepAlives
    case lease
    case keepAlive
    case eviction
    case locks
    case lock
    case guards
    case pathGuard
    case services
    case service
    case instance
    case draining
    case check
    case machines, machine, departure
    case backupJob
    case moves
    case identity, accessInit, roles, role, tokens, token, rotation, loginRules, loginRule
    case transaction
    case nodeImport
    case undo, undoRoom
    case topics
    case topic
    case watch
    case usage, quotas, activity, doctor
    case schedules, schedule

    var template: StaticString {
        switch self {
        case .root: "/v1/kv"
        case .node: "/v1/kv/{path}"
        case .cluster: "/v1/cluster"
        case .leader: "/v1/cluster/leader"
        case .change: "/v1/cluster/change"
        case .settings: "/v1/cluster/settings"
        case .snapshot: "/v1/snapshot"
        case .backupJob: "/v1/cluster/backup"
        case .moves: "/v1/moves"
        case .status: "/v1/status"
        case .version: "/v1/version"
        case .live: "/livez"
        case .ready: "/readyz"
        case .metrics: "/metrics"
        case .leases: "/v1/leases"
        case .watch: "/v1/watch"
        case .keepAlives: "/v1/leases/keepalive"
        case .lease: "/v1/leases/{id}"
        case .keepAlive: "/v1/leases/{id}/keepalive"
        case .eviction: "/v1/leases/{id}/evict"
        case .locks: "/v1/locks"
        case .lock: "/v1/locks/{path}"
        case .schedules: "/v1/schedules"
        case .schedule: "/v1/schedules/{path}"
        case .guards: "/v1/guards"
        case .pathGuard: "/v1/guards/{path}"
        case .services: "/v1/services"
        case .service: "/v1/services/{name}"
        case .instance: "/v1/services/{name}/{instance}"
        case .draining: "/v1/services/{name}/{instance}/drain"
        case .check: "/v1/services/{name}/{instance}/checks/{check}"
        case .machines: "/v1/machines"
        case .machine: "/v1/machines/{name}"
        case .departure: "/v1/machines/{name}/leave"
        case .identity: "/v1/auth/whoami"
        case .accessInit: "/v1/auth/init"
        case .roles: "/v1/auth/roles"
        case .role: "/v1/auth/roles/{name}"
        case .tokens: "/v1/auth/tokens"
        case .token: "/v1/auth/tokens/{id}"
        case .loginRules: "/v1/auth/login-rules"
        case .loginRule: "/v1/auth/login-rules/{name}"
        case .rotation: "/v1/auth/tokens/{id}/rotate"
        case .transaction: "/v1/txn"
        case .nodeImport: "/v1/import"
        case .undo: "/v1/undo"
        case .undoRoom: "/v1/undo/room"
        case .topics: "/v1/topics"
        case .topic: "/v1/topics/{name}"
        case .usage: "/v1/usage"
        case .quotas: "/v1/quotas"
        case .activity: "/v1/activity"
        case .doctor: "/v1/doctor"
        }
    }

    /// Matches a raw URL path. Fixed segments must match literally; only user-supplied paths and service names are
    /// percent-decoded, by their handlers.
    init?(_ path: ArraySlice<UInt8>) {
        if path.starts(with: "/v1/kv/") {
            self = .node
            return
        }
        let resources: [Resource] = [
            .root, .status, .ready, .live, .cluster, .leader, .change, .settings, .snapshot, .backupJob, .version,
            .leases,
            .keepAlives, .locks, .services, .watch, .transaction, .topics, .metrics, .nodeImport, .usage, .quotas,
            .activity, .doctor, .schedules, .guards, .undo, .undoRoom, .moves,
        ]
        for resource in resources
        where path.equals(resource.template) {
            self = resource
            return
        }
        if path.starts(with: "/v1/auth/") { self.init(access: path) } else { self.init(named: path) }
    }

    /// Matches the paths that contain a lock path, guard path, lease id or service name.
    private init?(named path: ArraySlice<UInt8>) {
        if path.starts(with: "/v1/locks/") {
            self = .lock
        } else if path.starts(with: "/v1/guards/") {
            self = .pathGuard
        } else if path.starts(with: "/v1/topics/") {
            self = .topic
        } else if path.starts(with: "/v1/leases/") {
            let names = path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).dropFirst(3)
            switch names.count {
            case 1: self = .lease
            case 2 where names.last?.equals("keepalive") == true: self = .keepAlive
            case 2 where names.last?.equals("evict") == true: self = .eviction
            default: return nil
            }
        } else if path.starts(with: "/v1/services/") {
            let names = path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).dropFirst(3)
            switch names.count {
            case 1: self = .service
            case 2: self = .instance
            case 3 where names.last?.equals("drain") == true: self = .draining
            case 4 where names.dropLast().last?.equals("checks") == true: self = .check
            default: return nil
            }
        } else if path.starts(with: "/v1/schedules/") {
            self = .schedule
        } else if path.equals(Resource.machines.template) {
            self = .machines
        } else if path.starts(with: "/v1/machines/") {
            let names = path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).dropFirst(3)
            guard names.count == 1 || names.count == 2 && names.last?.equals("leave") == true else { return nil }
            self = names.count == 1 ? .machine : .departure
        } else {
            return nil
        }
    }
}
