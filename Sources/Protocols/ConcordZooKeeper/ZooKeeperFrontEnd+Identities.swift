import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// Who a client is: its certificate, its `auth` requests and its SASL login.

extension ZooKeeperFrontEnd {
    /// The caller that a connection is until it shows a token.
    func owner(of channel: Channel) -> Principal { gateway.caller(channel.certificate, onPort: "zookeeper") }

    func caller(_ connection: ZooKeeperConnection, _ state: StateMachine) -> ZNodeCaller {
        guard state.isAccessEnabled else {
            return ZNodeCaller(identity: .unrestricted, identities: connection.identities)
        }
        return ZNodeCaller(
            identity: gateway.identify(connection.principal, in: state), identities: connection.identities)
    }

    /// Runs after the read barrier of the connect request, so that a token that was just created counts.
    func identify(_ connection: ZooKeeperConnection, _ state: StateMachine) {
        connection.owner = owner(of: connection.channel)
        gateway.attribute(connection.channel, to: connection.channel.certificate)
        guard let subject = connection.channel.subject, subject.count <= ZooKeeperLimits.credentialsBytesMax,
            state.featureLevel >= ZNodeLimits.extensionsFeatureLevel
        else { return }
        _ = connection.add(ACLIdentity(.x509, subject))
    }

    /// - Returns: false if the credentials are refused.
    func authenticate(
        _ connection: ZooKeeperConnection, scheme: [UInt8], _ credentials: [UInt8], _ state: StateMachine
    ) -> Bool {
        switch ACLIdentity.Scheme(name: scheme) {
        case .ip: return true
        case .x509: return connection.identities.contains { $0.scheme == .x509 }
        case .digest where credentials.count <= ZooKeeperLimits.credentialsBytesMax:
            let digest = DigestCredentials(credentials)
            return adopt(digest.token, on: connection, state) && digest.identities.allSatisfy(connection.add)
        default: return false
        }
    }

    /// Takes one step of a SASL login.
    /// - Returns: the token for the client, or `nil` if the login has failed.
    func continueLogin(of connection: ZooKeeperConnection, with token: [UInt8], _ state: StateMachine) -> [UInt8]? {
        func fail(_ reason: String) -> [UInt8]? {
            deny(.sasl, [], .authFailed, connection)
            report(connection, reason)
            return nil
        }
        guard !settings.saslUsers.passwords.isEmpty else { return fail("SASL needs --zookeeper-sasl-file") }
        guard state.featureLevel >= ZNodeLimits.extensionsFeatureLevel else {
            return fail("the cluster's feature level has no SASL")
        }
        guard let login = connection.login.take() else {
            guard token.isEmpty else { return fail("the only SASL mechanism is DIGEST-MD5") }
            connection.login = DigestMD5(randomBytes: gateway.environment.randomBytes(16))
            return connection.login?.challenge
        }
        guard let (user, proof) = login.verify(token, settings.saslUsers),
            adopt(DigestCredentials(settings.saslUsers.passwords[user] ?? []).token, on: connection, state),
            connection.add(ACLIdentity(.sasl, user))
        else { return fail("a SASL login has a wrong user or password") }
        return proof
    }

    /// Gives the connection the rights of a token that it has shown as a password.
    /// - Returns: false if the token is not valid.
    private func adopt(_ token: Principal?, on connection: ZooKeeperConnection, _ state: StateMachine) -> Bool {
        guard let token else { return true }
        connection.token = token
        gateway.attribute(connection.channel, to: token)
        return caller(connection, state).isVerified
    }
}
