/// The messages of etcd 3.5's API. Their descriptions check the protobuf of requests, and translate the gateway's JSON.
enum MessageType: Int, CaseIterable, Sendable {
    case empty, header, onlyHeader, keyValue, event
    case rangeRequest, rangeResponse, putRequest, putResponse, deleteRequest, deleteResponse
    case comparison, requestStep, responseStep, transactionRequest, transactionResponse, revisionRequest
    case watchRequest, watchCreation, watchCancellation, watchResponse
    case grantRequest, leaseID, leaseResponse, timeToLiveRequest, timeToLiveResponse, leasesResponse
    case member, membersRequest, membersResponse, statusResponse, hashResponse, snapshotResponse, moveLeaderRequest
    case alarm, alarmRequest, alarmResponse, healthRequest, healthResponse
    case userRequest, userOptions, grantRoleRequest, revokeRoleRequest, roleRequest, permission
    case grantPermissionRequest, revokePermissionRequest
    case tokenResponse, authStatusResponse, rolesResponse, usersResponse, permissionsResponse
    case lockRequest, lockResponse, unlockRequest, leaderKey, leaderRequest, campaignResponse, leaderResponse
    case importRequest, rangeStreamResponse

    struct Field: Sendable {
        enum Kind: Sendable {
            case signed, unsigned, bool, bytes, text
            case choice([String])
            case message(MessageType)
        }

        let number: Int
        let name: [UInt8]
        let kind: Kind
        let isRepeated: Bool

        var hasLength: Bool {
            switch kind {
            case .signed, .unsigned, .bool, .choice: false
            case .bytes, .text, .message: true
            }
        }
    }

    var fields: [Field] { MessageType.table[rawValue].fields }
    /// A bit for each field, at its number modulo 64, by wire type. A repeated number may have either type.
    var wireTypes: (varints: UInt64, lengths: UInt64) { MessageType.table[rawValue].wireTypes }

    private static let table = allCases.map { type in
        let fields = type.keyFields ?? type.streamFields ?? type.clusterFields ?? type.userFields ?? []
        func mask(_ isIncluded: (Field) -> Bool) -> UInt64 {
            fields.filter(isIncluded).reduce(0) { $0 | 1 &<< $1.number }
        }
        return (fields: fields, wireTypes: (mask { !$0.hasLength }, mask { $0.hasLength || $0.isRepeated }))
    }

