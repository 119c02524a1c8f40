/// A call of etcd's Auth service, with which a move copies users and roles.
package enum RemoteAccess: Equatable, Sendable {
    package typealias Name = [UInt8]

    case status, users, roles
    case user(Name)
    case role(Name)
    /// Without a password, the user stands for the certificate of its name.
    case addUser(Name, password: [UInt8]?)
    case deleteUser(Name)
    case grantRole(Name, user: Name)
    case revokeRole(Name, user: Name)
    case addRole(Name)
    case deleteRole(Name)
    case grant(RemotePermission, role: Name)
    case revoke(RemotePermission, role: Name)

    var method: EtcdMethod {
        switch self {
        case .status: .authStatus
        case .users: .userList
        case .roles: .roleList
        case .user: .userGet
        case .role: .roleGet
        case .addUser: .userAdd
        case .deleteUser: .userDelete
        case .grantRole: .userGrantRole
        case .revokeRole: .userRevokeRole
        case .addRole: .roleAdd
        case .deleteRole: .roleDelete
        case .grant: .roleGrantPermission
        case .revoke: .roleRevokePermission
        }
    }

    var message: [UInt8] {
        ProtoWriter.message { request in
            switch self {
            case .status, .users, .roles: break
            case .user(let name), .role(let name), .deleteUser(let name), .addRole(let name), .deleteRole(let name):
                request.add(1, name)
            case .addUser(let name, let password):
                request.add(1, name)
                if let password {
                    request.add(2, password)
                } else {
                    request.add(3, ProtoWriter.message { $0.add(1, true) })
                }
            case .grantRole(let role, let user), .revokeRole(let role, let user):
                request.add(1, user)
                request.add(2, role)
            case .grant(let permission, let role):
                request.add(1, role)
                let fields = ProtoWriter.message {
                    $0.add(1, signed: permission.kind)
                    permission.addRange(to: &$0)
                }
                request.add(2, fields)
            case .revoke(let permission, let role):
                request.add(1, role)
                permission.addRange(to: &request)
            }
        }
    }
}

package struct RemotePermission: Hashable, Sendable {
    /// 0 reads, 1 writes, and 2 does both.
    package let kind: Int64
    package let key: [UInt8]
    package let end: [UInt8]

    package static let all = RemotePermission(kind: 2, key: [0], end: [0])

    package init(kind: Int64, key: [UInt8], end: [UInt8]) {
        self.kind = kind
        self.key = key
        self.end = end
    }

    fileprivate func addRange(to writer: inout ProtoWriter) {
        writer.add(2, key)
        if !end.isEmpty { writer.add(3, end) }
    }
}
