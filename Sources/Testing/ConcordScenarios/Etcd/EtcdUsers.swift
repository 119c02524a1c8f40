import ConcordSimulator
import ConcordModel

/// etcd's users, roles and permissions, by the rules of docs/reference/etcd.md.
struct EtcdUsers {
    enum Caller: Equatable {
        case anonymous
        /// A client of the admin socket.
        case local
        case certificate(String)
        /// A token, and the secret from which it was made.
        case token(String, user: String, secret: Int)
    }

    struct User {
        var password = ""
        /// A number that no other password or token has had; 0 for a user without either.
        var secret = 0
        var roles: [String] = []

        var takesCertificate: Bool { secret == 0 || !password.isEmpty }
    }

    struct Permission {
        /// 0 to read, 1 to write, and 2 for both.
        let kind: Int
        let range: EtcdRange
    }

    static let everything = EtcdRange([], end: [0])
    static let userNotFound = EtcdStatus(9, etcd: "user name not found")
    static let roleNotFound = EtcdStatus(9, etcd: "role name not found")
    static let roleNotGranted = EtcdStatus(9, etcd: "role is not granted to the user")
    static let permissionNotGranted = EtcdStatus(9, etcd: "permission is not granted to the role")
    static let invalidManagement = EtcdStatus(3, etcd: "invalid auth management")

    var users: [String: User] = [:]
    var roles: [String: [Permission]] = [:]
    /// The names whose certificates, which are all old, a deletion has shut out.
    var revokedCertificates: Set<String> = []

    /// Concord's role `admin` exists while access control is on.
    var isEnabled: Bool { roles["admin"] != nil }

    // MARK: Rights

    func name(of caller: Caller) -> String? {
        switch caller {
        case .anonymous, .local: nil
        case .certificate(let name):
            users[name]?.takesCertificate == true && !revokedCertificates.contains(name) ? name : nil
        case .token(_, let name, let secret): users[name]?.secret == secret ? name : nil
        }
    }

    func permissions(of role: String) -> [Permission] {
        ["root", "admin"].contains(role) ? [Permission(kind: 2, range: EtcdUsers.everything)] : roles[role] ?? []
    }

    private func require(_ caller: Caller, _ isAllowed: (_ roles: [String]) -> Bool) throws {
        guard isEnabled, caller != .local else { return }
        let user = name(of: caller).flatMap { users[$0] }
        if let user, isAllowed(user.roles) { return }
        if case .token = caller, user == nil { throw EtcdStatus.invalidToken }
        throw caller == .anonymous ? EtcdStatus.noUser : EtcdStatus.denied
    }

    func requireRoot(_ caller: Caller) throws { try require(caller) { $0.contains("root") || $0.contains("admin") } }

    /// Even without ranges, the caller needs some permission.
    func require(_ caller: Caller, reads: [EtcdRange] = [], writes: [EtcdRange] = []) throws {
        try require(caller) { roles in
            let held = roles.flatMap(permissions)
            return !held.isEmpty && reads.allSatisfy { $0.isCovered(by: held.filter { $0.kind != 1 }.map(\.range)) }
                && writes.allSatisfy { $0.isCovered(by: held.filter { $0.kind != 0 }.map(\.range)) }
        }
    }

    /// Both branches count.
    func require(_ caller: Caller, for transaction: EtcdTransaction) throws {
        var (reads, writes) = ([EtcdRange](), [EtcdRange]())
        transaction.forEachComparison { reads.append($0.range) }
        transaction.forEachStep { step in
            switch step {
            case .read(let read): reads.append(read.range)
            case .put(let put):
                writes.append(EtcdRange(put.key))
                if put.returnsPrevious { reads.append(EtcdRange(put.key)) }
            case .delete(let range, let returnsPrevious):
                writes.append(range)
                if returnsPrevious { reads.append(range) }
            case .nested: break
            }
        }
        try require(caller, reads: reads, writes: writes)
    }

    // MARK: Changes

    mutating func enable() throws {
        guard !isEnabled else { return }
        guard let root = users["root"] else { throw EtcdStatus(9, etcd: "root user does not exist") }
        guard root.roles.contains("root") else { throw EtcdStatus(9, etcd: "root user does not have root role") }
        roles["admin"] = []
    }

    mutating func disable() throws {
        guard !users.values.contains(where: { $0.roles.contains("admin") }) else { throw EtcdStatus(own: 9) }
        roles["admin"] = nil
    }

    func user(_ name: String) throws -> User {
        guard let user = users[name] else { throw EtcdUsers.userNotFound }
        return user
    }

    mutating func deleteUser(_ name: String) throws {
        try requireDispensable(name)
        if isEnabled, try user(name).takesCertificate { revokedCertificates.insert(name) }
        users[name] = nil
    }

    mutating func grant(_ role: String, to name: String) throws {
        guard try !user(name).roles.contains(role) else { return }
        guard try user(name).roles.count < 16 else { throw EtcdStatus(own: 8) }
        if role == "root" { roles[role] = roles[role] ?? [] }
        guard roles[role] != nil else { throw EtcdUsers.roleNotFound }
        users[name]?.roles.append(role)
    }

    mutating func revoke(_ role: String, from name: String) throws {
        guard try user(name).roles.contains(role) else { throw EtcdUsers.roleNotGranted }
        if ["root", "admin"].contains(role) { try requireDispensable(name) }
        users[name]?.roles.removeAll { $0 == role }
    }

    /// Neither `root` nor the last administrator with a secret may be locked out.
    private func requireDispensable(_ name: String) throws {
        _ = try user(name)
        let administrators = users.filter { $0.value.secret != 0 && $0.value.roles.contains("admin") }
        if isEnabled, name == "root" || Array(administrators.keys) == [name] { throw EtcdUsers.invalidManagement }
    }

    mutating func addRole(_ name: String) throws {
        guard roles[name] == nil else { throw EtcdStatus(9, etcd: "role name already exists") }
        guard name != "admin", name != "anonymous" else { throw EtcdUsers.invalidManagement }
        roles[name] = []
    }

    mutating func deleteRole(_ name: String) throws {
        if isEnabled, name == "root" { throw EtcdUsers.invalidManagement }
        _ = try changeableRole(name)
        roles[name] = nil
        for user in users.keys { users[user]?.roles.removeAll { $0 == name } }
    }

    mutating func grant(_ permission: Permission, to role: String) throws {
        let others = try changeableRole(role).filter { $0.range != permission.range }
        guard others.count < 64 else { throw EtcdStatus(own: 8) }
        roles[role] = others + [permission]
    }

    mutating func revoke(_ range: EtcdRange, from role: String) throws {
        guard try changeableRole(role).contains(where: { $0.range == range }) else {
            throw EtcdUsers.permissionNotGranted
        }
        roles[role]?.removeAll { $0.range == range }
    }

    private func changeableRole(_ name: String) throws -> [Permission] {
        guard let role = roles[name] else { throw EtcdUsers.roleNotFound }
        guard name != "admin" else { throw EtcdUsers.invalidManagement }
        return role
    }
}

extension EtcdRange {
    var isEmpty: Bool { !holds(key) }

    /// A gap could begin only at this range's first key, or where one of the others ends.
    fileprivate func isCovered(by others: [EtcdRange]) -> Bool {
        let starts = [key] + others.map { $0.end.isEmpty ? $0.key + [0] : $0.end }.filter(holds)
        return starts.allSatisfy { start in others.contains { $0.holds(start) } }
    }
}