    private var keyFields: [Field]? {
        switch self {
        case .header:
            [one(1, "cluster_id", .unsigned), one(2, "member_id", .unsigned), one(3, "revision"), one(4, "raft_term")]
        case .onlyHeader: [headerField]
        case .keyValue:
            [
                keyField, one(2, "create_revision"), one(3, "mod_revision"), one(4, "version"), one(5, "value", .bytes),
                one(6, "lease"),
            ]
        case .rangeRequest:
            [
                keyField, endField(2), one(3, "limit"), one(4, "revision"),
                one(5, "sort_order", .choice(["NONE", "ASCEND", "DESCEND"])),
                one(6, "sort_target", .choice(["KEY", "VERSION", "CREATE", "MOD", "VALUE"])),
                one(7, "serializable", .bool), one(8, "keys_only", .bool), one(9, "count_only", .bool),
                one(10, "min_mod_revision"), one(11, "max_mod_revision"), one(12, "min_create_revision"),
                one(13, "max_create_revision"),
            ]
        case .rangeResponse: [headerField, many(2, "kvs", .message(.keyValue)), one(3, "more", .bool), one(4, "count")]
        case .rangeStreamResponse: [one(1, "range_response", .message(.rangeResponse))]
        case .putRequest:
            [
                keyField, one(2, "value", .bytes), one(3, "lease"), one(4, "prev_kv", .bool),
                one(5, "ignore_value", .bool), one(6, "ignore_lease", .bool),
            ]
        case .putResponse: [headerField, one(2, "prev_kv", .message(.keyValue))]
        case .deleteRequest: [keyField, endField(2), one(3, "prev_kv", .bool)]
        case .deleteResponse: [headerField, one(2, "deleted"), many(3, "prev_kvs", .message(.keyValue))]
        case .comparison:
            [
                one(1, "result", .choice(["EQUAL", "GREATER", "LESS", "NOT_EQUAL"])),
                one(2, "target", .choice(["VERSION", "CREATE", "MOD", "VALUE", "LEASE"])), one(3, "key", .bytes),
                one(4, "version"), one(5, "create_revision"), one(6, "mod_revision"), one(7, "value", .bytes),
                one(8, "lease"), endField(64),
            ]
        case .requestStep:
            [
                one(1, "request_range", .message(.rangeRequest)), one(2, "request_put", .message(.putRequest)),
                one(3, "request_delete_range", .message(.deleteRequest)),
                one(4, "request_txn", .message(.transactionRequest)),
            ]
        case .responseStep:
            [
                one(1, "response_range", .message(.rangeResponse)), one(2, "response_put", .message(.putResponse)),
                one(3, "response_delete_range", .message(.deleteResponse)),
                one(4, "response_txn", .message(.transactionResponse)),
            ]
        case .transactionRequest:
            [
                many(1, "compare", .message(.comparison)), many(2, "success", .message(.requestStep)),
                many(3, "failure", .message(.requestStep)),
            ]
        case .transactionResponse:
            [headerField, one(2, "succeeded", .bool), many(3, "responses", .message(.responseStep))]
        case .revisionRequest: [one(1, "revision")]
        case .importRequest:
            [
                one(1, "begin", .bool), many(2, "leases", .message(.grantRequest)), many(3, "kvs", .message(.keyValue)),
                many(4, "deleted", .bytes), one(5, "final_revision"),
            ]
        default: nil
        }
    }

    /// Watches, leases, locks and elections.
    private var streamFields: [Field]? {
        switch self {
        case .event:
            [
                one(1, "type", .choice(["PUT", "DELETE"])), one(2, "kv", .message(.keyValue)),
                one(3, "prev_kv", .message(.keyValue)),
            ]
        case .watchRequest:
            [
                one(1, "create_request", .message(.watchCreation)),
                one(2, "cancel_request", .message(.watchCancellation)), one(3, "progress_request", .message(.empty)),
            ]
        case .watchCreation:
            [
                keyField, endField(2), one(3, "start_revision"), one(4, "progress_notify", .bool),
                many(5, "filters", .choice(["NOPUT", "NODELETE"])), one(6, "prev_kv", .bool), one(7, "watch_id"),
                one(8, "fragment", .bool),
            ]
        case .watchCancellation: [one(1, "watch_id")]
        case .watchResponse:
            [
                headerField, one(2, "watch_id"), one(3, "created", .bool), one(4, "canceled", .bool),
                one(5, "compact_revision"), one(6, "cancel_reason", .text), one(7, "fragment", .bool),
                many(11, "events", .message(.event)),
            ]
        case .grantRequest: [one(1, "TTL"), one(2, "ID")]
        case .leaseID: [one(1, "ID")]
        case .leaseResponse: [headerField, one(2, "ID"), one(3, "TTL")]
        case .timeToLiveRequest: [one(1, "ID"), one(2, "keys", .bool)]
        case .timeToLiveResponse:
            [headerField, one(2, "ID"), one(3, "TTL"), one(4, "grantedTTL"), many(5, "keys", .bytes)]
        case .leasesResponse: [headerField, many(2, "leases", .message(.leaseID))]
        case .lockRequest: [one(1, "name", .bytes), one(2, "lease"), one(3, "value", .bytes)]
        case .lockResponse: [headerField, one(2, "key", .bytes)]
        case .unlockRequest: [keyField]
        case .leaderKey: [one(1, "name", .bytes), one(2, "key", .bytes), one(3, "rev"), one(4, "lease")]
        case .leaderRequest: [one(1, "leader", .message(.leaderKey)), one(2, "value", .bytes)]
        case .campaignResponse: [headerField, one(2, "leader", .message(.leaderKey))]
        case .leaderResponse: [headerField, one(2, "kv", .message(.keyValue))]
        default: nil
        }
    }

