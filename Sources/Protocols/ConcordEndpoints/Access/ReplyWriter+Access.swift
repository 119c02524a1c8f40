import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

/// Selects the response format for a request about tokens or roles.
indirect enum AccessReply: Sendable {
    case read
    /// `roles` are those that the request gives a token.
    case change(id: [UInt8], token: String?, status: Int, roles: [[UInt8]])
    /// The request waits for a read barrier before its route's right is checked again.
    case postponed(HTTPRequest)
}

extension ReplyWriter {
    func write(applied reply: AccessReply, _ result: OperationResult, into writer: inout ByteWriter) {
        guard case .change(let id, let token, let status, _) = reply else { return writeMismatch(into: &writer) }
        var document = AccessChangeDocument(
            id: String(decoding: id, as: UTF8.self), token: token, revision: revision.rawValue)
        document.issuedAfterMilliseconds = result.number.map { UInt64(clamping: $0) }
        begin(status, into: &writer)
        write(json: JSONDocument.encode(document), into: &writer)
    }

    func write(_ answer: AccessAnswer, into writer: inout ByteWriter) {
        let clock = localMember.access.clock
        let json: [UInt8]
        switch answer {
        case .barrier: return writeMismatch(into: &writer)
        case .role(nil): return write(Problem(broken: .roleNotFound), into: &writer)
        case .token(nil, _): return write(Problem(broken: .tokenNotFound), into: &writer)
        case .role(let role?): json = JSONDocument.encode(RoleDocument(role))
        case .token(let token?, let users): json = JSONDocument.encode(TokenDocument(token, users, clock: clock))
        case .loginRules(let rules): json = JSONDocument.encode(LoginRuleListDocument(rules))
        case .roles(let roles, let hasMore):
            json = JSONDocument.encode(RoleListDocument(roles: roles.map { RoleDocument($0) }, hasMore: hasMore))
        case .tokens(let tokens, let users, let hasMore):
            let documents = zip(tokens, users).map { TokenDocument($0, $1, clock: clock) }
            json = JSONDocument.encode(TokenListDocument(tokens: documents, hasMore: hasMore))
        case .identity(let kind, let token, let roles, let isEnabled):
            json = JSONDocument.encode(
                IdentityDocument(
                    enabled: isEnabled, kind: kind, token: token.map { TokenDocument($0, clock: clock) },
                    roles: roles.map { RoleDocument($0) }))
        }
        begin(200, into: &writer)
        write(json: json, into: &writer)
    }
}

extension Problem {
    /// All failures to authenticate read the same, so that they do not reveal which ids exist.
    init(_ denial: AccessDenial) {
        switch denial {
        case .unauthenticated:
            self.init(
                .unauthenticated,
                "the token is missing, wrong, expired or revoked; send a valid one as Authorization: Bearer TOKEN")
        case .forbidden(Right(.leases, .admin)):
            self.init(.forbidden, "the lease belongs to someone else, so this needs the right leases:admin")
        case .forbidden(let right):
            self.init(.forbidden, "this needs the right \(right.text), which none of the token's roles grants")
        }
    }

    init(ofAccess refusal: Refusal, for pending: PendingReply) {
        if refusal.code == .unauthenticated {
            self.init(AccessDenial.unauthenticated)
        } else if refusal.code == .forbidden, let permission = refusal.number {
            self.init(lacking: ACL.Permissions(rawValue: UInt32(clamping: permission)))
        } else if refusal.number == AccessRule.roleNotFound.rawValue,
            case .access(.change(_, _, _, let roles)) = pending.kind, !roles.isEmpty
        {
            let names = roles.map { UTF8Text.quoted($0[...]) }.joined(separator: " or ")
            self.init(.notFound, "there is no such role: \(names) in 'roles'; 'concord role list' shows them")
        } else if let rule = refusal.number.flatMap({ AccessRule(rawValue: $0) }) {
            self.init(broken: rule)
        } else {
            self.init(.forbidden, "the token's roles do not allow this write; GET /v1/auth/whoami shows its rights")
        }
    }

    init(lacking permission: ACL.Permissions) {
        let action =
            switch permission {
            case .read: "the node does not let this caller read it"
            case .write: "the node does not let this caller write it"
            case .create: "the parent does not let this caller create children"
            default: "a parent does not let this caller delete children"
            }
        self.init(.forbidden, "the ZooKeeper ACL of \(action); name digest:ID:token in the ACL, or use kv:admin")
    }

    fileprivate init(broken rule: AccessRule) {
        let detail =
            switch rule {
            case .notInitialized: "access control is off; run 'concord token init' on a member's machine first"
            case .alreadyInitialized: "access control is on already; if the admin tokens are lost, use --reset"
            case .tokenNotFound: "there is no such token; it may have expired or been revoked"
            case .roleNotFound: "there is no such role; 'concord role list' shows them"
            case .tokenExists: "a token with this id exists; rotate it, revoke it, or choose another id"
            case .certificateTaken: "another token is bound to this certificate name"
            case .roleInUse: "a token or a login rule still has this role; change or remove that first"
            case .adminRoleIsFixed: "the role admin is built in, and cannot be changed or deleted"
            case .anonymousAdministrator: "the role anonymous cannot have rights on auth"
            case .lastAdministrator: "this is the last token with the role admin and no expiry; create another first"
            case .certificateHasNoSecret: "this token is bound to a certificate, so it has no secret to rotate"
            case .loginRuleNotFound: "there is no such login rule; 'concord login-rule list' shows them"
            case .tokenOfLogin: "a token with this id belongs to a login rule; change or delete that rule instead"
            case .loginPrefixTaken: "a token's id begins with login:, this name and a colon; choose another name"
            }
        self.init([.tokenNotFound, .roleNotFound, .loginRuleNotFound].contains(rule) ? .notFound : .conflict, detail)
    }
}
