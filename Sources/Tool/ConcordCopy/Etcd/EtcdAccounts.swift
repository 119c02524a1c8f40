package import ConcordEtcd
internal import ConcordHTTP2
internal import ConcordModel

/// The users and roles of an etcd, or those of a Concord cluster that have rights on etcd's keys. No password can be read.
package struct EtcdAccounts: Equatable {
    package var roles: [String: Set<RemotePermission>] = [:]
    package var users: [String: Set<String>] = [:]

    /// Takes the place of `root`, which in Concord has the rights on all other data too.
    package var rootStandIn: String {
        sequence(first: "etcd-root") { $0 + "-all" }.first { roles[$0].map { $0 == [.all] } ?? true } ?? ""
    }

    package init() {}

    /// - Returns: `nil` if the caller may not read them.
    package init?(at remote: any RemoteEtcd) throws(CopyFailure) {
        func text(_ name: [UInt8]) -> String { String(decoding: name, as: UTF8.self) }
        let lists = try remote.send([.access(.roles), .access(.users)]).compactMap { try? $0.get().names }
        guard lists.count == 2 else { return nil }
        for (name, result) in zip(lists[0], try remote.send(lists[0].map { .access(.role($0)) })) {
            if case .success(let reply) = result { roles[text(name)] = Set(reply.permissions) }
        }
        for (name, result) in zip(lists[1], try remote.send(lists[1].map { .access(.user($0)) })) {
            if case .success(let reply) = result { users[text(name)] = Set(reply.names.map(text)) }
        }
    }

    /// Replaces the role `root`, and cuts every permission down to the keys that move, since the target may have others.
    /// - Parameter dropsIdle: whether to leave out the roles and users that then have no permission.
    package func narrowed(to scope: KeyScope, dropsIdle: Bool) -> EtcdAccounts {
        var accounts = self
        accounts.roles["root"] = nil
        // Concord's own role `admin` is not listed.
        let special = Set(["root"] + (roles["admin"] == nil ? ["admin"] : []))
        for (user, granted) in users where !granted.isDisjoint(with: special) {
            accounts.users[user] = granted.subtracting(special).union([rootStandIn])
            accounts.roles[rootStandIn] = [.all]
        }
        if !scope.isWhole { accounts.roles = accounts.roles.mapValues { Set($0.flatMap(scope.parts)) } }
        guard dropsIdle else { return accounts }
        accounts.roles = accounts.roles.filter { !$1.isEmpty }
        accounts.users = accounts.users.mapValues { $0.intersection(accounts.roles.keys) }.filter { !$1.isEmpty }
        return accounts
    }
}

extension EtcdAccounts {
    /// Returns those of some users that have a permission here which they lack in other accounts.
    package func users(among names: [String], exceeding others: EtcdAccounts) -> [String] {
        names.filter {
            !others.permissions(of: $0).contains(.all) && !permissions(of: $0).isSubset(of: others.permissions(of: $0))
        }
    }

    private func permissions(of user: String) -> Set<RemotePermission> {
        Set((users[user] ?? []).flatMap { roles[$0] ?? [] })
    }

    /// Leaves out what a target had been given, and has lost since.
    fileprivate func without(lossesFrom given: EtcdAccounts, to held: EtcdAccounts) -> EtcdAccounts {
        func kept<Part>(_ table: KeyPath<EtcdAccounts, [String: Set<Part>]>) -> [String: Set<Part>] {
            var kept = self[keyPath: table]
            for (name, parts) in given[keyPath: table] {
                kept[name] = held[keyPath: table][name].flatMap { kept[name]?.subtracting(parts.subtracting($0)) }
            }
            return kept
        }
        var accounts = self
        (accounts.roles, accounts.users) = (kept(\.roles), kept(\.users))
        return accounts
    }
}

extension KeyScope {
    fileprivate func parts(of permission: RemotePermission) -> [RemotePermission] {
        let range = EtcdRange(permission.key, end: permission.end)
        guard !range.isSingle else { return contains(Key(range.lower)) ? [permission] : [] }
        return spans.map { Span(lower: max($0.lower, Key(range.lower)), upper: min($0.upper, Key(range.upper))) }
            .filter { $0.lower < $0.upper }.map {
                RemotePermission(kind: permission.kind, key: $0.range.key, end: $0.range.end)
            }
    }
}

