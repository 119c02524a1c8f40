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
        if let token = gateway.identify(connection.channel.certificate, in: state)?.token {
            _ = connection.add(ACLIdentity(token: token.id))
        }
        guard let subject = connection.channel.subject, subject.count <= ZooKeeperLimits.credentialsBytesMax,
            !state.access.isRevoked(connection.channel.certificate)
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

    /// Has another thread work on the connection's first request if it belongs to a Kerberos login.
    /// - Returns: whether the request must wait.
    func offloadLogin(_ request: Request, on connection: ZooKeeperConnection) -> Bool {
        guard case .sasl(let token) = request, let kerberos = settings.kerberos else { return false }
        let login: KerberosLogin
        switch connection.login {
        case .kerberos(let begun): login = begun
        // The protocol does not name the mechanism. DIGEST-MD5 begins with an empty token, and Kerberos with a ticket.
        case nil where !token.isEmpty: login = .starting
        default: return false
        }
        guard kerberosStepsCount < ZooKeeperLimits.kerberosStepsMax else {
            connection.notBefore = now + ZooKeeperLimits.sweepMilliseconds
            return true
        }
        kerberosStepsCount += 1
        connection.isWaiting = true
        let job = Job {
            login.step(token, kerberos)
        } then: { [self] step in
            kerberosStepsCount -= 1
            connection.isWaiting = false
            connection.login = .stepped(step)
            schedule(connection)
        }
        if let runKerberosStep { runKerberosStep(job) } else { gateway.jobs.append(job) }
        return true
    }

    /// Takes one step of a SASL login.
    /// - Returns: the token for the client. Java clients know the end of a Kerberos login by its absence.
    func continueLogin(
        of connection: ZooKeeperConnection, with token: [UInt8], _ state: StateMachine
    ) throws(ZooKeeperError) -> [UInt8]? {
        func failure(_ reason: String) -> ZooKeeperError {
            deny(.sasl, [], .authFailed, connection)
            report(connection, reason)
            return .authFailed
        }
        switch connection.login.take() {
        case nil, .kerberos:
            guard token.isEmpty else { throw failure("a Kerberos login needs --zookeeper-keytab") }
            guard !settings.saslUsers.passwords.isEmpty else {
                throw failure("a DIGEST-MD5 login needs --zookeeper-sasl-file")
            }
            let login = DigestMD5(randomBytes: gateway.environment.randomBytes(16))
            connection.login = .digest(login)
            return login.challenge
        case .digest(let login):
            guard let (user, proof) = login.verify(token, settings.saslUsers),
                adopt(DigestCredentials(settings.saslUsers.passwords[user] ?? []).token, on: connection, state),
                connection.add(ACLIdentity(.sasl, user))
            else { throw failure("a SASL login has a wrong user or password") }
            return proof
        case .stepped(.challenge(let challenge, let next)):
            connection.login = .kerberos(next)
            return challenge
        case .stepped(.accepted(let identity)):
            guard connection.add(ACLIdentity(.sasl, identity)) else { throw failure("it has too many identities") }
            return nil
        case .stepped(.refused(let reason)): throw failure("a Kerberos login has failed: \(reason)")
        }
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
