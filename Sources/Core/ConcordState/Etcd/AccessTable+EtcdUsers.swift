import ConcordModel

// etcd's Auth service changes the one table of tokens and roles. Unlike Concord's own API, it may do so before access
// control is on.

extension AccessTable {
    mutating func perform(_ change: EtcdAccessChange, revokedAt: UInt64?) throws(RefusalError) {
        let root = EtcdAccessChange.root
        switch change {
        case .enable:
            guard !isEnabled else { return }
            guard let user = tokens.record(root)?.token else { throw RefusalError(.rootUserMissing) }
            guard user.roles.contains(root) else { throw RefusalError(.rootRoleMissing) }
            set(AccessRole(name: AccessRole.admin, rights: Right.all))
        case .disable:
            guard tokens.first(1, where: { $0.token.roles.contains(AccessRole.admin) }).isEmpty,
                !allLoginRules.contains(where: { $0.roles.contains(AccessRole.admin) })
            else {
                throw RefusalError(.hasNativeAdministrator)
            }
            removeRole(AccessRole.admin)
        case .addUser(let name, let password):
            guard tokens.find(name) == nil, password != nil || certificates[name] == nil else {
                throw RefusalError(.userExists)
            }
            guard tokens.count < AccessLimits.tokensMax else { throw RefusalError(.accessLimit) }
            var user = AccessToken(id: name, proof: .certificate(name))
            user.password = password
            set(user)
        case .deleteUser(let name):
            try checkMayDemote(try user(name))
            revokeToken(name, at: revokedAt)
        case .setPassword(let name, let password):
            var user = try user(name)
            user.password = password
            set(user)
        case .grantRole(let name, let role): try grant(role, to: name)
        case .revokeRole(let name, let role):
            var user = try user(name)
            guard user.roles.contains(role) else { throw RefusalError(.roleNotGranted) }
            if role == root || role == AccessRole.admin { try checkMayDemote(user) }
            user.roles.removeAll { $0 == role }
            set(user)
        case .addRole(let name):
            guard roles.find(name) == nil else { throw RefusalError(.roleExists) }
            try add(role: name)
        case .deleteRole(let name):
            guard name != root || !isEnabled else { throw RefusalError(.invalidManagement) }
            _ = try changeableRole(name)
            for var user in tokens.first(.max, where: { $0.token.roles.contains(name) }).map(\.token) {
                user.roles.removeAll { $0 == name }
                set(user)
            }
            for var rule in allLoginRules where rule.roles.contains(name) {
                rule.roles.removeAll { $0 == name }
                set(rule)
            }
            removeRole(name)
        case .grantPermission(let name, let right):
            var role = try changeableRole(name)
            role.rights.removeAll { $0.scope == .etcd && $0.range == right.range }
            guard right.scope == .etcd else { throw RefusalError(.invalidManagement) }
            guard role.rights.count < AccessLimits.rightsPerRoleMax else { throw RefusalError(.accessLimit) }
            role.rights.append(right)
            set(role)
        case .revokePermission(let name, let right):
            var role = try changeableRole(name)
            guard let position = role.rights.firstIndex(where: { $0.scope == .etcd && $0.range == right.range }) else {
                throw RefusalError(.permissionNotGranted)
            }
            role.rights.remove(at: position)
            set(role)
        }
    }

    private mutating func grant(_ role: [UInt8], to name: [UInt8]) throws(RefusalError) {
        var user = try user(name)
        guard !user.roles.contains(role) else { return }
        guard user.roles.count < AccessLimits.rolesPerTokenMax else { throw RefusalError(.accessLimit) }
        if roles.find(role) == nil {
            // etcd's role `root` need not be added first.
            guard role == EtcdAccessChange.root else { throw RefusalError(.roleNotFound) }
            try add(role: role)
        }
        user.roles.append(role)
        set(user)
    }

    /// With the role `anonymous`, a migration from etcd would give rights to everybody.
    private mutating func add(role name: [UInt8]) throws(RefusalError) {
        guard name != AccessRole.admin, name != AccessRole.anonymous else { throw RefusalError(.invalidManagement) }
        guard roles.count < AccessLimits.rolesMax else { throw RefusalError(.accessLimit) }
        set(AccessRole(name: name, rights: name == EtcdAccessChange.root ? Right.all : []))
    }

    private func user(_ name: [UInt8]) throws(RefusalError) -> AccessToken {
        guard let token = tokens.record(name)?.token else { throw RefusalError(.userNotFound) }
        return token
    }

    private func changeableRole(_ name: [UInt8]) throws(RefusalError) -> AccessRole {
        guard let role = roles.record(name)?.role else { throw RefusalError(.roleNotFound) }
        guard name != AccessRole.admin else { throw RefusalError(.invalidManagement) }
        return role
    }

    private func checkMayDemote(_ user: AccessToken) throws(RefusalError) {
        guard isEnabled else { return }
        guard user.id != EtcdAccessChange.root, (try? requireOtherAdministrator(than: user)) != nil else {
            throw RefusalError(.invalidManagement)
        }
    }
}
