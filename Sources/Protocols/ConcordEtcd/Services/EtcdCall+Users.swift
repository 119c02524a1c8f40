internal import ConcordAPI
internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

// The Auth service, as a view of Concord's tokens and roles. A user's password and salt yield the secret of its token,
// which the client gets only inside a `Login`.

extension EtcdCall {
    private static let administration = EtcdNeed.right(Right(.auth, .admin))

    /// The user or token that the caller proves.
    var token: AccessToken? { gateway.member.access.token(of: principal, asEtcd: true) }

    /// The caller for a request that other protocols make too, in which a user's certificate would count for nothing.
    var sharedPrincipal: Principal {
        guard principal.kind == .certificate, let token, let password = token.password else { return principal }
        return Principal(token: token.id, digest: password.digest)
    }

    // MARK: Passwords

    func authenticate(_ name: [UInt8], password: [UInt8]) {
        subject = TokenText.isName(name) ? name : []
        afterBarrier { [self] state in
            guard state.isAccessEnabled else { return end(.authNotEnabled) }
            // One of Concord's own tokens is its own password, whatever the name.
            if TokenText.principal(of: password[...]).kind == .token { return logIn(with: password, ends: false) }
            guard let salt = state.access.token(named: name)?.password?.salt,
                password.count <= CallLimits.passwordBytesMax
            else { return end(.wrongPassword) }
            let ends = state.featureLevel >= CallLimits.loginsFeatureLevel
            deriveToken(of: name, password: password, salt: salt) { [self] in logIn(with: $0, ends: ends) }
        }
    }

    private func logIn(with token: [UInt8], ends: Bool) {
        let shown = TokenText.principal(of: token[...])
        guard gateway.member.access.token(of: shown) != nil else {
            gateway.sight(shown, proving: nil, on: channel)
            return end(.wrongPassword)
        }
        gateway.attribute(channel, to: shown, asEtcd: true)
        if let reason = channel.origin.excess { return refuse(reason) }
        let text = ends ? Login.text(for: token, at: gateway.wallMilliseconds / 1000) : token
        reply(at: gateway.member.status.revision.rawValue) { $0.add(2, bytes: text) }
    }

    private func deriveToken(
        of name: [UInt8], password: [UInt8], salt: [UInt8], then finish: @escaping ([UInt8]) -> Void
    ) {
        guard !frontEnd.passwords.isFull(for: channel) else { return refuse(.queue) }
        let iterations = salt.prefix(4).reduce(0 as UInt32) { $0 << 8 | UInt32($1) }
        let derive = frontEnd.settings.deriveKey
        frontEnd.passwords.append(self, { _ in { derive(password, salt, iterations) } }) { key in
            finish(
                Array(
                    TokenText.token(id: String(decoding: name, as: UTF8.self), secret: TokenText.secret(of: key)).utf8))
        }
    }

