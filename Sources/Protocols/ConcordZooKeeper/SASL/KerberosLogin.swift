package struct KerberosSettings: Sendable {
    package var dropsHost = false
    package var dropsRealm = false
    /// Off by default, because the rules of `krb5.conf` are usually meant for the machine's logins.
    package var usesLocalRules = false
    let makeContext: @Sendable () throws(KerberosFailure) -> any KerberosContext

    /// - Parameter makeContext: returns the server's end for one login. It may block.
    package init(makeContext: @escaping @Sendable () throws(KerberosFailure) -> any KerberosContext) {
        self.makeContext = makeContext
    }
}

/// The server's side of SASL's mechanism GSSAPI (RFC 4752 §3.2). Its steps may block.
enum KerberosLogin: Sendable {
    case starting
    case establishing(any KerberosContext)
    /// The client has been sent the proof of who the server is, and acknowledges it with an empty token.
    case proving(any KerberosContext)
    case negotiating(any KerberosContext)

    enum Step: Sendable {
        case challenge([UInt8], next: KerberosLogin)
        case accepted(identity: [UInt8])
        case refused(String)
    }

    /// No security layer, and so no largest message. ZooKeeper protects no later packet either.
    static let noLayer: [UInt8] = [1, 0, 0, 0]

    func step(_ token: [UInt8], _ settings: KerberosSettings) -> Step {
        guard token.count <= ZooKeeperLimits.kerberosTokenBytesMax else { return .refused("its token is too large") }
        do {
            return try advance(token, settings)
        } catch {
            return .refused(error.reason)
        }
    }

    private func advance(_ token: [UInt8], _ settings: KerberosSettings) throws(KerberosFailure) -> Step {
        switch self {
        case .starting: return try KerberosLogin.establishing(settings.makeContext()).advance(token, settings)
        case .establishing(let context):
            let (reply, isEstablished) = try context.step(token)
            guard isEstablished else { return .challenge(reply, next: self) }
            guard reply.isEmpty else { return .challenge(reply, next: .proving(context)) }
            return try KerberosLogin.proving(context).advance([], settings)
        case .proving(let context):
            guard token.isEmpty else { return .refused("it sent a token out of turn") }
            return .challenge(try context.wrap(KerberosLogin.noLayer), next: .negotiating(context))
        case .negotiating(let context):
            // The name that follows is whom the client wants to act as. As in ZooKeeper, only its ticket counts.
            let choice = try context.unwrap(token)
            guard choice.count >= 4, choice[0] == 1 else { return .refused("it wants a security layer; use TLS") }
            let names = try context.names()
            guard !names.isAnonymous else { return .refused("its ticket is anonymous") }
            let identity = names.identity(
                dropsHost: settings.dropsHost, dropsRealm: settings.dropsRealm, usesLocalRules: settings.usesLocalRules)
            guard (1...ZooKeeperLimits.credentialsBytesMax).contains(identity.count) else {
                return .refused("its principal is empty or too long")
            }
            return .accepted(identity: identity)
        }
    }
}
