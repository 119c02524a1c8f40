package import ConcordAPI
import ConcordBytes
package import ConcordModel
import ConcordReplica

/// A web token whose signature this member has verified.
package final class VerifiedLogin {
    package let token: WebToken
    let key: LoginKey
    /// Who its holder is, for one version of the tokens and rules and for a short time.
    fileprivate var standing: (principal: Principal, version: UInt128, until: UInt64)?

    init(_ token: WebToken, key: LoginKey) {
        self.token = token
        self.key = key
    }
}

package enum LoginFailure: Error, Sendable {
    /// The reason is for the member's log, since it would tell strangers about the rules.
    case refused(String)
    /// Nothing has happened, and another try may succeed.
    case unavailable(String)
}

/// Turns web tokens into the tokens that login rules make for them. See docs/internals/decisions/0083.
package final class LoginDesk {
    package typealias Done<Value> = (Result<Value, LoginFailure>) -> Void

    private unowned let gateway: Gateway
    private let requests: OwnRequests
    private let verifier: LoginVerifier
    /// Who waits for each web token, by its digest.
    private var waiting: [[UInt8]: [Done<Principal>]] = [:]
    private var waitingCount = 0
    /// The tokens whose lives are being extended.
    private var extending: Set<[UInt8]> = []

    init(_ gateway: Gateway) {
        self.gateway = gateway
        requests = OwnRequests(gateway)
        verifier = LoginVerifier(gateway, requests)
    }

    /// Without access control, any token will do.
    package var isNeeded: Bool { gateway.member.access.isEnabled || gateway.member.access.isCatchingUp }

    /// Call this about once a second.
    func tend() { verifier.issuers.tend() }

    package func known(_ text: ArraySlice<UInt8>) -> VerifiedLogin? { verifier.known[SHA256.digest(text)] }

    /// Returns who the holder of a web token is, or `nil` if it must log in.
    package func principal(of login: VerifiedLogin) -> Principal? {
        guard gateway.wallMilliseconds < login.token.expiresAt else { return nil }
        let access = gateway.member.access
        if let standing = login.standing, standing.version == access.version, gateway.now < standing.until {
            return standing.principal
        }
        guard let rule = verifier.rule(for: login) else { return nil }
        let id = login.token.tokenID(under: rule)
        guard let held = access.token(named: id), held.proof == .digest(rule.standInDigest),
            case let left = (held.refusedAt ?? 0).reduced(by: access.clock),
            left > 2 * LoginDeskLimits.standingMilliseconds
        else { return nil }
        if left < min(lifeLeft(of: login), LoginLimits.ttlMillisecondsMax / 2), extending.insert(id).inserted {
            admitBearer(login, by: rule, from: nil) { [self] _ in extending.remove(id) }
        }
        let principal = Principal(token: id, digest: rule.standInDigest)
        login.standing = (principal, access.version, gateway.now + LoginDeskLimits.standingMilliseconds)
        return principal
    }

    /// Finds out who the holder of a web token is. `finish` may run within this call.
    package func logIn(with text: ArraySlice<UInt8>, from address: String?, then finish: @escaping Done<Principal>) {
        guard waitingCount < LoginDeskLimits.waitingMax else {
            return finish(.failure(.unavailable("too many logins are under way")))
        }
        let digest = SHA256.digest(text)
        waitingCount += 1
        waiting[digest, default: []].append(finish)
        guard waiting[digest]?.count == 1 else { return }
        let finishAll: Done<Principal> = { [self] result in
            let all = waiting.removeValue(forKey: digest) ?? []
            waitingCount -= all.count
            report(result, from: address)
            for finish in all { finish(result) }
        }
        verifier.verify(text) { [self] result in
            switch result {
            case .failure(let failure): finishAll(.failure(failure))
            case .success(let (login, rule)):
                if let principal = principal(of: login) { return finishAll(.success(principal)) }
                admitBearer(login, by: rule, from: address, then: finishAll)
            }
        }
    }

    /// Gives the holder of a web token a token with a secret, which lasts until it is revoked.
    package func exchange(_ text: ArraySlice<UInt8>, from address: String?, then finish: @escaping Done<String>) {
        guard waitingCount < LoginDeskLimits.waitingMax else {
            return finish(.failure(.unavailable("too many logins are under way")))
        }
        waitingCount += 1
        let done: Done<String> = { [self] result in
            waitingCount -= 1
            report(result, from: address)
            finish(result)
        }
        verifier.verify(text) { [self] result in
            switch result {
            case .failure(let failure): done(.failure(failure))
            case .success(let (login, rule)):
                let instance = login.token.allocation ?? gateway.environment.randomBytes(16)
                let id = login.token.tokenID(under: rule, instance: instance)
                let secret = TokenText.secret(of: gateway.environment.randomBytes(TokenText.secretBytes))
                let token = TokenText.token(id: String(decoding: id, as: UTF8.self), secret: secret)
                admit(login, by: rule, as: id, .secret(digest: SHA256.digest(ArraySlice(token.utf8))), from: address) {
                    done($0.map { token })
                }
            }
        }
    }

    /// Revokes a token that `exchange` has made.
    package func logOut(_ id: [UInt8], from address: String?, then finish: @escaping Done<Void>) {
        requests.write(.revokeToken(id)) { [self] result in
            audit("logout", of: id, from: address, result)
            finish(result.map { _ in })
        }
    }

    private func lifeLeft(of login: VerifiedLogin) -> UInt64 {
        login.token.expiresAt.reduced(by: gateway.wallMilliseconds)
    }

    private func admitBearer(
        _ login: VerifiedLogin, by rule: LoginRule, from address: String?, then finish: @escaping Done<Principal>
    ) {
        let id = login.token.tokenID(under: rule)
        let ttl = min(lifeLeft(of: login) + LoginDeskLimits.marginMilliseconds, LoginLimits.ttlMillisecondsMax)
        admit(login, by: rule, as: id, .bearer(ttlMilliseconds: ttl), from: address) {
            finish($0.map { Principal(token: id, digest: rule.standInDigest) })
        }
    }

    private func admit(
        _ login: VerifiedLogin, by rule: LoginRule, as id: [UInt8], _ access: LoginOperation.Admission.Access,
        from address: String?, then finish: @escaping Done<Void>
    ) {
        let admission = LoginOperation.Admission(id: id, ruleMark: rule.mark, keyMark: login.key.mark, access)
        requests.write(.login(.admit(admission))) { [self] result in
            audit("login", of: id, subject: login.token.subject, from: address, result)
            finish(result.map { _ in })
        }
    }

    private func audit(
        _ method: String, of id: [UInt8], subject: [UInt8]? = nil, from address: String?,
        _ result: Result<Revision, LoginFailure>
    ) {
        guard case .success(let revision) = result else { return }
        var entry = AuditEntry(
            principal: .local, from: address, method: method, path: String(decoding: id, as: UTF8.self))
        entry.revision = revision
        entry.details = subject.map { ["subject " + String(decoding: $0, as: UTF8.self)] } ?? []
        gateway.audit(entry)
    }

    private func report(_ result: Result<some Any, LoginFailure>, from address: String?) {
        guard case .failure(.refused(let reason)) = result, gateway.member.access.isEnabled else { return }
        gateway.notices.append(.loginRefused(address: address ?? "", reason: reason))
    }
}

enum LoginDeskLimits {
    /// How long a member trusts what it has concluded from a web token, while no token or rule changes.
    static let standingMilliseconds: UInt64 = 1000
    /// A token outlasts its web token by this much, so that it never ends first.
    static let marginMilliseconds: UInt64 = 5000
    /// How long a login waits for the cluster.
    static let requestMilliseconds: UInt64 = 2000
    /// The leader reads an issuer's keys this often, and after a failure sooner than the doctor forgets that.
    static let refreshMilliseconds: UInt64 = 300_000
    static let retryMilliseconds: UInt64 = 10_000
    /// The least time between two readings, which any stranger's token can cause.
    static let fetchPauseMilliseconds: UInt64 = 1000
    /// The logins under way, and those of them that wait for an issuer. Each holds its web token.
    static let waitingMax = 2048
    static let awaitingKeysMax = 256
    /// The web tokens whose verification a member remembers.
    static let knownMax = 8192
    /// The keys that are tried on a web token which names none.
    static let triedKeysMax = 8
    /// The verifications that the worker has at once, so that forged tokens cannot crowd out its other jobs.
    static let jobsMax = 2
}
