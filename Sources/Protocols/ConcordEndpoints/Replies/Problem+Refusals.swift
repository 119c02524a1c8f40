import ConcordAPI
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordState

// Maps refusals and failures to error responses that tell the client what to do next.

extension Problem {
    /// The error for a malformed HTTP request.
    init(_ failure: HTTPParseFailure) {
        let code: ErrorCode =
            switch failure.status {
            case 413: .tooLarge
            case 414: .uriTooLong
            case 431: .headerTooLarge
            default: .invalidRequest
            }
        self.init(code, failure.detail)
    }

    /// The error for a request that the replica could not complete.
    init(_ failure: RequestFailure, for pending: PendingReply, status: StatusView? = nil) {
        switch failure {
        case .timeout:
            self.init(.timeout, "the request timed out and nothing happened; send it again")
        case .outcomeUnknown where pending.isLeadershipTransfer:
            self.init(
                .timeout,
                "the request timed out during the leadership transfer; check who leads before you send it again",
                status: 504, outcomeUnknown: true)
        case .outcomeUnknown where pending.isLockClaim:
            self.init(
                .timeout, "the request timed out and the claim may still exist; it is safe to retry",
                status: 504, retryable: true, outcomeUnknown: true)
        case .outcomeUnknown:
            let advice =
                pending.hasIdempotencyToken
                ? "send it again with the same key to learn the outcome"
                : "read before you send it again, or send writes with an Idempotency-Key"
            self.init(
                .timeout, "the request timed out and the write may or may not have taken effect; \(advice)",
                status: 504,
                retryable: pending.hasIdempotencyToken, outcomeUnknown: true)
        case .noLeader(let retryAfterMilliseconds):
            let cause = status?.leaderlessReason.map { " (\($0))" } ?? ""
            self.init(
                .noLeader, "nothing happened: no leader is known\(cause); send it again, here or to another member",
                retryAfterMilliseconds: retryAfterMilliseconds)
        case .overloaded:
            self.init(
                .overloaded, "nothing happened: this member has too many pending requests; send it again later",
                retryAfterMilliseconds: 100)
        case .noSpace:
            self.init(
                .noSpace,
                "nothing happened: the disks of too many members are full; delete something, or free disk space, and "
                    + "send it again",
                retryAfterMilliseconds: ReplicaLimits.noSpaceRetryMilliseconds)
        case .denied(let denial):
            // A read of one node needs this right only to pass an ACL.
            if case .node = pending.kind, case .forbidden(Right(.kv, .admin, pending.key)) = denial {
                self.init(lacking: .read)
            } else {
                self.init(denial)
            }
        case .lockTimeout:
            self.init(
                .lockTimeout, "somebody else held the lock for as long as the request waited; ask again",
                path: pending.key.text)
        case .transferRefused(let refusal):
            self.init(refusal)
        case .diverged:
            self.init(
                .recovering,
                "nothing happened: this member's state was found to differ from the others' and is being replaced; try "
                    + "another member", retryAfterMilliseconds: 1000)
        case .readOnly:
            self.init(
                .readOnly,
                "nothing happened: the members' states differ and no majority agrees on one, so writes are suspended; "
                    + "contact the cluster's operator")
        case .recovering: self = .notFormed
        }
    }

    static let notFormed = Problem(
        .recovering, "nothing happened: this member is not part of a formed cluster yet; try another",
        retryAfterMilliseconds: 100)

    /// The error for a read that returned no data.
    init(unanswered answer: QueryResult, for pending: PendingReply) {
        switch answer {
        case .compacted(let first):
            self.init(
                .compacted, "this revision has been compacted; the oldest available is \(first.rawValue)",
                path: pending.key.text, revision: first.rawValue)
        case .futureRevision(let current):
            self.init(
                .invalidRequest,
                "this revision has not happened yet; the newest is \(current.rawValue); use min_revision to wait for one",
                revision: current.rawValue)
        case .tooMuchWork:
            self.init(
                .limitExceeded,
                "too much has changed since this revision, or there is too much to count; read at a newer revision, or "
                    + "list page by page instead of counting",
                path: pending.key.text)
        case .notFound, .node, .page, .settings, .access, .coordination, .history, .topic, .capacity, .undo:
            self.init(.notFound, "there is no such node", path: pending.key.text)
        }
    }

