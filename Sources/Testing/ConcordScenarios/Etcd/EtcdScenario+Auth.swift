import ConcordSimulator
import ConcordAPI
import ConcordBytes
import ConcordModel

// The Auth service.

extension EtcdScenario {
    private static let permissionKinds = ["READ", "WRITE", "READWRITE"]

    func drawCaller() -> EtcdUsers.Caller {
        let valid = facts.tokens.filter { users.name(of: $0) != nil }
        switch random.below(users.isEnabled ? 20 : 100) {
        case ..<9: return valid.isEmpty ? .local : random.draw(from: valid)
        case ..<13: return .local
        case ..<17: return .certificate(drawUser())
        case ..<19: return random.draw(from: facts.tokens + [.token("stale", user: "", secret: -1)])
        default: return .anonymous
        }
    }

    private func drawUser() -> String {
        chance(94) ? random.draw(from: ["root", "u", "u", "v", "boss"]) : drawOddName()
    }

    private func drawRole() -> String {
        chance(94)
            ? random.draw(from: ["root", "r", "r", "r", "s", "s", "admin"]) : chance(50) ? "anonymous" : drawOddName()
    }

    private func drawOddName() -> String { random.draw(from: ["", "a b"]) }
    private func isName(_ text: String) -> Bool { !text.isEmpty && !text.contains(" ") }
    private func subject(_ name: String) -> [UInt8] { isName(name) ? Array(name.utf8) : [] }

    private func drawPassword() -> String {
        chance(90) ? random.draw(from: ["p", "q"]) : String(repeating: "x", count: random.draw(from: [0, 1024, 1025]))
    }

    func setUpUsers() throws {
        caller = .local
        if chance(25) { try initializeNatively() }
        for name in ["root", "u", "v"] { try addUser(name, password: name == "v" ? "" : "p") }
        for role in ["r", "s"] {
            try addRole(role)
            for _ in 0..<3 { try grantPermission(to: role, on: requests.range()) }
        }
        for (role, name) in [("root", "root"), ("r", "u"), ("s", "u"), ("s", "v")] { try grant(role, to: name) }
        try switchAccess(on: true)
        for name in ["root", "u"] { try authenticate(name, password: "p") }
    }

    func useAuth() throws {
        if chance(50) { caller = .local }
        switch random.below(40) {
        case ..<4: try addUser(drawUser(), password: drawPassword())
        case ..<5: try deleteUser(drawUser())
        case ..<7: try changePassword(of: drawUser(), to: drawPassword())
        case ..<11: try grant(drawRole(), to: drawUser())
        case ..<14: try revoke(drawRole(), from: drawUser())
        case ..<16: try addRole(drawRole())
        case ..<17: try deleteRole(drawRole())
        case ..<22: try grantPermission(to: drawRole(), on: drawPermissionRange())
        case ..<24: try revokePermission(from: drawRole())
        case ..<26: try switchAccess(on: chance(70))
        case ..<31: try authenticate(drawUser(), password: chance(85) ? drawPassword() : nil)
        default: try readAccess()
        }
    }

    /// As `concord token init` does.
    private func initializeNatively() throws {
        let text = TokenText.token(id: "boss", secret: String(repeating: "a", count: 64))
        try administer(
            .access(.initialize(id: Array("boss".utf8), digest: SHA256.digest(ArraySlice(text.utf8)), .closed)))
        facts.lastSecret += 1
        users.users = ["boss": EtcdUsers.User(secret: facts.lastSecret, roles: ["admin"])]
        users.roles = ["admin": []]
        users.revokedCertificates = []
        facts.tokens.append(.token(text, user: "boss", secret: facts.lastSecret))
    }

    // MARK: Changes

    /// - Parameter refusal: what the member says without asking the log.
    private func change(
        _ route: EtcdRoute, _ request: WireMessage, of name: String = "", refusal: EtcdStatus? = nil,
        hasPassword: Bool = false, details: [String] = [], _ body: () throws -> Void
    ) throws {
        try dropWaiters()
        try call(route, request, subject: subject(name)) { exchange in
            if let refusal { throw refusal }
            // Strangers do not get as far as the derivation of a key.
            if hasPassword { try users.requireRoot(caller) }
            try logged(exchange, details: details) {
                try users.requireRoot(caller)
                try body()
            }
            return header()
        }
    }

    private func named(_ name: String, as field: String = "name") -> WireMessage {
        WireMessage().with(1, field, text: name)
    }

