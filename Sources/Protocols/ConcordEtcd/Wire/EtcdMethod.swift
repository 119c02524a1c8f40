/// The calls of etcd 3.5's API, `RangeStream` of 3.7, and two of Concord's own for `concord import-etcd`.
enum EtcdMethod: Int, CaseIterable, Sendable {
    case range, put, deleteRange, txn, compact, watch
    case leaseGrant, leaseRevoke, leaseKeepAlive, leaseTimeToLive, leaseLeases
    case lock, unlock, campaign, proclaim, leader, observe, resign
    case memberList, memberAdd, memberRemove, memberUpdate, memberPromote
    case alarm, status, defragment, hash, hashKV, snapshot, moveLeader, downgrade, check
    case authEnable, authDisable, authStatus, authenticate
    case userAdd, userGet, userList, userDelete, userChangePassword, userGrantRole, userRevokeRole
    case roleAdd, roleGet, roleList, roleDelete, roleGrantPermission, roleRevokePermission
    case importStep, importRange
    case rangeStream

    var name: String { "\(self)".prefix(1).uppercased() + "\(self)".dropFirst() }
    var grpcPath: String { "/\(service)/\(name)" }
    var route: String { description.route }
    var request: MessageType { description.request }
    var response: MessageType { description.response }

    var hasRequestStream: Bool { self == .watch || self == .leaseKeepAlive }
    var hasResponseStream: Bool { hasRequestStream || self == .observe || self == .snapshot || self == .rangeStream }
    /// Whether the call may last for any length of time.
    var isLasting: Bool { hasResponseStream || self == .lock || self == .campaign }

    init?(grpcPath: [UInt8]) {
        guard let method = EtcdMethod.byGRPCPath[grpcPath] else { return nil }
        self = method
    }

    init?(gatewayPath: ArraySlice<UInt8>) {
        guard let method = EtcdMethod.byGatewayPath[gatewayPath] else { return nil }
        self = method
    }

    private static let byGRPCPath = Dictionary(
        uniqueKeysWithValues: allCases.map { (Array($0.grpcPath.utf8), $0) })

    private static let byGatewayPath = Dictionary(
        uniqueKeysWithValues: allCases.flatMap { method in
            let route = method.description.route
            let hasAlias = [.leaseRevoke, .leaseTimeToLive, .leaseLeases].contains(method)
            return ([route] + (hasAlias ? ["kv/" + route] : [])).flatMap { route in
                ["/v3/", "/v3beta/"].map { (ArraySlice(($0 + route).utf8), method) }
            }
        })

    var service: String {
        switch description.route.prefix(while: { $0 != "/" }) {
        case "kv": "etcdserverpb.KV"
        case "watch": "etcdserverpb.Watch"
        case "lease": "etcdserverpb.Lease"
        case "lock": "v3lockpb.Lock"
        case "election": "v3electionpb.Election"
        case "cluster": "etcdserverpb.Cluster"
        case "maintenance": "etcdserverpb.Maintenance"
        case "auth": "etcdserverpb.Auth"
        case "health": "grpc.health.v1.Health"
        default: "concord.Import"
        }
    }

    private var description: (route: String, request: MessageType, response: MessageType) {
        switch self {
        case .range: ("kv/range", .rangeRequest, .rangeResponse)
        case .rangeStream: ("kv/rangestream", .rangeRequest, .rangeStreamResponse)
        case .put: ("kv/put", .putRequest, .putResponse)
        case .deleteRange: ("kv/deleterange", .deleteRequest, .deleteResponse)
        case .txn: ("kv/txn", .transactionRequest, .transactionResponse)
        case .compact: ("kv/compaction", .revisionRequest, .onlyHeader)
        case .watch: ("watch", .watchRequest, .watchResponse)
        case .leaseGrant: ("lease/grant", .grantRequest, .leaseResponse)
        case .leaseRevoke: ("lease/revoke", .leaseID, .onlyHeader)
        case .leaseKeepAlive: ("lease/keepalive", .leaseID, .leaseResponse)
        case .leaseTimeToLive: ("lease/timetolive", .timeToLiveRequest, .timeToLiveResponse)
        case .leaseLeases: ("lease/leases", .empty, .leasesResponse)
        case .lock: ("lock/lock", .lockRequest, .lockResponse)
        case .unlock: ("lock/unlock", .unlockRequest, .onlyHeader)
        case .campaign: ("election/campaign", .lockRequest, .campaignResponse)
        case .proclaim: ("election/proclaim", .leaderRequest, .onlyHeader)
        case .leader: ("election/leader", .lockRequest, .leaderResponse)
        case .observe: ("election/observe", .lockRequest, .leaderResponse)
        case .resign: ("election/resign", .leaderRequest, .onlyHeader)
        case .memberList: ("cluster/member/list", .membersRequest, .membersResponse)
        case .memberAdd: ("cluster/member/add", .empty, .empty)
        case .memberRemove: ("cluster/member/remove", .empty, .empty)
        case .memberUpdate: ("cluster/member/update", .empty, .empty)
        case .memberPromote: ("cluster/member/promote", .empty, .empty)
        case .alarm: ("maintenance/alarm", .alarmRequest, .alarmResponse)
        case .status: ("maintenance/status", .empty, .statusResponse)
        case .defragment: ("maintenance/defragment", .empty, .onlyHeader)
        case .hash: ("maintenance/hash", .empty, .hashResponse)
        case .hashKV: ("maintenance/hashkv", .revisionRequest, .hashResponse)
        case .snapshot: ("maintenance/snapshot", .empty, .snapshotResponse)
        case .moveLeader: ("maintenance/transfer-leadership", .moveLeaderRequest, .onlyHeader)
        case .downgrade: ("maintenance/downgrade", .empty, .empty)
        case .check: ("health/check", .healthRequest, .healthResponse)
        case .authEnable: ("auth/enable", .empty, .onlyHeader)
        case .authDisable: ("auth/disable", .empty, .onlyHeader)
        case .authStatus: ("auth/status", .empty, .authStatusResponse)
        case .authenticate: ("auth/authenticate", .userRequest, .tokenResponse)
        case .userAdd: ("auth/user/add", .userRequest, .onlyHeader)
        case .userGet: ("auth/user/get", .userRequest, .rolesResponse)
        case .userList: ("auth/user/list", .empty, .usersResponse)
        case .userDelete: ("auth/user/delete", .userRequest, .onlyHeader)
        case .userChangePassword: ("auth/user/changepw", .userRequest, .onlyHeader)
        case .userGrantRole: ("auth/user/grant", .grantRoleRequest, .onlyHeader)
        case .userRevokeRole: ("auth/user/revoke", .revokeRoleRequest, .onlyHeader)
        case .roleAdd: ("auth/role/add", .userRequest, .onlyHeader)
        case .roleGet: ("auth/role/get", .roleRequest, .permissionsResponse)
        case .roleList: ("auth/role/list", .empty, .rolesResponse)
        case .roleDelete: ("auth/role/delete", .roleRequest, .onlyHeader)
        case .roleGrantPermission: ("auth/role/grant", .grantPermissionRequest, .onlyHeader)
        case .roleRevokePermission: ("auth/role/revoke", .revokePermissionRequest, .onlyHeader)
        case .importStep: ("concord/import", .importRequest, .onlyHeader)
        case .importRange: ("concord/range", .rangeRequest, .rangeResponse)
        }
    }
}
