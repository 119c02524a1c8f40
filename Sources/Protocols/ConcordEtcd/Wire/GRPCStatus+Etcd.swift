internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica

// etcd's errors. Clients tell them apart by their text, which must therefore not change.

extension GRPCStatus {
    private init(_ code: Code, etcd text: String) { self.init(code, "etcdserver: " + text) }

    static let emptyKey = GRPCStatus(.invalidArgument, etcd: "key is not provided")
    static let valueProvided = GRPCStatus(.invalidArgument, etcd: "value is provided")
    static let leaseProvided = GRPCStatus(.invalidArgument, etcd: "lease is provided")
    static let tooManyOperations = GRPCStatus(.invalidArgument, etcd: "too many operations in txn request")
    static let duplicateKey = GRPCStatus(.invalidArgument, etcd: "duplicate key given in txn request")
    static let invalidSort = GRPCStatus(.invalidArgument, etcd: "invalid sort option")
    static let requestTooLarge = GRPCStatus(.invalidArgument, etcd: "request is too large")
    static let ttlTooLarge = GRPCStatus(.outOfRange, etcd: "too large lease TTL")
    static let noSpace = GRPCStatus(.resourceExhausted, etcd: "mvcc: database space exceeded")
    static let tooManyRequests = GRPCStatus(.resourceExhausted, etcd: "too many requests")
    static let timeout = GRPCStatus(.unavailable, etcd: "request timed out")
    static let noLeader = GRPCStatus(.unavailable, etcd: "no leader")
    static let notCapable = GRPCStatus(.unavailable, etcd: "not capable")
    static let stopped = GRPCStatus(.unavailable, etcd: "server stopped")
    static let unhealthy = GRPCStatus(.unavailable, etcd: "unhealthy cluster")
    static let badTransferee = GRPCStatus(.failedPrecondition, etcd: "bad leader transferee")

    static let userEmpty = GRPCStatus(.invalidArgument, etcd: "user name is empty")
    static let roleEmpty = GRPCStatus(.invalidArgument, etcd: "role name is empty")
    static let permissionNotGiven = GRPCStatus(.invalidArgument, etcd: "permission not given")
    static let wrongPassword = GRPCStatus(.invalidArgument, etcd: "authentication failed, invalid user ID or password")
    static let permissionDenied = GRPCStatus(.permissionDenied, etcd: "permission denied")
    static let invalidToken = GRPCStatus(.unauthenticated, etcd: "invalid auth token")
    static let authNotEnabled = GRPCStatus(.failedPrecondition, etcd: "authentication is not enabled")

    static let malformed = GRPCStatus(.internal, "grpc: error unmarshalling request: the message is malformed")
    static let responseTooLarge = GRPCStatus(.resourceExhausted, "concord: the response is too large; set a limit")
    // These two are not `resourceExhausted`, since clients take that, and the gateway's 429, for a call without effect.
    static let resultsTooLarge = GRPCStatus(
        .internal, "concord: the transaction has run, but its reads are too large")
    static let noMemoryForResults = GRPCStatus(
        .internal, "concord: the transaction has run, but the member has no memory for what it returns")
    static let deadlineExceeded = GRPCStatus(.deadlineExceeded, "context deadline exceeded")
    static let lacksFirstToken = GRPCStatus(
        .unavailable, "concord: the cluster has no token yet; run 'concord token init' on a member's machine")

    init(_ rule: EtcdRule) {
        let (code, text): (Code, String) =
            switch rule {
            case .keyNotFound: (.invalidArgument, "etcdserver: key not found")
            case .compacted: (.outOfRange, "etcdserver: mvcc: required revision has been compacted")
            case .futureRevision: (.outOfRange, "etcdserver: mvcc: required revision is a future revision")
            case .leaseNotFound: (.notFound, "etcdserver: requested lease not found")
            case .leaseExists: (.failedPrecondition, "etcdserver: lease already exists")
            case .tooManyLeases: (.resourceExhausted, "concord: there are \(EtcdLimits.leasesMax) leases already")
            case .alarmRaised: (.resourceExhausted, GRPCStatus.noSpace.message)
            case .tooManyAlarms: (.resourceExhausted, "concord: there are \(EtcdLimits.alarmsMax) alarms already")
            case .importUnderWay: (.unavailable, "concord: 'concord import-etcd' has not finished")
            case .importNotBegun: (.failedPrecondition, "concord: no import is under way")
            case .importNeedsEmptySpace: (.failedPrecondition, "concord: the cluster already has etcd keys or leases")
            case .userExists: (.failedPrecondition, "etcdserver: user name already exists")
            case .userNotFound: (.failedPrecondition, "etcdserver: user name not found")
            case .roleExists: (.failedPrecondition, "etcdserver: role name already exists")
            case .roleNotFound: (.failedPrecondition, "etcdserver: role name not found")
            case .roleNotGranted: (.failedPrecondition, "etcdserver: role is not granted to the user")
            case .permissionNotGranted: (.failedPrecondition, "etcdserver: permission is not granted to the role")
            case .rootUserMissing: (.failedPrecondition, "etcdserver: root user does not exist")
            case .rootRoleMissing: (.failedPrecondition, "etcdserver: root user does not have root role")
            case .invalidManagement: (.invalidArgument, "etcdserver: invalid auth management")
            case .accessLimit: (.resourceExhausted, "concord: there are too many users, roles or permissions")
            case .hasOtherClients:
                (
                    .failedPrecondition,
                    "concord: this would shut out the clients of other protocols, which have data or leases here: "
                        + "use 'concord token init --keep-anonymous'"
                )
            case .hasNativeAdministrator:
                (.failedPrecondition, "concord: access control stays on while a token has the role admin")
            }
        self.init(code, text)
    }