    private func refusal(ofPassword password: String) -> EtcdStatus? {
        (1...1024).contains(password.count) ? nil : EtcdStatus(own: 3)
    }

    private func setPassword(of name: String, to password: String) {
        guard users.users[name]?.password != password else { return }
        facts.lastSecret += 1
        users.users[name]?.password = password
        users.users[name]?.secret = facts.lastSecret
    }

    func addUser(_ name: String, password: String) throws {
        let (hasNone, isHashed) = (chance(8), password.isEmpty && name != "v" && chance(50))
        let hasPassword = !hasNone && (isHashed || !password.isEmpty)
        let request = named(name).with(2, "password", text: password)
            .with(3, "options", hasNone || chance(30) ? [WireMessage().with(1, "no_password", hasNone)] : [])
            .with(4, "hashedPassword", text: isHashed ? "hash" : "")
        let refusal =
            name.isEmpty
            ? .noUser : !isName(name) ? EtcdStatus(own: 3) : hasPassword ? refusal(ofPassword: password) : nil
        try change(.auth("UserAdd", "user/add"), request, of: name, refusal: refusal, hasPassword: hasPassword) {
            guard users.users[name] == nil else { throw EtcdStatus(9, etcd: "user name already exists") }
            users.users[name] = EtcdUsers.User()
            if hasPassword { setPassword(of: name, to: password) }
        }
    }

    private func deleteUser(_ name: String) throws {
        let refusal = isName(name) ? nil : EtcdUsers.userNotFound
        try change(.auth("UserDelete", "user/delete"), named(name), of: name, refusal: refusal) {
            try users.deleteUser(name)
        }
    }

    private func changePassword(of name: String, to password: String) throws {
        try change(
            .auth("UserChangePassword", "user/changepw"), named(name).with(2, "password", text: password), of: name,
            refusal: isName(name) ? refusal(ofPassword: password) : EtcdUsers.userNotFound, hasPassword: true
        ) {
            _ = try users.user(name)
            setPassword(of: name, to: password)
        }
    }

    func grant(_ role: String, to name: String) throws {
        try change(
            .auth("UserGrantRole", "user/grant"), named(name, as: "user").with(2, "role", text: role), of: name,
            refusal: !isName(name) ? EtcdUsers.userNotFound : isName(role) ? nil : EtcdUsers.roleNotFound,
            details: ["role " + role]
        ) { try users.grant(role, to: name) }
    }

    private func revoke(_ role: String, from name: String) throws {
        let role = chance(50) ? random.draw(from: (users.users[name]?.roles ?? []) + [role]) : role
        try change(
            .auth("UserRevokeRole", "user/revoke"), named(name).with(2, "role", text: role), of: name,
            refusal: !isName(name) ? EtcdUsers.userNotFound : isName(role) ? nil : EtcdUsers.roleNotGranted,
            details: ["role " + role]
        ) { try users.revoke(role, from: name) }
    }

    func addRole(_ role: String) throws {
        let refusal = role.isEmpty ? EtcdStatus(3, etcd: "role name is empty") : isName(role) ? nil : EtcdStatus(own: 3)
        try change(.auth("RoleAdd", "role/add"), named(role), of: role, refusal: refusal) { try users.addRole(role) }
    }

    func deleteRole(_ role: String) throws {
        let refusal = isName(role) ? nil : EtcdUsers.roleNotFound
        try change(.auth("RoleDelete", "role/delete"), named(role, as: "role"), of: role, refusal: refusal) {
            try users.deleteRole(role)
        }
    }

    private func drawPermissionRange() -> EtcdRange {
        chance(90) ? requests.range() : EtcdRange(value(bytes: random.draw(from: [0, 512, 513])))
    }

    func grantPermission(to role: String, on range: EtcdRange, kind: Int? = nil) throws {
        let (kind, isGiven) = (kind ?? random.draw(from: [0, 0, 1, 1, 2, 2, 2, 2, 2, 3]), kind != nil || chance(96))
        var refusal = isName(role) ? nil : EtcdUsers.roleNotFound
        if range.key.count > 512 { refusal = EtcdStatus(own: 3) }
        if kind == 3 || range.key.isEmpty || range.isEmpty { refusal = EtcdUsers.invalidManagement }
        if !isGiven { refusal = EtcdStatus(3, etcd: "permission not given") }
        let permission = EtcdUsers.Permission(kind: kind, range: range)
        try change(
            .auth("RoleGrantPermission", "role/grant"),
            named(role).with(2, "perm", isGiven ? [message(permission)] : []),
            of: role, refusal: refusal, details: [Right(kind == 0 ? .read : .write, etcd: range).text]
        ) { try users.grant(permission, to: role) }
    }

