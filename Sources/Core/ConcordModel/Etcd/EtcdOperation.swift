/// A change that an etcd client asks for. See docs/internals/decisions/0050.
package enum EtcdOperation: Equatable, Sendable {
    case transaction(EtcdTransaction)
    case compact(Int64)
    /// An id of 0 lets the cluster choose one. The TTL is within `EtcdLimits.leaseSeconds`.
    case grant(id: Int64, seconds: Int64)
    case revoke(id: Int64)
    indirect case access(EtcdAccessChange)
    indirect case importing(EtcdImport)
    /// Raises or disarms NOSPACE in the name of a member. While any is raised, puts and grants are refused.
    case alarm(member: UInt64, isRaised: Bool)

    var isBulk: Bool {
        switch self {
        case .transaction(let transaction):
            transaction.success.count > 1 || transaction.failure.count > 1
                || transaction.containsStep { step in
                    if case .delete(let range, _) = step {
                        !range.isSingle
                    } else if case .nested = step {
                        true
                    } else {
                        false
                    }
                }
        case .revoke, .importing: true
        case .compact, .grant, .access, .alarm: false
        }
    }

    package var needsDiskSpace: Bool {
        switch self {
        case .transaction(let transaction): transaction.containsStep { if case .put = $0 { true } else { false } }
        case .grant, .importing: true
        case .compact, .revoke, .access, .alarm: false
        }
    }

    /// A range counts as several keys, since it may cover those that the same entry creates.
    var extraWork: Int {
        switch self {
        case .transaction(let transaction):
            var work = -1
            transaction.forEachComparison { work += $0.range.isSingle ? 1 : 20 }
            transaction.forEachStep { step in
                switch step {
                case .read(let read): work += read.range.isSingle ? 1 : 20
                case .put, .delete, .nested: work += 1
                }
            }
            return max(work, 0)
        case .importing: return ModelLimits.extraWorkPerEntry
        case .compact, .grant, .revoke, .access, .alarm: return 0
        }
    }
}

/// A call of etcd's Auth service. A user is a token, and a permission is a right.
package enum EtcdAccessChange: Equatable, Sendable {
    case enable
    case disable
    /// A user without a password logs in with a certificate of its name.
    case addUser([UInt8], AccessToken.Password?)
    case deleteUser([UInt8])
    case setPassword(user: [UInt8], AccessToken.Password)
    case grantRole(user: [UInt8], role: [UInt8])
    case revokeRole(user: [UInt8], role: [UInt8])
    case addRole([UInt8])
    case deleteRole([UInt8])
    case grantPermission(role: [UInt8], Right)
    /// Only the range of the right matters.
    case revokePermission(role: [UInt8], Right)

    /// The name of etcd's administrator, and of its role.
    package static let root = [UInt8]("root".utf8)
}

/// One step of `concord import-etcd`, whose parts take effect in the order of their declaration.
package struct EtcdImport: Equatable, Sendable {
    package struct Lease: Equatable, Sendable {
        package var id: Int64
        package var seconds: Int64

        package init(id: Int64, seconds: Int64) {
            self.id = id
            self.seconds = seconds
        }
    }

    /// Starts an import into an empty key space, or takes over an unfinished one.
    package var begins = false
    /// Those that exist already are left alone.
    package var leases: [Lease] = []
    package var keys: [EtcdKeyValue] = []
    package var deletedKeys: [[UInt8]] = []
    /// Ends the import if it is not 0. This is the last revision of the source.
    package var finalRevision: UInt64 = 0

    package init() {}
}

extension EtcdKeyValue {
    /// Whether the state can hold this key as it is.
    package var isImportable: Bool {
        (1...EtcdLimits.keyBytesMax).contains(keyRange.count) && valueRange.count <= EtcdLimits.valueBytesMax
            && 1 <= created && created <= modified && modified <= EtcdLimits.importedRevisionMax
            && (1...EtcdLimits.importedRevisionMax).contains(version)
    }
}