    /// Strangers must not cost the member a derivation.
    private func setPassword(
        _ password: [UInt8], of name: [UInt8], _ change: @escaping (AccessToken.Password) -> EtcdAccessChange
    ) throws(GRPCStatus) {
        guard (1...CallLimits.passwordBytesMax).contains(password.count) else {
            throw GRPCStatus(
                .invalidArgument, "concord: a password has 1 to \(CallLimits.passwordBytesMax) bytes, and is not hashed"
            )
        }
        let count = [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: CallLimits.passwordIterations >> $0) }
        let derive = { [self] (salt: [UInt8], finish: @escaping (AccessToken.Password) -> Void) in
            deriveToken(of: name, password: password, salt: salt) {
                finish(AccessToken.Password(salt: salt, digest: SHA256.digest($0[...])))
            }
        }
        let renew = { [self] in
            let salt = count + gateway.environment.randomBytes(EtcdLimits.saltBytes - count.count)
            derive(salt) { [self] in write(.access(change($0))) }
        }
        authorize(EtcdCall.administration) { [self] state in
            // Provisioning tools set a password again and again. A new salt would end all logins of the user each time.
            guard let old = state.access.token(named: name)?.password, old.salt.starts(with: count) else {
                return renew()
            }
            derive(old.salt) { [self] in if $0 == old { write(.access(change(old))) } else { renew() } }
        }
    }

    // MARK: Changes

    func changeAccess(_ request: ProtoFields) throws(GRPCStatus) {
        subject = TokenText.isName(request.bytes(1)) ? request.bytes(1) : []
        func name(_ number: Int, else missing: EtcdRule) throws(GRPCStatus) -> [UInt8] {
            guard TokenText.isName(request.bytes(number)) else { throw GRPCStatus(missing) }
            return request.bytes(number)
        }
        func newName(else empty: GRPCStatus) throws(GRPCStatus) -> [UInt8] {
            guard subject.isEmpty else { return subject }
            throw request.bytes(1).isEmpty
                ? empty : GRPCStatus(.invalidArgument, "concord: a name is \(TokenText.nameRule)")
        }
        let change: EtcdAccessChange
        switch method {
        case .authEnable: change = .enable
        case .authDisable: change = .disable
        case .userAdd:
            let user = try newName(else: .userEmpty)
            // An empty password would let anybody in, so it counts as none.
            let isEmpty = request.bytes(2).isEmpty && request.bytes(4).isEmpty
            guard try ProtoFields(request.reader(3), as: .userOptions).bool(1) || isEmpty else {
                return try setPassword(request.bytes(2), of: user) { .addUser(user, $0) }
            }
            change = .addUser(user, nil)
        case .userChangePassword:
            let user = try name(1, else: .userNotFound)
            return try setPassword(request.bytes(2), of: user) { .setPassword(user: user, $0) }
        case .userDelete: change = .deleteUser(try name(1, else: .userNotFound))
        case .userGrantRole:
            change = .grantRole(user: try name(1, else: .userNotFound), role: try name(2, else: .roleNotFound))
        case .userRevokeRole:
            change = .revokeRole(user: try name(1, else: .userNotFound), role: try name(2, else: .roleNotGranted))
        case .roleAdd: change = .addRole(try newName(else: .roleEmpty))
        case .roleDelete: change = .deleteRole(try name(1, else: .roleNotFound))
        case .roleGrantPermission:
            guard request.has(2) else { throw .permissionNotGiven }
            let right = try Right(permission: try ProtoFields(request.reader(2), as: .permission))
            change = .grantPermission(role: try name(1, else: .roleNotFound), right)
        default:
            let range = EtcdRange(request.bytes(2), end: request.bytes(3))
            guard range.fitsRight else { throw GRPCStatus(.permissionNotGranted) }
            change = .revokePermission(role: try name(1, else: .roleNotFound), Right(.read, etcd: range))
        }
        write(.access(change))
    }

    // MARK: Reads

    func readAccess(_ request: ProtoFields) {
        let name = request.bytes(1)
        afterBarrier { [self] state in
            let own = token
            let isOwn = method == .userGet && own?.id == name || method == .roleGet && own?.roles.contains(name) == true
            if !isOwn, let denial = denial(of: .right(Right(.auth, .read)), in: state) { return end(denial) }
            var answer = response(at: state.etcdRevision)
            switch method {
            case .authStatus: answer.add(2, state.isAccessEnabled)
            case .userList: for id in state.access.tokenIDs { answer.add(2, bytes: id) }
            case .roleList:
                for role in state.access.roleNames where role != AccessRole.admin { answer.add(2, bytes: role) }
            case .userGet:
                guard let user = state.access.token(named: name) else { return end(GRPCStatus(.userNotFound)) }
                for role in user.roles.sorted(by: { $0.lexicographicallyPrecedes($1) }) { answer.add(2, bytes: role) }
            default:
                guard let role = state.access.role(named: name) else { return end(GRPCStatus(.roleNotFound)) }
                for right in role.etcdRights { answer.add(2, message: right.permission) }
            }
            if admits(answer, else: { [self] _ in readAccess(request) }) { reply(answer) }
        }
    }
}

extension AccessRole {
    fileprivate var etcdRights: [Right] {
        rights.contains(Right(.auth, .admin))
            ? [Right.allOfEtcd] : rights.filter { $0.scope == .etcd }.sorted { $0.path < $1.path }
    }
}

extension Right {
    fileprivate init(permission: ProtoFields) throws(GRPCStatus) {
        let (kind, range) = (permission.signed(1), EtcdRange(permission.bytes(2), end: permission.bytes(3)))
        guard (0...2).contains(kind), !range.key.isEmpty, Key(range.lower) < Key(range.upper) else {
            throw GRPCStatus(.invalidManagement)
        }
        guard range.fitsRight else {
            throw GRPCStatus(
                .invalidArgument, "concord: a permission's keys have at most \(AccessLimits.prefixBytesMax) bytes")
        }
        self.init(kind == 0 ? .read : .write, etcd: range)
        isWriteOnly = kind == 1
    }

    fileprivate var permission: Response {
        var message = Response()
        message.add(1, level == .read ? 0 : isWriteOnly ? 1 : 2)
        message.add(2, bytes: range.key)
        message.add(3, bytes: range.end)
        return message
    }
}

extension EtcdRange {
    fileprivate var fitsRight: Bool { max(key.count, end.count) <= AccessLimits.prefixBytesMax }
}