    /// The error for a write that the state machine refused.
    init(_ refusal: Refusal, for pending: PendingReply) {
        let key = refusal.key ?? pending.key
        let path = key.text
        // A hidden key, such as that of a service instance, would not tell a client what to remove.
        let visiblePath = key.isRoot || key.bytes[0] == Key.separator ? path : nil
        switch refusal.code {
        case .notFound where pending.isMachineChange: self = .unknownMachine
        case .serviceRule where pending.isMachineChange: self.init(.conflict, "the machine does not have this lease")
        case .notFound where pending.coordinationReply != nil:
            self.init(.notFound, "there is nothing to change or remove at this path", path: pending.key.text)
        case .notFound:
            let isQuota = if case .capacity = pending.kind { true } else { false }
            self.init(
                .notFound, isQuota ? "this prefix has no quota" : "there is no such node", path: isQuota ? nil : path)
        case .parentNotFound:
            self.init(
                .parentNotFound, "the parent of the node does not exist; create it first, or send ?parents",
                path: path)
        case .notEmpty:
            self.init(.notEmpty, "the node has children; delete them first, or send ?recursive", path: path)
        case .revisionMismatch:
            let detail =
                refusal.node == nil
                ? "If-Match was sent, but the node does not exist"
                : "the node is at none of the revisions in If-Match; read it and decide again"
            self.init(failedCondition: .revisionMismatch, detail, refusal, path: path)
        case .alreadyExists:
            self.init(
                failedCondition: .alreadyExists, "If-None-Match: * was sent, but the node already exists", refusal,
                path: path)
        case .limitExceeded where refusal.setting == nil:
            self.init(.limitExceeded, Problem.fixedLimitDetail(refusal.number ?? 0, pending), path: visiblePath)
        case .limitExceeded: self.init(.limitExceeded, Problem.limitDetail(refusal), path: visiblePath)
        case .overloaded:
            self.init(.overloaded, Problem.fullRetryTableDetail, retryAfterMilliseconds: 1000)
        case .idempotencyConflict:
            self.init(
                .idempotencyConflict, "this Idempotency-Key was used for another request; take a new key for this one")
        case .clientExpired:
            self.init(
                .clientExpired, "this client is not known any more; begin again with a new id and seq=1")
        case .conflict:
            self.init(.conflict, Problem.conflictDetail(refusal, pending), path: path)
        case .noSpace, .overQuota: self.init(ofQuota: refusal, for: pending, path: visiblePath)
        case .tooLarge: self.init(.tooLarge, Problem.limitDetail(refusal), path: visiblePath)
        case .invalidRequest: self.init(.invalidRequest, Problem.invalidDetail(refusal), path: path)
        case .superseded:
            self.init(
                .timeout,
                "another copy of this write was applied and its answer is lost; read before you send it again",
                status: 504, retryable: pending.hasIdempotencyToken, outcomeUnknown: true, path: path)
        case .memberChangeUnderWay, .memberKnown, .memberNotFound, .noVoterLeft, .noMemberChange,
            .memberChangeNotCancellable:
            self.init(ofMembers: refusal)
        case .featureLevelTooLow:
            let level = refusal.number.map { " \($0)" } ?? ""
            self.init(
                .conflict,
                "the cluster's feature level\(level) does not support this yet; it rises once every member runs a "
                    + "build that does (GET /v1/cluster shows them)",
                retryable: true, retryAfterMilliseconds: 1000, path: path)
        case .leaseExpired, .leaseNotFound, .lockHeld, .lockNotClaimed, .guarded, .staleToken, .ownerNotSpecified,
            .ownedByNewerLease, .parentIsEphemeral, .serviceRule:
            self.init(ofCoordination: refusal, path: path)
        case .moveRule: self.init(MoveRule(rawValue: refusal.number ?? 0) ?? .arriving, path: path)
        case .readsTooLarge, .tooMuchWork, .messageTooLarge: self.init(ofSize: refusal, path: path)
        case .unauthenticated, .forbidden, .accessRule: self.init(ofAccess: refusal, for: pending)
        case .clocksDisagree, .runInFuture, .runInProgress, .namedRunRule: self.init(ofSchedule: refusal, for: pending)
        case .sessionMoved: self.init(.conflict, "the session has moved to another connection", path: path)
        case .memberInfoOutdated, .otherTerm, .etcdRule:
            self.init(.internal, "the write belongs to an earlier leadership and had no effect", path: path)
        }
        if let share = refusal.share { detail = "\(share.refusalText): \(detail)" }
    }

    /// The refusal is stored under a write's idempotency token, so the same request would only replay it.
    private init(ofQuota refusal: Refusal, for pending: PendingReply, path: String?) {
        let isStored = pending.hasIdempotencyToken && !pending.isLockClaim
        self.init(
            .noSpace,
            Problem.spaceDetail(refusal)
                + (isStored ? "; then send the write with a new Idempotency-Key or seq" : ""),
            retryable: !isStored, path: path)
    }