    private func message(_ permission: EtcdUsers.Permission) -> WireMessage {
        WireMessage().with(1, "permType", permission.kind, of: EtcdScenario.permissionKinds)
            .with(2, "key", permission.range.key).with(3, "range_end", permission.range.end)
    }

    private func revokePermission(from role: String) throws {
        let range = random.draw(from: (users.roles[role] ?? []).map(\.range) + [drawPermissionRange()])
        try change(
            .auth("RoleRevokePermission", "role/revoke"),
            named(role, as: "role").with(2, "key", range.key).with(3, "range_end", range.end), of: role,
            refusal: range.key.count > 512
                ? EtcdUsers.permissionNotGranted : isName(role) ? nil : EtcdUsers.roleNotFound
        ) { try users.revoke(range, from: role) }
    }

    private func switchAccess(on isOn: Bool) throws {
        try change(isOn ? .auth("AuthEnable", "enable") : .auth("AuthDisable", "disable"), WireMessage()) {
            if isOn { try users.enable() } else { try users.disable() }
        }
    }

    // MARK: Reads

    /// - Parameter password: `nil` to show a token instead.
    private func authenticate(_ name: String, password: String?) throws {
        var (text, shown) = (password ?? "p", EtcdUsers.Caller?.none)
        if password == nil, !facts.tokens.isEmpty { shown = random.draw(from: facts.tokens) }
        if case .token(let token, _, _) = shown { text = token }
        let request = named(name).with(2, "password", text: text)
        try call(.auth("Authenticate", "authenticate"), request, subject: subject(name)) { exchange in
            guard users.isEnabled else { throw EtcdStatus(9, etcd: "authentication is not enabled") }
            if let shown {
                // A login ends with its time, and is no password.
                guard users.name(of: shown) != nil, !text.contains(".") else { throw EtcdStatus.wrongPassword }
                return header().with(2, "token", text: text)
            }
            guard let user = users.users[name], user.password == text, !text.isEmpty else {
                throw EtcdStatus.wrongPassword
            }
            let response = exchange.next
            let token =
                exchange.link.speaksJSON
                ? response.text("token") : String(decoding: response.bytes(2, ""), as: UTF8.self)
            facts.tokens.append(.token(token, user: name, secret: user.secret))
            return header().with(2, "token", text: token.isEmpty ? "a token" : token)
        }
    }

    /// A user may look at itself and at its roles.
    private func readAccess() throws {
        if chance(60) { caller = drawCaller() }
        let own = users.isEnabled ? users.name(of: caller) : nil
        func list(_ field: String, _ names: some Sequence<String>) -> WireMessage {
            names.sorted().reduce(header()) { $0.with(2, field, text: $1) }
        }
        func read(
            _ route: EtcdRoute, _ request: WireMessage = WireMessage(), isOwn: Bool = false,
            _ body: () throws -> WireMessage
        ) throws {
            try call(route, request) { _ in
                if !isOwn { try users.requireRoot(caller) }
                return try body()
            }
        }
        let (name, role) = (drawUser(), drawRole())
        switch random.below(9) {
        case 0: try read(.auth("AuthStatus", "status")) { header().with(2, "enabled", users.isEnabled) }
        case 1: try read(.auth("UserList", "user/list")) { list("users[]", users.users.keys) }
        case 2: try read(.auth("RoleList", "role/list")) { list("roles[]", users.roles.keys.filter { $0 != "admin" }) }
        case ..<6:
            try read(.auth("UserGet", "user/get"), named(name), isOwn: own == name) {
                list("roles[]", try users.user(name).roles)
            }
        default:
            let isOwn = own.flatMap { users.users[$0] }?.roles.contains(role) == true
            try read(.auth("RoleGet", "role/get"), named(role, as: "role"), isOwn: isOwn) {
                guard users.roles[role] != nil else { throw EtcdUsers.roleNotFound }
                let sorted = users.permissions(of: role).sorted { $0.range.key.lexicographicallyPrecedes($1.range.key) }
                return header().with(2, "perm[]", sorted.map(message))
            }
        }
    }
}
