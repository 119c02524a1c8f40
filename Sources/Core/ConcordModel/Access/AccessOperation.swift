/// A named set of rights.
package struct AccessRole: Equatable, Sendable {
    package var name: [UInt8]
    package var rights: [Right]

    package init(name: [UInt8], rights: [Right]) {
        self.name = name
        self.rights = rights
    }

    /// The built-in role with all rights.
    package static let admin = [UInt8]("admin".utf8)
    /// The role of callers without a token, if it exists.
    package static let anonymous = [UInt8]("anonymous".utf8)

    package var needsLevel4: Bool { rights.contains { $0.scope == .etcd || $0.scope == .consul } }
}

/// An identity with its roles. Times are on the cluster clock.
package struct AccessToken: Equatable, Sendable {
    /// What a caller must present.
    package enum Proof: Equatable, Sendable {
        /// A bearer token with this SHA-256 digest.
        case digest([UInt8])
        /// A client certificate with this name.
        case certificate([UInt8])
    }

    /// An etcd user's password. With the salt, it yields the secret of the bearer token that has this digest.
    package struct Password: Equatable, Sendable {
        package var salt: [UInt8]
        package var digest: [UInt8]

        package init(salt: [UInt8], digest: [UInt8]) {
            self.salt = salt
            self.digest = digest
        }
    }

    /// An expiry by the wall clock. The cluster clock stands still in an outage, and between a backup and its restore.
    package struct WallEnd: Equatable, Sendable {
        /// Since 1970.
        package var milliseconds: UInt64
        /// Whether a sole voter's clock has passed it. That clock may be wrong, so the secret is refused but kept.
        package var isOverdue: Bool

        package init(milliseconds: UInt64, isOverdue: Bool = false) {
            self.milliseconds = milliseconds
            self.isOverdue = isOverdue
        }
    }

    package var id: [UInt8]
    package var proof: Proof
    /// Empty unless the token is derived from a password.
    package var salt: [UInt8] = []
    package var roles: [[UInt8]]
    package var expiresAt: UInt64? { didSet { wallEnd = nil } }
    /// `nil` until `AccessOperation.observeTime` has dated the expiry.
    package var wallEnd: WallEnd?
    /// The limit on each member; 0 for none.
    package var requestsPerSecond: UInt64 = 0
    /// The digest before the last rotation, which is accepted before `previousExpiresAt`.
    package var previousDigest: [UInt8] = []
    package var previousExpiresAt: UInt64? { didSet { previousWallEnd = nil } }
    package var previousWallEnd: WallEnd?

    package init(id: [UInt8], proof: Proof, roles: [[UInt8]] = []) {
        self.id = id
        self.proof = proof
        self.roles = roles
    }

    /// From when the token is refused; `nil` for never.
    package var refusedAt: UInt64? { wallEnd?.isOverdue == true ? 0 : expiresAt }
    package var previousRefusedAt: UInt64? { previousWallEnd?.isOverdue == true ? 0 : previousExpiresAt }

    /// Setting it to `nil` changes nothing.
    package var password: Password? {
        get {
            guard case .digest(let digest) = proof, !salt.isEmpty else { return nil }
            return Password(salt: salt, digest: digest)
        }
        set {
            guard let newValue else { return }
            proof = .digest(newValue.digest)
            salt = newValue.salt
            (previousDigest, previousExpiresAt) = ([], nil)
        }
    }
}

/// The properties to set on a token. `nil` leaves a property unchanged.
package struct TokenSettings: Equatable, Sendable {
    package var roles: [[UInt8]]?
    /// The lifetime from now on; 0 for no expiry.
    package var ttlMilliseconds: UInt64?
    package var requestsPerSecond: UInt64?
    /// Whether to let in again the certificates with the token's name that a revocation has shut out.
    package var trustsEarlierCertificates = false

    package init(roles: [[UInt8]]? = nil, ttlMilliseconds: UInt64? = nil, requestsPerSecond: UInt64? = nil) {
        self.roles = roles
        self.ttlMilliseconds = ttlMilliseconds
        self.requestsPerSecond = requestsPerSecond
    }
}

/// A change to the tokens or roles.
package enum AccessOperation: Equatable, Sendable {
    /// Raw values are stored on disk.
    package enum Start: UInt8, Sendable {
        /// Callers without a token lose all rights.
        case closed = 1
        /// Callers without a token keep all rights except those over tokens and roles.
        case keepingAnonymous = 2
        /// Access control is on already, and all tokens that can manage it are revoked.
        case reset = 3
    }

    /// Turns access control on and creates an administrator. Only `Principal.local` may do this.
    case initialize(id: [UInt8], digest: [UInt8], Start)
    case setRole(AccessRole)
    case deleteRole([UInt8])
    case createToken(id: [UInt8], AccessToken.Proof, TokenSettings)
    case updateToken(id: [UInt8], TokenSettings)
    case rotateToken(id: [UInt8], digest: [UInt8], overlapMilliseconds: UInt64)
    case revokeToken([UInt8])
    /// Removes the tokens and previous secrets that have expired by the entry's time. Never proposed by a client.
    case expire
    /// Tells the time since 1970 on which most voters agree. New expiries get a `WallEnd`, and those that it has passed
    /// take effect: for good if `isFinal`, and otherwise until an earlier time is told. Never proposed by a client.
    case observeTime(milliseconds: UInt64, isFinal: Bool)
    case login(LoginOperation)
}

package enum AccessQuery: Equatable, Sendable {
    /// Reads nothing and needs no right. As a linearizable read, it brings the member up to date.
    case barrier
    case identity(Principal)
    case role([UInt8])
    case roles(after: [UInt8]?)
    case token([UInt8])
    case tokens(after: [UInt8]?)
    case loginRules
}

package enum AccessAnswer: Equatable, Sendable {
    case barrier
    case identity(Principal.Kind, AccessToken?, [AccessRole], isEnabled: Bool)
    case role(AccessRole?)
    case roles([AccessRole], hasMore: Bool)
    case token(AccessToken?, TokenUsers)
    case tokens([AccessToken], users: [TokenUsers], hasMore: Bool)
    case loginRules([LoginRule])
}

/// The rule that a change to the tokens or roles would break. It is the `number` of an `accessRule` refusal, so raw
/// values are stored on disk.
package enum AccessRule: UInt64, Sendable {
    case notInitialized = 1
    case alreadyInitialized = 2
    case tokenNotFound = 3
    case roleNotFound = 4
    case tokenExists = 5
    case certificateTaken = 6
    case roleInUse = 7
    case adminRoleIsFixed = 8
    case anonymousAdministrator = 9
    case lastAdministrator = 10
    case certificateHasNoSecret = 11
    case loginRuleNotFound = 12
    case tokenOfLogin = 13
    case loginPrefixTaken = 14
}