    private var clusterFields: [Field]? {
        let alarmKind = Field.Kind.choice(["NONE", "NOSPACE", "CORRUPT"])
        return switch self {
        case .member:
            [
                one(1, "ID", .unsigned), one(2, "name", .text), many(3, "peerURLs", .text),
                many(4, "clientURLs", .text),
                one(5, "isLearner", .bool),
            ]
        case .membersRequest: [one(1, "linearizable", .bool)]
        case .membersResponse: [headerField, many(2, "members", .message(.member))]
        case .statusResponse:
            [
                headerField, one(2, "version", .text), one(3, "dbSize"), one(4, "leader", .unsigned),
                one(5, "raftIndex"), one(6, "raftTerm"), one(7, "raftAppliedIndex"), many(8, "errors", .text),
                one(9, "dbSizeInUse"), one(10, "isLearner", .bool),
            ]
        // A choice without names is a number of 32 bits, which JSON shows without quotation marks.
        case .hashResponse: [headerField, one(2, "hash", .choice([])), one(3, "compact_revision")]
        case .snapshotResponse: [headerField, one(2, "remaining_bytes"), one(3, "blob", .bytes)]
        case .moveLeaderRequest: [one(1, "targetID", .unsigned)]
        case .alarm: [one(1, "memberID", .unsigned), one(2, "alarm", alarmKind)]
        case .alarmRequest:
            [
                one(1, "action", .choice(["GET", "ACTIVATE", "DEACTIVATE"])), one(2, "memberID", .unsigned),
                one(3, "alarm", alarmKind),
            ]
        case .alarmResponse: [headerField, many(2, "alarms", .message(.alarm))]
        case .healthRequest: [one(1, "service", .text)]
        case .healthResponse: [one(1, "status", .choice(["UNKNOWN", "SERVING", "NOT_SERVING"]))]
        default: nil
        }
    }

    private var userFields: [Field]? {
        switch self {
        case .userRequest:
            [
                one(1, "name", .text), one(2, "password", .text), one(3, "options", .message(.userOptions)),
                one(4, "hashedPassword", .text),
            ]
        case .userOptions: [one(1, "no_password", .bool)]
        case .grantRoleRequest: [one(1, "user", .text), one(2, "role", .text)]
        case .revokeRoleRequest: [one(1, "name", .text), one(2, "role", .text)]
        case .roleRequest: [one(1, "role", .text)]
        case .permission:
            [one(1, "permType", .choice(["READ", "WRITE", "READWRITE"])), one(2, "key", .bytes), endField(3)]
        case .grantPermissionRequest: [one(1, "name", .text), one(2, "perm", .message(.permission))]
        case .revokePermissionRequest: [one(1, "role", .text), one(2, "key", .bytes), endField(3)]
        case .tokenResponse: [headerField, one(2, "token", .text)]
        case .authStatusResponse: [headerField, one(2, "enabled", .bool)]
        case .rolesResponse: [headerField, many(2, "roles", .text)]
        case .usersResponse: [headerField, many(2, "users", .text)]
        case .permissionsResponse: [headerField, many(2, "perm", .message(.permission))]
        default: nil
        }
    }

    private var headerField: Field { one(1, "header", .message(.header)) }
    private var keyField: Field { one(1, "key", .bytes) }
    private func endField(_ number: Int) -> Field { one(number, "range_end", .bytes) }

    private func one(_ number: Int, _ name: String, _ kind: Field.Kind = .signed) -> Field {
        Field(number: number, name: Array(name.utf8), kind: kind, isRepeated: false)
    }

    private func many(_ number: Int, _ name: String, _ kind: Field.Kind) -> Field {
        Field(number: number, name: Array(name.utf8), kind: kind, isRepeated: true)
    }
}