/// Makes a target's users and roles equal to a source's. It changes only those that it has made, and returns
/// nothing to them that somebody has taken away in the target.
package struct AccountCopy {
    package private(set) var users: Set<String>
    package private(set) var roles: Set<String>
    private let target: any RemoteEtcd
    private let password: () -> [UInt8]?
    /// What this run has copied last.
    private var given: EtcdAccounts?
    /// The users that an earlier run has made.
    private let inherited: [String]
    /// Those that cannot be copied, each with its reason.
    package private(set) var misfits: [String] = []

    /// - Parameter password: returns that of a new user.
    package init(to target: any RemoteEtcd, note: MoveNote?, password: @escaping () -> [UInt8]?) {
        self.target = target
        self.password = password
        inherited = note?.users ?? []
        users = Set(inherited)
        roles = Set(note?.roles ?? [])
    }

    /// - Parameter save: is told of new names before they are made.
    /// - Returns: false if the target does not let the caller manage its users.
    package mutating func copy(_ source: EtcdAccounts, save: (AccountCopy) throws(CopyFailure) -> Void)
        throws(CopyFailure) -> Bool
    {
        guard let held = try EtcdAccounts(at: target) else { return false }
        let wanted = given.map { source.without(lossesFrom: $0, to: held) } ?? source
        misfits = (given == nil ? wanted.users(among: inherited, exceeding: held) : []).map {
            "the user '\($0)' gets the source's rights, which it lacked in \(target.name); take them away again if that was meant"
        }
        roles.formUnion(wanted.roles.keys.filter { held.roles[$0] == nil })
        users.formUnion(wanted.users.keys.filter { held.users[$0] == nil })
        try save(self)
        for name in users.sorted() where wanted.users[name] == nil && held.users[name] != nil {
            try change(.deleteUser(Array(name.utf8)), of: "user", name)
        }
        var usable: Set<String> = []
        for (name, permissions) in wanted.roles.sorted(by: { $0.key < $1.key })
        where try copyRole(name, permissions, over: held.roles[name]) {
            usable.insert(name)
        }
        for (name, granted) in wanted.users.sorted(by: { $0.key < $1.key }) {
            try copyUser(name, granted.intersection(usable), over: held.users[name])
        }
        for name in roles.sorted() where wanted.roles[name] == nil && held.roles[name] != nil {
            try change(.deleteRole(Array(name.utf8)), of: "role", name)
        }
        given = source
        return true
    }

    /// - Returns: whether the target's role of this name allows no more than the source's.
    private mutating func copyRole(_ name: String, _ wanted: Set<RemotePermission>, over held: Set<RemotePermission>?)
        throws(CopyFailure) -> Bool
    {
        let bytes = Array(name.utf8)
        guard roles.contains(name) else {
            misfits.append("the role '\(name)' exists in \(target.name) already, and is given to none of these users")
            return false
        }
        if held == nil, try !change(.addRole(bytes), of: "role", name) { return false }
        for permission in (held ?? []).subtracting(wanted) {
            try change(.revoke(permission, role: bytes), of: "role", name)
        }
        for permission in wanted.subtracting(held ?? []) {
            try change(.grant(permission, role: bytes), of: "role", name)
        }
        return true
    }

    private mutating func copyUser(_ name: String, _ wanted: Set<String>, over held: Set<String>?) throws(CopyFailure) {
        let bytes = Array(name.utf8)
        guard users.contains(name) else {
            if name != "root" {
                misfits.append("the user '\(name)' exists in \(target.name) already, and is left as it is")
            }
            return
        }
        if held == nil, try !change(.addUser(bytes, password: password()), of: "user", name) { return }
        // The operator may have given it other roles meanwhile.
        for role in (held ?? []).intersection(roles).subtracting(wanted).sorted() {
            try change(.revokeRole(Array(role.utf8), user: bytes), of: "user", name)
        }
        for role in wanted.subtracting(held ?? []).sorted() {
            try change(.grantRole(Array(role.utf8), user: bytes), of: "user", name)
        }
    }

    @discardableResult private mutating func change(_ call: RemoteAccess, of kind: String, _ name: String)
        throws(CopyFailure) -> Bool
    {
        guard case .failure(let status) = try target.result(of: .access(call)) else { return true }
        let misfit = "\(target.name) refuses the \(kind) '\(name)', or a part of it: \(status.message)"
        if misfits.last != misfit { misfits.append(misfit) }
        return false
    }
}