    /// The error for a transaction or a message that is too large.
    private init(ofSize refusal: Refusal, path: String) {
        let limit = refusal.number ?? 0
        switch refusal.code {
        case .readsTooLarge:
            self.init(
                .limitExceeded, "the reads return too many nodes or bytes (more than \(limit)); read less", path: path)
        case .tooMuchWork: self.init(.limitExceeded, "the transaction would stall other requests; split it", path: path)
        default: self.init(.tooLarge, "the topic retains only \(limit) bytes; raise its retention", path: path)
        }
    }

    /// The error for a membership change that the state machine refused.
    private init(ofMembers refusal: Refusal) {
        let number = refusal.number.map { " (number \($0))" } ?? ""
        switch refusal.code {
        case .memberChangeUnderWay:
            self.init(
                .conflict,
                "another change of membership is under way\(number); wait for it (GET /v1/cluster), or cancel it")
        case .memberKnown:
            self.init(.conflict, MemberChangeRequest.memberExistsDetail)
        case .memberNotFound:
            self.init(
                .notFound, "an id to remove or change does not belong to any member; GET /v1/cluster lists the members")
        case .noVoterLeft:
            self.init(.conflict, "the change would leave no member that votes; add one in the same change")
        case .noMemberChange: self.init(.conflict, "no change of membership is under way")
        default:
            self.init(
                .conflict,
                "the change of membership\(number) can no longer be cancelled: its joint configuration is in the log")
        }
    }

    /// The error for a failed precondition, which includes the node's current state.
    private init(failedCondition code: ErrorCode, _ detail: String, _ refusal: Refusal, path: String) {
        self.init(
            code, detail, path: path, revision: refusal.node?.modifyRevision.rawValue,
            node: refusal.node.map { NodeDocument($0, withValue: true) })
    }

    private static func spaceDetail(_ refusal: Refusal) -> String {
        guard refusal.code == .noSpace else { return "nothing happened: " + refusal.quotaText }
        return
            "the cluster has reached its storage quota\(refusal.setting.map { ", \($0.name)" } ?? ""); 'concord du' shows "
            + "what to delete, and 'concord doctor' how to raise the limit"
    }

    private static func limitDetail(_ refusal: Refusal) -> String {
        let limit = refusal.number.map { " (\($0))" } ?? ""
        guard let setting = refusal.setting else { return "the write exceeds a limit\(limit)" }
        let advice = setting == .nodesChangedMax ? "; delete with ?recursive&batch" : ""
        return "the write exceeds the setting \(setting.name)\(limit)\(advice)"
    }

    /// The state machine records only the number of a limit that is no setting. The request tells which one it is.
    private static func fixedLimitDetail(_ number: UInt64, _ pending: PendingReply) -> String {
        let owned = "a lease owns at most \(number) nodes, locks and service instances"
        switch pending.kind {
        case .coordination(.grantedLease): return "a cluster has at most \(number) leases"
        case .coordination(.lockClaim): return "a lock has at most \(number) waiters, and \(owned)"
        case .coordination(.runStart):
            return number == ScheduleLimits.schedulesMax ? "a cluster has at most \(number) schedules" : owned
        case .coordination(.pathGuard): return "a cluster has at most \(number) guards"
        case .coordination where number == StateLimits.instancesMax:
            return "a cluster has at most \(number) service instances"
        case .capacity: return "a cluster has at most \(number) quotas"
        case .topic: return "a cluster has at most \(number) topics"
        case .access:
            return "a cluster has at most \(AccessLimits.tokensMax) tokens and \(AccessLimits.rolesMax) roles"
        case .memberChange:
            return
                "a cluster has at most \(ModelLimits.membersMax) members and \(StateLimits.formerMembersMax) former ones"
        default:
            return number == StateLimits.ownedPerLeaseMax
                ? "\(owned); use another lease" : "the parent's sequence numbers are used up at \(number)"
        }
    }

    private static func conflictDetail(_ refusal: Refusal, _ pending: PendingReply) -> String {
        switch pending.kind {
        case .increment where refusal.number == nil:
            "the value is not a decimal 64-bit number as this API writes it, or the sum would not be one"
        case .sequential:
            "the next sequential names are already taken, or the client has already marked this seq as done"
        case .increment, .put, .delete, .node, .list, .cluster, .leader, .settings, .snapshot, .echo,
            .changeSettings,
            .memberChange, .access, .coordination, .watch, .transaction, .nodeImport, .topic, .history, .capacity,
            .undo:
            "the client has already marked this seq as done; never reuse a seq"
        }
    }

    private static func invalidDetail(_ refusal: Refusal) -> String {
        guard let setting = refusal.setting else { return "the state does not allow this write at this path" }
        if setting == .leaseTTLMillisecondsMin {
            return "a lease's ttl is from \(setting.name) (by default 1s) to 24h; other values are refused, not clamped"
        }
        return "\(setting.name) must be from \(setting.range.lowerBound) to \(setting.range.upperBound)"
    }
}
