import ConcordAPI
import ConcordBytes
package import ConcordHTTP
package import ConcordModel
package import ConcordReplica

/// What the server knows about a request besides its bytes.
package struct Caller: Sendable {
    package var principal: Principal
    /// Whether the member has completed a read barrier since the request arrived.
    package var isAfterBarrier = false
    /// The secret of a token or a machine that the request may create; see `RouteKind.secret`.
    package var randomBytes: [UInt8] = []

    package static var anonymous: Caller { Caller(.anonymous) }

    package init(_ principal: Principal) {
        self.principal = principal
    }
}

extension Endpoints {
    /// Enforces the part of a route's right that the state machine does not.
    /// - Returns: `nil` if the handler may run. Otherwise a denial, or a read barrier after which the request must be
    ///   decided again.
    func admit(
        _ request: HTTPRequest, _ parameters: QueryParameters, to right: RouteRight, _ caller: Caller,
        _ localMember: LocalMember
    ) throws(Problem) -> EndpointDecision? {
        var isLocked = settings.requiresTokens && !localMember.access.isEnabled
        var denial: AccessDenial?
        switch right {
        case .open: return nil
        // A leadership transfer does not pass through the log, where a member's stale view would be corrected.
        case .inState(.cluster, .write) where localMember.access.isCatchingUp && !caller.isAfterBarrier:
            return barrier(before: request, parameters)
        // A stranger must not hold one of the few backup slots while the replica decides.
        case .inState(.backups, let level):
            let isFromLog = parameters.consistency == .local && localMember.status.leaderText == nil
            // After a restart without a leader, only replaying the log reveals the tokens since the last snapshot.
            if isFromLog, localMember.access.isCatchingUp, [.token, .certificate].contains(caller.principal.kind) {
                break
            }
            denial = localMember.access.denial(of: Right(.backups, level), to: caller.principal)
            if denial != nil, !isFromLog, !caller.isAfterBarrier { return barrier(before: request, parameters) }
        case .inState: break
        case .onMember(let scope, let level):
            let access = localMember.access.ofWholeLog
            if access.isEnabled { isLocked = false }
            denial = access.denial(of: Right(scope, level), to: caller.principal)
        case .adminSocket:
            guard caller.principal.kind == .local else {
                throw Problem(.forbidden, "this works only on a member's admin socket; run 'concord token init' there")
            }
        }
        guard isLocked || denial != nil, caller.principal.kind != .local else { return nil }
        // Status and metrics matter most when there is no leader, so they do not wait for one.
        if !caller.isAfterBarrier, denial == nil || localMember.status.leaderText != nil {
            return barrier(before: request, parameters)
        }
        if let denial {
            var reply = ImmediateReply(Problem(denial), to: request)
            reply.denial = denial
            return .respond(reply)
        }
        throw Problem(
            .unauthenticated,
            "this member needs a token, and the cluster has none yet; run 'concord token init' on a member's machine")
    }

    func barrier(before request: HTTPRequest, _ parameters: QueryParameters) -> EndpointDecision {
        .submit(
            .read(.access(.barrier), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.access(.postponed(request)), .root, request))
    }
}

extension PendingReply {
    /// The request to decide again, with `Caller.isAfterBarrier`, if the replica answers without a failure.
    package var postponedRequest: HTTPRequest? {
        if case .access(.postponed(let request)) = kind { request } else { nil }
    }

    package func auditResult(of reply: ReplicaReply) -> AuditResult { AuditResult(reply, for: self) }
}