    init(_ denial: AccessDenial, of principal: Principal) {
        guard case .unauthenticated = denial else {
            self = .permissionDenied
            return
        }
        switch principal.kind {
        case .token, .invalid: self = .invalidToken
        case .certificate: self = .permissionDenied
        case .anonymous, .local: self = .userEmpty
        }
    }

    /// - Returns: `nil` if the request has succeeded.
    init?(_ result: ReplicaReply.Result, of principal: Principal) {
        switch result {
        case .failed(.timeout), .failed(.outcomeUnknown), .failed(.lockTimeout): self = .timeout
        case .failed(.noLeader), .failed(.recovering), .failed(.diverged): self = .noLeader
        case .failed(.overloaded): self = .tooManyRequests
        case .failed(.noSpace): self = .noSpace
        case .failed(.readOnly): self = .unhealthy
        case .failed(.transferRefused(.unknownMember)), .failed(.transferRefused(.notVoter)): self = .badTransferee
        case .failed(.transferRefused): self = .timeout
        case .failed(.denied(let denial)): self.init(denial, of: principal)
        case .outcome(let outcome):
            guard case .refused(let refusal) = outcome.verdict else { return nil }
            self.init(refusal, of: principal)
        case .answer, .cluster, .backup, .watch, .leases, .leader: return nil
        }
    }

    private init(_ refusal: Refusal, of principal: Principal) {
        if let share = refusal.share {
            self.init(.resourceExhausted, "concord: " + share.refusalText)
            return
        }
        switch refusal.code {
        case .etcdRule:
            self = EtcdRule(rawValue: UInt8(clamping: refusal.number ?? 0)).map(GRPCStatus.init) ?? .timeout
        case .unauthenticated: self.init(.unauthenticated, of: principal)
        case .forbidden: self = .permissionDenied
        case .noSpace, .limitExceeded: self = .noSpace
        case .overQuota: self.init(.resourceExhausted, "concord: " + refusal.quotaText)
        case .moveRule:
            self.init(.failedPrecondition, "concord: " + (MoveRule(rawValue: refusal.number ?? 0) ?? .takenOver).text)
        case .overloaded: self = .tooManyRequests
        case .tooLarge: self = .requestTooLarge
        case .featureLevelTooLow: self = .notCapable
        default: self.init(.unknown, "concord: the request was refused: \(refusal.code)")
        }
    }

    var isDenial: Bool { [.permissionDenied, .invalidToken, .userEmpty, .wrongPassword].contains(self) }

    /// The error as Go prints it, which is how a refused watch names its reason.
    var goText: String {
        let name = "\(code)"
        return "rpc error: code = \(name.prefix(1).uppercased() + name.dropFirst()) desc = \(message)"
    }

    /// The status with which etcd's gateway reports this error.
    var httpStatus: (number: Int, text: String) {
        switch code {
        case .ok: (200, "OK")
        case .invalidArgument, .failedPrecondition, .outOfRange: (400, "Bad Request")
        case .unauthenticated: (401, "Unauthorized")
        case .permissionDenied: (403, "Forbidden")
        case .notFound: (404, "Not Found")
        case .canceled: (408, "Request Timeout")
        case .alreadyExists, .aborted: (409, "Conflict")
        case .resourceExhausted: (429, "Too Many Requests")
        case .unknown, .internal, .dataLoss: (500, "Internal Server Error")
        case .unimplemented: (501, "Not Implemented")
        case .unavailable: (503, "Service Unavailable")
        case .deadlineExceeded: (504, "Gateway Timeout")
        }
    }
}
