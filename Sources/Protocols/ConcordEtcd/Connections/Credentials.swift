internal import ConcordAPI
internal import ConcordGateway
internal import ConcordModel
internal import ConcordReplica

/// Who a call claims to come from.
struct Credentials {
    var principal: Principal
    /// A login that fits no secret at this member, which may only be behind, or have access control off.
    var unknownLogin: Login?
}

/// Reads the tokens of one connection. It remembers the last one, to avoid hashing it for every call.
struct CredentialReader {
    private var known: (text: [UInt8], principal: Principal, until: UInt64)?

    /// - Parameter text: a token, bare as etcd's clients send it or after `Bearer`. Other schemes are meant for a proxy.
    mutating func credentials(
        showing text: ArraySlice<UInt8>?, for method: EtcdMethod?, on channel: Channel, _ frontEnd: EtcdFrontEnd
    ) -> Credentials {
        if channel.origin.isAdmin { return Credentials(principal: .local) }
        let gateway = frontEnd.gateway
        guard let text, !text.isEmpty else {
            return Credentials(principal: gateway.caller(channel.certificate, onPort: "etcd", asEtcd: true))
        }
        if let known, text.equalsInConstantTime(known.text), gateway.now < known.until {
            return Credentials(principal: known.principal)
        }
        var token = text
        if let space = text.firstIndex(of: 0x20) {
            guard text[..<space].map({ $0 | 0x20 }).elementsEqual("bearer".utf8) else {
                return credentials(showing: nil, for: method, on: channel, frontEnd)
            }
            token = text[space...].drop { $0 == 0x20 }
        }
        if let principal = frontEnd.logins.renew(Array(token), now: gateway.now) {
            known = (Array(text), principal, gateway.now + CallLimits.loginRenewalMilliseconds)
            return Credentials(principal: principal)
        }
        if let login = Login(token) {
            let user = gateway.member.access.token(named: login.id)
            return frontEnd.principal(of: login, by: user, for: method).map { Credentials(principal: $0) }
                ?? Credentials(principal: .invalid, unknownLogin: login)
        }
        let principal = TokenText.principal(of: token)
        if principal.kind == .token { known = (Array(text), principal, .max) }
        return Credentials(principal: principal)
    }
}

extension EtcdFrontEnd {
    /// Checks a login that is not in use here.
    /// - Returns: `nil` if it fits no secret, and `.invalid` if it has ended.
    func principal(of login: Login, by user: AccessToken?, for method: EtcdMethod?) -> Principal? {
        guard let principal = login.principal(of: user) else { return nil }
        let (issuedAt, now) = (login.issuedSeconds * 1000, gateway.wallMilliseconds)
        guard max(issuedAt, now) - min(issuedAt, now) < CallLimits.loginMilliseconds else {
            // etcd asks no token of a renewal, so its clients do not log in again to keep their locks in a failover.
            return method == .leaseKeepAlive ? principal : .invalid
        }
        logins.add(login.text, principal, now: gateway.now)
        return principal
    }
}
